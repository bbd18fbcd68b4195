//! `larchctl access`: writes and checks the access file. These commands need no server.

use std::fs::{self, OpenOptions};
use std::io::{self, ErrorKind, IsTerminal, Read, Write};
use std::os::unix::fs::OpenOptionsExt;
use std::path::{Path, PathBuf};

use clap::Subcommand;
use larch_access::{FirstFile, check_access_file, first_file, hash_password};
use larch_runtime::Random;

use super::print_key;
use crate::failure::Failure;
use crate::terminal::{note, print};

/// More than any password, and little enough to notice a file that was piped by mistake.
const MAX_PASSWORD_BYTES: usize = 1024;

/// Write and check the file that turns access control on
#[derive(Debug, Subcommand)]
pub(crate) enum AccessCommand {
    /// Write a new access file, and print the key of its admin
    #[command(after_help = "Examples:
  export LARCH_TOKEN=$(larchctl access init access.yaml)")]
    Init {
        /// File to create. An existing one is never replaced
        file: PathBuf,
    },
    /// Read a password from the keyboard or stdin, and print its hash for `users` in the access file
    #[command(after_help = "Examples:
  larchctl access hash
  larchctl access hash < password.txt")]
    Hash,
    /// Check an access file, and exit with 1 if a server would refuse it
    #[command(after_help = "Examples:
  larchctl access check access.yaml")]
    Check {
        /// File to check
        file: PathBuf,
    },
}

impl AccessCommand {
    pub(crate) fn run(self) -> Result<(), Failure> {
        match self {
            Self::Init { file } => init(&file),
            Self::Hash => {
                let hash = hash_password(&read_password()?, &Random::from_system());
                print(&hash.map_err(|error| Failure::Command(error.to_string()))?)
            }
            Self::Check { file } => {
                let text = fs::read_to_string(&file).map_err(|error| Failure::input(&file, error))?;
                check_access_file(&file.display().to_string(), &text)
                    .map_err(|error| Failure::Problems(error.to_string()))?;
                print(&format!("{} is valid", file.display()))
            }
        }
    }
}

fn init(path: &Path) -> Result<(), Failure> {
    let FirstFile { text, admin_key } = first_file(&Random::from_system());
    let mut file = match OpenOptions::new().write(true).create_new(true).mode(0o600).open(path) {
        Err(error) if error.kind() == ErrorKind::AlreadyExists => {
            return Err(Failure::input(
                path,
                "the file exists, and its keys may be in use; name another file",
            ));
        }
        opened => opened.map_err(|error| Failure::write(path, error))?,
    };
    let written = file.write_all(text.as_bytes()).and_then(|()| file.sync_all());
    let written = written.map_err(|error| Failure::write(path, error));
    if let Err(failure) = written.and_then(|()| print_key(&admin_key)) {
        // Without its key, the file would only block the next try.
        drop(fs::remove_file(path));
        return Err(Failure::Command(failure.to_string()));
    }
    let path = path.display();
    note(format_args!(
        "Wrote {path}. Keep the admin key: the file has only its hash. Next:
  larch -access.file={path}    # add -server.http-listen-address=0.0.0.0 for other machines
  export LARCH_TOKEN=KEY
  larchctl key create --tenant fake --role read,write    # fake is the tenant of a server that has only one"
    ));
    Ok(())
}

fn read_password() -> Result<String, Failure> {
    let unreadable = |error: io::Error| Failure::Usage(format!("cannot read the password: {error}"));
    let mut password = String::new();
    if io::stdin().is_terminal() {
        let terminal = console::Term::stderr();
        let ask = |prompt| {
            terminal.write_str(prompt).and_then(|()| terminal.read_secure_line()).map_err(unreadable)
        };
        password = ask("Password: ")?;
        if ask("Again: ")? != password {
            return Err(Failure::Usage("the passwords differ".to_owned()));
        }
    } else {
        io::stdin().take(2 * MAX_PASSWORD_BYTES as u64).read_to_string(&mut password).map_err(unreadable)?;
    }
    let password = password.trim_end_matches(['\r', '\n']);
    if password.is_empty() || password.len() > MAX_PASSWORD_BYTES || password.contains('\n') {
        return Err(Failure::Usage(format!("a password is one line of 1 to {MAX_PASSWORD_BYTES} bytes")));
    }
    Ok(password.to_owned())
}
