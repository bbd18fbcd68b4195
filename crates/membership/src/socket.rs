//! The UDP socket for gossip. It encrypts what it sends, and drops and reports what it cannot decrypt.

use std::net::SocketAddr;
use std::sync::Arc;
use std::time::Duration;

use async_trait::async_trait;
use chitchat::ChitchatMessage;
use chitchat::transport::{Socket, Transport};
use larch_runtime::{Env, Keyring};
use larch_types::Monotonic;
use parking_lot::Mutex;
use tokio::net::UdpSocket;
use tracing::warn;

use crate::cipher::{Cipher, Refusal, ciphers, decrypt};
use crate::gate::Gate;
use crate::message::serialize;

/// The largest datagram of UDP over IPv4.
const MAX_DATAGRAM_BYTES: usize = 65_507;

/// A wrong secret would otherwise fill the log, with several messages a second.
const WARN_EVERY: Duration = Duration::from_mins(1);

/// An open socket. The gossip task can restart without closing it.
#[derive(Clone)]
pub(crate) struct EncryptedUdp(Arc<Shared>);

struct Shared {
    socket: UdpSocket,
    keyring: Keyring,
    gate: Gate,
    env: Env,
    last_warning: Mutex<Option<Monotonic>>,
}

impl EncryptedUdp {
    pub(crate) async fn bind(
        listen: SocketAddr,
        keyring: Keyring,
        gate: Gate,
        env: Env,
    ) -> std::io::Result<Self> {
        let socket = UdpSocket::bind(listen).await?;
        Ok(Self(Arc::new(Shared { socket, keyring, gate, env, last_warning: Mutex::default() })))
    }

    pub(crate) fn port(&self) -> std::io::Result<u16> {
        Ok(self.0.socket.local_addr()?.port())
    }
}

#[async_trait]
impl Transport for EncryptedUdp {
    async fn open(&self, _: SocketAddr) -> anyhow::Result<Box<dyn Socket>> {
        let buffer = vec![0; MAX_DATAGRAM_BYTES];
        Ok(Box::new(EncryptedSocket { shared: Arc::clone(&self.0), buffer, last_accepted: None }))
    }
}

struct EncryptedSocket {
    shared: Arc<Shared>,
    buffer: Vec<u8>,
    /// The cipher of the last message. `chitchat` answers each message before it reads the next one.
    last_accepted: Option<Cipher>,
}

#[async_trait]
impl Socket for EncryptedSocket {
    /// An exchange begins with each cipher, because the peer may know only one. Answers have the cipher of the
    /// question.
    async fn send(&mut self, to: SocketAddr, message: ChitchatMessage) -> anyhow::Result<()> {
        let Shared { socket, keyring, env, .. } = &*self.shared;
        let ciphers = match (&message, &self.last_accepted) {
            (ChitchatMessage::Syn { .. }, _) | (_, None) => ciphers(keyring),
            (_, Some(cipher)) => vec![cipher.clone()],
        };
        for cipher in ciphers {
            let mut salt = [0; 32];
            for part in salt.chunks_exact_mut(16) {
                part.copy_from_slice(&env.random.next_u128().to_le_bytes());
            }
            socket.send_to(&cipher.encrypt(serialize(&message), salt), to).await?;
        }
        Ok(())
    }

    /// A cancelled call loses at most one datagram, as the network may.
    async fn recv(&mut self) -> anyhow::Result<(SocketAddr, ChitchatMessage)> {
        loop {
            let (length, from) = self.shared.socket.recv_from(&mut self.buffer).await?;
            let shared = &*self.shared;
            match decrypt(ciphers(&shared.keyring), &self.buffer[..length]) {
                Ok((plain, cipher)) => {
                    if let Some(message) = shared.gate.admit(&plain, |why| shared.report(from, why)).await {
                        self.last_accepted = Some(cipher);
                        return Ok((from, message));
                    }
                }
                Err(refusal) => {
                    if refusal == Refusal::OtherSecret {
                        shared.keyring.report_unknown_key();
                    }
                    shared.report(from, refusal);
                }
            }
        }
    }
}

impl Shared {
    fn report(&self, from: SocketAddr, refusal: impl std::fmt::Display) {
        let now = self.env.clock.monotonic();
        let mut last = self.last_warning.lock();
        if last.is_none_or(|last| now.since(last) >= WARN_EVERY) {
            *last = Some(now);
            warn!(%from, "refused gossip: {refusal}");
        }
    }
}
