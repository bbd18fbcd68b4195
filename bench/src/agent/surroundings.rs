//! One HTTP server that is both the Kubernetes API and a log database that only counts lines.

use std::io::{BufRead, BufReader, Read, Write};
use std::net::{SocketAddr, TcpListener, TcpStream};
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};

use serde_json::{Value, json};

use super::node::{MARKER, NODE, PODS, pod};
use crate::Result;

/// Its threads end with the benchmark.
pub(super) struct Surroundings {
    pub(super) address: SocketAddr,
    lines: Arc<AtomicU64>,
}

impl Surroundings {
    pub(super) fn start() -> Result<Self> {
        let listener = TcpListener::bind("127.0.0.1:0")?;
        let address = listener.local_addr()?;
        let lines = Arc::new(AtomicU64::new(0));
        let counter = Arc::clone(&lines);
        std::thread::spawn(move || {
            for connection in listener.incoming().flatten() {
                let counter = Arc::clone(&counter);
                // An error shows as missing lines.
                std::thread::spawn(move || drop(serve(&connection, &counter)));
            }
        });
        Ok(Self { address, lines })
    }

    pub(super) fn lines(&self) -> u64 {
        self.lines.load(Ordering::Relaxed)
    }
}

fn serve(mut connection: &TcpStream, lines: &AtomicU64) -> Result<()> {
    let mut reader = BufReader::new(connection);
    loop {
        let head = (&mut reader).lines().map_while(|line| line.ok().filter(|line| !line.is_empty()));
        let head: Vec<String> = head.map(|line| line.to_lowercase()).collect();
        let target =
            head.first().and_then(|line| line.split(' ').nth(1)).ok_or("the connection has ended")?;
        let length = head.iter().find_map(|line| line.strip_prefix("content-length: ")).unwrap_or("0");
        let mut body = vec![0; length.parse()?];
        reader.read_exact(&mut body)?;
        let response = if !body.is_empty() {
            let is_snappy = target.starts_with("/loki");
            let rows = if is_snappy {
                snap::raw::Decoder::new().decompress_vec(&body)?
            } else {
                zstd::decode_all(&body[..])?
            };
            lines.fetch_add(memchr::memmem::find_iter(&rows, MARKER).count() as u64, Ordering::Relaxed);
            "HTTP/1.1 204 No Content\r\n\r\n".to_owned()
        } else if target.contains("watch=") {
            // The pods never change, so the body never comes.
            "HTTP/1.1 200 OK\r\nTransfer-Encoding: chunked\r\n\r\n".to_owned()
        } else {
            let text = resource(target.split('?').next().unwrap_or_default()).to_string();
            format!("HTTP/1.1 200 OK\r\nContent-Length: {}\r\n\r\n{text}", text.len())
        };
        connection.write_all(response.as_bytes())?;
    }
}

fn resource(path: &str) -> Value {
    let named = |name: &str| json!({"metadata": {"name": name}});
    let items = match path {
        "/api/v1/pods" => (0..PODS).map(pod).collect(),
        "/api/v1/nodes" => vec![named(NODE)],
        "/api/v1/namespaces" => vec![named("bench")],
        _ => return named(NODE),
    };
    json!({"metadata": {"resourceVersion": "1"}, "items": items})
}
