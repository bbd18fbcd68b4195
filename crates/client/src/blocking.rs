//! The client for programs without an async runtime.

use std::ops::Deref;

use tokio::runtime::{Builder, Runtime};

use crate::client::Client;
use crate::endpoint::Endpoint;
use crate::error::SetupError;
use crate::options::ClientOptions;

/// A [`Client`] with a runtime that runs on the calling thread: `client.wait(client.metrics())`.
///
/// Connections belong to the runtime that opened them. So pass calls, bodies and tails only to the `wait` of their own client.
#[derive(Debug)]
pub struct BlockingClient {
    client: Client,
    runtime: Runtime,
}

impl BlockingClient {
    pub fn new(endpoint: Endpoint, options: &ClientOptions) -> Result<Self, SetupError> {
        let runtime = Builder::new_current_thread().enable_all().build().map_err(SetupError::Runtime)?;
        Ok(Self { client: Client::new(endpoint, options)?, runtime })
    }

    /// Runs calls to their end. Panics if it is used in async code.
    pub fn wait<T>(&self, calls: impl Future<Output = T>) -> T {
        self.runtime.block_on(calls)
    }
}

impl Deref for BlockingClient {
    type Target = Client;

    fn deref(&self) -> &Client {
        &self.client
    }
}
