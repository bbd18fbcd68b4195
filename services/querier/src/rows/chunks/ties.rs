//! Push stamps of stored rows, read on demand. They order rows of one stream and time, and few rows need
//! that.

use std::sync::Arc;

use larch_proto::TieOrder;
use larch_rpc::CallError;
use larch_segment::{Columns, Decoder, ReadError, Stamps};
use tokio::sync::OnceCell;

use super::reader::{ChunkPlace, Reader};

/// Refers to the push stamp of one row.
#[derive(Clone)]
pub(crate) struct LateTie {
    chunk: Arc<LateStamps>,
    row: u32,
}

impl std::fmt::Debug for LateTie {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_struct("LateTie").field("row", &self.row).finish_non_exhaustive()
    }
}

/// Push stamps of a chunk, read when they are first needed.
pub(crate) struct LateStamps {
    reader: Arc<Reader>,
    place: Arc<ChunkPlace>,
    stamps: OnceCell<Stamps>,
}

impl LateStamps {
    pub(crate) fn new(reader: Arc<Reader>, place: Arc<ChunkPlace>) -> Arc<Self> {
        Arc::new(Self { reader, place, stamps: OnceCell::new() })
    }

    pub(crate) fn tie(self: &Arc<Self>, row: u32) -> LateTie {
        LateTie { chunk: Arc::clone(self), row }
    }

    pub(crate) async fn report_unreadable(&self, error: ReadError) -> CallError {
        self.reader.report_unreadable(&self.place, error).await
    }

    async fn read(&self) -> Result<Stamps, CallError> {
        let columns = Columns { stamps: true, ..Columns::default() };
        let pages = self.reader.pages_of(&self.place, columns).await?;
        let place = Arc::clone(&self.place);
        let read = self.reader.cpu.run(move |_| {
            let chunk = place.directory.chunk(pages);
            chunk.stamps(&mut Decoder::new()).cloned()
        });
        match read.await? {
            Ok(stamps) => Ok(stamps),
            Err(error) => Err(self.report_unreadable(error).await),
        }
    }
}

impl LateTie {
    /// `None` if the row has no push stamp.
    pub(crate) async fn read(&self) -> Result<Option<TieOrder>, CallError> {
        let stamps = self.chunk.stamps.get_or_try_init(|| self.chunk.read()).await?;
        let stamp = stamps.get(self.row as usize);
        Ok(stamp.map(|stamp| TieOrder { stamp: stamp.stamp, index: stamp.index }))
    }
}
