//! Label names, label values and series of streams that have rows in the time range.

use futures_util::stream::{StreamExt, iter};
use larch_proto::{LabelsQuery, TextBatch};
use larch_rpc::{CallError, CallStream, TextSet};
use larch_store::StreamIndex;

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
        let with_rows = selected.streams_with_rows(selection).await?;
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
