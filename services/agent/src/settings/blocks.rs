//! The small blocks at the top of the configuration.

use std::path::PathBuf;

use larch_runtime::ServerTlsSettings;
use larch_telemetry::{LogFormat, LogLevel};
use larch_types::{ByteSize, InvalidSetting, Section, Span, ensure};
use serde::{Deserialize, Serialize};

/// The block `server`.
#[derive(Debug, Clone, Serialize, Deserialize)]
#[serde(default, deny_unknown_fields)]
pub(crate) struct PageSettings {
    pub(crate) disable: bool,
    pub(crate) http_listen_address: String,
    pub(crate) http_listen_port: u16,
    pub(crate) http_path_prefix: String,
    pub(crate) http_tls_config: ServerTlsSettings,
    pub(crate) log_level: LogLevel,
    pub(crate) log_format: LogFormat,
    /// Whether `/ready` fails while there is nothing to read.
    pub(crate) health_check_target: bool,
    pub(crate) enable_runtime_reload: bool,
}

/// The block `target_config`.
#[derive(Debug, Clone, Serialize, Deserialize)]
#[serde(default, deny_unknown_fields)]
pub(crate) struct TargetSettings {
    /// Between searches for new files. Events start one earlier.
    pub(crate) sync_period: Span,
    /// Size of the deleted files that are kept open until they are sent, and of their copies in the state directory.
    pub(crate) max_pinned_size: ByteSize,
}

/// The block `global`.
#[derive(Debug, Clone, Default, Serialize, Deserialize)]
#[serde(default, deny_unknown_fields)]
pub(crate) struct GlobalSettings {
    pub(crate) file_watch_config: PollSettings,
}

#[derive(Debug, Clone, Serialize, Deserialize)]
#[serde(default, deny_unknown_fields)]
pub(crate) struct PollSettings {
    pub(crate) min_poll_frequency: Span,
    pub(crate) max_poll_frequency: Span,
}

/// The block `wal`.
#[derive(Debug, Clone, Default, Serialize, Deserialize)]
#[serde(default, deny_unknown_fields)]
pub(crate) struct LedgerSettings {
    /// If it is empty, the ledger lies beside the positions file.
    pub(crate) dir: PathBuf,
}

impl Default for PageSettings {
    fn default() -> Self {
        Self {
            disable: false,
            http_listen_address: String::new(),
            http_listen_port: 9080,
            http_path_prefix: String::new(),
            http_tls_config: ServerTlsSettings::default(),
            log_level: LogLevel::default(),
            log_format: LogFormat::default(),
            health_check_target: true,
            enable_runtime_reload: false,
        }
    }
}

impl Default for TargetSettings {
    fn default() -> Self {
        Self { sync_period: Span::from_secs(1), max_pinned_size: ByteSize::gib(1) }
    }
}

impl Default for PollSettings {
    fn default() -> Self {
        Self { min_poll_frequency: Span::from_millis(250), max_poll_frequency: Span::from_millis(250) }
    }
}

impl Section for PageSettings {
    fn check(&self) -> Result<(), InvalidSetting> {
        let prefix = &self.http_path_prefix;
        let is_plain = prefix.bytes().all(|byte| byte.is_ascii_alphanumeric() || b"/._-".contains(&byte));
        ensure(
            prefix.is_empty() || (prefix.starts_with('/') && is_plain),
            "http_path_prefix",
            "must be a path, such as /agent",
        )
    }
}

impl Section for TargetSettings {
    fn check(&self) -> Result<(), InvalidSetting> {
        ensure(self.sync_period > Span::ZERO, "sync_period", "must be above 0, such as 1s")
    }
}

impl Section for GlobalSettings {
    fn check(&self) -> Result<(), InvalidSetting> {
        let is_positive = self.file_watch_config.min_poll_frequency > Span::ZERO;
        ensure(is_positive, "file_watch_config.min_poll_frequency", "must be above 0, such as 250ms")
    }
}

impl Section for LedgerSettings {}
