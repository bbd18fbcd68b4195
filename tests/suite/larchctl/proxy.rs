//! A proxy that hides `/larch/`, so that a Larch behind it stands in for a Loki. It can also break its connections.

use std::io::{self, BufRead, BufReader, Write};
use std::net::{Shutdown, SocketAddr, TcpListener, TcpStream};
use std::sync::Arc;

use parking_lot::Mutex;

const NOT_FOUND: &str = "HTTP/1.1 404 Not Found\r\ncontent-length: 0\r\nconnection: close\r\n\r\n";

/// Runs until the test ends.
#[derive(Clone)]
pub(super) struct Proxy {
    pub(super) address: SocketAddr,
    /// `None` while the proxy is down.
    connections: Arc<Mutex<Option<Vec<TcpStream>>>>,
}

#[expect(clippy::disallowed_methods, reason = "the threads end with the test")]
impl Proxy {
    pub(super) fn like_loki(server: SocketAddr) -> Self {
        Self::start(server, true)
    }

    pub(super) fn start(server: SocketAddr, hides_larch: bool) -> Self {
        let listener = TcpListener::bind("127.0.0.1:0").expect("a free port");
        let address = listener.local_addr().expect("an address");
        let proxy = Self { address, connections: Arc::new(Mutex::new(Some(Vec::new()))) };
        let connections = Arc::clone(&proxy.connections);
        std::thread::spawn(move || {
            for client in listener.incoming().flatten() {
                if let Some(open) = connections.lock().as_mut() {
                    open.retain(|connection| connection.peer_addr().is_ok());
                    open.extend(client.try_clone());
                    std::thread::spawn(move || forward(&client, server, hides_larch));
                }
            }
        });
        proxy
    }

    /// Breaks all connections, and each new one until [`Proxy::come_back`].
    pub(super) fn go_down(&self) {
        for connection in self.connections.lock().take().into_iter().flatten() {
            drop(connection.shutdown(Shutdown::Both));
        }
    }

    pub(super) fn come_back(&self) {
        self.connections.lock().get_or_insert_default();
    }
}

/// Forwards one request, or a websocket.
fn forward(mut client: &TcpStream, server: SocketAddr, hides_larch: bool) -> io::Result<()> {
    let mut reader = BufReader::new(client);
    let mut head = String::new();
    while !head.ends_with("\r\n\r\n") && reader.read_line(&mut head)? > 0 {}
    if hides_larch && head.split(' ').nth(1).is_some_and(|path| path.starts_with("/larch/")) {
        client.write_all(NOT_FOUND.as_bytes())?;
        return client.shutdown(Shutdown::Both);
    }
    if !head.contains("websocket") {
        head = head.replacen("\r\n", "\r\nconnection: close\r\n", 1);
    }
    let mut server = &TcpStream::connect(server)?;
    server.write_all(head.as_bytes())?;
    std::thread::scope(|scope| {
        scope.spawn(move || {
            drop(io::copy(&mut reader, &mut server));
            server.shutdown(Shutdown::Both)
        });
        drop(io::copy(&mut server, &mut client));
        client.shutdown(Shutdown::Both)
    })
}
