//! `runtime_config`: the files that are read again while the process runs.

use std::path::PathBuf;

use larch_types::{InvalidSetting, NamedFile, Section, Span, ensure};
use serde::{Deserialize, Serialize};

#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
#[serde(default, deny_unknown_fields)]
pub struct RuntimeConfigSettings {
    /// Interval between reloads.
    pub period: Span,
    /// Files or HTTP URLs. Later ones override earlier ones.
    pub file: Vec<String>,
}

impl Default for RuntimeConfigSettings {
    fn default() -> Self {
        Self { period: Span::from_secs(10), file: Vec::new() }
    }
}

impl Section for RuntimeConfigSettings {
    fn check(&self) -> Result<(), InvalidSetting> {
        ensure(self.period > Span::ZERO, "period", "must be above 0")?;
        // A comma cuts `http://ann:a,b@host` in two, and the error of the second part would show it.
        let mut after_url = self.file.iter().skip_while(|file| !is_url(file) || file.contains('@'));
        let is_cut = after_url.any(|file| !is_url(file) && file.contains('@'));
        ensure(!is_cut, "file", "has a comma in a password: write it as %2C")?;
        ensure(self.file.iter().all(|file| !file.is_empty()), "file", "holds an empty name")
    }

    fn files(&self) -> Vec<NamedFile> {
        let local = self.file.iter().filter(|file| !is_url(file));
        local.map(|file| NamedFile { key: "file".to_owned(), path: PathBuf::from(file) }).collect()
    }
}

fn is_url(file: &str) -> bool {
    file.starts_with("http://") || file.starts_with("https://")
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_password_that_a_comma_has_cut_is_refused() {
        for (list, is_valid) in
            [("http://a:b,c,d@host", false), ("http://a:b@host,x@y.yaml", true), ("x@y,http://host", true)]
        {
            let file = list.split(',').map(str::to_owned).collect();
            assert_eq!(
                RuntimeConfigSettings { file, ..RuntimeConfigSettings::default() }.check().is_ok(),
                is_valid,
                "{list}"
            );
        }
    }
}
