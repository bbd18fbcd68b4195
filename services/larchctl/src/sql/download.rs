//! Receives a result of any size in constant memory. A result that breaks off is a failure, and is never continued.

use std::fs::{self, File};
use std::io::Write;
use std::path::{Path, PathBuf};

use bytes::Bytes;
use larch_client::Body;

use crate::failure::Failure;

/// The default memory limit of a statement, which no row can exceed.
const MAX_LINE_BYTES: usize = 256 << 20;

/// Removes its file unless that has been renamed.
struct Unfinished(PathBuf);

/// The lines of a body, whose pieces may end within a line or a character.
pub(super) struct Lines {
    body: Body,
    rest: Vec<u8>,
}

/// The file appears, or replaces an older one, only when it is complete. Returns its size.
pub(super) async fn save(body: Body, path: &Path) -> Result<u64, Failure> {
    let unfinished = Unfinished(path.with_added_extension(format!("{}.unfinished", std::process::id())));
    let bytes = write_body(body, &unfinished.0).await?;
    fs::rename(&unfinished.0, path).map_err(|error| Failure::write(path, error))?;
    Ok(bytes)
}

/// Writes and syncs a file, and returns its size. Only a result that breaks off gives [`Failure::Server`].
pub(crate) async fn write_body(mut body: Body, path: &Path) -> Result<u64, Failure> {
    let failed = |error| Failure::write(path, error);
    let mut file = File::create(path).map_err(failed)?;
    let mut bytes = 0;
    while let Some(piece) = next_piece(&mut body).await? {
        file.write_all(&piece).map_err(failed)?;
        bytes += piece.len() as u64;
    }
    file.sync_data().map_err(failed)?;
    Ok(bytes)
}

pub(super) async fn next_piece(body: &mut Body) -> Result<Option<Bytes>, Failure> {
    body.chunk().await.map_err(|error| {
        Failure::Server(format!(
            "the result is incomplete: {error}\nThe statement may have exceeded query_timeout or its memory; the server's log \
             says which. Ask for a shorter time range."
        ))
    })
}

impl Lines {
    pub(super) fn new(body: Body) -> Self {
        Self { body, rest: Vec::new() }
    }

    /// The next whole lines, without the last line feed. `None` at the end.
    pub(super) async fn next(&mut self) -> Result<Option<String>, Failure> {
        while let Some(piece) = next_piece(&mut self.body).await? {
            if let Some(end) = piece.iter().rposition(|byte| *byte == b'\n') {
                self.rest.extend_from_slice(&piece[..end]);
                let lines = std::mem::replace(&mut self.rest, piece[end + 1..].to_vec());
                return Ok(Some(String::from_utf8_lossy(&lines).into_owned()));
            }
            if self.rest.len() + piece.len() > MAX_LINE_BYTES {
                return Err(Failure::Command("a row is too long to show: use --save".to_owned()));
            }
            self.rest.extend_from_slice(&piece);
        }
        let last = std::mem::take(&mut self.rest);
        Ok((!last.is_empty()).then(|| String::from_utf8_lossy(&last).into_owned()))
    }
}

impl Drop for Unfinished {
    fn drop(&mut self) {
        drop(fs::remove_file(&self.0));
    }
}
