//! Object store in a local directory.
//!
//! Objects that `put` and `link` have confirmed survive a power failure: the file is synced before it gets its name,
//! and then all new directory entries are synced. Readers never see an incomplete object. Unfinished files are stored
//! in a separate folder and deleted after a day. Empty folders are deleted.

use std::collections::HashSet;
use std::fmt;
use std::fs::{self, File};
use std::io::{self, Write};
use std::path::PathBuf;
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::{Duration, SystemTime};

use async_trait::async_trait;
use futures_util::stream::BoxStream;
use futures_util::{StreamExt, TryStreamExt, future};
use object_store::local::LocalFileSystem;
use object_store::path::Path;
use object_store::{
    CopyOptions, Error, Extensions, GetOptions, GetResult, ListResult, MultipartUpload, ObjectMeta,
    ObjectStore, PutMode, PutMultipartOptions, PutOptions, PutPayload, PutResult, Result,
};
use parking_lot::{Mutex, RwLock};

const STORE: &str = "directory";

/// Folder for unfinished files. No tenant folder can have this name.
pub(crate) const UNFINISHED: &str = ".unfinished";

/// Age at which an unfinished file is deleted.
const ABANDONED_AFTER: Duration = Duration::from_secs(24 * 3600);

/// Above the number of parallel uploads of all processes that share a directory.
const MAX_NAMES_TRIED: usize = 10_000;

/// Maximum number of directories that are known to be durable, of some dozen bytes each. When it is reached, all are
/// synced again.
const MAX_SYNCED: usize = 1 << 16;

pub(crate) struct Directory {
    root: PathBuf,
    reads: LocalFileSystem,
    synced: Mutex<HashSet<PathBuf>>,
    /// Locked for reading while an object is created, and for writing while empty folders are deleted. Otherwise a
    /// folder that is known to be durable could be replaced by a new one.
    folders: RwLock<()>,
    /// Together with the process id, makes names of unfinished files unique.
    next: AtomicU64,
}

impl Directory {
    /// Creates the directory if necessary, and checks that it is writable.
    pub(crate) fn open(root: &std::path::Path) -> io::Result<Self> {
        let there_before = root.ancestors().find(|above| above.is_dir()).map(std::path::Path::to_owned);
        fs::create_dir_all(root.join(UNFINISHED))?;
        for made in root.ancestors().take_while(|above| Some(*above) != there_before.as_deref()) {
            sync_folder(made.parent().filter(|above| !above.as_os_str().is_empty()).unwrap_or(".".as_ref()))?;
        }
        let root = root.canonicalize()?;
        let reads = LocalFileSystem::new_with_prefix(&root).map_err(io::Error::other)?.with_fsync(true);
        let directory = Self {
            root,
            reads,
            synced: Mutex::default(),
            folders: RwLock::default(),
            next: AtomicU64::new(0),
        };
        directory.clear_abandoned()?;
        Ok(directory)
    }

    /// Stores a file as an object, with a hard link on the same disk and as a copy otherwise. The file must be synced
    /// and must never change. The modification time is set to now: a file may have waited for days, and the sweeper
    /// would delete an old object before it is announced.
    pub(crate) async fn link(self: &Arc<Self>, file: &std::path::Path, location: &Path) -> Result<()> {
        let this = Arc::clone(self);
        let file = file.to_owned();
        let location = location.clone();
        blocking(move || this.link_now(&file, &location)).await
    }

    fn link_now(&self, file: &std::path::Path, location: &Path) -> io::Result<()> {
        let now = self.disk_time()?;
        let link = |unfinished: &std::path::Path| {
            fs::hard_link(file, unfinished)?;
            File::open(unfinished)?.set_modified(now).inspect_err(|_| remove_if_there(unfinished))
        };
        self.finish(location, |unfinished| match link(unfinished) {
            Ok(()) => Ok(()),
            Err(error) if matches!(error.kind(), io::ErrorKind::NotFound | io::ErrorKind::AlreadyExists) => {
                Err(error)
            }
            // The file is on another disk, the disk has no hard links, or another user owns the file.
            Err(_) => {
                let mut from = File::open(file)?;
                write_synced(unfinished, |copy| io::copy(&mut from, copy).map(|_| ()))
            }
        })
    }

    fn put_now(&self, location: &Path, payload: &PutPayload) -> io::Result<()> {
        self.finish(location, |unfinished| {
            write_synced(unfinished, |file| payload.iter().try_for_each(|part| file.write_all(part)))
        })
    }

    /// Creates a durable temporary file and renames it durably.
    fn finish(&self, location: &Path, make: impl Fn(&std::path::Path) -> io::Result<()>) -> io::Result<()> {
        let unfinished = self.make_unfinished(make)?;
        let made = self.give_name(&unfinished, &self.file(location));
        match fs::remove_file(&unfinished) {
            // Renaming a hard link over another link of the same file does nothing and leaves both.
            Ok(()) => made,
            Err(error) if error.kind() == io::ErrorKind::NotFound => made,
            Err(error) => made.and(Err(error)),
        }
    }

    /// Processes in different containers can have the same id. The later one takes the next number.
    fn make_unfinished(&self, make: impl Fn(&std::path::Path) -> io::Result<()>) -> io::Result<PathBuf> {
        let folder = self.root.join(UNFINISHED);
        for _ in 0..MAX_NAMES_TRIED {
            let number = self.next.fetch_add(1, Ordering::Relaxed);
            let path = folder.join(format!("{}-{number}", std::process::id()));
            match make(&path) {
                Ok(()) => return Ok(path),
                Err(error) if error.kind() == io::ErrorKind::AlreadyExists => {}
                Err(error) => return Err(error),
            }
        }
        Err(io::ErrorKind::AlreadyExists.into())
    }

    fn give_name(&self, unfinished: &std::path::Path, target: &std::path::Path) -> io::Result<()> {
        let folder = target.parent().unwrap_or(&self.root);
        let _stay = self.folders.read();
        self.make_durable(folder)?;
        if let Err(error) = fs::rename(unfinished, target) {
            if error.kind() != io::ErrorKind::NotFound {
                return Err(error);
            }
            // Another process deleted the empty folder.
            self.synced.lock().clear();
            self.make_durable(folder)?;
            fs::rename(unfinished, target)?;
        }
        sync_folder(folder)
    }

    /// Creates a folder and its parents, and syncs all names that this process has not synced. An existing folder may
    /// be new and not synced by its creator.
    fn make_durable(&self, folder: &std::path::Path) -> io::Result<()> {
        if self.synced.lock().contains(folder) {
            return Ok(());
        }
        fs::create_dir_all(folder)?;
        let mut durable = Vec::new();
        for child in folder.ancestors().take_while(|child| *child != self.root) {
            if self.synced.lock().contains(child) {
                break;
            }
            sync_folder(child.parent().unwrap_or(&self.root))?;
            durable.push(child.to_owned());
        }
        let mut synced = self.synced.lock();
        if synced.len() >= MAX_SYNCED {
            synced.clear();
        }
        synced.extend(durable);
        Ok(())
    }

    fn delete_now(&self, location: &Path) -> io::Result<()> {
        let file = self.file(location);
        fs::remove_file(&file)?;
        let folder = file.parent().unwrap_or(&self.root);
        // Without the sync, a deleted document could reappear.
        sync_folder(folder)?;
        self.clear_empty(folder);
        Ok(())
    }

    /// Deletes an empty folder and its empty parents. An empty folder that stays or reappears does no harm.
    fn clear_empty(&self, folder: &std::path::Path) {
        let is_empty = fs::read_dir(folder).is_ok_and(|mut entries| entries.next().is_none());
        if !is_empty {
            return;
        }
        let _alone = self.folders.write();
        for folder in folder.ancestors().take_while(|folder| *folder != self.root) {
            // Fails if another process has used the folder.
            if fs::remove_dir(folder).is_err() {
                return;
            }
            self.synced.lock().remove(folder);
        }
    }

    fn file(&self, location: &Path) -> PathBuf {
        let mut file = self.root.clone();
        for part in location.parts() {
            file.push(part.as_ref());
        }
        file
    }

    /// Reads the time of the disk by creating a file.
    fn disk_time(&self) -> io::Result<SystemTime> {
        let probe = self.make_unfinished(|path| File::create_new(path).map(drop))?;
        let now = fs::metadata(&probe)?.modified();
        fs::remove_file(&probe)?;
        now
    }

    fn clear_abandoned(&self) -> io::Result<()> {
        let folder = self.root.join(UNFINISHED);
        let now = self.disk_time()?;
        for entry in fs::read_dir(&folder)? {
            let entry = entry?;
            let Ok(metadata) = entry.metadata() else { continue };
            let age = metadata.modified().ok().and_then(|modified| now.duration_since(modified).ok());
            if age.is_some_and(|age| age > ABANDONED_AFTER) && fs::remove_file(entry.path()).is_err() {
                continue;
            }
        }
        Ok(())
    }
}

/// Creates and syncs a file. Deletes it if that fails.
fn write_synced(path: &std::path::Path, write: impl FnOnce(&mut File) -> io::Result<()>) -> io::Result<()> {
    let mut file = File::create_new(path)?;
    let written = write(&mut file).and_then(|()| file.sync_all());
    if written.is_err() {
        fs::remove_file(path)?;
    }
    written
}

/// A file that cannot be deleted now is deleted after a day.
fn remove_if_there(file: &std::path::Path) {
    drop(fs::remove_file(file));
}

fn sync_folder(folder: &std::path::Path) -> io::Result<()> {
    File::open(folder)?.sync_all()
}

/// Runs blocking work on a separate thread.
async fn blocking<T: Send + 'static>(run: impl FnOnce() -> io::Result<T> + Send + 'static) -> Result<T> {
    let done = tokio::task::spawn_blocking(run).await?;
    done.map_err(|source| Error::Generic { store: STORE, source: Box::new(source) })
}

fn is_unfinished(file: &Path) -> bool {
    file.as_ref().split('/').next() == Some(UNFINISHED)
}

impl fmt::Display for Directory {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        fmt::Display::fmt(&self.root.display(), f)
    }
}

impl fmt::Debug for Directory {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "Directory({self})")
    }
}

/// Implements the store trait for a shared directory.
#[derive(Debug, Clone)]
pub(crate) struct SharedDirectory(pub(crate) Arc<Directory>);

impl fmt::Display for SharedDirectory {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        fmt::Display::fmt(&self.0, f)
    }
}

#[async_trait]
impl ObjectStore for SharedDirectory {
    async fn put_opts(&self, location: &Path, payload: PutPayload, options: PutOptions) -> Result<PutResult> {
        if options.mode != PutMode::Overwrite {
            let operation = "put that does not overwrite".to_owned();
            return Err(Error::NotImplemented { operation, implementer: STORE.to_owned() });
        }
        let this = Arc::clone(&self.0);
        let location = location.clone();
        blocking(move || this.put_now(&location, &payload)).await?;
        Ok(PutResult { e_tag: None, version: None, extensions: Extensions::default() })
    }

    async fn put_multipart_opts(
        &self,
        location: &Path,
        options: PutMultipartOptions,
    ) -> Result<Box<dyn MultipartUpload>> {
        self.0.reads.put_multipart_opts(location, options).await
    }

    async fn get_opts(&self, location: &Path, options: GetOptions) -> Result<GetResult> {
        self.0.reads.get_opts(location, options).await
    }

    fn delete_stream(&self, locations: BoxStream<'static, Result<Path>>) -> BoxStream<'static, Result<Path>> {
        let directory = Arc::clone(&self.0);
        let delete = move |location: Path| {
            let directory = Arc::clone(&directory);
            let path = location.clone();
            async move {
                let deleted = tokio::task::spawn_blocking(move || directory.delete_now(&path)).await?;
                deleted.map_err(|error| delete_error(error, &location))?;
                Ok(location)
            }
        };
        locations.and_then(delete).boxed()
    }

    fn list(&self, prefix: Option<&Path>) -> BoxStream<'static, Result<ObjectMeta>> {
        let ours = |meta: &ObjectMeta| future::ready(!is_unfinished(&meta.location));
        self.0.reads.list(prefix).try_filter(ours).boxed()
    }

    async fn list_with_delimiter(&self, prefix: Option<&Path>) -> Result<ListResult> {
        let mut found = self.0.reads.list_with_delimiter(prefix).await?;
        found.common_prefixes.retain(|folder| !is_unfinished(folder));
        Ok(found)
    }

    async fn copy_opts(&self, from: &Path, to: &Path, options: CopyOptions) -> Result<()> {
        self.0.reads.copy_opts(from, to, options).await
    }
}

fn delete_error(error: io::Error, location: &Path) -> Error {
    let source = Box::new(error);
    if source.kind() == io::ErrorKind::NotFound {
        return Error::NotFound { path: location.to_string(), source };
    }
    Error::Generic { store: STORE, source }
}

#[cfg(test)]
mod tests {
    use std::os::unix::fs::MetadataExt;

    use object_store::ObjectStoreExt;

    use super::*;

    fn open(root: &std::path::Path) -> (Arc<Directory>, SharedDirectory) {
        let directory = Arc::new(Directory::open(root).unwrap());
        (Arc::clone(&directory), SharedDirectory(directory))
    }

    fn unfinished(root: &std::path::Path) -> usize {
        fs::read_dir(root.join(UNFINISHED)).unwrap().count()
    }

    #[tokio::test]
    async fn files_are_linked_not_copied() {
        let root = tempfile::tempdir().unwrap();
        let (directory, store) = open(&root.path().join("objects"));
        let file = root.path().join("segment");
        fs::write(&file, "rows").unwrap();
        let location = Path::from("t/seg/20260101/a.seg");
        for _ in 0..2 {
            directory.link(&file, &location).await.unwrap();
            let linked = fs::metadata(directory.file(&location)).unwrap();
            assert_eq!(linked.ino(), fs::metadata(&file).unwrap().ino());
            assert_eq!(unfinished(&directory.root), 0);
        }
        // Replaces an existing object.
        store.put(&location, "other".into()).await.unwrap();
        directory.link(&file, &location).await.unwrap();
        fs::remove_file(&file).unwrap();
        assert_eq!(store.get(&location).await.unwrap().bytes().await.unwrap(), "rows");
        let missing = directory.link(&root.path().join("missing"), &location).await.unwrap_err();
        assert!(!matches!(missing, Error::NotFound { .. }), "the object is not what is missing");
        assert_eq!(unfinished(&directory.root), 0);
    }

    /// The sweeper uses the age of an object as the time since its upload.
    #[tokio::test]
    async fn a_file_that_waited_is_a_young_object() {
        let root = tempfile::tempdir().unwrap();
        let (directory, store) = open(&root.path().join("objects"));
        let file = root.path().join("segment");
        fs::write(&file, "rows").unwrap();
        let written = fs::metadata(&file).unwrap().modified().unwrap();
        File::open(&file).unwrap().set_modified(written - Duration::from_secs(3 * 86_400)).unwrap();
        directory.link(&file, &"a".into()).await.unwrap();
        assert!(SystemTime::from(store.head(&"a".into()).await.unwrap().last_modified) >= written);
        assert_eq!(unfinished(&directory.root), 0);
    }

    #[tokio::test]
    async fn a_folder_goes_with_its_last_object() {
        let root = tempfile::tempdir().unwrap();
        let (_, store) = open(root.path());
        for name in ["t/seg/20260101/a", "t/seg/20260101/b", "t/cat/20260101/c"] {
            store.put(&name.into(), "x".into()).await.unwrap();
        }
        for (name, left) in [("a", true), ("b", false)] {
            store.delete(&format!("t/seg/20260101/{name}").as_str().into()).await.unwrap();
            assert_eq!(root.path().join("t/seg").is_dir(), left, "{name}");
        }
        assert!(root.path().join("t/cat/20260101/c").is_file());
        store.delete(&"t/cat/20260101/c".into()).await.unwrap();
        assert!(!root.path().join("t").is_dir() && root.path().join(UNFINISHED).is_dir());
        store.put(&"t/seg/20260101/d".into(), "x".into()).await.unwrap();
        assert_eq!(store.list(None).try_collect::<Vec<_>>().await.unwrap().len(), 1);
    }

    #[tokio::test]
    async fn a_failed_put_leaves_nothing() {
        let root = tempfile::tempdir().unwrap();
        let (directory, store) = open(root.path());
        // A folder has the name of the object.
        store.put(&"a/b/c".into(), "x".into()).await.unwrap();
        store.put(&"a/b".into(), "x".into()).await.unwrap_err();
        assert_eq!(unfinished(&directory.root), 0);
        assert_eq!(store.list(None).try_collect::<Vec<_>>().await.unwrap().len(), 1);
    }

    #[tokio::test]
    async fn folders_that_were_cleared_away_come_back() {
        let root = tempfile::tempdir().unwrap();
        let (_, store) = open(root.path());
        store.put(&"a/b/c".into(), "x".into()).await.unwrap();
        fs::remove_dir_all(root.path().join("a")).unwrap();
        store.put(&"a/b/d".into(), "x".into()).await.unwrap();
        assert!(root.path().join("a/b/d").is_file());
    }

    #[test]
    fn what_nobody_finishes_is_cleared_away() {
        let root = tempfile::tempdir().unwrap();
        let (directory, _) = open(root.path());
        for (name, hours) in [("old", 25), ("young", 23)] {
            let file = File::create(root.path().join(UNFINISHED).join(name)).unwrap();
            let now = file.metadata().unwrap().modified().unwrap();
            file.set_modified(now - Duration::from_secs(hours * 3600)).unwrap();
        }
        directory.clear_abandoned().unwrap();
        assert_eq!(unfinished(root.path()), 1);
    }
}
