//! Filter between the socket and `chitchat`, which keeps all that it is told and panics when that outgrows a datagram.
//!
//! The filter removes the parts of a message that would take the state beyond its bounds, and lets the rest pass.
//! So known processes stay in touch while others are ignored.

use std::collections::{HashMap, HashSet};
use std::sync::Arc;

use chitchat::transport::Transport;
use chitchat::{
    Chitchat, ChitchatConfig, ChitchatHandle, ChitchatId, ChitchatMessage, Deserializable, spawn_chitchat,
};
use tokio::sync::Mutex;

use crate::message::{
    DigestEntry, MAX_DIGEST_BYTES, MAX_STATE_BYTES, Message, Rejection, Update, entry_bytes, pair_bytes,
};

/// Checks messages against the state of the gossip task. The task handles a message before it asks for the next, so
/// the state cannot grow in between.
#[derive(Clone, Default)]
pub(crate) struct Gate(Arc<Mutex<Option<Task>>>);

struct Task {
    chitchat: Arc<Mutex<Chitchat>>,
    /// Dead processes with a new heartbeat. They may return to the digest in any round, so they keep their room.
    returning: HashSet<ChitchatId>,
}

impl Gate {
    /// Starts the gossip task. Its transport must pass all messages through [`Gate::admit`].
    pub(crate) async fn spawn(
        &self,
        config: ChitchatConfig,
        pairs: Vec<(String, String)>,
        transport: &dyn Transport,
    ) -> anyhow::Result<ChitchatHandle> {
        // The first message waits for this lock.
        let mut task = self.0.lock().await;
        let handle = spawn_chitchat(config, pairs, transport).await?;
        *task = Some(Task { chitchat: handle.chitchat(), returning: HashSet::new() });
        Ok(handle)
    }

    /// Decodes the acceptable part of a message, and reports why it refuses the rest.
    pub(crate) async fn admit(&self, bytes: &[u8], report: impl Fn(Rejection)) -> Option<ChitchatMessage> {
        let mut unpacked = Vec::new();
        let mut message = Message::parse(bytes, &mut unpacked).map_err(&report).ok()?;
        let mut task = self.0.lock().await;
        let Task { chitchat, returning } = task.as_mut()?;
        let chitchat = chitchat.lock().await;
        if limit_digest(&mut message.digest, &chitchat, returning) {
            report(Rejection::TooManyProcesses);
        }
        // Only this process changes its pairs. A foreign version could overflow at the next change.
        message.delta.retain(|update| update.id != *chitchat.self_chitchat_id());
        let updates = message.delta.len();
        message.delta.retain(|update| state_bytes(update, &chitchat) <= MAX_STATE_BYTES);
        if message.delta.len() < updates {
            report(Rejection::LargeState);
        }
        ChitchatMessage::deserialize(&mut &message.encode()[..])
            .map_err(|_| report(Rejection::Malformed))
            .ok()
    }
}

/// Removes the processes for which the own digest has no room, and returns whether there were any. A dead process
/// leaves the digest after half of its grace period, so the state holds at most two full digests.
fn limit_digest(
    digest: &mut Vec<DigestEntry<'_>>,
    chitchat: &Chitchat,
    returning: &mut HashSet<ChitchatId>,
) -> bool {
    let dead: HashSet<&ChitchatId> = chitchat.dead_nodes().collect();
    returning.retain(|id| dead.contains(id));
    let unlisted: HashSet<&ChitchatId> =
        chitchat.scheduled_for_deletion_nodes().filter(|id| !returning.contains(id)).collect();
    let listed = chitchat.node_states().keys().filter(|id| !unlisted.contains(id));
    // The digest starts with its count.
    let mut size = 2 + listed.map(entry_bytes).sum::<usize>();
    let entries = digest.len();
    digest.retain(|entry| {
        let state = chitchat.node_state(&entry.id);
        let is_news = state.is_none_or(|state| entry.heartbeat > u64::from(state.heartbeat()));
        if is_news && (state.is_none() || unlisted.contains(&entry.id)) {
            if size + entry_bytes(&entry.id) > MAX_DIGEST_BYTES {
                return false;
            }
            size += entry_bytes(&entry.id);
        }
        if is_news && dead.contains(&entry.id) {
            returning.insert(entry.id.clone());
        }
        true
    });
    digest.len() < entries
}

/// The largest size of a process's pairs after an update. Of two values, the versions decide which one stays.
fn state_bytes(update: &Update<'_>, chitchat: &Chitchat) -> usize {
    let known =
        chitchat.node_state(&update.id).into_iter().flat_map(|state| state.key_values_including_deleted());
    let known = known.map(|(key, value)| (key.as_bytes(), value.value.as_bytes()));
    let mut sizes: HashMap<&[u8], usize> = HashMap::new();
    for (key, value) in known.chain(update.pairs.iter().copied()) {
        let size = sizes.entry(key).or_default();
        *size = pair_bytes(key, value).max(*size);
    }
    sizes.values().sum()
}

#[cfg(test)]
mod tests;
