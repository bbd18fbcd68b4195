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

/// From this size on, about 220 processes, a digest introduces only processes whose heartbeat rises. Otherwise each new
/// process would list the dead ones for another 30 minutes, and they would never leave a cluster with frequent starts.
const LONG_DIGEST_BYTES: usize = MAX_DIGEST_BYTES / 4;
/// Room for several full digests.
const MAX_CANDIDATES: usize = 4096;

/// Checks messages against the state of the gossip task. The task handles a message before it asks for the next, so
/// the state cannot grow in between.
#[derive(Clone, Default)]
pub(crate) struct Gate(Arc<Mutex<Option<Task>>>);

struct Task {
    chitchat: Arc<Mutex<Chitchat>>,
    /// Dead processes with a new heartbeat. They may return to the digest in any round, so they keep their room.
    returning: HashSet<ChitchatId>,
    /// Unknown processes from long digests, with their first heartbeat.
    candidates: HashMap<ChitchatId, u64>,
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
        let chitchat = handle.chitchat();
        *task = Some(Task { chitchat, returning: HashSet::new(), candidates: HashMap::new() });
        Ok(handle)
    }

    /// Decodes the acceptable part of a message, and reports why it refuses the rest.
    pub(crate) async fn admit(&self, bytes: &[u8], report: impl Fn(Rejection)) -> Option<ChitchatMessage> {
        let mut unpacked = Vec::new();
        let mut message = Message::parse(bytes, &mut unpacked).map_err(&report).ok()?;
        let mut task = self.0.lock().await;
        let Task { chitchat, returning, candidates } = task.as_mut()?;
        let chitchat = chitchat.lock().await;
        await_heartbeats(&mut message.digest, &chitchat, candidates);
        if limit_digest(&mut message.digest, &chitchat, returning) {
            report(Rejection::TooManyProcesses);
        }
        withhold_dead(&mut message.digest, &chitchat);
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

fn is_long<'i>(ids: impl Iterator<Item = &'i ChitchatId>) -> bool {
    ids.map(entry_bytes).sum::<usize>() > LONG_DIGEST_BYTES
}

/// Removes unknown processes from a long digest until their heartbeat has risen.
fn await_heartbeats(
    digest: &mut Vec<DigestEntry<'_>>,
    chitchat: &Chitchat,
    candidates: &mut HashMap<ChitchatId, u64>,
) {
    if !is_long(digest.iter().map(|entry| &entry.id)) {
        return;
    }
    if candidates.len() > MAX_CANDIDATES {
        candidates.clear();
    }
    candidates.retain(|id, _| chitchat.node_state(id).is_none());
    digest.retain(|entry| {
        chitchat.node_state(&entry.id).is_some()
            || *candidates.entry(entry.id.clone()).or_insert(entry.heartbeat) < entry.heartbeat
    });
}

/// Pretends that the peer has the pairs of the dead processes that it does not list. It does not take them over from a
/// long digest, so they would fill each answer and displace real changes.
fn withhold_dead(digest: &mut Vec<DigestEntry<'_>>, chitchat: &Chitchat) {
    if digest.is_empty() || !is_long(chitchat.node_states().keys()) {
        return;
    }
    let listed: HashSet<&ChitchatId> = digest.iter().map(|entry| &entry.id).collect();
    let missing = chitchat.dead_nodes().filter(|id| !listed.contains(id));
    let entries: Vec<_> =
        missing.filter_map(|id| Some(DigestEntry::of(id, chitchat.node_state(id)?))).collect();
    digest.extend(entries);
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
