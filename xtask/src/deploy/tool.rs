//! Runs programs that a machine may lack.

use std::io::ErrorKind;
use std::process::Command;

use crate::failure::Failure;

/// Returns the standard output of a command, or nothing if its program is not installed.
pub(super) fn output(command: &mut Command) -> Result<Option<String>, Failure> {
    let name = command.get_program().to_string_lossy().into_owned();
    let output = match command.output() {
        Ok(output) => output,
        Err(error) if error.kind() == ErrorKind::NotFound => return Ok(None),
        Err(error) => return Err(Failure::because(format!("start {name}"), error)),
    };
    let stdout = String::from_utf8_lossy(&output.stdout).into_owned();
    if output.status.success() {
        return Ok(Some(stdout));
    }
    let stderr = String::from_utf8_lossy(&output.stderr);
    Err(Failure::because(name, format!("{}{}", stdout, stderr.trim_end())))
}

/// Like [`output`], for a program that must be installed.
pub(super) fn require(command: &mut Command) -> Result<String, Failure> {
    output(command)?
        .ok_or_else(|| Failure::new(format!("{} is not installed", command.get_program().display())))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn tells_missing_from_failed() {
        assert!(output(&mut Command::new("no-such-program")).unwrap().is_none());
        assert_eq!(output(Command::new("sh").args(["-c", "echo a"])).unwrap().unwrap(), "a\n");
        let failure = output(Command::new("sh").args(["-c", "echo a; echo b >&2; exit 1"])).unwrap_err();
        assert_eq!(failure.to_string(), "sh: a\nb");
    }
}
