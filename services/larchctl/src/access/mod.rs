//! Commands for access control: the access file, keys, and `whoami`.

mod agent_key;
mod file;
mod keys;
mod whoami;

pub(crate) use agent_key::AgentKeyArgs;
pub(crate) use file::AccessCommand;
pub(crate) use keys::KeyCommand;
use larch_client::Grant;
pub(crate) use whoami::WhoamiArgs;

/// `read,write on shop if {env="dev"} or {env="test"}`
fn describe_grant(Grant { tenants, roles, selectors }: &Grant) -> String {
    let mut text = roles.join(",");
    for (word, items, separator) in [("on", tenants, ","), ("if", selectors, " or ")] {
        if !items.is_empty() {
            text.push_str(&format!(" {word} {}", items.join(separator)));
        }
    }
    text
}
