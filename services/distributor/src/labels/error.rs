//! Errors that reject the labels of a stream, with the messages that clients expect.

use larch_decode::InvalidLabelText;

#[derive(Debug, thiserror::Error)]
pub(crate) enum LabelError {
    #[error(transparent)]
    Syntax(#[from] InvalidLabelText),
    #[error(
        "streams must not contain the reserved labels __backfill__ or __backfill_shard__; set the \
         X-Loki-Backfill-Shard header to mark a push as backfill data"
    )]
    Reserved,
    #[error("request body too large: stream labels size {} exceeds limit of {}", rounded(*.size), rounded(*.max))]
    TooLarge { size: usize, max: usize },
}

/// Formats a size like Loki: in powers of 1000, with one fractional digit below ten.
fn rounded(bytes: usize) -> String {
    let units = ["B", "kB", "MB", "GB", "TB", "PB", "EB"];
    if bytes < 10 {
        return format!("{bytes} B");
    }
    let mut size = bytes as f64;
    let mut unit = 0;
    while size >= 1000.0 && unit + 1 < units.len() {
        size /= 1000.0;
        unit += 1;
    }
    let tenths = (size * 10.0 + 0.5).floor() / 10.0;
    if tenths < 10.0 {
        format!("{tenths:.1} {}", units[unit])
    } else {
        format!("{tenths:.0} {}", units[unit])
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn formats_sizes() {
        for (bytes, text) in [
            (9, "9 B"),
            (999, "999 B"),
            (1000, "1.0 kB"),
            (1 << 24, "17 MB"),
            ((1 << 24) + (1 << 22), "21 MB"),
        ] {
            assert_eq!(rounded(bytes), text);
        }
    }
}
