//! Runs a call within its deadline, and splits its result into pages.

use serde_json::{Map, Value};
use tokio::sync::Semaphore;
use tokio::time::timeout;

use super::answer::{Listing, ToolError, describe_range};
use super::arguments::{Arguments, invalid};
use super::budget::{Backend, NARROWING};
use super::catalog::{DEFAULT_LIMIT, MAX_LIMIT, Tool};
use super::lines::{Search, SeenLine, context};
use super::memory::Memory;
use super::sql::sql;
use super::summaries::{count, fields, patterns, services};

/// Agents send a few calls at once. Further ones wait, until their deadline.
const MAX_RUNNING_CALLS: usize = 4;

/// For lines and for cursors, each. It holds about 20,000 lines, which is more than a model remembers.
const MEMORY_BYTES: usize = 32 << 20;

pub(super) struct Session {
    backend: Backend,
    running: Semaphore,
    lines: Memory<SeenLine>,
    cursors: Memory<Cursor>,
}

/// The rest of a result. It holds absolute times, so that later pages cover the range of the first.
#[derive(Clone)]
struct Cursor {
    /// Of the first call.
    arguments: Arguments,
    listing: Listing,
    search: Option<Search>,
}

impl Session {
    pub(super) fn new(backend: Backend) -> Self {
        Self {
            backend,
            running: Semaphore::new(MAX_RUNNING_CALLS),
            lines: Memory::new('l', MEMORY_BYTES),
            cursors: Memory::new('c', MEMORY_BYTES),
        }
    }

    pub(super) async fn call(&self, tool: Tool, values: Map<String, Value>) -> Result<String, ToolError> {
        let arguments = Arguments::new(tool, values)?;
        let call = async {
            let _permit = self.running.acquire().await;
            self.answer(&arguments).await
        };
        timeout(self.backend.timeout.to_std(), call).await.map_err(|_| {
            let limit = self.backend.timeout.to_prometheus();
            ToolError::Refused(format!("The call did not finish within {limit}. {NARROWING}"))
        })?
    }

    async fn answer(&self, arguments: &Arguments) -> Result<String, ToolError> {
        let default = if arguments.tool == Tool::Context { MAX_LIMIT } else { DEFAULT_LIMIT };
        let limit = arguments.number("limit", 1..=MAX_LIMIT, default)?;
        let mut cursor = match arguments.text("cursor")? {
            Some(id) => self.resume(id, arguments).await?,
            None => self.begin(arguments).await?,
        };
        // One more line than the page shows whether another page exists.
        let wanted = (limit + 1).saturating_sub(cursor.listing.entries.len());
        if let Some(search) = cursor.search.as_mut().filter(|_| wanted > 0) {
            search.extend(&self.backend, &self.lines, &mut cursor.listing, wanted).await?;
        }
        cursor.search.take_if(|search| search.remaining().is_empty());
        let page = cursor.listing.take_page(limit);
        let rest = match (&cursor.search, cursor.listing.entries.len()) {
            (None, 0) => return Ok(page),
            (Some(search), 0) => format!(
                "The call reached its limit of scanned bytes or time, and has not searched {}. {NARROWING}",
                describe_range(search.remaining())
            ),
            _ => "There are more.".to_owned(),
        };
        // A tree of JSON takes a few times the size of its text. The constant covers the arguments.
        let bytes: usize = cursor.listing.entries.iter().map(|entry| 4 * entry.to_string().len()).sum();
        let id = self.cursors.insert(cursor, bytes + (16 << 10)).await;
        Ok(format!("{page}\n{rest} To continue, repeat the call with \"cursor\": \"{id}\"."))
    }

    async fn begin(&self, arguments: &Arguments) -> Result<Cursor, ToolError> {
        let backend = &self.backend;
        let (search, listing) = match arguments.tool {
            Tool::Services => (None, services(backend, arguments).await?),
            Tool::Fields => (None, fields(backend, arguments).await?),
            Tool::Search => Search::new(arguments).map(|(search, listing)| (Some(search), listing))?,
            Tool::Count => (None, count(backend, arguments).await?),
            Tool::Patterns => (None, patterns(backend, arguments).await?),
            Tool::Context => (None, context(backend, &self.lines, arguments).await?),
            Tool::Sql => (None, sql(backend, arguments).await?),
        };
        Ok(Cursor { arguments: arguments.clone(), listing, search })
    }

    async fn resume(&self, id: &str, arguments: &Arguments) -> Result<Cursor, ToolError> {
        match self.cursors.get(id).await {
            Some(cursor) if arguments.continues(&cursor.arguments) => Ok(Cursor::clone(&cursor)),
            Some(_) => Err(invalid(
                "cursor",
                "it belongs to another query. Repeat the arguments of the call that returned it, or leave it out",
            )),
            None => Err(invalid("cursor", "it is unknown or has expired. Leave it out to start again")),
        }
    }
}
