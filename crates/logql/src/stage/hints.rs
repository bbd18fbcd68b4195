//! The labels that a metric query needs from its parsers.

/// Parsers extract no other labels and stop as soon as the row has all of them. So a parser does not run at
/// all if the stages before it have made every label:
///
/// ```text
/// sum by (level) (count_over_time({app="api"} | logfmt | json [5m]))
/// level=info msg="no JSON"        the json parser does not run, so there is no JSONParserErr
/// ```
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Hints {
    /// Sorted. `None` means all labels.
    names: Option<Vec<Box<str>>>,
    preserves_errors: bool,
}

impl Hints {
    /// For log queries, and for metric queries that keep all labels.
    pub fn all() -> Self {
        Self::default()
    }

    /// Only these names. `level_extracted` also adds `level`, because that is the name in the line. An
    /// empty list means that parsers have nothing to extract.
    pub fn only(names: &[&str]) -> Self {
        let mut all: Vec<Box<str>> = Vec::with_capacity(names.len());
        for name in names {
            all.push((*name).into());
            if let Some(short) = name.strip_suffix("_extracted") {
                all.push(short.into());
            }
        }
        all.sort_unstable();
        all.dedup();
        Self { names: Some(all), preserves_errors: false }
    }

    /// For queries that filter or group by the error label: parser errors do not make them fail.
    pub fn preserving_errors(self) -> Self {
        Self { preserves_errors: true, ..self }
    }

    pub(crate) fn preserves_errors(&self) -> bool {
        self.preserves_errors
    }

    /// `None` means all labels.
    pub(crate) fn names(&self) -> Option<&[Box<str>]> {
        self.names.as_deref()
    }

    pub(crate) fn wants(&self, name: &str, suffix: &str) -> bool {
        let Some(names) = &self.names else {
            return true;
        };
        names.iter().any(|wanted| is_joined(wanted, name, suffix))
    }

    /// A quick test for the name of a field as it is in the line. False means that no label made from it is needed.
    #[inline]
    pub(crate) fn may_want(&self, field: &[u8]) -> bool {
        match (&self.names, field.first_chunk::<2>()) {
            (Some(names), Some(start)) if start.iter().all(u8::is_ascii_alphabetic) => {
                names.iter().any(|name| name.as_bytes().first_chunk() == Some(start))
            }
            _ => true,
        }
    }

    /// Whether some name starts with the prefix.
    pub(crate) fn wants_prefix(&self, prefix: &str) -> bool {
        match &self.names {
            None => true,
            Some(names) => names.iter().any(|wanted| wanted.starts_with(prefix)),
        }
    }
}

/// Whether the text is the name and the suffix.
#[inline]
pub(super) fn is_joined(text: &str, name: &str, suffix: &str) -> bool {
    // On x86, the C library takes over a hundred cycles to compare with an empty literal, whose address is not mapped.
    if suffix.is_empty() { text == name } else { text.strip_suffix(suffix) == Some(name) }
}
