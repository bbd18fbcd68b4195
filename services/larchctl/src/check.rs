//! `check`: pushes a line to a server and finds it again. With `--old`, it also reads earlier lines.

use std::time::{SystemTime, UNIX_EPOCH};

use serde_json::{Value, json};

use crate::Failure;
use crate::http::{Server, get, post_json};

const STREAM: &str = r#"{job="larchctl-check"}"#;

/// Each day has segments of its own. A month of them takes 90 small queries at most.
const OLD_DAYS: u128 = 30;
const DAY_NANOS: u128 = 24 * 3600 * 1_000_000_000;

/// Sends a GET request with a path and parameters, and returns the JSON of its response.
type Ask<'a> = &'a dyn Fn(&str, &[(&str, &str)]) -> Result<Value, Failure>;

pub(crate) fn run(arguments: &[&str]) -> Result<String, Failure> {
    let (address, tenant, rest) = match arguments {
        [address, "--tenant", tenant, rest @ ..] | ["--tenant", tenant, address, rest @ ..] => {
            (address, Some(*tenant), rest)
        }
        [address, rest @ ..] => (address, None, rest),
        [] => return Err(Failure::Usage),
    };
    let old_tenants = match rest {
        [] => Vec::new(),
        ["--old", others @ ..] if !others.iter().any(|word| word.starts_with("--")) => {
            [tenant].into_iter().chain(others.iter().copied().map(Some)).collect()
        }
        _ => return Err(Failure::Usage),
    };
    let time = now()?;
    let mut report = vec![push_and_find(&Server { address, tenant }, time)?];
    for tenant in old_tenants {
        let server = Server { address, tenant };
        let whose = tenant.map(|tenant| format!(" of {tenant}")).unwrap_or_default();
        let days = count_old_days(&|path, parameters| get_json(&server, path, parameters), time);
        let days = days.map_err(|failure| match failure {
            Failure::Command(text) => Failure::Command(format!("read old lines{whose}: {text}")),
            other => other,
        })?;
        report.push(format!("it returned old lines{whose} from {days} of the last {OLD_DAYS} days"));
    }
    Ok(report.join("\n"))
}

fn push_and_find(server: &Server<'_>, time: u128) -> Result<String, Failure> {
    let line = format!("pushed by larchctl at {time}");
    let push =
        json!({"streams": [{"stream": {"job": "larchctl-check"}, "values": [[time.to_string(), line]]}]});
    post_json(server, "/loki/api/v1/push", push.to_string())?;

    let (start, end) = (time.to_string(), (time + 1).to_string());
    let parameters = [("query", STREAM), ("start", start.as_str()), ("end", end.as_str())];
    let response = get_json(server, "/loki/api/v1/query_range", &parameters)?;
    let address = server.address;
    if response["data"]["result"][0]["values"][0][1] == line.as_str() {
        Ok(format!("{address} accepted a line and returned it"))
    } else {
        Err(Failure::Command(format!("{address} accepted a line but did not return it")))
    }
}

/// Reads the oldest line of one label value for each day before `time`. Returns the number of days with a line.
fn count_old_days(ask: Ask<'_>, time: u128) -> Result<u32, Failure> {
    let mut days = 0;
    for day in 0..OLD_DAYS {
        let end = time.saturating_sub(day * DAY_NANOS);
        let (start, end) = (end.saturating_sub(DAY_NANOS).to_string(), end.to_string());
        let range = [("start", start.as_str()), ("end", end.as_str())];
        let labels = ask("/loki/api/v1/labels", &range)?;
        let mut names = labels["data"].as_array().into_iter().flatten().filter_map(Value::as_str);
        let Some(name) = names.find(|name| !name.starts_with("__")) else { continue };
        let values = ask(&format!("/loki/api/v1/label/{name}/values"), &range)?;
        let Some(value) = values["data"].get(0) else { continue };
        let query = format!("{{{name}={value}}}");
        let oldest = [range[0], range[1], ("query", &query), ("direction", "forward"), ("limit", "1")];
        let lines = ask("/loki/api/v1/query_range", &oldest)?;
        // The server reports lost data in warnings.
        if let Some(warning) = lines["warnings"][0].as_str() {
            return Err(Failure::Command(format!("the server warns: {warning}")));
        }
        days += u32::from(lines["data"]["result"].get(0).is_some());
    }
    Ok(days)
}

fn get_json(server: &Server<'_>, path: &str, parameters: &[(&str, &str)]) -> Result<Value, Failure> {
    serde_json::from_str(&get(server, path, parameters)?)
        .map_err(|error| Failure::Command(format!("the server did not return JSON: {error}")))
}

/// Nanoseconds since 1970.
#[expect(clippy::disallowed_methods, reason = "the server compares the line's time with the real clock")]
fn now() -> Result<u128, Failure> {
    let since = SystemTime::now().duration_since(UNIX_EPOCH);
    since.map(|since| since.as_nanos()).map_err(|_| Failure::Command("the clock is before 1970".to_owned()))
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Only one day has a stream, and its query gets this answer.
    fn check(lines: &Result<Value, String>) -> Result<u32, String> {
        let start = (71 * DAY_NANOS).to_string();
        let ask = |path: &str, parameters: &[(&str, &str)]| match path {
            _ if !parameters.contains(&("start", &start)) => Ok(json!({"status": "success"})),
            "/loki/api/v1/labels" => Ok(json!({"data": ["__stream_shard__", "app"]})),
            "/loki/api/v1/label/app/values" => Ok(json!({"data": ["a\"b"]})),
            _ => {
                assert!(parameters.contains(&("query", r#"{app="a\"b"}"#)), "{parameters:?}");
                lines.clone().map_err(Failure::Command)
            }
        };
        count_old_days(&ask, 100 * DAY_NANOS).map_err(|failure| match failure {
            Failure::Command(text) => text,
            _ => String::new(),
        })
    }

    #[test]
    fn old_lines_must_be_readable() {
        assert_eq!(check(&Ok(json!({"data": {"result": [{}]}}))), Ok(1));
        assert_eq!(check(&Ok(json!({"data": {"result": []}}))), Ok(0));
        assert_eq!(check(&Err("503".to_owned())), Err("503".to_owned()));
        assert_eq!(check(&Ok(json!({"warnings": ["lost"]}))), Err("the server warns: lost".to_owned()));
    }
}
