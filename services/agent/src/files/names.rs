//! Conventions in the names of log files.

use std::cmp::Reverse;
use std::path::Path;

/// Extensions of compressed files.
const COMPRESSED: [&str; 5] = ["gz", "bz2", "xz", "zst", "lz4"];

/// Seconds since 1970 have 10 digits, and milliseconds, microseconds and nanoseconds three more each.
const EPOCH_DIGITS: [usize; 4] = [10, 13, 16, 19];

/// A name from which a file may have been rotated.
#[derive(Debug)]
pub(crate) struct Origin<'a> {
    pub(crate) name: String,
    /// False if workers and servers are named like that too, as in `web-2` or `app.1.log`.
    pub(crate) is_certain: bool,
    /// The number or date.
    suffix: &'a str,
}

/// All names from which a file may have been rotated, those with the longest suffix first.
///
/// `app.log.1`, `app.log.2.gz`, `app.log-20260304` and `app-2026-03-04T05-06-07.log` certainly come from `app.log`.
pub(crate) fn origins(name: &str) -> Vec<Origin<'_>> {
    let plain = without_compression(name);
    let mut origins = Vec::new();
    for (base, suffix) in split_numbers(plain) {
        let is_count =
            plain[base.len()..].starts_with('.') && suffix.bytes().all(|byte| byte.is_ascii_digit());
        origins.push(Origin { name: base.to_owned(), is_certain: is_count || is_date(suffix), suffix });
    }
    if let Some((stem, extension)) = plain.rsplit_once('.').filter(|_| origins.is_empty()) {
        for (base, suffix) in split_numbers(stem) {
            origins.push(Origin { name: format!("{base}.{extension}"), is_certain: is_date(suffix), suffix });
        }
    }
    if plain != name {
        origins.push(Origin { name: plain.to_owned(), is_certain: true, suffix: "" });
    }
    origins
}

/// The form that all rotated names of one path share: `app.12.log.gz` gives `app.#.log`.
pub(super) fn scheme(path: &Path) -> String {
    let mut scheme = String::new();
    for character in without_compression(&path.file_name().unwrap_or_default().to_string_lossy()).chars() {
        if !character.is_ascii_digit() {
            scheme.push(character);
        } else if !scheme.ends_with('#') {
            scheme.push('#');
        }
    }
    scheme
}

pub(crate) fn is_compressed_name(path: &Path) -> bool {
    path.extension().is_some_and(|extension| COMPRESSED.iter().any(|known| extension == *known))
}

fn without_compression(name: &str) -> &str {
    name.rsplit_once('.')
        .filter(|(_, extension)| COMPRESSED.contains(extension))
        .map_or(name, |(plain, _)| plain)
}

/// Splits off each end that is a separator and then a number or a date, the longest first.
fn split_numbers(name: &str) -> impl Iterator<Item = (&str, &str)> {
    let is_separator = |character: char| matches!(character, '.' | '-' | '_');
    let is_part =
        move |character: char| character.is_ascii_digit() || is_separator(character) || character == 'T';
    let ends = name.match_indices(is_separator).map(|(at, _)| (&name[..at], &name[at + 1..]));
    ends.filter(move |(base, suffix)| {
        !base.is_empty()
            && suffix.starts_with(|first: char| first.is_ascii_digit())
            && suffix.chars().all(is_part)
    })
}

/// Whether it begins with a year, a month and a day, or with seconds since 1970.
fn is_date(suffix: &str) -> bool {
    let first_digits = suffix.bytes().take_while(u8::is_ascii_digit).count();
    let digits: String = suffix.chars().filter(char::is_ascii_digit).take(8).collect();
    let is_day = digits.len() == 8 && digits.starts_with("20") && ("01"..="12").contains(&&digits[4..6]);
    (is_day && first_digits >= 4) || (EPOCH_DIGITS.contains(&first_digits) && digits.starts_with(['1', '2']))
}

/// Sorts rotated files from old to new. Dates count most, because kubelet's compression changes the modification time.
pub(super) fn age_order(path: &Path, modified: i64) -> (String, i64, Reverse<u64>) {
    let name = path.file_name().unwrap_or_default().to_string_lossy();
    let suffixes: Vec<&str> = origins(&name).iter().map(|origin| origin.suffix).collect();
    let date = suffixes.iter().rfind(|suffix| is_date(suffix)).copied().unwrap_or_default();
    let count = suffixes.iter().find_map(|suffix| suffix.parse().ok());
    (date.to_owned(), modified, Reverse(count.unwrap_or(0)))
}

/// `/var/log/nginx/access.log` belongs to `nginx`, and `/srv/shop.log` to `shop`.
pub(crate) fn service_name(path: &Path) -> String {
    let names: Vec<_> = path.iter().map(|name| name.to_string_lossy()).collect();
    let below_logs =
        names.windows(2).rfind(|pair| pair[0] == "log" || pair[0] == "logs").map(|pair| &pair[1]);
    let name = below_logs.or(names.last()).map_or("", |name| name);
    let stem = name.split('.').find(|part| !part.is_empty()).unwrap_or(name);
    split_numbers(stem).find(|(_, suffix)| is_date(suffix)).map_or(stem, |(base, _)| base).to_owned()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn rotated_names() {
        let cases = [
            ("app.log.1 app.log.2.xz app.log-20260304 app.log-1772600767 app.log.gz", "app.log", Some(true)),
            ("app-2026-03-04T05-06-07.000.log app.log.20260304-050607.gz", "app.log", Some(true)),
            ("app-1.log app.1.log.gz app.log-04-03-2026", "app.log", Some(false)),
            ("app-123456789012.log", "app.log", Some(false)),
            ("app.log app.log.tmp app.1.txt", "app.log", None),
            ("web-2 web_2 web-2.1 web-2-20260304 web-192.168.100.101", "web", Some(false)),
            ("web-1.2", "web-1", Some(true)),
            ("web-12", "web-1", None),
        ];
        for (names, base, is_certain) in cases {
            for name in names.split(' ') {
                let origin = origins(name).into_iter().find(|origin| origin.name == base);
                assert_eq!(origin.map(|origin| origin.is_certain), is_certain, "{name}");
            }
        }
        assert_eq!(scheme(Path::new("/log/app.12.log.gz")), "app.#.log");
    }

    #[test]
    fn services() {
        let cases = [
            ("/var/log/nginx/access.log", "nginx"),
            ("/var/log/auth.log", "auth"),
            ("/srv/shop.log", "shop"),
            ("/srv/logs/shop-2026-03-04.log", "shop"),
        ];
        for (path, service) in cases {
            assert_eq!(service_name(Path::new(path)), service);
        }
    }
}
