//! `check`: pushes a line to a server and finds it again. With `--old`, it also reads earlier lines.

use clap::Args;
use larch_client::{Client, Direction, PushFormat, Query, QueryResult, Statement, TimeRange};
use larch_routes::queries::Entry;
use serde_json::json;

use crate::connect::ConnectArgs;
use crate::failure::Failure;
use crate::process::{block_on, now};
use crate::terminal::print;

const STREAM: &str = r#"{job="larchctl-check"}"#;
const STATEMENT: &str = "SELECT line FROM logs WHERE job = 'larchctl-check'";

/// Each day has segments of its own. A month of them takes 90 small queries at most.
const OLD_DAYS: i64 = 30;
const DAY_NANOS: i64 = 24 * 3600 * 1_000_000_000;

const EXAMPLES: &str = "Examples:
  larchctl check
  larchctl check --addr https://logs.example.com --tenant test --old shop billing";

/// Push a line to a server, and find it again
///
/// The line goes to the stream {job="larchctl-check"}.
#[derive(Debug, Args)]
#[command(after_help = EXAMPLES)]
pub(crate) struct CheckArgs {
    /// Also read a line of each of the last 30 days, for --tenant and for these tenants
    #[arg(long, value_name = "TENANT", num_args = 0..)]
    old: Option<Vec<String>>,
    /// Also find the line with SQL
    #[arg(long)]
    sql: bool,
    #[command(flatten)]
    connect: ConnectArgs,
}

impl CheckArgs {
    pub(crate) fn run(self) -> Result<(), Failure> {
        let server = self.connect.resolve(0)?;
        let own = server.options.tenant.clone();
        let client = server.connect()?;
        let time = now().nanos();
        let old_tenants = match self.old {
            Some(others) => [own].into_iter().chain(others.into_iter().map(Some)).collect(),
            None => Vec::new(),
        };
        block_on(async {
            let line = format!("pushed by larchctl at {time}");
            let mut report = vec![push_and_find(&client, time, &line).await?];
            if self.sql {
                report.push(find_with_sql(&client, time, &line).await?);
            }
            for tenant in old_tenants {
                let (client, whose) = match tenant {
                    Some(tenant) => (client.with_tenant(&tenant), format!(" of {tenant}")),
                    None => (client.clone(), String::new()),
                };
                let days = count_old_days(&client, time).await;
                let days =
                    days.map_err(|failure| failure.reword(|why| format!("read old lines{whose}: {why}")))?;
                report.push(format!("it returned old lines{whose} from {days} of the last {OLD_DAYS} days"));
            }
            print(&report.join("\n"))
        })
    }
}

async fn push_and_find(client: &Client, time: i64, line: &str) -> Result<String, Failure> {
    let push =
        json!({"streams": [{"stream": {"job": "larchctl-check"}, "values": [[time.to_string(), line]]}]});
    match client.push(PushFormat::Json, push.to_string()).await.map_err(Failure::from) {
        // The user has not written this line.
        Err(Failure::Usage(why)) => {
            return Err(Failure::Command(format!("the server refuses the line: {why}")));
        }
        pushed => pushed?,
    }

    let response = client.query_range(&Query::new(STREAM), &TimeRange::new(time, time + 1)).await?;
    let address = client.endpoint();
    if first_line(&response.decode()?.result) == Some(line) {
        Ok(format!("{address} accepted a line and returned it"))
    } else {
        Err(Failure::Command(format!("{address} accepted a line but did not return it")))
    }
}

async fn find_with_sql(client: &Client, time: i64, line: &str) -> Result<String, Failure> {
    let range = TimeRange::new(time, time + 1);
    let table = client
        .sql(&Statement { max_bytes_read: None, text: STATEMENT.to_owned(), range, parameters: Vec::new() })
        .await?;
    if table.rows == [[line]] {
        Ok("SQL returned it too".to_owned())
    } else {
        Err(Failure::Command(format!("{} returned the line to LogQL, but not to SQL", client.endpoint())))
    }
}

/// Reads the oldest line of one label value for each day before `time`. Returns the number of days with a line.
async fn count_old_days(client: &Client, time: i64) -> Result<u32, Failure> {
    let mut days = 0;
    for day in 0..OLD_DAYS {
        let end = time.saturating_sub(day * DAY_NANOS);
        let range = TimeRange::new(end.saturating_sub(DAY_NANOS), end);
        let names = client.labels(&range).await?.decode()?.items;
        let Some(name) = names.iter().find(|name| !name.starts_with("__")) else { continue };
        let values = client.label_values(name, &range).await?.decode()?.items;
        let Some(value) = values.first() else { continue };
        let selector = format!("{{{name}={}}}", json!(value));
        let oldest = Query { direction: Some(Direction::Forward), limit: Some(1), ..Query::new(selector) };
        let response = client.query_range(&oldest, &range).await?.decode()?;
        // The server reports lost data in warnings.
        if let Some(warning) = response.warnings.first() {
            return Err(Failure::Command(format!("the server warns: {warning}")));
        }
        days += u32::from(first_line(&response.result).is_some());
    }
    Ok(days)
}

fn first_line(result: &QueryResult) -> Option<&str> {
    let QueryResult::Streams(streams) = result else { return None };
    let Entry(_, line, _) = streams.first()?.entries.first()?;
    Some(line)
}

#[cfg(test)]
mod tests {
    use std::io::{BufRead, BufReader, Write};
    use std::net::TcpListener;

    use larch_client::{BlockingClient, ClientOptions, Retries, percent_encode};
    use serde_json::Value;

    use super::*;

    /// Only one day has a stream, and its query gets this response.
    #[expect(clippy::disallowed_methods, reason = "the server's thread ends with the test")]
    fn check(status: u16, lines: Value) -> Result<u32, String> {
        let listener = TcpListener::bind("127.0.0.1:0").unwrap();
        let options = ClientOptions { retries: Retries::NONE, ..ClientOptions::default() };
        let endpoint = listener.local_addr().unwrap().to_string().parse().unwrap();
        let client = BlockingClient::new(endpoint, &options).unwrap();
        std::thread::spawn(move || {
            for mut stream in listener.incoming().flatten() {
                let head = BufReader::new(&stream).lines().map_while(Result::ok);
                let head: String = head.take_while(|line| !line.is_empty()).collect();
                let (status, body) = respond(&head).map_or((status, lines.clone()), |body| (200, body));
                write!(stream, "HTTP/1.1 {status} Status\r\nconnection: close\r\n\r\n{body}").unwrap();
            }
        });
        client.wait(count_old_days(&client, 100 * DAY_NANOS)).map_err(|failure| failure.to_string())
    }

    /// `None` for the query.
    fn respond(head: &str) -> Option<Value> {
        if !head.contains(&format!("start={}&", 71 * DAY_NANOS)) {
            Some(json!({"status": "success"}))
        } else if head.contains("/labels?") {
            Some(json!({"data": ["__stream_shard__", "app"]}))
        } else if head.contains("/label/app/values?") {
            Some(json!({"data": ["a\"b"]}))
        } else {
            assert!(head.contains(&percent_encode(r#"{app="a\"b"}"#)), "{head}");
            None
        }
    }

    #[test]
    fn old_lines_must_be_readable() {
        let lines = |result: Value, warnings: &[&str]| json!({"data": {"resultType": "streams", "result": result}, "warnings": warnings});
        assert_eq!(check(200, lines(json!([{"stream": {}, "values": [["1", "old"]]}]), &[])), Ok(1));
        assert_eq!(check(200, lines(json!([]), &[])), Ok(0));
        assert!(check(503, Value::Null).unwrap_err().starts_with("the server returned 503"));
        assert_eq!(check(200, lines(json!([]), &["lost"])), Err("the server warns: lost".to_owned()));
    }
}
