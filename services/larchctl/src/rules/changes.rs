//! The difference between two sets of groups: finds it, shows it, and applies it to a server.

use std::sync::Arc;
use std::time::Duration;

use larch_client::Client;
use larch_rules::{RuleGroup, RuleNamespaces, write_group, write_readable_group};
use similar::{ChangeTag, TextDiff};

use crate::failure::Failure;
use crate::terminal::{Out, Style, counted, escape, note};

/// After this time, the difference of a huge group is still correct, but not the shortest.
const DIFF_TIME: Duration = Duration::from_secs(1);

/// A group that is added, changed or removed.
pub(super) struct Change {
    namespace: String,
    name: String,
    pub(super) before: Option<Arc<RuleGroup>>,
    pub(super) after: Option<Arc<RuleGroup>>,
}

/// Removals come last, so that a moved alert exists all the time.
pub(super) fn compare(before: &RuleNamespaces, after: &RuleNamespaces) -> Vec<Change> {
    let find = |namespaces: &RuleNamespaces, namespace: &str, name: &str| {
        namespaces.get(namespace)?.iter().find(|group| group.name == name).cloned()
    };
    let change = |namespace: &str, name: &str| Change {
        namespace: namespace.to_owned(),
        name: name.to_owned(),
        before: find(before, namespace, name),
        after: find(after, namespace, name),
    };
    let mut changes = Vec::new();
    for (namespace, groups) in after {
        let all = groups.iter().map(|group| change(namespace, &group.name));
        changes.extend(all.filter(|change| change.before != change.after));
    }
    for (namespace, groups) in before {
        let all = groups.iter().map(|group| change(namespace, &group.name));
        changes.extend(all.filter(|change| change.after.is_none()));
    }
    changes
}

/// Writes a unified difference to stdout and its summary to stderr. A closed stdout must not end the command as a success.
pub(super) fn show(changes: &[Change], mut out: Out) -> Result<(), Failure> {
    match changes.iter().try_for_each(|change| change.write(&mut out)).and_then(|()| out.flush()) {
        Ok(()) | Err(Failure::BrokenPipe) => {}
        Err(failure) => return Err(failure),
    }
    let added = changes.iter().filter(|change| change.before.is_none()).count();
    let removed = changes.iter().filter(|change| change.after.is_none()).count();
    note(format_args!(
        "Groups: {added} to add, {} to change, {removed} to remove.",
        changes.len() - added - removed
    ));
    Ok(())
}

pub(super) async fn apply(changes: &[Change], client: &Client) -> Result<(), Failure> {
    for (done, change) in changes.iter().enumerate() {
        let result = match &change.after {
            Some(group) => client.set_rule_group(&change.namespace, write_group(group)).await,
            None => client.delete_rule_group(&change.namespace, &change.name).await,
        };
        if let Err(error) = result {
            let all = counted(changes.len() as u64, "change");
            note(format_args!("Stopped at {}, after {done} of {all}.", change.path()));
            return Err(error.into());
        }
    }
    note(format_args!("Applied {}.", counted(changes.len() as u64, "change")));
    Ok(())
}

impl Change {
    pub(super) fn path(&self) -> String {
        format!("{}/{}", self.namespace, self.name)
    }

    fn write(&self, out: &mut Out) -> Result<(), Failure> {
        for (mark, side, group) in [("---", "server", &self.before), ("+++", "files", &self.after)] {
            let name =
                if group.is_some() { format!("{side}/{}", self.path()) } else { "/dev/null".to_owned() };
            out.line(out.paint(Style::BOLD, &format!("{mark} {name}")))?;
        }
        let [before, after] = [&self.before, &self.after]
            .map(|group| group.as_deref().map(write_readable_group).unwrap_or_default());
        let difference = TextDiff::configure().timeout(DIFF_TIME).diff_lines(before.as_str(), after.as_str());
        for hunk in difference.unified_diff().iter_hunks() {
            out.line(out.paint(Style::CYAN, &hunk.header().to_string()))?;
            for line in hunk.iter_changes() {
                let text = line.value().trim_end_matches('\n');
                out.line(match line.tag() {
                    ChangeTag::Equal => format!(" {}", escape(text)),
                    ChangeTag::Delete => out.paint(Style::RED, &format!("-{text}")),
                    ChangeTag::Insert => out.paint(Style::GREEN, &format!("+{text}")),
                })?;
            }
        }
        Ok(())
    }
}
