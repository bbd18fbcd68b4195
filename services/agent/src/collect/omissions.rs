//! Warns of lines that no track can know of: in deleted files that are not open, and in directories that do not exist.

use std::collections::{BTreeMap, BTreeSet};
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::time::Duration;

use larch_types::{Monotonic, Span};
use tracing::warn;

use super::file_track::FileTrack;
use super::lane::{ClientLane, Moment};
use crate::files::{Disk, is_compressed_name};

/// A writer that goes on is reported this often, which keeps the alert firing.
const REPEAT: Duration = Duration::from_mins(10);

/// The disk reports a write within seconds.
const RECENT: Span = Span::from_mins(1);

#[derive(Default)]
pub(super) struct Omissions {
    /// The deleted files that were reported lately.
    reported: BTreeMap<PathBuf, Monotonic>,
    /// The jobs whose `rotated_directories` were checked.
    checked: BTreeSet<Arc<str>>,
}

impl Omissions {
    /// Returns the logs that were written to after their deletion, and that no track has open.
    pub(super) fn deleted_writes(
        &mut self,
        disk: &dyn Disk,
        tracks: &[FileTrack],
        is_matched: impl Fn(&Path) -> bool,
        moment: Moment,
    ) -> Vec<PathBuf> {
        let mut directories = BTreeSet::new();
        let mut rotated = BTreeSet::new();
        // A container runtime closes a file before it is deleted.
        for track in tracks.iter().filter(|track| track.is_reading() && !track.lane.job.reads_all_rotated) {
            let Some(directory) = track.tail.directory() else { continue };
            directories.insert(directory);
            rotated.extend(track.lane.job.format.rotated_directories_of(directory));
        }
        directories.extend(rotated.iter().map(PathBuf::as_path));
        self.reported.retain(|_, reported| moment.now.since(*reported) < REPEAT);
        let mut paths = disk.deleted_writes(directories, moment.time);
        paths.retain(|path| {
            let had = |track: &FileTrack, is_sure| {
                track.tail.may_have_had(path, is_sure, &track.lane.surroundings(moment))
            };
            let is_log =
                is_matched(path) || tracks.iter().any(|track| track.is_reading() && had(track, true));
            let is_open =
                |track: &FileTrack| had(track, false) && track.tail.reads_deleted(moment.time.minus(RECENT));
            is_log
                && !is_compressed_name(path)
                && !self.reported.contains_key(path)
                && !tracks.iter().any(is_open)
        });
        self.reported.extend(paths.iter().map(|path| (path.clone(), moment.now)));
        paths
    }

    /// Warns of each of a job's `rotated_directories` that none of its first files has.
    pub(super) fn check_rotated_directories(&mut self, lane: &Arc<ClientLane>, tracks: &[FileTrack]) {
        let job = &lane.job;
        if job.format.rotated_directories.is_empty() || self.checked.contains(&job.name) {
            return;
        }
        let own = tracks.iter().filter(|track| Arc::ptr_eq(&track.lane, lane) && track.is_reading());
        let directories: BTreeSet<&Path> = own.filter_map(|track| track.tail.directory()).collect();
        let places: Vec<_> =
            directories.into_iter().map(|directory| job.format.rotated_directories_of(directory)).collect();
        let Some(first) = places.first() else { return };
        self.checked.insert(Arc::clone(&job.name));
        for (index, directory) in first.iter().enumerate() {
            if let Err(error) = lane.disk.list(directory)
                && places.iter().all(|place| lane.disk.list(&place[index]).is_err())
            {
                warn!(
                    job = %job.name,
                    directory = %directory.display(),
                    %error,
                    "cannot list a directory of rotated files: unless a rotation creates it, correct --rotated-dir or rotated_directories"
                );
            }
        }
    }
}
