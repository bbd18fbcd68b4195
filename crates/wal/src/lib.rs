//! Write-ahead log: a durable sequence of numbered records in a directory.
//!
//! [`Recovery`] locks the directory, replays the records and starts the [`Log`]. The log queues records, writes all
//! waiting ones with a single sync, and returns their positions through [`Outcomes`]. All file access goes through
//! [`Dir`], whose documentation says what a power failure can lose; the simulated directory of the test kit loses all
//! of that.
//!
//! The log does not interpret records. It must never report a record as durable that is not, use a number twice, append
//! to a file after an error or to one of another process, or return bytes that were not appended as a record.
//!
//! A record is appended, and the next start replays it:
//!
//! ```
//! use std::{convert::Infallible, sync::Arc};
//! use larch_runtime::{Env, Scope};
//! use larch_wal::{LogMetrics, LogSettings, OsDir, Recovery};
//!
//! # tokio::runtime::Builder::new_current_thread().enable_time().build()?.block_on(async {
//! let folder = tempfile::tempdir()?;
//! let env = Env::system();
//! let scope = Scope::default();
//! let dir = Arc::new(OsDir::open(folder.path())?);
//! let metrics = LogMetrics::new(&Default::default(), &env);
//! // The folder's disk may be nearly full.
//! let settings = LogSettings { full_threshold: 0.0, ..LogSettings::default() };
//!
//! let (log, mut outcomes) = Recovery::open(dir.clone(), settings.clone(), &env, &metrics)?.start(&scope);
//! log.append("a record", ()).map_err(|(error, _token)| error)?;
//! let position = outcomes.next().await.expect("the log is open").remove(0).1?;
//! log.close().await;
//!
//! let mut records = Vec::new();
//! Recovery::open(dir, settings, &env, &metrics)?.replay(|position, record| {
//!     records.push((position, record.to_vec()));
//!     Ok::<(), Infallible>(())
//! })?;
//! assert_eq!(records, [(position, b"a record".to_vec())]);
//! # Ok::<(), Box<dyn std::error::Error>>(()) })?;
//! # Ok::<(), Box<dyn std::error::Error>>(())
//! ```

mod copy;
mod dir;
mod error;
mod file_header;
mod frame;
mod fuzz;
#[cfg(test)]
mod lock_tests;
mod log;
mod maintenance;
mod memory_file;
mod metrics;
mod node;
mod os_dir;
mod position;
mod queue;
mod recovery;
mod replay;
mod scan;
mod settings;
mod synced_end;
mod task;
mod writer;

pub use copy::{CopyError, CopyWriter, read_copy, read_records};
pub use dir::{Dir, DirFile, DirLock, FileName, InvalidFileName, LockError, Space};
pub use error::{AppendError, FullReason, OpenError, ReplayError, Step};
pub use frame::MAX_RECORD_BYTES;
pub use fuzz::fuzz_replay;
pub use log::{Log, Outcomes};
pub use memory_file::MemoryFile;
pub use metrics::LogMetrics;
pub use node::forget_node;
pub use os_dir::OsDir;
pub use position::Position;
pub use queue::Outcome;
pub use recovery::Recovery;
pub use replay::ReplayStats;
pub use settings::{LogSettings, SyncMode};
pub use writer::LogFile;
