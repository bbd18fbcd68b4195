//! Promtail's positions file. The agent imports it, and keeps it up to date for operators and for a way back.
//!
//! ```yaml
//! positions:
//!   /var/log/syslog: "48213"
//!   cursor-4f1d: "1772600767"
//! ```

use std::collections::BTreeMap;
use std::io;
use std::path::{Path, PathBuf};

use larch_config::parse_yaml;
use larch_types::{InvalidSetting, Section, Span, ensure};
use serde::{Deserialize, Serialize};
use tracing::warn;

use crate::files::{Disk, import_position};
use crate::ledger::{Book, Imports};

/// The block `positions`.
#[derive(Debug, Clone, Serialize, Deserialize)]
#[serde(default, deny_unknown_fields)]
pub(crate) struct PositionSettings {
    pub(crate) filename: PathBuf,
    pub(crate) sync_period: Span,
    pub(crate) ignore_invalid_yaml: bool,
    /// The file of the configuration, if `--state-dir` has replaced it. The first start imports it.
    #[serde(skip)]
    pub(crate) replaced: Option<PathBuf>,
}

impl Default for PositionSettings {
    fn default() -> Self {
        Self {
            filename: "/var/log/positions.yaml".into(),
            sync_period: Span::from_secs(10),
            ignore_invalid_yaml: false,
            replaced: None,
        }
    }
}

impl Section for PositionSettings {
    fn check(&self) -> Result<(), InvalidSetting> {
        ensure(self.filename.file_name().is_some(), "filename", "must name a file")?;
        ensure(self.sync_period > Span::ZERO, "sync_period", "must be above 0, such as 10s")
    }
}

/// Adds the positions from which a new ledger starts.
pub(super) fn import_first(
    settings: &PositionSettings,
    disk: &dyn Disk,
    imports: &mut Imports,
) -> Result<(), String> {
    let replaced = settings.replaced.as_ref().filter(|_| matches!(disk.stat(&settings.filename), Ok(None)));
    let filename = replaced.unwrap_or(&settings.filename).clone();
    import(&PositionSettings { filename, ..settings.clone() }, disk, imports)
}

/// Moves the files of a damaged book forward to their positions. It may lack their last records.
pub(super) fn repair(settings: &PositionSettings, disk: &dyn Disk, book: &mut Book) -> Result<(), String> {
    let Ok(Some(written)) = disk.stat(&settings.filename) else { return Ok(()) };
    let mut imports = Imports::default();
    import(settings, disk, &mut imports)?;
    for page in book.pages.values_mut() {
        let (Some(key), Some(place)) = (&page.key, &mut page.place) else { continue };
        let Some(position) = imports.files.get(&*String::from_utf8_lossy(&key.name)) else { continue };
        for file in &mut place.files {
            let is_same = (file.mark.inode, file.mark.first_line) == (position.inode, position.first_line);
            // An older position may belong to an earlier file at the path.
            if is_same && file.mark.modified <= written.modified && file.mark.offset < position.offset {
                file.mark.offset = position.offset;
                file.mark.tail_hash = position.tail_hash;
                file.size = file.size.max(position.offset);
                file.is_inside_line = false;
            }
        }
    }
    Ok(())
}

/// Adds the entries of the file, if it exists.
pub(super) fn import(
    settings: &PositionSettings,
    disk: &dyn Disk,
    imports: &mut Imports,
) -> Result<(), String> {
    let name = settings.filename.display().to_string();
    let bytes = match std::fs::read(&settings.filename) {
        Err(error) if error.kind() == io::ErrorKind::NotFound => return Ok(()),
        bytes => bytes.map_err(|error| format!("cannot read the positions file {name}: {error}"))?,
    };
    let parsed = parse_yaml(&name, &String::from_utf8_lossy(&bytes)).map_err(|problem| problem.to_string());
    let is_valid = |file: &larch_config::Node| file.is_null() || file.is_mapping();
    let file = match parsed
        .and_then(|file| Some(file).filter(is_valid).ok_or(format!("{name}: expected a mapping")))
    {
        Ok(file) => file,
        Err(error) if settings.ignore_invalid_yaml => {
            warn!(error, "the positions file is ignored, so files are read from their start");
            return Ok(());
        }
        Err(error) => {
            return Err(format!("{error}: repair or delete the file, or set positions.ignore_invalid_yaml"));
        }
    };
    for (key, value) in file.child("positions").into_iter().flat_map(|positions| positions.entries()) {
        let Some(value) = value.text() else { continue };
        if let Some(feed) = key.strip_prefix("cursor-").or(key.strip_prefix("journal-")) {
            imports.cursors.insert(feed.to_owned(), value.to_owned());
        } else if let Some(mark) =
            value.parse().ok().and_then(|offset| import_position(disk, Path::new(key), offset))
        {
            imports.files.insert(key.to_owned(), mark);
        }
    }
    Ok(())
}

pub(super) fn text(positions: &BTreeMap<String, String>) -> String {
    // A JSON string is valid YAML.
    let quoted = |text: &str| serde_json::Value::from(text).to_string();
    let mut text = if positions.is_empty() { "positions: {}\n" } else { "positions:\n" }.to_owned();
    for (key, value) in positions {
        let is_plain = key.bytes().all(|byte| byte.is_ascii_alphanumeric() || b"/._-".contains(&byte));
        text += &format!("  {}: {}\n", if is_plain { key.clone() } else { quoted(key) }, quoted(value));
    }
    text
}

/// Replaces the file in one step. It needs no sync, because the ledger has the truth.
pub(super) fn write(path: &Path, text: &str) -> io::Result<()> {
    let temporary = path.with_added_extension("new");
    std::fs::create_dir_all(path.parent().unwrap_or(path))?;
    std::fs::write(&temporary, text)?;
    std::fs::rename(temporary, path)
}
