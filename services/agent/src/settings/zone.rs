//! The time zone that `location: Local` stands for.

use std::io::ErrorKind;
use std::path::Path;

/// The name in the variable `TZ`, or else in the link `/etc/localtime`. Without both, Go takes UTC. A copied file has no name.
pub(super) fn local_zone(variable: Option<&str>, link: &Path) -> Option<String> {
    let path = match variable.map(|text| text.trim_start_matches(':')) {
        Some(path) if path.contains("zoneinfo/") => path.into(),
        Some(name) if !name.starts_with('/') => return Some(name.to_owned()),
        other => match std::fs::read_link(other.map_or(link, Path::new)) {
            Ok(target) => target,
            Err(error) => return (error.kind() == ErrorKind::NotFound).then(|| "UTC".to_owned()),
        },
    };
    path.to_str()?.rsplit_once("zoneinfo/").map(|(_, name)| name.to_owned())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_variable_wins_over_the_link() {
        let directory = tempfile::tempdir().unwrap();
        let [link, copy, missing] = ["link", "copy", "missing"].map(|name| directory.path().join(name));
        std::os::unix::fs::symlink("../usr/share/zoneinfo/Europe/Berlin", &link).unwrap();
        std::fs::write(&copy, "TZif").unwrap();
        let naming_the_link = format!(":{}", link.display());
        for (variable, file, want) in [
            (Some("Asia/Tokyo"), &link, Some("Asia/Tokyo")),
            (Some(":/usr/share/zoneinfo/Asia/Tokyo"), &link, Some("Asia/Tokyo")),
            (Some(naming_the_link.as_str()), &missing, Some("Europe/Berlin")),
            (None, &link, Some("Europe/Berlin")),
            (None, &missing, Some("UTC")),
            (None, &copy, None),
        ] {
            assert_eq!(local_zone(variable, file).as_deref(), want, "{variable:?}, {file:?}");
        }
    }
}
