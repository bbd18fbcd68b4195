//! Finds Alertmanagers by DNS: the host name of a URL is that of SRV records, which list hosts with their ports.
//!
//! ```text
//! http://_http._tcp.alertmanager.example   ->   http://am-1.example:9093, http://am-2.example:9093
//! ```
//!
//! The system's resolver cannot look up SRV records, so this module asks its name servers, with its search domains.

use std::io;
use std::net::SocketAddr;
use std::time::Duration;

use larch_limits::shown_url;
use larch_runtime::Env;
use tokio::net::UdpSocket;

use super::resolver::ResolverSettings;

/// The system's resolver settings.
const RESOLV_CONF: &str = "/etc/resolv.conf";
const TIMEOUT: Duration = Duration::from_secs(3);
/// Size of a response that we accept. It holds more than fifty records.
const MAX_RESPONSE: u16 = 4096;
const SRV: u16 = 33;
/// Response code for a name that does not exist.
const NO_SUCH_NAME: u8 = 3;

#[derive(Debug, thiserror::Error)]
pub(super) enum DiscoveryError {
    #[error("read {RESOLV_CONF}: {0}")]
    Settings(io::Error),
    #[error("{RESOLV_CONF} names no name server")]
    NoServer,
    #[error("ask {server}: {source}")]
    Exchange { server: SocketAddr, source: io::Error },
    #[error("{0} is no host name")]
    Name(String),
    #[error("the name server answers {0} with an error")]
    Refused(String),
    #[error("found no SRV records at {0}: check ruler.alertmanager_url")]
    NotFound(String),
    #[error("the answer for {0} cannot be read")]
    Malformed(String),
}

/// A host with a port.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
struct Service {
    host: String,
    port: u16,
}

/// The URLs of all services at the host name of `url`, with its scheme, credentials and path.
pub(super) async fn discover(url: &str, env: &Env) -> Result<Vec<String>, DiscoveryError> {
    let invalid = || DiscoveryError::Name(shown_url(url));
    let (scheme, rest) = url.split_once("://").ok_or_else(invalid)?;
    let end = rest.find(['/', '?']).unwrap_or(rest.len());
    let (authority, path) = rest.split_at(end);
    let (user, host) = match authority.rsplit_once('@') {
        Some((user, host)) => (format!("{user}@"), host),
        None => (String::new(), authority),
    };
    let host = host.split(':').next().unwrap_or_default();
    let settings = tokio::fs::read_to_string(RESOLV_CONF).await.map_err(DiscoveryError::Settings)?;
    let services = search(host, &ResolverSettings::parse(&settings), env).await?;
    let url = |service: &Service| format!("{scheme}://{user}{}:{}{path}", service.host, service.port);
    Ok(services.iter().map(url).collect())
}

/// The services of the first full name that has any.
async fn search(name: &str, settings: &ResolverSettings, env: &Env) -> Result<Vec<Service>, DiscoveryError> {
    let candidates = settings.candidates(name);
    let mut refusal = None;
    for candidate in &candidates {
        match ask_servers(candidate, &settings.servers, env).await {
            Ok(services) if services.is_empty() => {}
            Ok(services) => return Ok(services),
            // One broken search domain must not hide the others.
            Err(error @ DiscoveryError::Refused(_)) => refusal = Some(error),
            Err(error) => return Err(error),
        }
    }
    Err(refusal.unwrap_or_else(|| DiscoveryError::NotFound(candidates.join(", "))))
}

/// The first answer that is no error.
async fn ask_servers(name: &str, servers: &[SocketAddr], env: &Env) -> Result<Vec<Service>, DiscoveryError> {
    let mut failure = DiscoveryError::NoServer;
    for server in servers {
        match look_up(name, *server, env).await {
            Ok(services) => return Ok(services),
            Err(error) => failure = error,
        }
    }
    Err(failure)
}

/// A name that does not exist has no services.
async fn look_up(name: &str, server: SocketAddr, env: &Env) -> Result<Vec<Service>, DiscoveryError> {
    // The id protects against late answers. Only the low bits are used.
    let id = env.random.next_u64() as u16;
    let query = question(id, name).ok_or_else(|| DiscoveryError::Name(name.to_owned()))?;
    let exchange = async {
        let local = if server.is_ipv4() { "0.0.0.0:0" } else { "[::]:0" };
        let socket = UdpSocket::bind(local).await?;
        socket.connect(server).await?;
        socket.send(&query).await?;
        let mut buffer = vec![0; usize::from(MAX_RESPONSE)];
        loop {
            let length = socket.recv(&mut buffer).await?;
            if buffer[..length].starts_with(&id.to_be_bytes()) {
                buffer.truncate(length);
                return Ok(buffer);
            }
        }
    };
    let late = || Err(io::Error::from(io::ErrorKind::TimedOut));
    let answer = tokio::time::timeout(TIMEOUT, exchange).await.unwrap_or_else(|_| late());
    let answer = answer.map_err(|source| DiscoveryError::Exchange { server, source })?;
    match answer.get(3).map(|flags| flags & 0x0f) {
        None | Some(0) => {}
        Some(NO_SUCH_NAME) => return Ok(Vec::new()),
        Some(_) => return Err(DiscoveryError::Refused(name.to_owned())),
    }
    let mut services = read_answer(&answer).ok_or_else(|| DiscoveryError::Malformed(name.to_owned()))?;
    services.sort();
    Ok(services)
}

/// A query for SRV records. `None` if the name is invalid.
fn question(id: u16, name: &str) -> Option<Vec<u8>> {
    let mut query = Vec::with_capacity(name.len() + 40);
    query.extend(id.to_be_bytes());
    // Recursion desired; one question; one additional record.
    query.extend([1, 0, 0, 1, 0, 0, 0, 0, 0, 1]);
    for label in name.trim_end_matches('.').split('.') {
        let length = u8::try_from(label.len()).ok().filter(|length| (1..=63).contains(length))?;
        query.push(length);
        query.extend(label.bytes());
    }
    query.push(0);
    query.extend(SRV.to_be_bytes());
    query.extend([0, 1]);
    // EDNS: the size of the response that we accept.
    query.extend([0, 0, 41]);
    query.extend(MAX_RESPONSE.to_be_bytes());
    query.extend([0; 6]);
    Some(query)
}

/// The services in an answer. `None` if it ends early or names are invalid.
fn read_answer(answer: &[u8]) -> Option<Vec<Service>> {
    let number = |at: usize| Some(u16::from_be_bytes(answer.get(at..at + 2)?.try_into().ok()?));
    let questions = number(4)?;
    let answers = number(6)?;
    let mut at = 12;
    for _ in 0..questions {
        at = read_name(answer, at)?.1 + 4;
    }
    let mut services = Vec::new();
    for _ in 0..answers {
        at = read_name(answer, at)?.1;
        let kind = number(at)?;
        let length = number(at + 8)?;
        let data = at + 10;
        if kind == SRV {
            services.push(Service { port: number(data + 4)?, host: read_name(answer, data + 6)?.0 });
        }
        at = data + usize::from(length);
    }
    Some(services)
}

/// The name at a place, and the place after it. Names can continue at an earlier place.
fn read_name(answer: &[u8], start: usize) -> Option<(String, usize)> {
    const MAX_JUMPS: usize = 20;
    let mut name = String::new();
    let mut at = start;
    let mut end = None;
    let mut jumps = 0;
    loop {
        let length = *answer.get(at)?;
        match length {
            0 => return Some((name, end.unwrap_or(at + 1))),
            1..=63 => {
                let label = answer.get(at + 1..at + 1 + usize::from(length))?;
                if !name.is_empty() {
                    name.push('.');
                }
                name.push_str(str::from_utf8(label).ok()?);
                at += 1 + usize::from(length);
            }
            0xc0.. if jumps < MAX_JUMPS => {
                end = end.or(Some(at + 2));
                at = usize::from(length & 0x3f) << 8 | usize::from(*answer.get(at + 1)?);
                jumps += 1;
            }
            _ => return None,
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// An answer with two records, whose names refer to the question.
    fn answer(id: u16) -> Vec<u8> {
        let mut answer = id.to_be_bytes().to_vec();
        answer.extend([0x81, 0x80, 0, 1, 0, 2, 0, 0, 0, 0]);
        answer.extend(b"\x05_http\x04_tcp\x02am\x00\x00\x21\x00\x01");
        for (host, port) in [(b'b', 9093_u16), (b'a', 9094)] {
            answer.extend([0xc0, 12, 0, 33, 0, 1, 0, 0, 0, 9, 0, 10, 0, 1, 0, 1]);
            answer.extend(port.to_be_bytes());
            answer.extend([1, host, 0xc0, 23]);
        }
        answer
    }

    #[tokio::test]
    async fn asks_a_name_server() {
        let server = UdpSocket::bind("127.0.0.1:0").await.unwrap();
        let address = server.local_addr().unwrap();
        let env = Env::system();
        let serve = async {
            let mut query = [0; 512];
            let (length, from) = server.recv_from(&mut query).await.unwrap();
            assert_eq!(query[12..24], *b"\x05_http\x04_tcp\x02");
            assert!(length > 30);
            let id = u16::from_be_bytes([query[0], query[1]]);
            server.send_to(&answer(id.wrapping_add(1)), from).await.unwrap();
            server.send_to(&answer(id), from).await.unwrap();
        };
        let (services, ()) = futures_util::future::join(look_up("_http._tcp.am", address, &env), serve).await;
        let services: Vec<String> =
            services.unwrap().iter().map(|service| format!("{}:{}", service.host, service.port)).collect();
        assert_eq!(services, ["a.am:9094", "b.am:9093"]);
    }

    #[tokio::test]
    async fn tries_the_search_domains_in_order() {
        let server = UdpSocket::bind("127.0.0.1:0").await.unwrap();
        let mut settings = ResolverSettings::parse("search missing empty broken logs later\noptions ndots:5");
        settings.servers = vec![server.local_addr().unwrap()];
        let serve = async {
            loop {
                let mut query = [0; 512];
                let (_, from) = server.recv_from(&mut query).await.unwrap();
                let without_records =
                    |code| vec![query[0], query[1], 0x81, 0x80 | code, 0, 0, 0, 0, 0, 0, 0, 0];
                let response = match read_name(&query, 12).unwrap().0.as_str() {
                    "_http._tcp.am.empty" => without_records(0),
                    "_http._tcp.am.broken" => without_records(2),
                    "_http._tcp.am.logs" => answer(u16::from_be_bytes([query[0], query[1]])),
                    "_http._tcp.am.later" => panic!("the search goes on after a result"),
                    _ => without_records(NO_SUCH_NAME),
                };
                server.send_to(&response, from).await.unwrap();
            }
        };
        let ask = async {
            let env = Env::system();
            assert_eq!(search("_http._tcp.am", &settings, &env).await.unwrap().len(), 2);
            let error = search("x", &settings, &env).await.unwrap_err().to_string();
            assert!(error.contains("at x.missing, x.empty, x.broken, x.logs, x.later, x:"), "{error}");
        };
        futures_util::future::select(std::pin::pin!(ask), std::pin::pin!(serve)).await;
    }

    #[test]
    fn broken_answers_are_refused() {
        let whole = answer(7);
        assert!(read_answer(&whole).is_some());
        for length in 0..whole.len() {
            assert_eq!(read_answer(&whole[..length]), None, "{length}");
        }
        let mut looping = whole;
        looping[12] = 0xc0;
        looping[13] = 12;
        assert_eq!(read_answer(&looping), None);
        assert_eq!(question(1, "a..b"), None);
    }
}
