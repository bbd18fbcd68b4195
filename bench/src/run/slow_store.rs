//! An S3 server that offers the objects of a directory with the latency of a real bucket.
//!
//! It knows only the requests that Larch sends, and checks no signatures. Changes stay in memory, so each instance begins
//! with the same objects.

use std::collections::{BTreeMap, BTreeSet};
use std::fs::{self, File};
use std::io::{BufRead, BufReader, Read, Write};
use std::net::{Ipv4Addr, SocketAddr, TcpListener, TcpStream};
use std::ops::Range;
use std::os::unix::fs::FileExt;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};
use std::thread::{sleep, spawn};
use std::time::Duration;

use jiff::Timestamp;
use parking_lot::Mutex;

use crate::Result;

/// A usual time to the first byte in S3.
pub(super) const LATENCY: Duration = Duration::from_millis(50);

/// Accepts connections until it is dropped. The thread of a connection ends when the client closes it.
pub(super) struct SlowStore {
    pub(super) address: SocketAddr,
    bucket: Arc<Bucket>,
}

#[derive(Default)]
struct Bucket {
    objects: Mutex<BTreeMap<String, Object>>,
    requests: AtomicU64,
    is_closed: AtomicBool,
}

#[derive(Clone)]
struct Object {
    content: Content,
    len: u64,
    modified: Timestamp,
}

#[derive(Clone)]
enum Content {
    File(PathBuf),
    Memory(Vec<u8>),
}

#[derive(Default)]
struct Request {
    method: String,
    key: String,
    /// Headers and parameters.
    values: BTreeMap<String, String>,
    body: Vec<u8>,
}

struct Response {
    status: u16,
    headers: String,
    len: u64,
    body: Vec<u8>,
}

impl SlowStore {
    pub(super) fn start(dir: &Path) -> Result<Self> {
        let bucket = Arc::new(Bucket::default());
        add_files(dir, "", &mut bucket.objects.lock())?;
        let listener = TcpListener::bind((Ipv4Addr::LOCALHOST, 0))?;
        let store = Self { address: listener.local_addr()?, bucket: Arc::clone(&bucket) };
        spawn(move || {
            while let Ok((stream, _)) = listener.accept()
                && !bucket.is_closed.load(Ordering::Relaxed)
            {
                let bucket = Arc::clone(&bucket);
                // The client reports a connection that has failed.
                spawn(move || drop(serve(&stream, &bucket)));
            }
        });
        Ok(store)
    }

    /// A block `common.storage` that uses this server.
    pub(super) fn settings(&self) -> String {
        format!(
            "{{s3: {{endpoint: '{}', insecure: true, bucketnames: logs, s3forcepathstyle: true, \
             access_key_id: bench, secret_access_key: bench}}}}",
            self.address
        )
    }

    pub(super) fn requests(&self) -> u64 {
        self.bucket.requests.load(Ordering::Relaxed)
    }
}

impl Drop for SlowStore {
    fn drop(&mut self) {
        self.bucket.is_closed.store(true, Ordering::Relaxed);
        // Wakes the thread that accepts connections.
        drop(TcpStream::connect(self.address));
    }
}

fn add_files(dir: &Path, prefix: &str, objects: &mut BTreeMap<String, Object>) -> Result<()> {
    for entry in fs::read_dir(dir)? {
        let entry = entry?;
        let key = format!("{prefix}{}", entry.file_name().display());
        let metadata = entry.metadata()?;
        if metadata.is_file() {
            let modified = Timestamp::try_from(metadata.modified()?)?;
            objects
                .insert(key, Object { content: Content::File(entry.path()), len: metadata.len(), modified });
        } else if key != ".nodes" {
            // A new process must not take the entry in `.nodes` for that of its own predecessor.
            add_files(&entry.path(), &format!("{key}/"), objects)?;
        }
    }
    Ok(())
}

fn serve(mut stream: &TcpStream, bucket: &Bucket) -> Result<()> {
    stream.set_nodelay(true)?;
    let mut reader = BufReader::new(stream);
    loop {
        let request = read_request(&mut reader)?;
        bucket.requests.fetch_add(1, Ordering::Relaxed);
        sleep(LATENCY);
        let Response { status, headers, len, body } = respond(request, bucket)?;
        stream
            .write_all(format!("HTTP/1.1 {status} \r\n{headers}content-length: {len}\r\n\r\n").as_bytes())?;
        stream.write_all(&body)?;
    }
}

fn read_request(reader: &mut BufReader<&TcpStream>) -> Result<Request> {
    let mut lines = reader.by_ref().lines();
    let first = lines.next().ok_or("the connection is closed")??;
    let mut words = first.split(' ');
    let method = words.next().unwrap_or_default();
    let target = words.next().unwrap_or_default();
    let (path, parameters) = target.split_once('?').unwrap_or((target, ""));
    // The path is `/BUCKET/KEY`.
    let key = percent_decode(path.splitn(3, '/').nth(2).unwrap_or_default())?;
    let mut request = Request { method: method.to_owned(), key, ..Request::default() };
    for (name, value) in parameters.split('&').filter_map(|parameter| parameter.split_once('=')) {
        request.values.insert(name.to_owned(), percent_decode(value)?);
    }
    for line in lines {
        let line = line?;
        let Some((name, value)) = line.split_once(':') else { break };
        request.values.insert(name.to_ascii_lowercase(), value.trim().to_owned());
    }
    let len: u64 = request.values.get("content-length").map_or("0", String::as_str).parse()?;
    reader.by_ref().take(len).read_to_end(&mut request.body)?;
    Ok(request)
}

fn respond(request: Request, bucket: &Bucket) -> Result<Response> {
    let Request { method, key, values, body } = request;
    let mut objects = bucket.objects.lock();
    match method.as_str() {
        "GET" if key.is_empty() => Ok(text_response(200, list(&objects, &values))),
        "GET" | "HEAD" => {
            let object = objects.get(&key).cloned();
            drop(objects);
            match object {
                Some(object) => {
                    read_object(&object, values.get("range").map(String::as_str), method == "GET")
                }
                None => Ok(text_response(404, String::new())),
            }
        }
        "PUT" => {
            objects.insert(
                key,
                Object { len: body.len() as u64, content: Content::Memory(body), modified: Timestamp::now() },
            );
            Ok(text_response(200, String::new()))
        }
        "DELETE" => {
            objects.remove(&key);
            Ok(text_response(204, String::new()))
        }
        // Deletes a list of keys.
        "POST" if key.is_empty() => {
            let mut deleted = String::new();
            for (key, _) in
                std::str::from_utf8(&body)?.split("<Key>").filter_map(|rest| rest.split_once("</Key>"))
            {
                objects.remove(key);
                deleted += &format!("<Deleted><Key>{key}</Key></Deleted>");
            }
            Ok(text_response(200, format!("<DeleteResult>{deleted}</DeleteResult>")))
        }
        _ => Ok(text_response(501, String::new())),
    }
}

/// Lists all keys on one page.
fn list(objects: &BTreeMap<String, Object>, values: &BTreeMap<String, String>) -> String {
    let [prefix, after] = ["prefix", "start-after"].map(|name| values.get(name).map_or("", String::as_str));
    let mut text = String::new();
    let mut folders = BTreeSet::new();
    for (key, Object { len, modified, .. }) in objects {
        let Some(rest) = key.strip_prefix(prefix).filter(|_| key.as_str() > after) else { continue };
        if let Some((folder, _)) = rest.split_once('/').filter(|_| values.contains_key("delimiter")) {
            folders.insert(folder);
        } else {
            text += &format!(
                "<Contents><Key>{key}</Key><Size>{len}</Size><LastModified>{modified}</LastModified></Contents>"
            );
        }
    }
    for folder in folders {
        text += &format!("<CommonPrefixes><Prefix>{prefix}{folder}/</Prefix></CommonPrefixes>");
    }
    format!("<ListBucketResult>{text}</ListBucketResult>")
}

fn read_object(object: &Object, range: Option<&str>, has_body: bool) -> Result<Response> {
    let modified = object.modified.strftime("%a, %d %b %Y %H:%M:%S GMT");
    let mut response = text_response(200, String::new());
    response.headers += &format!("last-modified: {modified}\r\n");
    let mut part = 0..object.len;
    if let Some(range) = range {
        part = parse_range(range, object.len)?;
        if part.is_empty() {
            return Ok(text_response(416, String::new()));
        }
        response.status = 206;
        response.headers +=
            &format!("content-range: bytes {}-{}/{}\r\n", part.start, part.end - 1, object.len);
    }
    response.len = part.end - part.start;
    if has_body {
        response.body = vec![0; response.len as usize];
        match &object.content {
            Content::File(path) => File::open(path)?.read_exact_at(&mut response.body, part.start)?,
            Content::Memory(bytes) => {
                response.body.copy_from_slice(&bytes[part.start as usize..part.end as usize])
            }
        }
    }
    Ok(response)
}

/// Reads `bytes=2-5`, `bytes=2-` or `bytes=-4`.
fn parse_range(text: &str, len: u64) -> Result<Range<u64>> {
    Ok(match text.trim_start_matches("bytes=").split_once('-').ok_or("invalid range")? {
        ("", count) => len.saturating_sub(count.parse::<u64>()?)..len,
        (first, "") => first.parse::<u64>()?..len,
        (first, last) => first.parse::<u64>()?..len.min(last.parse::<u64>()?.saturating_add(1)),
    })
}

fn text_response(status: u16, text: String) -> Response {
    Response {
        status,
        headers: "etag: \"0\"\r\n".to_owned(),
        len: text.len() as u64,
        body: text.into_bytes(),
    }
}

fn percent_decode(text: &str) -> Result<String> {
    let mut parts = text.split('%');
    let mut bytes = parts.next().unwrap_or_default().as_bytes().to_vec();
    for part in parts {
        let (code, rest) = part.split_at_checked(2).ok_or("invalid escape")?;
        bytes.push(u8::from_str_radix(code, 16)?);
        bytes.extend(rest.bytes());
    }
    Ok(String::from_utf8(bytes)?)
}
