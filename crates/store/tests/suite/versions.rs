//! Finds intact copies among the versions of an object, in the protocol of each store.

use bytes::Bytes;
use larch_proto::Partition;
use larch_store::{Copies, Key};
use larch_types::SegmentId;
use serde_json::{Value, json};

use crate::harness::{Server, Trouble, open};

fn key() -> Key {
    Key::segment(&"t".parse().unwrap(), Partition::Wide, SegmentId::from_u128(1))
}

fn settings(server: &Server, kind: &str) -> Value {
    let url = format!("http://{}", server.address);
    let account = json!({"private_key": "", "private_key_id": "", "client_email": "", "disable_oauth": true});
    let connection = format!("AccountName=a;AccountKey=a2V5;BlobEndpoint={url}/a");
    let mut settings = match kind {
        "gcs" => {
            json!({"gcs": {"bucket_name": "logs", "endpoint": url, "service_account": account.to_string()}})
        }
        "azure" => json!({"azure": {"container_name": "logs", "connection_string": connection}}),
        _ => server.settings(),
    };
    settings["object_prefix"] = "p".into();
    settings
}

/// Version 3 is damaged, 2 and 1 are intact, and 9 belongs to an object with a longer name.
fn listing(kind: &str) -> String {
    let name = format!("p/{}", key());
    let other = format!("p/{}x", key());
    let xml = |item: &str, key: &str, versions: [(&String, u8); 4]| -> String {
        let one = |(name, id)| format!("<{item}><{key}>{name}</{key}><VersionId>v{id}</VersionId></{item}>");
        versions.map(one).concat()
    };
    let oldest_first = [(&name, 1), (&name, 2), (&name, 3), (&other, 9)];
    match kind {
        "gcs" => {
            let items = oldest_first.map(|(name, id)| json!({"name": name, "generation": format!("v{id}")}));
            json!({ "items": items }).to_string()
        }
        "azure" => format!("<Blobs>{}</Blobs>", xml("Blob", "Name", oldest_first)),
        _ => {
            let marker = format!("<DeleteMarker><Key>{name}</Key><VersionId>v4</VersionId></DeleteMarker>");
            marker + &xml("Version", "Key", [(&name, 3), (&name, 2), (&name, 1), (&other, 9)])
        }
    }
}

#[tokio::test]
async fn the_newest_intact_version_is_found() {
    for (kind, list, parameter) in [
        ("s3", "/logs?versions=&max-keys=100&prefix=p%2Ft%2Fseg%2F", "versionId"),
        ("gcs", "/storage/v1/b/logs/o?versions=true&maxResults=100&prefix=p%2Ft%2Fseg%2F", "generation"),
        (
            "azure",
            "/a/logs?restype=container&comp=list&include=versions&maxresults=100&prefix=p%2Ft",
            "versionid",
        ),
    ] {
        let answers =
            vec![(list, 200, listing(kind)), ("=v3", 200, "bad".into()), ("=v", 200, "good".into())];
        let server = Server::start(Trouble { answers, ..Trouble::default() }).await;
        let mut copies = Copies::new(open(&settings(&server, kind), kind), Vec::new());
        let found = copies.find(&key(), 10, |bytes| (bytes == "good").then_some(())).await.unwrap();
        let requests = server.requests();
        assert_eq!(
            found.map(|copy| copy.origin).as_deref(),
            Some("version v2 in the bucket"),
            "{requests:?}"
        );
        assert!(requests[0].header("authorization").is_some(), "{kind}");
        assert!(requests[2].uri.ends_with(&format!("?{parameter}=v2")), "{requests:?}");
    }
}

/// A store that refuses has no usable versions. One that does not answer may have some.
#[tokio::test]
async fn only_a_refusal_counts_as_no_version() {
    for (status, is_refusal) in [(403, true), (501, true), (503, false)] {
        let server = Server::start(Trouble { always: Some((status, "")), ..Trouble::default() }).await;
        let mut copies = Copies::new(open(&server.settings(), "s3"), Vec::new());
        let found = copies.find(&key(), 10, Some::<Bytes>).await;
        assert_eq!(
            (found.ok() == Some(None), copies.refusal().is_some()),
            (is_refusal, is_refusal),
            "{status}"
        );
    }
}
