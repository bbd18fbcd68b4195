//! Client of the public HTTP API, with TLS, credentials, retries, deadlines and streaming.
//!
//! [`Client`] has typed methods for the calls that our tools make, and [`Client::get`] reads any route that
//! `larch-routes` declares. [`Client::send`] and [`Client::stream`] send any other
//! request, and [`Client::tail`] follows new lines. [`BlockingClient`] runs all of them in programs without a runtime.
//!
//! This crate never links code of the server, and never prints a secret.
//!
//! ```
//! use larch_client::{BlockingClient, ClientOptions, TimeRange};
//! # use std::io::{BufRead, BufReader, Write};
//! # let listener = std::net::TcpListener::bind("127.0.0.1:0")?;
//! # let address = listener.local_addr()?.to_string();
//! # std::thread::spawn(move || {
//! #     let (mut stream, _) = listener.accept()?;
//! #     BufReader::new(&stream).lines().map_while(Result::ok).find(String::is_empty);
//! #     stream.write_all(b"HTTP/1.1 200 OK\r\n\r\n{\"data\":[\"cart\",\"shop\"]}")
//! # });
//!
//! // The address is `localhost:3100` or `https://logs.example.com/prefix`.
//! let options = ClientOptions { tenant: Some("team".to_owned()), ..ClientOptions::default() };
//! let client = BlockingClient::new(address.parse()?, &options)?;
//!
//! let range = TimeRange::new("2026-10-01T00:00:00Z", "2026-10-02T00:00:00Z");
//! let apps = client.wait(client.label_values("app", &range))?.decode()?;
//! assert_eq!(apps.items, ["cart", "shop"]);
//! # Ok::<(), Box<dyn std::error::Error>>(())
//! ```

mod api;
mod blocking;
mod body;
mod client;
mod endpoint;
mod error;
mod options;
mod retry;
mod tail;
mod target;

pub use api::{
    CancelForce, CreatedDelete, CreatedKey, Direction, Json, Parameter, PushFormat, Query, QueryResponse,
    Ring, Row, RowContext, RowPage, SqlStream, SqlTable, Statement, TimeRange, VolumeQuery,
};
pub use blocking::BlockingClient;
pub use body::Body;
pub use client::Client;
pub use endpoint::Endpoint;
pub use error::{ClientError, SetupError};
pub use larch_http::Proxies;
pub use larch_routes::LabelSet;
pub use larch_routes::queries::{Point, QueryResult, Sample, Series, Stream};
pub use options::{ClientCertificate, ClientOptions, Credentials, TlsOptions};
pub use retry::Retries;
pub use tail::{Tail, TailEvent};
pub use target::{percent_encode, with_query};
