//! Label names, label values and series of streams that have rows in the time range.

use futures_util::stream::{StreamExt, iter};
use larch_proto::{LabelsQuery, TextBatch};
use larch_rpc::{CallError, CallStream, TextSet};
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
    let mut texts = TextSet::default();
    for source in sources {
        let selected = SelectedSource::new(source, selection).await?;
        let with_rows = streams_with_rows(&selected, selection).await?;
        match query {
            LabelsQuery::Names => {
                selected.source.names_of(&with_rows)?.into_iter().try_for_each(|text| texts.insert(text))?;
            }
            LabelsQuery::Values(name) => {
                let values = selected.source.values_of(name, &with_rows)?;
                values.into_iter().try_for_each(|text| texts.insert(text))?;
            }
            LabelsQuery::Series => {
                let mut stream_texts = selected.source.texts();
                for stream in with_rows.iter() {
                    texts.insert(stream_texts.get(stream)?)?;
                }
            }
        }
    }
    Ok(iter(texts.into_batches(MESSAGE_BYTES)).map(Ok).boxed())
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
