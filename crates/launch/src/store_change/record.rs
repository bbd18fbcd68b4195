//! The file `store` beside the write-ahead log. It names the store that has the uploaded rows of this disk:
//!
//! ```text
//! 01KWEZ4N00A3F8R2T6V9X1Y5ZB
//! s3://minio:9000/logs
//! ```

use std::io;
use std::sync::Arc;

use larch_types::FactId;
use larch_wal::{Dir, FileName};

pub(super) const NAME: &str = "store";
const UNFINISHED: &str = "store.new";

/// Twice the longest path on Linux.
const MAX_BYTES: usize = 8192;

#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) struct Record {
    /// The id of this disk's mark in the store. It is new for each store, so that an earlier store does not pass for a
    /// copy of this one.
    pub(super) mark: FactId,
    pub(super) location: String,
}

/// `None` if the file does not exist.
pub(super) async fn read(dir: &Arc<dyn Dir>) -> io::Result<Option<Record>> {
    with_dir(dir, |dir| {
        let file = match dir.open(&name(NAME)?) {
            Err(error) if error.kind() == io::ErrorKind::NotFound => return Ok(None),
            file => file?,
        };
        let mut bytes = vec![0; MAX_BYTES];
        let length = file.read_at(0, &mut bytes)?;
        bytes.truncate(length);
        parse(&bytes).map(Some).ok_or_else(|| io::Error::other("the file is damaged"))
    })
    .await
}

pub(super) async fn write(dir: &Arc<dyn Dir>, record: &Record) -> io::Result<()> {
    let text = format!("{}\n{}\n", record.mark, record.location);
    with_dir(dir, move |dir| {
        let unfinished = name(UNFINISHED)?;
        if dir.list()?.contains(&unfinished) {
            dir.remove(&unfinished)?;
        }
        let mut file = dir.create(&unfinished)?;
        file.append(text.as_bytes())?;
        file.sync()?;
        dir.rename(&unfinished, &name(NAME)?)?;
        dir.sync()
    })
    .await
}

fn parse(bytes: &[u8]) -> Option<Record> {
    let (mark, location) = std::str::from_utf8(bytes).ok()?.strip_suffix('\n')?.split_once('\n')?;
    Some(Record { mark: mark.parse().ok()?, location: location.to_owned() })
}

fn name(text: &str) -> io::Result<FileName> {
    text.parse().map_err(io::Error::other)
}

async fn with_dir<T: Send + 'static>(
    dir: &Arc<dyn Dir>,
    work: impl FnOnce(&dyn Dir) -> io::Result<T> + Send + 'static,
) -> io::Result<T> {
    if !dir.blocks() {
        return work(&**dir);
    }
    let dir = Arc::clone(dir);
    tokio::task::spawn_blocking(move || work(&*dir)).await.map_err(io::Error::other)?
}
