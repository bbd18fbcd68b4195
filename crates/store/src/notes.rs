//! Short texts that the processes of a cluster leave for each other in `.nodes/`. The last write wins.

use bytes::Bytes;

use crate::error::StoreError;
use crate::key::Key;
use crate::store::Store;

/// The longest note, a created secret, has 64 bytes.
const MAX_NOTE_BYTES: u64 = 4096;

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Note {
    /// The secret of the cluster if none is configured.
    Secret,
    /// The gossip address of the last process that has started without seeds.
    Seed,
}

impl Note {
    fn key(self) -> Key {
        Key::in_registry(match self {
            Self::Secret => "secret",
            Self::Seed => "seed",
        })
    }
}

impl Store {
    /// Returns `None` if the object is missing or empty.
    pub async fn read_note(&self, note: Note) -> Result<Option<String>, StoreError> {
        let bytes = match self.get(&note.key(), MAX_NOTE_BYTES).await {
            Err(error) if error.is_missing() => return Ok(None),
            bytes => bytes?,
        };
        Ok(Some(String::from_utf8_lossy(&bytes).trim().to_owned()).filter(|text| !text.is_empty()))
    }

    pub async fn write_note(&self, note: Note, text: &str) -> Result<(), StoreError> {
        self.put(&note.key(), Bytes::from(text.to_owned())).await
    }
}
