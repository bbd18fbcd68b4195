//! An opened object store client.

use std::collections::HashMap;
use std::fmt;
use std::sync::Arc;

use larch_limits::SseType;
use object_store::memory::InMemory;
use object_store::multipart::MultipartStore;
use object_store::{Attributes, ObjectStore};
use parking_lot::Mutex;

use crate::directory::{Directory, SharedDirectory};
use crate::versions::VersionLister;

/// Protocol or type of the store.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash)]
pub enum Kind {
    Directory,
    Memory,
    S3,
    Gcs,
    Azure,
    /// A store that a test provides.
    Other,
}

/// Server-side encryption.
#[derive(Debug, Clone, Default, PartialEq, Eq, Hash)]
pub struct Sse {
    pub kind: SseType,
    /// Empty means the default key of the account.
    pub kms_key_id: String,
    /// A JSON object, or empty.
    pub kms_encryption_context: String,
}

/// Clones share the same client.
#[derive(Clone)]
pub struct Backing(Arc<Clients>);

struct Clients {
    kind: Kind,
    bucket: String,
    objects: Arc<dyn ObjectStore>,
    writer: Writer,
    /// `None` if tenants cannot have their own encryption.
    by_sse: Option<WritersBySse>,
    /// `None` if this type of store keeps no versions.
    versions: Option<VersionLister>,
}

/// Client for uploads.
#[derive(Clone)]
pub(crate) struct Writer {
    pub(crate) objects: Arc<dyn ObjectStore>,
    /// `None` if the store has no multipart uploads.
    pub(crate) parts: Option<Arc<dyn MultipartStore>>,
    pub(crate) directory: Option<Arc<Directory>>,
    /// Attributes of every object.
    pub(crate) attributes: Attributes,
}

/// Encryption is a setting of the client, so each kind needs its own client.
struct WritersBySse {
    make: MakeWriter,
    made: Mutex<HashMap<Sse, Writer>>,
}

pub(crate) type MakeWriter = Box<dyn Fn(&Sse) -> object_store::Result<Writer> + Send + Sync>;

/// Maximum number of cached clients for tenants with their own encryption. Creating one is cheap, because clients share
/// connections and credentials.
const MAX_WRITERS: usize = 1024;

impl Backing {
    /// A store in memory, for tests and trials.
    pub fn memory() -> Self {
        let memory = Arc::new(InMemory::new());
        Self::build(Kind::Memory, "memory", memory.clone(), Some(memory), None)
    }

    /// A store that a test provides.
    pub fn other<S: ObjectStore + MultipartStore>(store: Arc<S>) -> Self {
        Self::build(Kind::Other, "test", store.clone(), Some(store), None)
    }

    pub(crate) fn directory(directory: Arc<Directory>) -> Self {
        let bucket = directory.to_string();
        let objects: Arc<dyn ObjectStore> = Arc::new(SharedDirectory(directory.clone()));
        let writer = Writer {
            objects: objects.clone(),
            parts: None,
            directory: Some(directory),
            attributes: Attributes::new(),
        };
        Self(Arc::new(Clients {
            kind: Kind::Directory,
            bucket,
            objects,
            writer,
            by_sse: None,
            versions: None,
        }))
    }

    pub(crate) fn build(
        kind: Kind,
        bucket: &str,
        objects: Arc<dyn ObjectStore>,
        parts: Option<Arc<dyn MultipartStore>>,
        versions: Option<VersionLister>,
    ) -> Self {
        let writer =
            Writer { objects: objects.clone(), parts, directory: None, attributes: Attributes::new() };
        Self(Arc::new(Clients { kind, bucket: bucket.to_owned(), objects, writer, by_sse: None, versions }))
    }

    /// A store with encryption settings per tenant.
    pub(crate) fn by_sse(
        bucket: &str,
        objects: Arc<dyn ObjectStore>,
        writer: Writer,
        make: MakeWriter,
        versions: VersionLister,
    ) -> Self {
        let by_sse = Some(WritersBySse { make, made: Mutex::default() });
        let bucket = bucket.to_owned();
        let versions = Some(versions);
        Self(Arc::new(Clients { kind: Kind::S3, bucket, objects, writer, by_sse, versions }))
    }

    pub fn kind(&self) -> Kind {
        self.0.kind
    }

    /// Name of the bucket, container or directory.
    pub fn bucket(&self) -> &str {
        &self.0.bucket
    }

    pub(crate) fn objects(&self) -> &dyn ObjectStore {
        self.0.objects.as_ref()
    }

    pub(crate) fn versions(&self) -> Option<&VersionLister> {
        self.0.versions.as_ref()
    }

    /// Whether a suffix of an object can be read without knowing the object's size.
    pub(crate) fn reads_tails(&self) -> bool {
        self.0.kind != Kind::Azure
    }

    /// Whether listings are sorted and paginated.
    pub(crate) fn lists_in_order(&self) -> bool {
        matches!(self.0.kind, Kind::S3 | Kind::Gcs | Kind::Azure | Kind::Memory)
    }

    pub(crate) fn writer(&self, sse: Option<&Sse>) -> object_store::Result<Writer> {
        match (&self.0.by_sse, sse) {
            (Some(writers), Some(sse)) => writers.of(sse),
            _ => Ok(self.0.writer.clone()),
        }
    }
}

impl WritersBySse {
    fn of(&self, sse: &Sse) -> object_store::Result<Writer> {
        let mut made = self.made.lock();
        if let Some(writer) = made.get(sse) {
            return Ok(writer.clone());
        }
        let writer = (self.make)(sse)?;
        if made.len() >= MAX_WRITERS {
            made.clear();
        }
        made.insert(sse.clone(), writer.clone());
        Ok(writer)
    }
}

impl fmt::Display for Backing {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{:?} {}", self.0.kind, self.0.bucket)
    }
}

impl fmt::Debug for Backing {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "Backing({self})")
    }
}
