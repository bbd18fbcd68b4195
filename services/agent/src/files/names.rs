//! Conventions in the names of log files.

use std::cmp::Reverse;
use std::path::Path;

/// A number with this many digits is a date. Shorter ones count rotations, or workers.
const DATE_DIGITS: usize = 8;

/// The name from which a file was rotated, and its suffix.
///
/// `app.log.1`, `app.log.2.gz`, `app.log-20260304` and `app-2026-03-04T05-06-07.log` all come from `app.log`.
fn split_rotated(name: &str) -> Option<(String, &str)> {
    let plain = name.strip_suffix(".gz").unwrap_or(name);
    if let Some((base, suffix)) = split_number(plain) {
        return Some((base.to_owned(), suffix));
    }
    let dated = plain.rsplit_once('.').and_then(|(stem, extension)| Some((split_number(stem)?, extension)));
    match dated {
        Some(((stem, suffix), extension)) if is_date(suffix) => Some((format!("{stem}.{extension}"), suffix)),
        _ => (plain != name).then(|| (plain.to_owned(), "")),
    }
}

/// Splits off the longest end that is a separator and then a number or a date.
fn split_number(name: &str) -> Option<(&str, &str)> {
    let is_separator = |character: char| matches!(character, '.' | '-' | '_');
    let is_part = |character: char| character.is_ascii_digit() || is_separator(character) || character == 'T';
    let mut ends = name.match_indices(is_separator).map(|(at, _)| (&name[..at], &name[at + 1..]));
    ends.find(|(base, suffix)| {
        !base.is_empty()
            && suffix.starts_with(|first: char| first.is_ascii_digit())
            && suffix.chars().all(is_part)
    })
}

fn is_date(suffix: &str) -> bool {
    suffix.bytes().filter(u8::is_ascii_digit).count() >= DATE_DIGITS
}

/// The name that the file had before its rotation, if its name looks rotated.
pub(crate) fn rotated_from(path: &Path) -> Option<String> {
    split_rotated(path.file_name()?.to_str()?).map(|(base, _)| base)
}

/// Whether `name` is a rotated name of `base`. Unlike [`rotated_from`], it also knows `worker-1.2` from `worker-1`.
pub(super) fn is_rotation_of(name: &str, base: &str) -> bool {
    let rest = name.strip_prefix(base).map(|rest| format!("x{rest}"));
    let comes_from = |name: &str, base: &str| split_rotated(name).is_some_and(|(from, _)| from == base);
    comes_from(name, base) || rest.is_some_and(|name| comes_from(&name, "x"))
}

/// Sorts rotated files from old to new. Dates count most, because kubelet's compression changes the modification time.
pub(super) fn age_order(path: &Path, modified: i64) -> (String, i64, Reverse<u64>) {
    let name = path.file_name().unwrap_or_default().to_string_lossy();
    let suffix = split_rotated(&name).map_or("", |(_, suffix)| suffix);
    let date = if is_date(suffix) { suffix } else { "" };
    (date.to_owned(), modified, Reverse(suffix.parse().unwrap_or(0)))
}

/// `/var/log/nginx/access.log` belongs to `nginx`, and `/srv/shop.log` to `shop`.
pub(crate) fn service_name(path: &Path) -> String {
    let names: Vec<_> = path.iter().map(|name| name.to_string_lossy()).collect();
    let below_logs =
        names.windows(2).rfind(|pair| pair[0] == "log" || pair[0] == "logs").map(|pair| &pair[1]);
    let name = below_logs.or(names.last()).map_or("", |name| name);
    let stem = name.split('.').find(|part| !part.is_empty()).unwrap_or(name);
    split_number(stem).filter(|(_, suffix)| is_date(suffix)).map_or(stem, |(base, _)| base).to_owned()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn rotated_names() {
        for name in
            ["app.log.1", "app.log.2.gz", "app.log-20260304", "app.log.gz", "app-2026-03-04T05-06-07.000.log"]
        {
            assert_eq!(rotated_from(Path::new(name)).as_deref(), Some("app.log"), "{name}");
        }
        for name in ["app.log", "app-1.log", "0.log", "app.log.tmp"] {
            assert_eq!(rotated_from(Path::new(name)), None, "{name}");
        }
        assert!(is_rotation_of("0.log.20260304-050607.gz", "0.log"));
        assert!(is_rotation_of("worker-1.2", "worker-1"));
        assert!(!is_rotation_of("worker-12", "worker-1"));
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
