//! OTLP reaches the server unchanged, and the sender gets the server's answer.

use std::io::Read;

use axum::Router;
use axum::routing::post;
use bytes::Bytes;
use http::{HeaderMap, StatusCode};
use larch_testkit::http::Client;
use larch_testkit::process::ServerProcess;
use prost::Message;
use tonic::Code;
use tonic::codec::CompressionEncoding;
use tonic::transport::Endpoint;

use crate::surroundings::{agent, serve, write};

/// Stands for both the request and the response, which the agent does not parse.
#[derive(Message)]
struct Text {
    #[prost(string, tag = "1")]
    text: String,
}

/// Answers with the status in the request, or repeats the request and its headers.
async fn echo(headers: HeaderMap, body: Bytes) -> (StatusCode, Vec<u8>) {
    let mut plain = body.to_vec();
    if headers.contains_key("content-encoding") {
        plain.clear();
        flate2::read::GzDecoder::new(&body[..]).read_to_end(&mut plain).unwrap();
    }
    let text = Text::decode(&plain[..]).unwrap().text;
    if let Ok(status) = text.parse() {
        return (status, "not now, 100 %".into());
    }
    let names = ["content-type", "content-encoding", "x-scope-orgid", "authorization"];
    let given: Vec<_> = names.into_iter().filter_map(|name| headers.get(name)).collect();
    (StatusCode::OK, Text { text: format!("{text} {given:?}") }.encode_to_vec())
}

#[tokio::test(flavor = "multi_thread")]
async fn both_protocols_are_forwarded() {
    let (folder, server) =
        (tempfile::tempdir().unwrap(), serve(Router::new().route("/otlp/v1/logs", post(echo))).await);
    let client = format!("{{url: 'http://{server}/loki/api/v1/push', bearer_token: key}}");
    let job = "{job_name: otlp, otlp: {http_listen_port: 0, grpc_listen_port: 0}}";
    write(folder.path(), "agent.yaml", &format!("clients: [{client}]\nscrape_configs: [{job}]"));
    let mut command = agent(folder.path());
    command.arg("-config.file=agent.yaml");
    let mut process = ServerProcess::start(command);
    let line = process.wait_for_line("receiving Otlp");
    let address = line.split(' ').find_map(|field| field.strip_prefix("address=")).unwrap();

    let headers = [("content-type", "application/x-protobuf"), ("x-scope-orgid", "acme")];
    let body = Text { text: "plain".to_owned() }.encode_to_vec();
    let post = || Client::new(address.parse().unwrap()).post("/v1/logs", &headers, &body).unwrap();
    let answer = tokio::task::block_in_place(post);
    assert_eq!(
        Text::decode(&answer.bytes[..]).unwrap().text,
        r#"plain ["application/x-protobuf", "acme", "Bearer key"]"#
    );

    let channel = Endpoint::from_shared(format!("http://{address}")).unwrap().connect().await.unwrap();
    let mut grpc = tonic::client::Grpc::new(channel).send_compressed(CompressionEncoding::Gzip);
    for (text, wanted) in [
        ("zipped", Ok(r#"zipped ["application/x-protobuf", "gzip", "Bearer key"]"#)),
        ("429", Err((Code::Unavailable, "not now, 100 %"))),
        ("260", Err((Code::PermissionDenied, "not now, 100 %"))),
        ("400", Err((Code::InvalidArgument, "not now, 100 %"))),
    ] {
        grpc.ready().await.unwrap();
        let path = "/opentelemetry.proto.collector.logs.v1.LogsService/Export".parse().unwrap();
        let (request, codec) =
            (Text { text: text.to_owned() }, tonic_prost::ProstCodec::<Text, Text>::default());
        let answer = grpc.unary(tonic::Request::new(request), path, codec).await;
        let answer = answer.as_ref().map(|answer| answer.get_ref().text.as_str());
        assert_eq!(answer.map_err(|status| (status.code(), status.message())), wanted);
    }
}
