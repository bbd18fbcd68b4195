//! Runs the program against an S3 server with scripted answers.

#![expect(clippy::unwrap_used, reason = "helpers of tests")]

use std::process::Command;
use std::sync::Arc;

use axum::http::{Method, Response, Uri};
use parking_lot::Mutex;

/// Method, a part of the URI, status, body. The first match answers. For an error, the body is its code.
type Answer<'a> = (&'a str, &'a str, u16, &'a str);

const HEALTHY: [Answer<'static>; 8] = [
    ("GET", "list-type", 200, "<ListBucketResult/>"),
    (
        "GET",
        "?versioning",
        200,
        "<VersioningConfiguration><Status>Enabled</Status></VersioningConfiguration>",
    ),
    ("GET", "?lifecycle", 404, "NoSuchLifecycleConfiguration"),
    ("GET", "/logs/larch/.check-", 206, "234"),
    (
        "POST",
        "?uploads",
        200,
        "<InitiateMultipartUploadResult><UploadId>1</UploadId></InitiateMultipartUploadResult>",
    ),
    ("POST", "uploadId=1", 200, "<CompleteMultipartUploadResult/>"),
    ("PUT", "", 200, ""),
    ("DELETE", "", 204, ""),
];

const MISSING: Answer<'static> = ("GET", "list-type", 404, "NoSuchBucket");

struct Outcome {
    code: i32,
    text: String,
    /// Method, URI and body of all requests.
    requests: String,
}

fn run(arguments: &[&str], answers: &[Answer<'_>]) -> Outcome {
    let own = |&(method, part, status, body): &Answer<'_>| {
        (method.to_owned(), part.to_owned(), status, body.to_owned())
    };
    let answers: Vec<_> = answers.iter().chain(&HEALTHY).map(own).collect();
    let requests = Arc::new(Mutex::new(String::new()));
    let log = Arc::clone(&requests);
    let handler = move |method: Method, uri: Uri, body: String| async move {
        log.lock().push_str(&format!("{method} {uri} {body}\n"));
        let found = answers
            .into_iter()
            .find(|answer| answer.0 == method.as_str() && uri.to_string().contains(&answer.1));
        let (_, _, status, body) = found.unwrap();
        let mut response = Response::builder().status(status);
        if body == "RequestTimeTooSkewed" {
            response = response.header("date", "Sat, 01 Jan 2000 00:00:00 GMT");
        }
        response
            .body(if status < 300 { body } else { format!("<Error><Code>{body}</Code></Error>") })
            .unwrap()
    };
    let runtime = tokio::runtime::Runtime::new().unwrap();
    let listener = runtime.block_on(tokio::net::TcpListener::bind("127.0.0.1:0")).unwrap();
    let address = listener.local_addr().unwrap();
    runtime.spawn(axum::serve(listener, axum::Router::new().fallback(handler)).into_future());
    let output = Command::new(env!("CARGO_BIN_EXE_larch-bucket"))
        .env_clear()
        .args(arguments)
        .arg(format!("-storage_config.aws.s3=http://key:secret@{address}/logs"))
        .arg("-storage_config.object_prefix=larch")
        .output()
        .unwrap();
    let text = String::from_utf8([output.stdout, output.stderr].concat()).unwrap();
    Outcome { code: output.status.code().unwrap(), text, requests: requests.lock().clone() }
}

#[track_caller]
fn check(answers: &[Answer<'_>], code: i32, part: &str) {
    let outcome = run(&["check"], answers);
    assert!(outcome.code == code && outcome.text.contains(part), "{answers:?}: {}", outcome.text);
}

#[test]
fn warnings_do_not_fail_a_check() {
    check(&[], 0, "new objects are not encrypted");
    check(&[], 0, "deleted objects stay forever");
    check(&[("GET", "?lifecycle", 403, "AccessDenied")], 0, "cannot check lifecycle rules");
}

#[test]
fn each_problem_has_its_cure() {
    for (answer, cure) in [
        (MISSING, "larchctl bucket create"),
        (("GET", "list-type", 301, "PermanentRedirect"), "Set `region`"),
        (("GET", "list-type", 403, "SignatureDoesNotMatch"), "renew the credentials"),
        (("GET", "list-type", 403, "RequestTimeTooSkewed"), "Synchronize both"),
        (("GET", "list-type", 403, "AccessDenied"), "Allow s3:ListBucket"),
        (("PUT", "", 403, "AccessDenied"), "Allow s3:PutObject"),
        (("GET", ".check-", 403, "AccessDenied"), "Allow s3:GetObject"),
        (("GET", ".check-", 200, "0123456789"), "the header Range"),
        (("DELETE", "uploadId", 403, "AccessDenied"), "Allow s3:AbortMultipartUpload"),
        (("DELETE", "", 403, "AccessDenied"), "Allow s3:DeleteObject"),
    ] {
        check(&[answer], 1, cure);
    }
}

#[test]
fn finds_rules_that_lose_live_objects() {
    let expire = "<Expiration><Days>30</Days></Expiration>";
    for (status, filter, action, loses) in [
        ("Enabled", "<Filter/>", expire, true),
        ("Disabled", "<Filter/>", expire, false),
        ("Enabled", "<Filter><Prefix>la</Prefix></Filter>", expire, true),
        ("Enabled", "<Filter><And><Prefix>larch/team-a/</Prefix></And></Filter>", expire, true),
        ("Enabled", "<Filter><Prefix>larch-old/</Prefix></Filter>", expire, false),
        ("Enabled", "<Prefix>other/</Prefix>", expire, false),
        ("Enabled", "<Filter><Tag><Key>a</Key><Value>b</Value></Tag></Filter>", expire, false),
        ("Enabled", "", "<Expiration><Date>2040-01-01T00:00:00Z</Date></Expiration>", true),
        ("Enabled", "", "<Transition><StorageClass>GLACIER</StorageClass></Transition>", true),
        ("Enabled", "", "<Transition><StorageClass>GLACIER_IR</StorageClass></Transition>", false),
    ] {
        let rule = format!("<Rule><ID>old</ID><Status>{status}</Status>{filter}{action}</Rule>");
        let rules = format!("<LifecycleConfiguration>{rule}</LifecycleConfiguration>");
        let finding = if loses { r#"lifecycle rule "old""# } else { "no lifecycle rule deletes" };
        check(&[("GET", "?lifecycle", 200, &rules)], i32::from(loses), finding);
    }
}

#[test]
fn creates_a_bucket_that_passes_the_check() {
    let Outcome { code, text, requests } = run(&["create", "--keep-deleted-days", "3"], &[MISSING]);
    assert_eq!(code, 0, "{text}");
    for part in ["<SSEAlgorithm>AES256<", "<NoncurrentDays>3<", "<DaysAfterInitiation>2<", "?versioning"] {
        assert!(requests.contains(part), "{part}: {requests}");
    }
    let (_, rules) = requests.lines().find_map(|line| line.split_once("?lifecycle ")).unwrap();
    check(&[("GET", "?lifecycle", 200, rules)], 0, "no lifecycle rule deletes");
}

#[test]
fn versioning_needs_a_rule_that_ends_old_versions() {
    let unwanted = run(&["create", "--keep-deleted-days", "0"], &[MISSING]);
    let refused = run(&["create"], &[MISSING, ("PUT", "?lifecycle", 403, "AccessDenied")]);
    assert_eq!((unwanted.code, refused.code), (0, 1));
    assert!(!unwanted.requests.contains("?versioning") && !refused.requests.contains("?versioning"));
}

#[test]
fn leaves_an_existing_bucket_alone() {
    let Outcome { code, text, requests } = run(&["create"], &[]);
    assert!(code == 1 && text.contains("exists already") && !requests.contains("PUT"), "{text}{requests}");
}
