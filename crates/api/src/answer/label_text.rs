//! Labels as JSON objects.

use larch_proto::Pair;

use super::strings::{Escaping, string};

/// Writes a JSON object with the labels in the given order.
pub(crate) fn object<'a>(
    out: &mut Vec<u8>,
    labels: impl IntoIterator<Item = (&'a str, &'a str)>,
    escaping: Escaping,
) {
    out.push(b'{');
    for (index, (name, value)) in labels.into_iter().enumerate() {
        if index > 0 {
            out.push(b',');
        }
        string(out, name.as_bytes(), escaping);
        out.push(b':');
        string(out, value.as_bytes(), escaping);
    }
    out.push(b'}');
}

pub(super) fn pairs(labels: &[Pair]) -> impl Iterator<Item = (&str, &str)> {
    labels.iter().map(|pair| (pair.name.as_str(), pair.value.as_str()))
}
