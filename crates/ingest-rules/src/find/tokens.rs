//! Finds the tokens of well-known services by their prefixes: `ghp_…`, `npm_…`.
//!
//! A fast searcher for many texts takes at most 64. So this looks for long runs of a token's characters, and compares
//! prefixes only there.

use std::ops::Range;
use std::sync::LazyLock;

use super::found::{Findings, MIN_SECRET_BYTES, Shape};
use crate::unescape::Unescaped;

/// The form of a token after its prefix.
#[derive(Debug, Clone, Copy)]
enum Body {
    /// Base64 for URLs.
    Words,
    /// One long word. These prefixes start ordinary names too, such as `npm_package_version`.
    Word,
    /// Base64 with dots, of at least this length.
    Dotted(usize),
}

const PREFIXES: [(Body, &str); 4] = [
    (
        Body::Words,
        "ABIA AGE-SECRET-KEY- AIza AKIA ASIA ATATT ATBB ATCTT GOCSPX- NRAK- NRII- PMAK- dckr_pat_ doo_v1_ dop_v1_ \
         dor_v1_ figd_ gho_ ghp_ ghr_ ghs_ ghu_ github_pat_ glagent- glc_ glcbt- gldt- glft- glimt- gloas- glpat- glptt- \
         glrt- glsa_ glsoat- larch_ lin_api_ pscale_pw_ pscale_tkn_ pypi-AgE rk_live_ rk_test_ rubygems_ sb_secret_ shpat_ \
         shpca_ shppa_ shpss_ sk- sk_live_ sk_test_ sntrys_ sntryu_ sq0atp- sq0csp- tskey- whsec_ xapp- xkeysib- xwfp-",
    ),
    (Body::Word, "dapi gsk_ hf_ nfp_ npm_ ntn_ pplx- pul- r8_ sbp_ xai-"),
    (Body::Dotted(MIN_SECRET_BYTES), "dp.ct. dp.pt. dp.sa. dp.st. dt0c01. hvb. hvr. hvs. ya29."),
    // SendGrid's keys have 66 characters after the prefix.
    (Body::Dotted(60), "SG."),
];

/// With the shortest prefix.
const MIN_TOKEN_BYTES: usize = MIN_SECRET_BYTES + "sk-".len();
/// The tokens of Databricks have 32 characters.
const MIN_WORD_BYTES: usize = 30;

static SEARCH: LazyLock<Search> = LazyLock::new(Search::new);

struct Search {
    /// Whether a byte can be part of a token.
    belongs: [bool; 256],
    /// By their first byte.
    prefixes: [Vec<(&'static [u8], Body)>; 256],
}

impl Search {
    fn new() -> Self {
        let mut prefixes = [const { Vec::new() }; 256];
        for (body, list) in PREFIXES {
            for prefix in list.split(' ').map(str::as_bytes) {
                prefixes[usize::from(prefix[0])].push((prefix, body));
            }
        }
        Self { belongs: std::array::from_fn(|byte| is_dotted(byte as u8)), prefixes }
    }
}

pub(super) fn find_tokens(findings: &mut Findings<'_, '_>, rule: usize) {
    let text = findings.text;
    let search = &*SEARCH;
    let belongs = |byte: u8| search.belongs[usize::from(byte)];
    let mut start = 0;
    while let Some(window) = text.bytes.get(start..start + MIN_TOKEN_BYTES) {
        // No token starts before another byte that is so near.
        if let Some(other) = window.iter().rposition(|byte| !belongs(*byte)) {
            start += other + 1;
            continue;
        }
        let end = text.run_end(start + MIN_TOKEN_BYTES, belongs);
        find_in_run(findings, search, start..end, rule);
        start = end;
    }
}

fn find_in_run(findings: &mut Findings<'_, '_>, search: &Search, run: Range<usize>, rule: usize) {
    let text = findings.text;
    let mut start = run.start;
    while start + MIN_TOKEN_BYTES <= run.end {
        let rest = &text.bytes[start..run.end];
        let known = &search.prefixes[usize::from(rest[0])];
        let found = known.iter().find(|(prefix, _)| prefix[1] == rest[1] && rest.starts_with(prefix));
        let Some((prefix, body)) = found else {
            start = text.run_end(start, |byte| byte.is_ascii_alphanumeric()) + 1;
            continue;
        };
        let from = start + prefix.len();
        let end = body.end(text, from);
        if body.is_random(&text.bytes[from..end]) {
            findings.add(start..end, rule, Shape::Text);
        }
        // Reading a candidate again for each prefix in it would take quadratic time.
        start = end + 1;
    }
}

impl Body {
    fn end(self, text: &Unescaped<'_>, from: usize) -> usize {
        match self {
            Self::Words => text.run_end(from, is_base64url),
            Self::Word => text.run_end(from, |byte| byte.is_ascii_alphanumeric()),
            Self::Dotted(_) => text.run_start(text.run_end(from, is_dotted), |byte| byte == b'.').max(from),
        }
    }

    /// Names such as `sk-learn-worker-5d4f7c` and `larch_ingester_flushes_total` have only short words in lower case.
    fn is_random(self, body: &[u8]) -> bool {
        let least = match self {
            Self::Words => MIN_SECRET_BYTES,
            Self::Word => MIN_WORD_BYTES,
            Self::Dotted(least) => least,
        };
        body.len() >= least && (has_long_word(body) || body.iter().any(u8::is_ascii_uppercase))
    }
}

pub(super) fn has_long_word(text: &[u8]) -> bool {
    text.split(|byte| !byte.is_ascii_alphanumeric()).any(|word| word.len() >= MIN_SECRET_BYTES)
}

pub(super) fn is_base64url(byte: u8) -> bool {
    byte.is_ascii_alphanumeric() || byte == b'_' || byte == b'-'
}

fn is_dotted(byte: u8) -> bool {
    is_base64url(byte) || byte == b'.'
}
