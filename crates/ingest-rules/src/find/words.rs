//! Recognizes names with a secret word before their end, such as `DB_PASSWORD_PROD`, and variables such as `MAIL_KEY`.
//!
//! Most such names only describe a secret: `PASSWORD_FILE`, `secretName`, `InvalidPasswordException`. So the words
//! after the secret one decide.

use std::ops::Range;
use std::sync::LazyLock;

use aho_corasick::{AhoCorasick, MatchKind};
use larch_limits::BuiltInPattern;

use super::values::is_name_byte;
use crate::unescape::Unescaped;

/// After a secret word, these only describe a secret and are no part of it: `password_changed_at`.
pub(super) const DESCRIBING_WORDS: &str = "age at changed count created enabled expiration expired expires expiry in \
    length lifetime ms policy rate required seconds ttl type updated valid";

/// These do too, but could also be the members of a secret object that an input has flattened.
const SETTING_WORDS: &str = "algorithm arn attempts audience authentication change check command days dir directory \
    disabled duration encoder endpoint env error errors expire failed failures field file format found hasher header hint \
    host id ids interval invalid issuer kind len limit location login manager max method min minutes mismatch missing mode \
    mount name names namespace path prefix prompt provider ref region reset result rotation scope set size source state \
    status store strength time timeout total uri url usage used user username version";

/// These tell which of several secrets is meant.
const QUALIFIERS: &str = "admin b64 backup base ci clear cleartext confirm current default dev development hash hex live \
    local new old plain plaintext previous primary prod production qa raw secondary stage staging str string test text \
    value";

/// Before `_KEY`, these show that it is no secret.
const HARMLESS_KEYS: &str = "annotation bucket cache config dedup dup duplicate field file foreign group hash id \
    idempotency index issue kms label lock log map message meta object partition primary project pub public publishable \
    range reg registry routing row shard site sort tag unique";

/// A longer name is more likely a sentence or a path. The limit keeps the time linear.
const MAX_NAME_BYTES: usize = 128;

/// Each name that `pattern_of` accepts has one of these parts. They lack the first letter if that has either case.
const PARTS: [&str; 18] = [
    "assword",
    "asswd",
    "assphrase",
    "ecret",
    "oken",
    "piKey",
    "pikey",
    "pi_key",
    "pi-key",
    "ccess_key",
    "rivate_key",
    "_pass_",
    "PASS",
    "PWD_",
    "SECRET",
    "TOKEN",
    "APIKEY",
    "_KEY",
];

#[expect(clippy::expect_used, reason = "only millions of texts exceed the searcher's limits")]
static SEARCH: LazyLock<AhoCorasick> = LazyLock::new(|| {
    AhoCorasick::builder().match_kind(MatchKind::LeftmostFirst).build(PARTS).expect("a few texts")
});

/// Returns the ends of the names of a text that may have a secret word, in ascending order.
pub(super) fn candidate_ends<'t>(text: &'t Unescaped<'_>) -> impl Iterator<Item = usize> + 't {
    let mut end = 0;
    SEARCH.find_iter(&*text.bytes).filter_map(move |found| {
        if found.start() < end {
            return None;
        }
        end = text.run_end(found.end(), is_name_byte);
        Some(end)
    })
}

/// Returns the pattern that hides the value of this name.
pub(super) fn pattern_of(name: &[u8]) -> Option<BuiltInPattern> {
    if name.len() > MAX_NAME_BYTES || !SEARCH.is_match(name) {
        return None;
    }
    let words = split(name);
    let word = |place: usize| words.get(place).map_or(&b""[..], |range| &name[range.clone()]);
    let is_variable = !name.iter().any(u8::is_ascii_lowercase);
    for place in (0..words.len()).rev() {
        let Some(secret) = secret_word(word(place.wrapping_sub(1)), word(place), is_variable) else {
            continue;
        };
        let rest = &name[words[place].end..];
        let mut later = (place + 1..words.len()).map(word);
        let is_secret = if rest.is_empty() {
            // The built-in names cover all other endings.
            is_variable && name.ends_with(b"_KEY")
        } else if later.clone().all(|word| word.iter().all(u8::is_ascii_digit) || is_in(QUALIFIERS, word)) {
            true
        } else {
            // `DB_PASSWORD_OWNER` may be the password of that role.
            let is_owner = rest == b"_owner" && secret.pattern == BuiltInPattern::Token;
            let describes =
                is_owner || later.any(|word| is_in(DESCRIBING_WORDS, word) || is_in(SETTING_WORDS, word));
            secret.is_certain && rest[0] == b'_' && !rest.contains(&b'.') && !describes
        };
        return is_secret.then_some(secret.pattern);
    }
    None
}

struct SecretWord {
    pattern: BuiltInPattern,
    /// `token_bucket` and `pass_through` show that these words have other meanings outside of variables.
    is_certain: bool,
}

fn secret_word(before: &[u8], word: &[u8], is_variable: bool) -> Option<SecretWord> {
    let is_key = word.eq_ignore_ascii_case(b"key") && !before.is_empty();
    let is_short_password = is_in("pass pwd", word) && (is_variable || !before.is_empty());
    let pattern = if is_in("password passwd passphrase", word) || is_short_password {
        BuiltInPattern::Password
    } else if is_in("secret apikey token", word)
        || (is_key && is_in("api access private secret", before))
        || (is_key && is_variable && !is_in(HARMLESS_KEYS, before))
    {
        BuiltInPattern::Token
    } else {
        return None;
    };
    Some(SecretWord { pattern, is_certain: is_variable || !is_in("token pass pwd", word) })
}

/// `db_passwordProd2` has the words `db`, `password`, `Prod` and `2`. Digits stay with a single letter, as in `S3`.
pub(super) fn split(name: &[u8]) -> Vec<Range<usize>> {
    let mut words: Vec<Range<usize>> = Vec::new();
    for (at, byte) in name.iter().enumerate().filter(|(_, byte)| byte.is_ascii_alphanumeric()) {
        let continues = |word: &Range<usize>| {
            let last = name[word.end - 1];
            let is_hump = byte.is_ascii_uppercase() && !last.is_ascii_uppercase();
            let is_number = byte.is_ascii_digit() && !last.is_ascii_digit() && word.len() > 1;
            word.end == at && !is_hump && !is_number
        };
        match words.last_mut() {
            Some(word) if continues(word) => word.end += 1,
            _ => words.push(at..at + 1),
        }
    }
    words
}

/// Whether a list with blanks has the word, in any case.
pub(super) fn is_in(list: &str, word: &[u8]) -> bool {
    list.as_bytes().split(|byte| *byte == b' ').any(|known| known.eq_ignore_ascii_case(word))
}
