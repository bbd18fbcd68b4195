//! Fuzzes gossip: a real gossip task receives forged messages through its gate.

use std::net::{IpAddr, Ipv4Addr, SocketAddr};
use std::time::Duration;

use anyhow::Context;
use async_trait::async_trait;
use chitchat::transport::{Socket, Transport};
use chitchat::{
    ChitchatConfig, ChitchatHandle, ChitchatId, ChitchatMessage, FailureDetectorConfig, Serializable,
};
use tokio::sync::{Mutex, mpsc, watch};

use crate::gate::Gate;
use crate::message::{ACK, MAX_MESSAGE_BYTES, Message, Rejection, SYN, SYN_ACK, serialize, write_text};
use crate::record::{LOAD, decode};

/// Shorter than the real one, so that tests need few rounds to get past it.
pub(crate) const GRACE_PERIOD: Duration = Duration::from_secs(20);

const FORGER: SocketAddr = SocketAddr::new(IpAddr::V4(Ipv4Addr::LOCALHOST), 1);
const NEWCOMER: SocketAddr = SocketAddr::new(IpAddr::V4(Ipv4Addr::LOCALHOST), 2);

/// Sends the bytes as messages, each with its length as u16 in front. Panics if gossip fails afterwards, or sends
/// something that a peer would refuse.
pub fn fuzz_gossip(mut bytes: &[u8]) {
    let Ok(runtime) = tokio::runtime::Builder::new_current_thread().enable_time().build() else { return };
    let result = runtime.block_on(async {
        let mut victim = Victim::start().await?;
        while let Some((length, rest)) = bytes.split_first_chunk() {
            let message;
            (message, bytes) = rest.split_at(rest.len().min(u16::from_le_bytes(*length).into()));
            victim.receive(message.to_vec()).await?;
        }
        victim.check().await
    });
    assert!(result.is_ok(), "{result:?}");
}

/// Valid inputs for [`fuzz_gossip`].
pub fn gossip_examples() -> Vec<Vec<u8>> {
    let ingester = "01ARZ3NDEKTSV4RRFFQ69G5FAV 10.0.0.7:9095 ACTIVE";
    let process = r#"{"name":"a","http":"10.0.0.7:3100","zone":"a","started":"2026-10-01T02:30:23Z"}"#;
    let pairs = [pair("process", process, 1), pair("phase", "ACTIVE", 2), pair("ingester", ingester, 3)];
    let first = [update("a"), pairs.concat(), update("b"), last_version(9)].concat();
    let second =
        [update("a"), pair(LOAD, &"7".repeat(3000), 4), update("victim"), pair(LOAD, "1", 5)].concat();
    let syn_ack = [head(SYN_ACK), digest(["a", "b"], 2), delta(&first, false)].concat();
    let crowd = |heartbeat| syn((0..560).map(|number| format!("{number:064}")), heartbeat);
    let examples = [
        vec![syn(["a", "b"], 1), syn_ack.clone(), ack(&second)],
        vec![syn_ack.clone(), [head(ACK), delta(&second, false)].concat()],
        vec![syn_ack, crowd(1), crowd(2)],
    ];
    let join = |messages: Vec<Vec<u8>>| {
        let mut out = Vec::new();
        messages.iter().for_each(|message| write_text(&mut out, message));
        out
    };
    examples.map(join).into()
}

/// A gossip task with channels in place of its socket.
pub(crate) struct Victim {
    pub(crate) handle: ChitchatHandle,
    inbox: mpsc::Sender<(SocketAddr, Vec<u8>)>,
    answers: mpsc::Receiver<Vec<u8>>,
    last_rejection: watch::Receiver<Option<Rejection>>,
}

impl Victim {
    pub(crate) async fn start() -> anyhow::Result<Self> {
        let (inbox, incoming) = mpsc::channel(1);
        let (outgoing, answers) = mpsc::channel(1);
        let (rejections, last_rejection) = watch::channel(None);
        let gate = Gate::default();
        let socket = Channels { gate: gate.clone(), incoming, outgoing, rejections };
        let handle = gate.spawn(victim_config(), Vec::new(), &OneSocket(Mutex::new(Some(socket)))).await?;
        Ok(Self { handle, inbox, answers, last_rejection })
    }

    pub(crate) async fn receive(&self, message: Vec<u8>) -> anyhow::Result<()> {
        self.inbox.send((FORGER, message)).await.context("gossip has failed")
    }

    /// Checks that the task still tells a newcomer what it knows, and that the process can read and change its state.
    /// Returns the last rejection so far.
    pub(crate) async fn check(&mut self) -> anyhow::Result<Option<Rejection>> {
        self.inbox.send((NEWCOMER, syn([""; 0], 0))).await.context("gossip has failed")?;
        let answer = self.answers.recv().await.context("gossip has failed")?;
        Message::parse(&answer, &mut Vec::new())?;
        let chitchat = self.handle.chitchat();
        let mut chitchat = chitchat.lock().await;
        for state in chitchat.node_states().values() {
            decode(|key| state.get(key));
        }
        let own = chitchat.self_node_state();
        own.set(LOAD, own.max_version());
        Ok(*self.last_rejection.borrow())
    }
}

pub(crate) fn victim_config() -> ChitchatConfig {
    ChitchatConfig {
        chitchat_id: id("victim"),
        cluster_id: String::new(),
        gossip_interval: Duration::from_secs(1),
        listen_addr: FORGER,
        seed_nodes: Vec::new(),
        failure_detector_config: FailureDetectorConfig {
            dead_node_grace_period: GRACE_PERIOD,
            ..FailureDetectorConfig::default()
        },
        marked_for_deletion_grace_period: GRACE_PERIOD,
        catchup_callback: None,
        extra_liveness_predicate: None,
    }
}

struct OneSocket(Mutex<Option<Channels>>);

#[async_trait]
impl Transport for OneSocket {
    async fn open(&self, _: SocketAddr) -> anyhow::Result<Box<dyn Socket>> {
        Ok(Box::new(self.0.lock().await.take().context("the socket is open already")?))
    }
}

struct Channels {
    gate: Gate,
    incoming: mpsc::Receiver<(SocketAddr, Vec<u8>)>,
    /// The answers to the newcomer.
    outgoing: mpsc::Sender<Vec<u8>>,
    rejections: watch::Sender<Option<Rejection>>,
}

#[async_trait]
impl Socket for Channels {
    async fn send(&mut self, to: SocketAddr, message: ChitchatMessage) -> anyhow::Result<()> {
        let bytes = serialize(&message);
        assert!(bytes.len() <= MAX_MESSAGE_BYTES, "a message of {} bytes", bytes.len());
        if to == NEWCOMER && matches!(message, ChitchatMessage::SynAck { .. }) {
            self.outgoing.send(bytes).await?;
        }
        Ok(())
    }

    async fn recv(&mut self) -> anyhow::Result<(SocketAddr, ChitchatMessage)> {
        loop {
            let (from, bytes) = self.incoming.recv().await.context("the input has ended")?;
            let report = |rejection| _ = self.rejections.send_replace(Some(rejection));
            // The task's budget could interrupt the gate, and the message would be lost.
            if let Some(message) = tokio::task::unconstrained(self.gate.admit(&bytes, report)).await {
                return Ok((from, message));
            }
        }
    }
}

// === forged messages, in the format that `message` describes ===

pub(crate) fn id(name: &str) -> ChitchatId {
    ChitchatId::new(name, 1, FORGER)
}

pub(crate) fn syn(names: impl IntoIterator<Item = impl AsRef<str>>, heartbeat: u64) -> Vec<u8> {
    [head(SYN), digest(names, heartbeat), "".serialize_to_vec()].concat()
}

pub(crate) fn ack(operations: &[u8]) -> Vec<u8> {
    [head(ACK), delta(operations, true)].concat()
}

pub(crate) fn update(name: &str) -> Vec<u8> {
    [vec![0], id(name).serialize_to_vec(), vec![0; 16]].concat()
}

pub(crate) fn pair(key: &str, value: &str, version: u64) -> Vec<u8> {
    [vec![1], key.serialize_to_vec(), value.serialize_to_vec(), version.serialize_to_vec(), vec![0]].concat()
}

pub(crate) fn last_version(version: u64) -> Vec<u8> {
    [vec![2], version.serialize_to_vec()].concat()
}

fn head(kind: u8) -> Vec<u8> {
    vec![0x53, 0xb0, 0, kind]
}

fn digest(names: impl IntoIterator<Item = impl AsRef<str>>, heartbeat: u64) -> Vec<u8> {
    let entry =
        |name: &str| [id(name).serialize_to_vec(), heartbeat.serialize_to_vec(), vec![0; 16]].concat();
    let entries: Vec<Vec<u8>> = names.into_iter().map(|name| entry(name.as_ref())).collect();
    [(entries.len() as u16).serialize_to_vec(), entries.concat()].concat()
}

fn delta(operations: &[u8], is_compressed: bool) -> Vec<u8> {
    let mut out = Vec::new();
    for block in operations.chunks(u16::MAX.into()) {
        let packed = is_compressed.then(|| zstd::bulk::compress(block, 1).ok()).flatten();
        out.push(if packed.is_some() { 1 } else { 2 });
        write_text(&mut out, packed.as_deref().unwrap_or(block));
    }
    out.push(0);
    out
}

#[cfg(test)]
mod tests {
    use larch_testkit::fuzz::mutations;

    use super::*;

    #[test]
    fn no_message_breaks_gossip() {
        let examples = gossip_examples();
        examples.iter().for_each(|example| fuzz_gossip(example));
        mutations(&[&examples[0], &examples[1]], fuzz_gossip);
    }
}
