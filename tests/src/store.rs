//! An in-process S3 server that can simulate outages.

use std::net::SocketAddr;
use std::sync::Arc;
use std::sync::atomic::{AtomicU8, Ordering};

use hyper::body::Incoming;
use hyper::service::{Service, service_fn};
use hyper_util::rt::{TokioExecutor, TokioIo};
use hyper_util::server::conn::auto;
use s3s::auth::SimpleAuth;
use s3s::service::{S3Service, S3ServiceBuilder};
use tokio::net::{TcpListener, TcpStream};
use tokio::runtime::Runtime;
use tokio::task::JoinSet;

const BUCKET: &str = "logs";
const ACCESS_KEY: &str = "larch";
const SECRET_KEY: &str = "larch-secret";

/// Behaviour of the server.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
#[repr(u8)]
pub enum StoreMode {
    Answers,
    /// Answers every request with 503.
    Refuses,
    /// Closes every new connection.
    Closes,
}

/// Listens on a loopback address until it is dropped.
pub struct StoreServer {
    address: SocketAddr,
    switch: Switch,
    /// Stops the server's tasks when it is dropped.
    _runtime: Runtime,
    _files: tempfile::TempDir,
}

#[derive(Clone)]
struct Switch(Arc<AtomicU8>);

impl Switch {
    fn mode(&self) -> StoreMode {
        match self.0.load(Ordering::Relaxed) {
            0 => StoreMode::Answers,
            1 => StoreMode::Refuses,
            _ => StoreMode::Closes,
        }
    }
}

impl StoreServer {
    pub fn start() -> Self {
        let files = tempfile::tempdir().expect("a folder");
        std::fs::create_dir(files.path().join(BUCKET)).expect("a bucket");
        let mut builder =
            S3ServiceBuilder::new(s3s_fs::FileSystem::new(files.path()).expect("a store of files"));
        builder.set_auth(SimpleAuth::from_single(ACCESS_KEY, SECRET_KEY));
        let service = builder.build();
        let switch = Switch(Arc::default());
        let runtime = tokio::runtime::Builder::new_multi_thread().worker_threads(1).enable_all().build();
        let runtime = runtime.expect("a runtime");
        let listener = runtime.block_on(TcpListener::bind("127.0.0.1:0")).expect("a port");
        let address = listener.local_addr().expect("an address");
        runtime.spawn(accept(listener, service, switch.clone()));
        Self { address, switch, _runtime: runtime, _files: files }
    }

    pub fn address(&self) -> SocketAddr {
        self.address
    }

    pub fn set_mode(&self, mode: StoreMode) {
        self.switch.0.store(mode as u8, Ordering::Relaxed);
    }

    /// Returns a `common.storage` block that uses this server.
    pub fn settings(&self) -> String {
        format!(
            "{{s3: {{endpoint: '{}', insecure: true, bucketnames: {BUCKET}, access_key_id: {ACCESS_KEY}, \
             secret_access_key: {SECRET_KEY}, s3forcepathstyle: true, \
             backoff_config: {{min_period: 20ms, max_period: 50ms, max_retries: 2}}}}}}",
            self.address
        )
    }
}

async fn accept(listener: TcpListener, service: S3Service, switch: Switch) {
    let mut connections = JoinSet::new();
    while let Ok((stream, _)) = listener.accept().await {
        while connections.try_join_next().is_some() {}
        if switch.mode() != StoreMode::Closes {
            connections.spawn(serve(stream, service.clone(), switch.clone()));
        }
    }
}

async fn serve(stream: TcpStream, service: S3Service, switch: Switch) {
    let service = service_fn(move |request| answer(service.clone(), switch.mode(), request));
    // Ignore errors; the client reports them.
    drop(auto::Builder::new(TokioExecutor::new()).serve_connection(TokioIo::new(stream), service).await);
}

async fn answer(
    service: S3Service,
    mode: StoreMode,
    request: http::Request<Incoming>,
) -> Result<http::Response<s3s::Body>, std::io::Error> {
    match mode {
        StoreMode::Answers => Service::call(&service, request).await.map_err(std::io::Error::other),
        StoreMode::Refuses => {
            let body = "<Error><Code>ServiceUnavailable</Code><Message>away</Message></Error>".to_owned();
            let answer = http::Response::builder().status(503).body(s3s::Body::from(body));
            Ok(answer.expect("an answer"))
        }
        StoreMode::Closes => Err(std::io::Error::other("away")),
    }
}
