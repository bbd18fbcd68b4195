//! Commands for access control: the access file, keys, and `whoami`.

mod agent_key;
mod file;
mod keys;
mod whoami;

use std::fs::{File, Permissions};
use std::io;
use std::os::fd::AsFd;
use std::os::unix::fs::PermissionsExt;

pub(crate) use agent_key::AgentKeyArgs;
pub(crate) use file::AccessCommand;
pub(crate) use keys::KeyCommand;
use larch_routes::keys::GrantText;
use larch_types::Secret;
pub(crate) use whoami::WhoamiArgs;

use crate::failure::Failure;
use crate::terminal::{note, print};

/// Prints a new key. After `>admin.key`, only the owner can read that file.
fn print_key(key: &Secret) -> Result<(), Failure> {
    if let Err(error) = make_output_private() {
        note(format_args!("Others may be able to read the file with this key: {error}"));
    }
    print(key.reveal())
}

fn make_output_private() -> io::Result<()> {
    let output = File::from(io::stdout().as_fd().try_clone_to_owned()?);
    let metadata = output.metadata()?;
    if metadata.is_file() {
        output.set_permissions(Permissions::from_mode(metadata.permissions().mode() & 0o700))?;
    }
    Ok(())
}

/// `read,write on shop if {env="dev"} or {env="test"}`
fn describe_grant(GrantText { tenants, roles, selectors }: &GrantText) -> String {
    let mut text = Vec::from_iter(roles.iter().map(|role| role.name())).join(",");
    for (word, items, separator) in [("on", tenants, ","), ("if", selectors, " or ")] {
        if !items.is_empty() {
            text.push_str(&format!(" {word} {}", items.join(separator)));
        }
    }
    text
}
