//! Interface between blocks of the configuration and the code that reads files, environment and flags.

use std::path::PathBuf;

use serde::Serialize;
use serde::de::DeserializeOwned;

/// A block of the configuration. Its fields have the names of Loki's keys and a default each. Structs must
/// refuse unknown fields.
pub trait Section: Serialize + DeserializeOwned + Default {
    /// Refuses values that parse but make no sense.
    fn check(&self) -> Result<(), InvalidSetting> {
        Ok(())
    }

    /// Files that must be readable for the process to start.
    fn files(&self) -> Vec<NamedFile> {
        Vec::new()
    }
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
