//! Requests on the wire, decoded responses, credentials, and the reuse of connections.

use std::io::Write;
use std::net::TcpListener;
use std::thread::{scope, spawn};

use larch_client::{
    Client, ClientError, ClientOptions, Credentials, Direction, LabelSet, Point, PushFormat, Query,
    QueryResult, Sample, Series, SqlTable, Statement, Stream, TimeRange,
};
use larch_routes::Nanos;
use larch_routes::queries::Entry;
use larch_types::{Secret, Timestamp};

use crate::server::{ScriptedServer, connect, options, read_head, request, response, serve_once};

#[test]
fn calls_reach_their_routes_over_one_connection() {
    let ok = response(200, r#"{"shards":[]}"#);
    let server = ScriptedServer::start(&[ok.as_str(); 20]);
    let client = connect(format!("{}/p/", server.address), &options());
    let range = TimeRange::new(1, 2);
    let query = Query {
        limit: Some(5),
        direction: Some(Direction::Forward),
        step: Some("1m".to_owned()),
        explains: true,
        ..Query::new("a b")
    };
    let calls = async {
        client.query_range(&query, &range).await?;
        client.query_instant(&Query { skips_cache: true, ..Query::new("q") }, Some("3")).await?;
        client.labels(&TimeRange::default()).await?;
        client.label_values("a/b", &range).await?;
        client.series("s", &range).await?;
        client
            .volume(&larch_client::VolumeQuery { selector: "s".to_owned(), ..Default::default() }, &range)
            .await?;
        client.stats("s", &range).await?;
        client.push(PushFormat::Protobuf, "rows").await?;
        client.set_rule_group("n", String::new()).await?;
        client.metrics().await?;
        client.start_flush().await?;
        client.flush_all().await?;
        client.flush_tenant().await?;
        client.prepare_shutdown().await?;
        client.ring().await?;
        client.forget_ingester("id", true).await
    };
    client.wait(calls).unwrap();
    let requests = server.requests();
    let lines: Vec<&str> = requests.iter().map(|(_, text)| text.split(" HTTP/1.1").next().unwrap()).collect();
    let want = [
        "GET /p/loki/api/v1/query_range?start=1&end=2&query=a%20b&limit=5&direction=forward&step=1m&explain=true",
        "GET /p/loki/api/v1/query?time=3&query=q",
        "GET /p/loki/api/v1/labels",
        "GET /p/loki/api/v1/label/a%2Fb/values?start=1&end=2",
        "GET /p/loki/api/v1/series?start=1&end=2&match%5B%5D=s",
        "GET /p/loki/api/v1/index/volume?start=1&end=2&query=s",
        "GET /p/loki/api/v1/index/stats?start=1&end=2&query=s",
        "POST /p/loki/api/v1/push",
        "POST /p/loki/api/v1/rules/n",
        "GET /p/metrics",
        "POST /p/flush",
        "POST /p/flush/all",
        "POST /p/flush/tenant",
        "POST /p/ingester/prepare_shutdown",
        "GET /p/ring",
        "POST /p/ring?forget=id&accept_loss=true",
    ];
    assert_eq!(lines, want);
    assert!(requests.iter().all(|(connection, _)| *connection == 0), "{requests:?}");
    assert!(requests[1].1.contains("cache-control: no-cache\r\n"));
    assert!(
        requests[7].1.contains("content-type: application/x-protobuf\r\n") && requests[7].1.ends_with("rows")
    );
    assert!(requests[10].1.contains("content-length: 0\r\n"));
}

#[test]
fn results_are_decoded() {
    let labels = LabelSet::from([("a".to_owned(), "b".to_owned())]);
    let point = Point { seconds: 5.0, value: "NaN".to_owned() };
    let entries = vec![Entry(Nanos(Timestamp::from_nanos(7)), "line".to_owned(), None)];
    for (kind, result, want) in [
        (
            "streams",
            r#"[{"stream":{"a":"b"},"values":[["7","line"]]}]"#,
            QueryResult::Streams(vec![Stream { labels: labels.clone(), entries }]),
        ),
        (
            "matrix",
            r#"[{"metric":{"a":"b"},"values":[[5,"NaN"]]}]"#,
            QueryResult::Matrix(vec![Series { labels: labels.clone(), points: vec![point.clone()] }]),
        ),
        (
            "vector",
            r#"[{"metric":{"a":"b"},"value":[5.0,"NaN"]}]"#,
            QueryResult::Vector(vec![Sample { labels, point: point.clone() }]),
        ),
        ("scalar", r#"[5,"NaN"]"#, QueryResult::Scalar(point)),
    ] {
        let data = format!(r#"{{"resultType":"{kind}","result":{result},"stats":{{}},"explain":1}}"#);
        let body = format!(r#"{{"status":"success","warnings":["lost"],"data":{data}}}"#);
        let server = ScriptedServer::start(&[&response(200, &body)]);
        let client = connect(server.address, &options());
        let json = client.wait(client.query_instant(&Query::new("q"), None)).unwrap();
        assert_eq!(json.text(), body);
        let decoded = json.decode().unwrap();
        assert_eq!(
            (decoded.result, decoded.warnings, decoded.explain),
            (want, vec!["lost".to_owned()], 1.into())
        );
    }
}

#[test]
fn only_typed_calls_judge_the_status() {
    let refusal = response(400, "bad query\n");
    let redirect = response(302, "");
    let empty = response(200, r#"{"status":"success"}"#);
    let html = response(200, "<html>");
    let server = ScriptedServer::start(&[&refusal, &refusal, &redirect, &redirect, &empty, &html]);
    let client = connect(server.address, &options());
    let labels = || client.wait(client.labels(&TimeRange::default()))?.decode();
    assert_eq!(client.wait(client.send(request("GET"))).unwrap().body(), "bad query\n");
    assert_eq!(labels().unwrap_err().to_string(), "the server returned 400 Bad Request: bad query");
    assert!(matches!(labels(), Err(ClientError::Status { .. })));
    client.wait(client.forget_ingester("id", false)).unwrap();
    assert!(labels().unwrap().items.is_empty());
    assert!(matches!(labels(), Err(ClientError::Decode(_))));
}

#[test]
fn credentials_are_sent_and_never_printed() {
    let secret = Secret::new("hunter2");
    for (credentials, header) in [
        (
            Credentials::Basic { username: "me".to_owned(), password: secret.clone() },
            "Basic bWU6aHVudGVyMg==",
        ),
        (Credentials::Bearer(secret), "Bearer hunter2"),
    ] {
        let server = ScriptedServer::start(&[&response(200, ""), &response(401, "")]);
        let options =
            ClientOptions { tenant: Some("a".to_owned()), credentials: Some(credentials), ..options() };
        let client = connect(server.address, &options);
        client.wait(client.metrics()).unwrap();
        let error = client.wait(client.with_tenant("b|c").metrics()).unwrap_err();
        for ((_, request), tenant) in server.requests().iter().zip(["a", "b|c"]) {
            assert!(
                request.contains(&format!("x-scope-orgid: {tenant}\r\nauthorization: {header}\r\n")),
                "{request}"
            );
        }
        let printed = format!("{options:?} {client:?} {error:?}");
        assert!(!printed.contains("hunter2") && !printed.contains("bWU6"), "{printed}");
    }
    let options =
        ClientOptions { credentials: Some(Credentials::Bearer(Secret::new("hunter2\n"))), ..options() };
    let refusal = Client::new("host:1".parse().unwrap(), &options).unwrap_err();
    assert!(!format!("{refusal} {refusal:?}").contains("hunter2"));
}

#[test]
fn a_connection_that_the_server_closed_is_replaced() {
    let listener = TcpListener::bind("127.0.0.1:0").unwrap();
    let client = connect(listener.local_addr().unwrap(), &options());
    for _ in 0..3 {
        let stream = scope(|scope| {
            let server = scope.spawn(|| {
                let (mut stream, _) = listener.accept().unwrap();
                read_head(&mut stream).unwrap();
                stream.write_all(response(200, "").as_bytes()).unwrap();
                stream
            });
            client.wait(client.metrics()).unwrap();
            server.join().unwrap()
        });
        drop(stream);
    }
}

#[test]
fn a_response_counts_although_the_request_was_not_read() {
    let body = bytes::Bytes::from(vec![0; 32 << 20]);
    // The write of the body races with the response.
    for _ in 0..50 {
        let (address, _) = serve_once(|mut stream| {
            read_head(&mut stream).unwrap();
            stream.write_all(response(413, "too large").as_bytes()).unwrap();
        });
        let client = connect(address, &options());
        let error = client.wait(client.push(PushFormat::Json, body.clone())).unwrap_err();
        assert!(matches!(&error, ClientError::Status { text, .. } if text == "too large"), "{error}");
    }
}

#[test]
fn calls_can_move_between_threads() {
    let server = ScriptedServer::start(&[&response(200, "up 1")]);
    let client = Client::new(server.address.to_string().parse().unwrap(), &options()).unwrap();
    let call = async move { client.metrics().await };
    let metrics = spawn(|| tokio::runtime::Runtime::new().unwrap().block_on(call));
    assert_eq!(metrics.join().unwrap().unwrap(), "up 1");
}

#[test]
fn a_statement_is_a_form_and_its_result_has_a_range() {
    let body = r#"{"data":{"columns":[{"name":"n","type":"integer"}],"rows":[[1]]},"warnings":["w"]}"#;
    let range = "\r\nX-Larch-Time-Range: 1970-01-01T00:00:01Z/1970-01-01T00:00:02Z\r\n";
    let server = ScriptedServer::start(&[&response(200, body).replacen("\r\n", range, 1)]);
    let client = connect(server.address, &options());
    let statement = Statement {
        text: "a+b".to_owned(),
        parameters: vec![("id".to_owned(), "&".to_owned())],
        range: TimeRange { start: None, end: Some("2".to_owned()) },
        max_bytes_read: None,
    };
    let want = SqlTable {
        range: Some([1, 2].map(Timestamp::from_secs)),
        columns: vec!["n".to_owned()],
        rows: vec![vec![1.into()]],
        warnings: vec!["w".to_owned()],
    };
    assert_eq!(client.wait(client.sql(&statement)).unwrap(), want);
    assert!(server.requests()[0].1.ends_with("\r\n\r\nformat=json&query=a%2Bb&end=2&%24id=%26"));
}
