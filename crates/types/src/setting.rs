//! Interface between blocks of the configuration and the code that reads files, environment and flags.

use std::path::PathBuf;

use serde::Serialize;
use serde::de::DeserializeOwned;

/// A block of the configuration. Its fields have the names of Loki's keys and a default each. Structs must
/// refuse unknown fields.
pub trait Section: Serialize + DeserializeOwned + Default {
    /// Deprecated keys, as paths below this block.
    const OLD_KEYS: &'static [OldKey] = &[];

    /// Refuses values that parse but make no sense.
    fn check(&self) -> Result<(), InvalidSetting> {
        Ok(())
    }

    /// Files that must be readable for the process to start.
    fn files(&self) -> Vec<NamedFile> {
        Vec::new()
    }
}

/// Key that is accepted although no field has its name.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct OldKey {
    /// Dotted path below the block. It also covers all keys below it.
    pub path: &'static str,
    pub action: OldKeyAction,
}

impl OldKey {
    pub const fn moved(path: &'static str, target: &'static str) -> Self {
        Self { path, action: OldKeyAction::MovedTo(target) }
    }

    pub const fn meaningless(path: &'static str, why: &'static str) -> Self {
        Self { path, action: OldKeyAction::Ignored(why) }
    }
}

/// Handling of an old key's value.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum OldKeyAction {
    /// Sets another key, unless that one is set too. The target is a dotted path from the top of the file.
    MovedTo(&'static str),
    /// Ignores the value. The text is the reason shown in the warning.
    Ignored(&'static str),
}

/// Invalid value and its dotted path below the block.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
#[error("{key}: {reason}")]
pub struct InvalidSetting {
    pub key: String,
    pub reason: String,
}

/// File that a setting refers to.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct NamedFile {
    pub key: String,
    pub path: PathBuf,
}

/// Returns an error with this reason unless the condition holds.
pub fn ensure(condition: bool, key: &str, reason: impl Into<String>) -> Result<(), InvalidSetting> {
    if condition {
        return Ok(());
    }
    Err(InvalidSetting { key: key.to_owned(), reason: reason.into() })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn errors_name_the_key() {
        assert_eq!(ensure(true, "a.b", "never shown"), Ok(()));
        let refused = ensure(false, "a.b", "must be above 0").unwrap_err();
        assert_eq!(refused.to_string(), "a.b: must be above 0");
    }
}
