//! Label names, label values and series of streams that have rows in the time range.

use std::collections::BTreeSet;

use futures_util::stream::{StreamExt, iter};
use larch_proto::{LabelsQuery, TextBatch};
use larch_rpc::{CallError, CallStream};
use larch_segment::{Columns, Decoder, OrdinalSet};

use super::visible_rows::VisibleRows;
use super::{MESSAGE_BYTES, SelectedSource};
use crate::selection::VisibleSelection;
use crate::selection::source::Source;

/// The texts are sorted and distinct.
pub(super) async fn read(
    sources: Vec<Source>,
    selection: &VisibleSelection,
    query: &LabelsQuery,
) -> Result<CallStream<TextBatch>, CallError> {
    let mut texts = BTreeSet::new();
    for source in sources {
        let selected = SelectedSource::new(source, selection).await?;
        let with_rows = streams_with_rows(&selected, selection).await?;
        match query {
            LabelsQuery::Names => texts.extend(selected.source.names_of(&with_rows)?),
            LabelsQuery::Values(name) => texts.extend(selected.source.values_of(name, &with_rows)?),
            LabelsQuery::Series => {
                let mut stream_texts = selected.source.texts();
                for stream in with_rows.iter() {
                    texts.insert(stream_texts.get(stream)?);
                }
            }
        }
    }
    Ok(iter(split(texts)).map(Ok).boxed())
}

async fn streams_with_rows(
    selected: &SelectedSource,
    selection: &VisibleSelection,
) -> Result<OrdinalSet, CallError> {
    let mut decoder = Decoder::new();
    let mut visible = VisibleRows::new(selection);
    let (mut with_rows, undecided) = selected.presence(selection, &visible)?;
    for (number, _) in selected.chunks(selection) {
        if undecided.as_ref().is_some_and(|chunks| !chunks.contains_key(&(number as u32))) {
            continue;
        }
        let chunk = selected.source.chunk(number, visible.columns(Columns::default())).await?;
        let is_open = |stream| !with_rows.contains(stream);
        let parts = visible.find(selected, &chunk, selection, &mut decoder, is_open).await?;
        parts.into_iter().for_each(|(stream, _)| with_rows.insert(stream));
    }
    Ok(with_rows)
}

/// Splits the texts into messages.
fn split(texts: BTreeSet<String>) -> Vec<TextBatch> {
    let (mut batches, mut batch, mut bytes) = (Vec::new(), TextBatch::default(), 0);
    for text in texts {
        bytes += text.len();
        batch.texts.push(text);
        if bytes >= MESSAGE_BYTES {
            batches.push(std::mem::take(&mut batch));
            bytes = 0;
        }
    }
    if !batch.texts.is_empty() {
        batches.push(batch);
    }
    batches
}
