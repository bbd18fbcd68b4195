//! Receives syslog over TCP, TLS and UDP.
//!
//! Syslog has no acknowledgements. When the queue is full, TCP senders wait, and datagrams are dropped and counted.

mod framing;
mod message;
#[cfg(test)]
mod tests;

use std::io;
use std::net::{IpAddr, SocketAddr};
use std::sync::Arc;
use std::time::Duration;

use larch_runtime::{ClientAuthType, FileWatch, ServerTlsSettings, StartError, Stream};
use larch_telemetry::{Counter, Spec, Throttle};
use larch_types::{InvalidSetting, Span, Timestamp, ensure, with_causes};
use parking_lot::Mutex;
use rustls::ServerConfig;
use serde::{Deserialize, Serialize};
use tokio::io::AsyncReadExt;
use tokio::net::{TcpListener, TcpStream, UdpSocket};
use tokio::sync::Semaphore;
use tokio::time::{Instant, timeout_at};
use tokio_rustls::TlsAcceptor;
use tracing::{info, warn};

use self::framing::{Frame, Framer};
use self::message::{Message, SyslogFormat};
use super::lines::{MAX_LINE_BYTES, Streams, check_labels, errors, report, set, without_newline};
use super::queue::{Queue, queue};
use crate::intake::{Entry, Job, LabelMap, TargetKind};

/// With the default `max_message_length`, this many take about 32 MiB. Further senders wait in the kernel's queue.
const MAX_CONNECTIONS: usize = 1024;
const READ_BYTES: usize = 16 << 10;
/// The length of a datagram has 16 bits.
const MAX_DATAGRAM_BYTES: usize = 64 << 10;
/// Longer than a TLS handshake takes over a slow network.
const HANDSHAKE_TIMEOUT: Duration = Duration::from_secs(10);
/// Avoids a busy loop while there are no free file descriptors.
const ERROR_PAUSE: Duration = Duration::from_millis(50);

const ENTRIES: Spec<0> =
    Spec { name: "promtail_syslog_target_entries_total", help: "Received syslog messages.", labels: [] };
const INVALID: Spec<0> = Spec {
    name: "promtail_syslog_target_parsing_errors_total",
    help: "Syslog messages with an invalid header or framing.",
    labels: [],
};
const EMPTY: Spec<0> =
    Spec { name: "promtail_syslog_empty_messages_total", help: "Syslog messages without text.", labels: [] };

/// The `syslog` block of a job.
#[derive(Debug, Clone, Serialize, Deserialize)]
#[serde(default, deny_unknown_fields)]
pub(crate) struct SyslogSettings {
    /// Such as `0.0.0.0:1514`.
    listen_address: String,
    listen_protocol: ListenProtocol,
    /// Time without a whole message after which a connection is closed.
    idle_timeout: Span,
    label_structured_data: bool,
    labels: LabelMap,
    use_incoming_timestamp: bool,
    /// Longer messages are cut.
    max_message_length: u32,
    /// By default, both formats are accepted.
    syslog_format: Option<SyslogFormat>,
    /// Keeps the header in the line.
    use_rfc5424_message: bool,
    tls_config: SyslogTlsSettings,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "lowercase")]
enum ListenProtocol {
    Tcp,
    Udp,
}

#[derive(Debug, Clone, Default, PartialEq, Serialize, Deserialize)]
#[serde(default, deny_unknown_fields)]
struct SyslogTlsSettings {
    cert_file: String,
    key_file: String,
    /// If set, senders need a certificate of this authority.
    ca_file: String,
}

impl Default for SyslogSettings {
    fn default() -> Self {
        Self {
            listen_address: String::new(),
            listen_protocol: ListenProtocol::Tcp,
            idle_timeout: Span::from_mins(2),
            label_structured_data: false,
            labels: LabelMap::new(),
            use_incoming_timestamp: false,
            max_message_length: 8192,
            syslog_format: None,
            use_rfc5424_message: false,
            tls_config: SyslogTlsSettings::default(),
        }
    }
}

impl SyslogSettings {
    pub(super) fn check(&self) -> Result<(), InvalidSetting> {
        let has_port =
            self.listen_address.rsplit_once(':').is_some_and(|(_, port)| port.parse::<u16>().is_ok());
        ensure(has_port, "listen_address", "must be an address with a port, such as 0.0.0.0:1514")?;
        ensure(self.idle_timeout > Span::ZERO, "idle_timeout", "must be above 0")?;
        let is_in_range = (1..=MAX_LINE_BYTES).contains(&(self.max_message_length as usize));
        ensure(is_in_range, "max_message_length", format!("must be between 1 and {MAX_LINE_BYTES}"))?;
        let tls = &self.tls_config;
        if *tls != SyslogTlsSettings::default() {
            ensure(self.listen_protocol == ListenProtocol::Tcp, "tls_config", "needs listen_protocol: tcp")?;
            let has_both = !tls.cert_file.is_empty() && !tls.key_file.is_empty();
            ensure(has_both, "tls_config", "needs both cert_file and key_file")?;
        }
        check_labels(&self.labels)
    }
}

/// One listener.
struct Receiver {
    settings: SyslogSettings,
    job: Job,
    queue: Queue,
    streams: Mutex<Streams>,
    tls: Option<Arc<Mutex<Arc<ServerConfig>>>>,
    warnings: Throttle,
    entries: Counter,
    invalid: Counter,
    empty: Counter,
    cut: Counter,
}

pub(super) async fn start(settings: &SyslogSettings, job: &Job) -> Result<(), String> {
    let (queue, drain) = queue();
    let receiver = Arc::new(Receiver {
        settings: settings.clone(),
        job: job.clone(),
        queue,
        streams: Mutex::default(),
        tls: watch_tls(&settings.tls_config, job)?,
        warnings: Throttle::new(5, Duration::from_mins(1)),
        entries: job.registry.counter(ENTRIES).with([]),
        invalid: job.registry.counter(INVALID).with([]),
        empty: job.registry.counter(EMPTY).with([]),
        cut: errors(job, "syslog", "line_too_long"),
    });
    let address = receiver.listen().await.map_err(|error| {
        let address = &settings.listen_address;
        format!("cannot listen for syslog on {address}: {error}: choose another listen_address")
    })?;
    info!(job = &*job.name, %address, protocol = ?settings.listen_protocol, "receiving syslog");
    let target = job.target(TargetKind::Syslog, &address.to_string());
    let feed = job.feed("syslog");
    target.update(|state| state.discovered = settings.labels.clone());
    report(&target, None);
    // This task outlasts the connections, so a shutdown stores what they have queued.
    job.scope.spawn("syslog queue", async move {
        if let Err(stopped) = drain.store_in(&feed).await {
            report(&target, Some(stopped.to_string()));
        }
    });
    Ok(())
}

/// Loads the certificate, and again whenever its files change.
fn watch_tls(files: &SyslogTlsSettings, job: &Job) -> Result<Option<Arc<Mutex<Arc<ServerConfig>>>>, String> {
    if files.cert_file.is_empty() {
        return Ok(None);
    }
    let mut settings = ServerTlsSettings {
        cert_file: files.cert_file.clone(),
        key_file: files.key_file.clone(),
        client_ca_file: files.ca_file.clone(),
        ..ServerTlsSettings::default()
    };
    if !files.ca_file.is_empty() {
        settings.client_auth_type = ClientAuthType::RequireAndVerifyClientCert;
    }
    let load =
        move || settings.server_config().map_err(|error| StartError::caused_by("syslog.tls_config", error));
    let current = Arc::new(Mutex::new(load().map_err(|error| with_causes(&error))?));
    let shared = Arc::clone(&current);
    let reload = move || load().map(|config| *shared.lock() = config);
    let paths = [&files.cert_file, &files.key_file, &files.ca_file].map(Into::into).to_vec();
    FileWatch::new(&job.env, &job.registry, "syslog_tls", paths, reload).spawn(&job.scope);
    Ok(Some(current))
}

impl Receiver {
    async fn listen(self: Arc<Self>) -> io::Result<SocketAddr> {
        let given = &self.settings.listen_address;
        let wanted = if given.starts_with(':') { format!("0.0.0.0{given}") } else { given.clone() };
        let job = self.job.clone();
        if self.settings.listen_protocol == ListenProtocol::Udp {
            let socket = UdpSocket::bind(wanted).await?;
            let address = socket.local_addr();
            job.spawn("syslog datagrams", self.read_datagrams(socket));
            return address;
        }
        let socket = TcpListener::bind(wanted).await?;
        let address = socket.local_addr();
        job.spawn("syslog listener", self.accept(socket));
        address
    }

    async fn read_datagrams(self: Arc<Self>, socket: UdpSocket) {
        let mut buffer = vec![0; MAX_DATAGRAM_BYTES];
        let dropped = errors(&self.job, "syslog", "queue_full");
        let max_bytes = self.settings.max_message_length as usize;
        loop {
            let Ok((length, peer)) = socket.recv_from(&mut buffer).await else {
                self.job.env.sleep(ERROR_PAUSE).await;
                continue;
            };
            let mut datagram = &buffer[..length];
            // Some senders put the length in front here too. Otherwise a datagram is one message, newlines included.
            let mut framer = Framer::new(max_bytes);
            let mut frames = Vec::new();
            while !datagram.starts_with(b"<")
                && let Ok(Some(frame)) = framer.next(&mut datagram)
            {
                frames.push(frame);
            }
            if frames.is_empty() {
                frames.push(Frame {
                    bytes: buffer[..length.min(max_bytes)].to_vec(),
                    is_cut: length > max_bytes,
                });
            }
            for entry in frames.iter().filter_map(|frame| self.entry(frame, peer.ip())) {
                if !self.queue.try_send(entry) {
                    dropped.inc();
                    self.warn(peer, "dropped a datagram, because the queue is full: use TCP");
                }
            }
        }
    }

    async fn accept(self: Arc<Self>, socket: TcpListener) {
        let places = Arc::new(Semaphore::new(MAX_CONNECTIONS));
        while let Ok(place) = Arc::clone(&places).acquire_owned().await {
            let Ok((stream, peer)) = socket.accept().await else {
                errors(&self.job, "syslog", "connection").inc();
                self.job.env.sleep(ERROR_PAUSE).await;
                continue;
            };
            let receiver = Arc::clone(&self);
            self.job.spawn("syslog connection", async move {
                let _place = place;
                if let Err(error) = receiver.read_connection(stream, peer).await {
                    errors(&receiver.job, "syslog", "connection").inc();
                    receiver.warn(peer, &format!("closed a connection: {error}"));
                }
            });
        }
    }

    async fn read_connection(&self, stream: TcpStream, peer: SocketAddr) -> io::Result<()> {
        let mut stream: Box<dyn Stream> = match &self.tls {
            Some(tls) => {
                let acceptor = TlsAcceptor::from(Arc::clone(&tls.lock()));
                Box::new(tokio::time::timeout(HANDSHAKE_TIMEOUT, acceptor.accept(stream)).await??)
            }
            None => Box::new(stream),
        };
        let mut framer = Framer::new(self.settings.max_message_length as usize);
        let mut buffer = vec![0; READ_BYTES];
        // Only a whole message moves the deadline, so a sender of single bytes cannot keep its place.
        let idle = self.settings.idle_timeout.to_std();
        let mut deadline = Instant::now() + idle;
        loop {
            let mut input = match timeout_at(deadline, stream.read(&mut buffer)).await {
                Ok(Ok(0)) | Err(_) => break,
                Ok(Ok(length)) => &buffer[..length],
                // Most senders close TLS without notice.
                Ok(Err(error)) if error.kind() == io::ErrorKind::UnexpectedEof => break,
                Ok(Err(error)) => return Err(error),
            };
            while let Some(frame) =
                framer.next(&mut input).inspect_err(|_| self.invalid.inc()).map_err(io::Error::other)?
            {
                self.send(&frame, peer).await?;
                deadline = Instant::now() + idle;
            }
        }
        match framer.finish() {
            Some(frame) => self.send(&frame, peer).await,
            None => Ok(()),
        }
    }

    async fn send(&self, frame: &Frame, peer: SocketAddr) -> io::Result<()> {
        let Some(entry) = self.entry(frame, peer.ip()) else { return Ok(()) };
        self.queue.send(entry).await.map_err(io::Error::other)
    }

    /// A message with an invalid header becomes a line as it is.
    fn entry(&self, frame: &Frame, peer: IpAddr) -> Option<Entry> {
        let settings = &self.settings;
        let now = self.job.env.clock.now();
        let whole = String::from_utf8_lossy(without_newline(&frame.bytes));
        let parsed = message::parse(&whole, settings.syslog_format, settings.label_structured_data, now);
        self.invalid.add((parsed.is_none() && !whole.is_empty()).into());
        let Message { text, timestamp, mut labels } =
            parsed.unwrap_or(Message { text: &whole, timestamp: None, labels: LabelMap::new() });
        if text.is_empty() {
            self.empty.inc();
            return None;
        }
        self.entries.inc();
        self.cut.add(frame.is_cut.into());
        labels.extend(settings.labels.clone());
        let address = peer.to_canonical().to_string();
        set(&mut labels, "__syslog_connection_ip_address", &address);
        // A reverse lookup would let a slow name server hold up all senders.
        set(&mut labels, "__syslog_connection_hostname", &address);
        let labels = self.job.relabel(labels)?;
        Some(Entry {
            stream: self.streams.lock().get(labels),
            timestamp: timestamp.filter(|_| settings.use_incoming_timestamp),
            line: if settings.use_rfc5424_message { whole.to_string() } else { text.to_owned() },
            metadata: Vec::new(),
            shared_metadata: None,
        })
    }

    fn warn(&self, peer: SocketAddr, problem: &str) {
        if let Some(suppressed) = self.warnings.admit(self.job.env.clock.monotonic()) {
            warn!(job = &*self.job.name, %peer, suppressed, "syslog: {problem}");
        }
    }
}

/// Splits and parses arbitrary bytes.
pub fn fuzz_syslog(mut data: &[u8]) {
    const MAX_BYTES: usize = 512;
    let mut framer = Framer::new(MAX_BYTES);
    while let Ok(Some(frame)) = framer.next(&mut data) {
        assert!(frame.bytes.len() <= MAX_BYTES);
        drop(message::parse(&String::from_utf8_lossy(&frame.bytes), None, true, Timestamp::EPOCH));
    }
}
