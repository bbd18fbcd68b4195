//! A minimal HTTP client. `larch-client` is not available here, because this package uses no Larch crate.

use std::io::{BufRead, BufReader, Read, Write};
use std::net::{SocketAddr, TcpStream};
use std::time::Duration;

use crate::failure::Failure;

/// Longer than any response takes.
const DEADLINE: Duration = Duration::from_secs(120);

/// Longer than any expected response.
const MOST_BYTES: u64 = 256 << 20;

/// Sends one request with a JSON body, and returns the body of a successful response.
pub(crate) fn call(address: SocketAddr, method: &str, path: &str, body: &str) -> Result<String, Failure> {
    call_as("", address, method, path, body)
}

/// Like [`call`], with a key unless that is empty.
pub(crate) fn call_as(
    key: &str,
    address: SocketAddr,
    method: &str,
    path: &str,
    body: &str,
) -> Result<String, Failure> {
    let credential = if key.is_empty() { String::new() } else { format!("Authorization: Bearer {key}\r\n") };
    let request = format!(
        "{method} {path} HTTP/1.1\r\nHost: {address}\r\n{credential}Content-Type: application/json\r\n\
         Content-Length: {}\r\n\r\n{body}",
        body.len()
    );
    let page = path.split('?').next().unwrap_or(path);
    match exchange(address, &request) {
        Ok((200..300, body)) => Ok(body),
        Ok((status, body)) => Err(Failure::new(format!("{method} {page}: {status} {}", body.trim()))),
        Err(error) => Err(Failure::because(format!("{method} {page} at {address}"), error)),
    }
}

fn exchange(address: SocketAddr, request: &str) -> std::io::Result<(u16, String)> {
    let mut stream = TcpStream::connect(address)?;
    stream.set_read_timeout(Some(DEADLINE))?;
    stream.write_all(request.as_bytes())?;
    read(&mut BufReader::new(stream))
}

/// Returns the status and the body.
fn read(stream: &mut BufReader<TcpStream>) -> std::io::Result<(u16, String)> {
    let invalid = |text: &str| std::io::Error::new(std::io::ErrorKind::InvalidData, text.to_owned());
    let mut status = None;
    let mut length = 0;
    let mut is_chunked = false;
    loop {
        let mut line = String::new();
        if stream.read_line(&mut line)? == 0 {
            return Err(std::io::ErrorKind::UnexpectedEof.into());
        }
        let line = line.trim_end().to_ascii_lowercase();
        if status.is_none() {
            status = line.split(' ').nth(1).and_then(|code| code.parse().ok());
        } else if let Some(value) = line.strip_prefix("content-length:") {
            length = value.trim().parse().map_err(|_| invalid("the answer has no length"))?;
        } else if line.starts_with("transfer-encoding:") {
            is_chunked = line.ends_with("chunked");
        } else if line.is_empty() {
            break;
        }
    }
    let mut body = Vec::new();
    if is_chunked {
        read_chunks(stream, &mut body)?;
    } else {
        stream.by_ref().take(u64::min(length, MOST_BYTES)).read_to_end(&mut body)?;
    }
    let status = status.ok_or_else(|| invalid("the answer has no status"))?;
    Ok((status, String::from_utf8_lossy(&body).into_owned()))
}

fn read_chunks(stream: &mut BufReader<TcpStream>, body: &mut Vec<u8>) -> std::io::Result<()> {
    loop {
        let mut line = String::new();
        stream.read_line(&mut line)?;
        let length = u64::from_str_radix(line.trim(), 16).map_err(std::io::Error::other)?;
        stream.by_ref().take(length.min(MOST_BYTES)).read_to_end(body)?;
        stream.read_line(&mut line)?;
        if length == 0 {
            return Ok(());
        }
    }
}
