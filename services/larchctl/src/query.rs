//! Commands that query a server: `query`, `instant`, `labels`, `series`, `explain`.

use std::fmt::Write;

use larch_client::{Direction, Json, LabelSet, Point, Query, QueryResponse, QueryResult, TimeRange};
use serde::de::DeserializeOwned;
use serde_json::{Value, json};

use crate::Failure;
use crate::connect::{connect, take_options};

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Command {
    Query,
    Instant,
    Labels,
    Series,
    Explain,
}

/// Parsed arguments. The server validates times and steps.
#[derive(Debug, Default)]
struct Arguments<'a> {
    is_json: bool,
    tenant: Option<String>,
    /// Only the options. The text is among the words.
    query: Query,
    range: TimeRange,
    time: Option<String>,
    /// Address of the server, followed by the query, selector or label name.
    words: Vec<&'a str>,
}

pub(crate) fn run(command: Command, arguments: &[&str]) -> Result<String, Failure> {
    let (mut options, arguments) = take_options(arguments)?;
    let Arguments { is_json, tenant, query, range, time, words } = parse(command, &arguments)?;
    let (address, words) = words.split_first().ok_or(Failure::Usage)?;
    options.tenant = tenant;
    let client = connect(address, &options)?;
    let with_text =
        |text: &str| Query { text: text.to_owned(), explains: command == Command::Explain, ..query };
    match (command, words) {
        (Command::Query, [text]) => {
            show(&client.wait(client.query_range(&with_text(text), &range))?, is_json, format_response)
        }
        (Command::Instant, [text]) => show(
            &client.wait(client.query_instant(&with_text(text), time.as_deref()))?,
            is_json,
            format_response,
        ),
        (Command::Explain, [text]) => {
            let explain = client.wait(client.query_range(&with_text(text), &range))?.decode()?.explain;
            Ok(if is_json { explain.to_string() } else { format_explain(&explain) })
        }
        (Command::Series, [selector]) => {
            show(&client.wait(client.series(selector, &range))?, is_json, |list| format_series(&list.items))
        }
        (Command::Labels, []) => {
            show(&client.wait(client.labels(&range))?, is_json, |list| list.items.join("\n"))
        }
        (Command::Labels, [name]) => {
            show(&client.wait(client.label_values(name, &range))?, is_json, |list| list.items.join("\n"))
        }
        _ => Err(Failure::Usage),
    }
}

fn parse<'a>(command: Command, arguments: &[&'a str]) -> Result<Arguments<'a>, Failure> {
    use Command::{Explain, Instant, Labels, Query, Series};
    let mut parsed = Arguments::default();
    let mut rest = arguments.iter();
    while let Some(argument) = rest.next() {
        let mut value = || rest.next().map(|value| (*value).to_owned()).ok_or(Failure::Usage);
        match (*argument, command) {
            ("--json", _) => parsed.is_json = true,
            ("--tenant", _) => parsed.tenant = Some(value()?),
            ("--from", Query | Explain | Labels | Series) => parsed.range.start = Some(value()?),
            ("--to", Query | Explain | Labels | Series) => parsed.range.end = Some(value()?),
            ("--time", Instant) => parsed.time = Some(value()?),
            ("--limit", Query | Explain | Instant) => {
                let limit =
                    value()?.parse().map_err(|error| Failure::Command(format!("--limit: {error}")))?;
                parsed.query.limit = Some(limit);
            }
            ("--step", Query | Explain) => parsed.query.step = Some(value()?),
            ("--direction", Query | Explain) => parsed.query.direction = Some(parse_direction(&value()?)?),
            (word, _) if word.starts_with("--") => return Err(Failure::Usage),
            (word, _) => parsed.words.push(word),
        }
    }
    Ok(parsed)
}

fn parse_direction(text: &str) -> Result<Direction, Failure> {
    match text.to_ascii_lowercase().as_str() {
        "forward" => Ok(Direction::Forward),
        "backward" => Ok(Direction::Backward),
        _ => Err(Failure::Command(format!("--direction: {text} is neither forward nor backward"))),
    }
}

/// The server's JSON, or its content as text.
fn show<T: DeserializeOwned>(
    json: &Json<T>,
    is_json: bool,
    format: fn(&T) -> String,
) -> Result<String, Failure> {
    Ok(if is_json { json.text().trim_end().to_owned() } else { format(&json.decode()?) })
}

/// Prints one JSON object per line.
fn format_series(streams: &[LabelSet]) -> String {
    let lines: Vec<String> = streams.iter().map(|labels| json!(labels).to_string()).collect();
    lines.join("\n")
}

/// Prints log lines as `time {labels} line`, sorted by time, and metrics as series followed by their points.
fn format_response(response: &QueryResponse) -> String {
    let mut lines: Vec<String> = Vec::new();
    match &response.result {
        QueryResult::Streams(streams) => {
            let mut rows = Vec::new();
            for stream in streams {
                let labels = format_labels(&stream.labels);
                for (time, line) in &stream.lines {
                    rows.push((time, format!("{} {labels} {line}", time.nanos())));
                }
            }
            // A stable sort keeps the server's order for equal times.
            rows.sort_by_key(|(time, _)| *time);
            lines.extend(rows.into_iter().map(|(_, text)| text));
        }
        QueryResult::Matrix(matrix) => {
            for series in matrix {
                lines.push(format_labels(&series.labels));
                lines.extend(series.points.iter().map(|point| format!("  {}", format_point(point))));
            }
        }
        QueryResult::Vector(samples) => {
            for sample in samples {
                lines.push(format!("{} {}", format_labels(&sample.labels), format_point(&sample.point)));
            }
        }
        QueryResult::Scalar(point) => lines.push(format_point(point)),
    }
    lines.join("\n")
}

fn format_labels(labels: &LabelSet) -> String {
    let pairs: Vec<String> = labels.iter().map(|(name, value)| format!("{name}={}", json!(value))).collect();
    format!("{{{}}}", pairs.join(", "))
}

fn format_point(point: &Point) -> String {
    format!("{} {}", point.seconds, point.value)
}

fn items(value: &Value) -> impl Iterator<Item = &Value> {
    value.as_array().into_iter().flatten()
}

/// Converts a value to text, without quotes around strings.
fn to_text(value: &Value) -> String {
    value.as_str().map_or_else(|| value.to_string(), str::to_owned)
}

/// Prints one paragraph per piece.
fn format_explain(explain: &Value) -> String {
    let mut out = String::new();
    for (number, piece) in items(&explain["pieces"]).enumerate() {
        let text = |name: &str| to_text(&piece[name]);
        let shard = piece["shard"].as_str().map(|shard| format!(", shard {shard}")).unwrap_or_default();
        // Writing to a string does not fail.
        let mut line = |text: String| writeln!(out, "{text}").unwrap_or_default();
        line(format!(
            "{}. {}{shard}, from {} to {}",
            number + 1,
            text("question"),
            text("start"),
            text("end")
        ));
        if piece["query"] != "" {
            line(format!("   {}", text("query")));
        }
        line(format!("   path: {}", text("path")));
        for reason in items(&piece["why_not_faster"]) {
            line(format!("   not by {}", to_text(reason)));
        }
        for group in ["ingesters", "plan", "read", "rows", "nanoseconds"] {
            let figures = piece[group].as_object().into_iter().flatten();
            let figures: Vec<String> = figures.map(|(name, figure)| format!("{name} {figure}")).collect();
            line(format!("   {group}: {}", figures.join(", ")));
        }
    }
    out.truncate(out.trim_end().len());
    out
}

#[cfg(test)]
mod tests {
    use super::*;

    fn format_result(data: &Value) -> String {
        format_response(&serde_json::from_value(json!({"data": data})).unwrap())
    }

    #[test]
    fn accepts_only_options_of_the_command() {
        let parsed =
            parse(Command::Query, &["host:1", "--from", "5", "{a=\"1\"}", "--json", "--tenant", "t"]);
        let parsed = parsed.unwrap();
        assert_eq!((parsed.words, parsed.range.start.as_deref()), (vec!["host:1", "{a=\"1\"}"], Some("5")));
        assert_eq!((parsed.is_json, parsed.tenant.as_deref()), (true, Some("t")));
        for (command, arguments) in [
            (Command::Query, vec!["--time", "5"]),
            (Command::Instant, vec!["--from", "5"]),
            (Command::Labels, vec!["--from"]),
            (Command::Series, vec!["--nothing"]),
            (Command::Query, vec!["--limit", "many"]),
            (Command::Query, vec!["--direction", "up"]),
        ] {
            assert!(parse(command, &arguments).is_err(), "{arguments:?}");
        }
    }

    #[test]
    fn formats_responses() {
        let streams = json!({"resultType": "streams", "result": [
            {"stream": {"a": "1"}, "values": [["20", "second"]]},
            {"stream": {"a": "2", "b": "x"}, "values": [["10", "first"], ["30", "third"]]},
        ]});
        let want = "10 {a=\"2\", b=\"x\"} first\n20 {a=\"1\"} second\n30 {a=\"2\", b=\"x\"} third";
        assert_eq!(format_result(&streams), want);
        let matrix = json!({"resultType": "matrix", "result": [
            {"metric": {"a": "1"}, "values": [[5, "1"], [10, "2.5"]]},
        ]});
        assert_eq!(format_result(&matrix), "{a=\"1\"}\n  5 1\n  10 2.5");
        let vector = json!({"resultType": "vector", "result": [{"metric": {}, "value": [5, "7"]}]});
        assert_eq!(format_result(&vector), "{} 5 7");
        assert_eq!(format_result(&json!({"resultType": "scalar", "result": [5, "7"]})), "5 7");
        let labels = LabelSet::from([("b".to_owned(), "c".to_owned())]);
        assert_eq!(format_series(&[LabelSet::new(), labels]), "{}\n{\"b\":\"c\"}");
    }
}
