//! Queries as the users of Seq write them, about events that came through its input.

use larch_tests::now;
use larch_types::Span;
use serde_json::json;

use super::Server;
use super::compare::check_none;

fn start() -> Server {
    let server = Server::start("");
    let noon = now().day().start().minus(Span::from_secs(12 * 3600));
    let at = |seconds| noon.plus(Span::from_secs(seconds)).to_string();
    let events = [
        json!({"@t": at(1), "@mt": "Paid", "Name": "Ann", "Took": 30, "@tr": "4bf9", "@sp": "00f0", "@ra": {"service": {"name": "pay"}}}),
        json!({"@t": at(2), "@l": "Error", "@mt": "Failed", "Name": "ANN", "Took": 10, "@ra": {"service.name": "cart"}}),
        json!({"@t": at(3), "@l": "Error", "@mt": "Failed", "@i": "a1b2c3d4", "level": "gold", "Tags": ["x", "y"], "Name": "Bob", "Took": 20}),
    ];
    let body = events.map(|event| event.to_string()).join("\n");
    let answer = server.larch.request("POST", "/api/events/raw?clef", &[("x-scope-orgid", "acme")], &body);
    assert_eq!(answer.status, 201, "{answer:?}");
    server
}

#[test]
fn queries_from_seq_work_as_they_are() {
    let server = start();
    let mut problems = Vec::new();
    for (statement, expected) in [
        ("select count(*) from stream group by @Level order by 1", json!([["Information", 1], ["Error", 2]])),
        (
            "select @l, count(*) from stream group by @Level order by 2",
            json!([["Information", 1], ["Error", 2]]),
        ),
        ("select count(*) as n from stream group by Name ci order by n", json!([["bob", 1], ["ann", 2]])),
        ("select count(*) ci from logs group by Name limit 1", json!([[1]])),
        (
            "select Took from stream where Took in (select max(Took) from stream group by @Level) order by 1",
            json!([["20"], ["30"]]),
        ),
        ("select @SpanId, @MessageTemplate from stream where @TraceId = '4bf9'", json!([["00f0", "Paid"]])),
        (
            "select Took from stream where @Resource.service.name in ('pay', 'cart') order by @t",
            json!([["30"], ["10"]]),
        ),
        (
            "select @Properties.level, Tags[1] from stream where @EventType = 0xA1B2C3D4",
            json!([["gold", "x"]]),
        ),
        (
            "select count(*) from stream where @Level in ['Error', 'Information'] group by @Level order by count desc",
            json!([["Error", 2], ["Information", 1]]),
        ),
        ("select mean(Took), first(Took), last(Took) from stream", json!([[20.0, "30", "20"]])),
        ("select all(Took > 10), any(@Level = 'Error') from stream", json!([[false, true]])),
        (
            "select count(*) from stream where Name = 'ann' ci and not Contains(@Message, 'PAID') ci",
            json!([[1]]),
        ),
        (
            "select count(*) from stream where Name like 'a%' ci or StartsWith(ToLower(Name), 'b')",
            json!([[3]]),
        ),
        (
            "select count(*) from stream where @t > now() - 3 * 1d and @t + Took * 1s > @t + 1m / 4",
            json!([[2]]),
        ),
    ] {
        let answer = server.ask("acme", statement, &[]);
        if !answer.body.contains(&format!(r#""rows":{expected}"#)) {
            problems.push(format!("{statement}\n{expected}\n{}", answer.body));
        }
    }
    check_none(&problems);
    let slices = server.table("acme", "select count(*) from stream group by time(12h) order by time desc");
    assert_eq!([slices.names, slices.types], [["time", "count(*)"], ["timestamp", "integer"]]);
}

#[test]
fn keeps_the_standard_and_warns_where_seq_differs() {
    let server = start();
    for (statement, value, warning) in [
        ("select substring(Name, 0, 2) from stream order by @t", json!("A"), "counts from 1"),
        ("select substring(Name, 1, 2) from stream order by @t", json!("An"), "counts from 1"),
        ("select count(Tags[0]) from stream", json!(0), "first element"),
        ("select count(*) from stream where @TraceId <> null", json!(0), "IS NULL"),
    ] {
        let table = server.table("acme", statement);
        assert_eq!(table.rows[0][0], value, "{statement}");
        assert!(table.warnings.iter().any(|text| text.contains(warning)), "{statement}: {table:?}");
    }
    assert_eq!(server.table("acme", "select substr(Name, 1, 2) from stream").warnings, [""; 0]);
}
