//! Reads the file of profiles, which has a section for each server:
//!
//! ```toml
//! [prod]
//! addr = "https://logs.example.com"
//! token_file = "prod.token"
//! ```

use std::collections::BTreeMap;
use std::io::ErrorKind;
use std::path::{Path, PathBuf};

use super::Settings;
use crate::failure::Failure;

type Variables<'a> = &'a dyn Fn(&str) -> Option<String>;

pub(super) fn read_named(name: &str, variable: Variables<'_>) -> Result<Settings, Failure> {
    let path = path(variable)
        .ok_or_else(|| Failure::Usage("profiles need HOME or LARCH_PROFILES_FILE".to_owned()))?;
    let mut profiles = read(&path, variable)?;
    profiles.remove(name).ok_or_else(|| {
        let names = Vec::from_iter(profiles.into_keys()).join(", ");
        let cure =
            if names.is_empty() { format!(": add a section [{name}]") } else { format!(", only: {names}") };
        Failure::input(&path, format!("there is no profile `{name}`{cure}"))
    })
}

pub(super) fn read_default(variable: Variables<'_>) -> Result<Option<Settings>, Failure> {
    let Some(path) = path(variable) else { return Ok(None) };
    Ok(read(&path, variable)?.remove("default"))
}

fn path(variable: Variables<'_>) -> Option<PathBuf> {
    if let Some(file) = variable("LARCH_PROFILES_FILE") {
        return Some(file.into());
    }
    let folder = variable("XDG_CONFIG_HOME").or_else(|| Some(format!("{}/.config", variable("HOME")?)))?;
    Some(Path::new(&folder).join("larch/profiles.toml"))
}

fn read(path: &Path, variable: Variables<'_>) -> Result<BTreeMap<String, Settings>, Failure> {
    let text = match std::fs::read_to_string(path) {
        Err(error) if matches!(error.kind(), ErrorKind::NotFound | ErrorKind::NotADirectory) => String::new(),
        read => read.map_err(|error| Failure::input(path, error))?,
    };
    let mut profiles: BTreeMap<String, Settings> = toml::from_str(&text).map_err(|error| {
        // The full error quotes the line, and `invalid type: string "x", expected u32` a value. Both may be secret.
        let before = error.span().and_then(|span| text.get(..span.start)).unwrap_or_default();
        let message = error.message();
        let has_value = message.starts_with("invalid type") || message.starts_with("invalid value");
        let start = if has_value { message.rfind("expected ").unwrap_or(message.len()) } else { 0 };
        Failure::input(path, format!("line {}: {}", before.matches('\n').count() + 1, &message[start..]))
    })?;
    for profile in profiles.values_mut() {
        let Settings { password_file, token_file, ca_cert, cert, key, .. } = profile;
        for file in [password_file, token_file, ca_cert, cert, key].into_iter().flatten() {
            *file = match (file.strip_prefix("~"), variable("HOME")) {
                (Ok(rest), Some(home)) => Path::new(&home).join(rest),
                _ => path.with_file_name(&*file),
            };
        }
    }
    Ok(profiles)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn errors_quote_no_value() {
        let folder = tempfile::tempdir().unwrap();
        let path = folder.path().join("profiles.toml");
        for (text, want) in [
            ("token = '4711'", "line 1: expected a section such as [prod]"),
            ("[a]\npassword = 4711", "line 2: expected a string"),
            ("[a]\nretries = 'x, expected 4711'", "line 2: expected u32"),
            ("[a]\nretries = -4711", "line 2: expected u32"),
            ("[a]\ntoken = x4711", "line 2: "),
        ] {
            std::fs::write(&path, text).unwrap();
            let error = read(&path, &|_| None).err().unwrap().to_string();
            let problem = error.strip_prefix(&format!("{}: ", path.display())).unwrap();
            assert!(problem.starts_with(want) && !problem.contains("4711"), "{problem}");
        }
    }
}
