//! `larch-agent convert`: translates the configuration of another collector.
//!
//! An Alloy file is a graph of components. Each source becomes a job: its targets lead back to a discovery, and its
//! `forward_to` leads through stages to a client. Expressions are evaluated only if they are constants or variables of the
//! environment.

mod fields;
mod graph;
mod otelcol;
mod sources;
mod stages;
mod syntax;
#[cfg(test)]
mod tests;

use std::str::FromStr;

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Format {
    Alloy,
    Promtail,
}

#[derive(Debug)]
pub(crate) struct Conversion {
    pub(crate) yaml: String,
    /// Each with its file and line. The YAML starts with them as comments.
    pub(crate) untranslated: Vec<String>,
}

#[derive(Debug, thiserror::Error)]
#[error("cannot convert from {}; use alloy or promtail", larch_types::quoted(name))]
pub(crate) struct UnknownFormat {
    name: String,
}

impl FromStr for Format {
    type Err = UnknownFormat;

    fn from_str(text: &str) -> Result<Self, Self::Err> {
        match text {
            "alloy" => Ok(Self::Alloy),
            "promtail" => Ok(Self::Promtail),
            _ => Err(UnknownFormat { name: text.to_owned() }),
        }
    }
}

/// Fails only if the text has a syntax error.
pub(crate) fn convert(from: Format, file_name: &str, text: &str) -> Result<Conversion, String> {
    if from == Format::Promtail {
        let yaml = format!(
            "# larch-agent reads Promtail's files as they are. Test one with --check-syntax.\n{text}"
        );
        return Ok(Conversion { yaml, untranslated: Vec::new() });
    }
    let blocks =
        syntax::parse(text).map_err(|error| format!("{file_name}:{}: {}", error.line, error.text))?;
    let notes = fields::Notes::default();
    let settings = sources::translate(&graph::Graph::new(&blocks, &notes));
    let remarks: String = notes.remarks.take().iter().map(|remark| format!("# Note: {remark}\n")).collect();
    let untranslated: Vec<String> =
        notes.into_sorted().map(|(line, text)| format!("{file_name}:{line}: {text}")).collect();
    let comments: String = untranslated.iter().map(|note| format!("# Not translated: {note}\n")).collect();
    Ok(Conversion { yaml: comments + &remarks + &larch_config::to_yaml(&settings), untranslated })
}
