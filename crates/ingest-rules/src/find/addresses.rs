//! Finds email addresses and IP addresses.

use std::net::Ipv6Addr;
use std::ops::Range;
use std::sync::LazyLock;

use memchr::{memchr_iter, memmem};

use super::found::{Findings, Shape};
use crate::unescape::Unescaped;

/// Endings of names that look like addresses: `getty@tty1.service`, `logo@2x.png`.
const NO_DOMAINS: [&[u8]; 8] = [b"service", b"slice", b"png", b"jpg", b"jpeg", b"gif", b"svg", b"webp"];

/// An IPv6 address without `::` has this many.
const IPV6_COLONS: usize = 7;

static TWO_COLONS: LazyLock<memmem::Finder<'static>> = LazyLock::new(|| memmem::Finder::new("::"));

pub(super) fn find_emails(findings: &mut Findings<'_, '_>, rule: usize) {
    let text = findings.text;
    for at in memchr_iter(b'@', &text.bytes) {
        let start = local_start(text, at);
        let end = domain_end(text, at + 1);
        let mut parts = text.bytes[at + 1..end].rsplitn(2, |byte| *byte == b'.');
        let (Some(top), Some(_)) = (parts.next(), parts.next()) else { continue };
        // `react@18.2.0` has no domain.
        let is_domain = top.len() >= 2 && !top[0].is_ascii_digit() && !NO_DOMAINS.contains(&top);
        let is_repository = &text.bytes[start..at] == b"git";
        if start < at && is_domain && !is_repository {
            findings.add(start..end, rule, Shape::Text);
        }
    }
}

fn local_start(text: &Unescaped<'_>, mut start: usize) -> usize {
    loop {
        start = text.run_start(start, |byte| byte.is_ascii_alphanumeric() || b"._+-".contains(&byte));
        if start < 2 || !(is_wide_letter(text, start - 2) || is_particle(text, start - 2)) {
            return text.run_end(start, |byte| byte == b'.');
        }
        start -= 2;
    }
}

/// The start of `o'neil` or `d'angelo`. Other apostrophes are quotes, as in `b'kim@…'`.
fn is_particle(text: &Unescaped<'_>, at: usize) -> bool {
    b"oOdD".contains(&text.byte(at)) && text.byte(at + 1) == b'\'' && !text.before(at).is_ascii_alphabetic()
}

fn domain_end(text: &Unescaped<'_>, mut end: usize) -> usize {
    loop {
        end = text.run_end(end, |byte| byte.is_ascii_alphanumeric() || b".-".contains(&byte));
        if !is_wide_letter(text, end) {
            return text.run_start(end, |byte| b".-".contains(&byte));
        }
        end += 2;
    }
}

/// Whether a letter of two bytes starts here, such as `é` or `ж`. Scripts with longer ones put no blank before an address.
fn is_wide_letter(text: &Unescaped<'_>, at: usize) -> bool {
    matches!((text.byte(at), text.byte(at + 1)), (0xc3..=0xdf, 0x80..=0xbf))
}

pub(super) fn find_ips(findings: &mut Findings<'_, '_>, rule: usize) {
    let text = findings.text;
    let mut searched = 0;
    for at in memchr_iter(b'.', &text.bytes) {
        if at >= searched && text.before(at).is_ascii_digit() && text.byte(at + 1).is_ascii_digit() {
            searched = text.run_end(at, |byte| byte.is_ascii_digit() || byte == b'.');
            let end = text.run_start(searched, |byte| byte == b'.');
            let range = without_port(text, text.run_start(at, |byte| byte.is_ascii_digit())..end);
            if is_ipv4(&text.bytes[range.clone()]) && !is_version(text, &range) {
                findings.add(range, rule, Shape::Text);
            }
        }
    }
    if !may_have_ipv6(&text.bytes) {
        return;
    }
    searched = 0;
    for at in memchr_iter(b':', &text.bytes) {
        let before = text.before(at);
        let after = text.byte(at + 1);
        if at >= searched && (after == b':' || (before.is_ascii_hexdigit() && after.is_ascii_hexdigit())) {
            searched = text.run_end(at, |byte| byte.is_ascii_hexdigit() || b":.".contains(&byte));
            let run = text.run_start(at, |byte| byte.is_ascii_hexdigit())..searched;
            findings.add(ipv6_in(text, run).unwrap_or_default(), rule, Shape::Text);
        }
    }
}

/// tcpdump prints `192.0.2.9.443 > 192.0.2.1.80`. Elsewhere, five numbers are no address.
fn without_port(text: &Unescaped<'_>, run: Range<usize>) -> Range<usize> {
    let is_beside_arrow =
        text.bytes[run.end..].starts_with(b" > ") || text.bytes[..run.start].ends_with(b" > ");
    if is_beside_arrow && memchr_iter(b'.', &text.bytes[run.clone()]).count() == 4 {
        return run.start..text.run_start(run.end, |byte| byte != b'.') - 1;
    }
    run
}

/// Most colons of a line follow a name of JSON. Counting the others takes much less time than stopping at each.
fn may_have_ipv6(text: &[u8]) -> bool {
    // The compiler compares many bytes at once only if their count fits into a byte.
    const CHUNK_BYTES: usize = 128;
    let count = |(before, bytes): (&[u8], &[u8])| {
        let pairs = before.iter().zip(bytes);
        usize::from(pairs.map(|(before, byte)| u8::from(*before != b'"' && *byte == b':')).sum::<u8>())
    };
    let chunks = text.chunks(CHUNK_BYTES).zip(text.get(1..).unwrap_or_default().chunks(CHUNK_BYTES));
    chunks.map(count).sum::<usize>() >= IPV6_COLONS || TWO_COLONS.find(text).is_some()
}

fn is_ipv4(text: &[u8]) -> bool {
    let is_octet =
        |digits: &[u8]| matches!(digits.len(), 1 | 2) || (digits.len() == 3 && digits <= b"255".as_slice());
    let octets = || text.split(|byte| *byte == b'.');
    octets().count() == 4 && octets().all(is_octet)
}

/// `v1.2.3.4`, `Chrome/120.0.0.0` and `"version":"1.2.3.4"`.
fn is_version(text: &Unescaped<'_>, range: &Range<usize>) -> bool {
    match text.before(range.start) {
        b'v' | b'V' => !text.before(range.start - 1).is_ascii_alphabetic(),
        b'/' => {
            let product = text.run_start(range.start - 1, |byte| byte.is_ascii_alphabetic());
            text.byte(product).is_ascii_uppercase() && text.bytes[..range.end].ends_with(b".0.0")
        }
        _ => {
            let name = &text.bytes[..text.run_start(range.start, |byte| b" :=\"'".contains(&byte))];
            let ends_with =
                |word: &[u8]| name[name.len().saturating_sub(word.len())..].eq_ignore_ascii_case(word);
            ends_with(b"version") && !ends_with(b"conversion")
        }
    }
}

/// `rows[1::2]` and `e2e::add` have the form of addresses that no network uses.
fn is_in_use(address: Ipv6Addr) -> bool {
    !matches!(address.segments(), [..0x2000, 0, 0, 0, 0, 0, 0, _]) || address.is_loopback()
}

/// Takes a run of hexadecimal digits, colons and dots, such as `ce:2001:db8::1.` of `source:2001:db8::1.`.
fn ipv6_in(text: &Unescaped<'_>, run: Range<usize>) -> Option<Range<usize>> {
    let bytes = &text.bytes[run.clone()];
    // Most runs are times of day.
    let colons = bytes.iter().filter(|byte| **byte == b':').count();
    if colons < IPV6_COLONS && !bytes.windows(2).any(|pair| pair == b"::") {
        return None;
    }
    let is_word = |byte: u8| byte.is_ascii_alphanumeric() || byte == b'_';
    let mut start = run.start;
    let end = text.run_start(run.end, |byte| byte == b'.');
    if is_word(text.before(start)) {
        start = text.run_end(start, |byte| byte != b':') + 1;
    }
    // A port or a sentence may follow after a colon.
    let shorter = text.run_start(end, |byte| byte != b':').saturating_sub(1);
    let is_address = |range: &Range<usize>| {
        let written = text.bytes.get(range.clone()).and_then(|bytes| str::from_utf8(bytes).ok());
        // `Face::add` is a function.
        let written = written.filter(|written| written.contains(|c: char| c.is_ascii_digit()));
        !is_word(text.byte(range.end)) && written.is_some_and(|written| written.parse().is_ok_and(is_in_use))
    };
    [start..end, start..shorter].into_iter().find(is_address)
}
