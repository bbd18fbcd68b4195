//! Applies ingest rules to a row, as the server does.

use std::sync::Arc;

use larch_client::Row;
use larch_ingest_rules::{IncomingRow, RowAction, RuleError, RuleRun, RuleSet};
use larch_types::Labels;

/// Stands in for the key of the server. Masks and pseudonyms get other tags with it, and nothing else changes.
pub(crate) const STAND_IN_KEY: &str = "this is not the key of any server";

pub(crate) enum Effect {
    None,
    Dropped { rule: usize },
    Changed { row: Row, by: RuleSet },
}

pub(crate) fn effect_on(run: &mut RuleRun<'_>, row: &Row) -> Result<Effect, RuleError> {
    // The server refuses such labels before it applies rules.
    let Ok(labels) =
        Labels::from_pairs(row.labels.iter().map(|(name, value)| (name.as_str(), value.as_str())))
    else {
        return Ok(Effect::None);
    };
    let relabelled = run.labels(&labels)?;
    let mut by = relabelled.as_ref().map(|changed| changed.by).unwrap_or_default();
    let Some(stream) = run.stream(&labels, by) else { return Ok(Effect::None) };
    let metadata: Vec<_> =
        row.metadata.iter().map(|(name, value)| (name.as_bytes(), value.as_bytes())).collect();
    let incoming = IncomingRow { timestamp: row.timestamp, line: row.line.as_bytes(), metadata: &metadata };
    let changed = match run.row(&stream, incoming)? {
        RowAction::Drop { rule } => return Ok(Effect::Dropped { rule }),
        RowAction::Keep if by.is_empty() => return Ok(Effect::None),
        RowAction::Keep => Default::default(),
        RowAction::Change(changed) => changed,
    };
    by |= changed.by;
    let mut new = row.clone();
    let text = |bytes: &[u8]| String::from_utf8_lossy(bytes).into_owned();
    if let Some(line) = &changed.line {
        new.line = text(line);
    }
    for (place, value) in &changed.metadata {
        new.metadata.insert(text(metadata[*place].0), text(value));
    }
    if let Some(relabelled) = relabelled {
        new.labels = Arc::new(relabelled.kept.into_iter().collect());
        for (name, value) in relabelled.moved {
            new.metadata.entry(name).or_insert(value);
        }
    }
    Ok(Effect::Changed { row: new, by })
}
