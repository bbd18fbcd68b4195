//! The syslog receiver on real sockets.

use larch_runtime::ClientTls;
use larch_testkit::certificates::TestCertificate;
use tokio::io::AsyncWriteExt;
use tokio_rustls::TlsConnector;

use super::*;
use crate::sources::harness::{Harness, settings};

const RULES: &str = "[{source_labels: [__syslog_message_app_name], target_label: app},
    {source_labels: [app], regex: secret, action: drop}]";

async fn receiver(keys: &str) -> (Harness, String) {
    let harness = Harness::new(RULES);
    let settings =
        settings(&format!("syslog: {{listen_address: '127.0.0.1:0', labels: {{job: s}}, {keys}}}"));
    start(&settings.syslog.unwrap(), &harness.job).await.unwrap();
    let address = harness.target(TargetKind::Syslog).unwrap().name;
    (harness, address)
}

async fn send(address: &str, text: &str) -> TcpStream {
    let mut stream = TcpStream::connect(address).await.unwrap();
    stream.write_all(text.as_bytes()).await.unwrap();
    stream
}

async fn is_closed(mut stream: impl Stream) -> bool {
    !matches!(stream.read(&mut [0]).await, Ok(1))
}

#[tokio::test]
async fn every_message_with_text_becomes_a_line() {
    let (harness, address) = receiver("use_incoming_timestamp: true, max_message_length: 50").await;
    let long = format!("<14>1 - h a - - - {}\n", "x".repeat(100_000));
    let text = format!(
        "<14>1 2026-03-04T05:06:07Z h a - - - one\n<14>1 - h secret - - - no\n<14>1 - h a - - -\n{long}\
         <14>Mar  4 05:06:07 h b[1]: two\r\n<14>no header"
    );
    drop(send(&address, &text).await);
    let cut = format!(r#"{{app="a", job="s"}} {}"#, "x".repeat(32));
    let lines =
        [r#"{app="a", job="s"} one"#, &cut, r#"{app="b", job="s"} two"#, r#"{job="s"} <14>no header"#];
    assert_eq!(harness.lines_until("<14>no header").await, lines);
    assert_eq!(harness.collected.borrow().entries[0].timestamp, "2026-03-04T05:06:07Z".parse().ok());
    for metric in ["empty_messages_total", "parsing_errors_total", "line_too_long"] {
        assert_eq!(harness.metric(metric), 1, "{metric}");
    }
}

#[tokio::test]
async fn a_sender_of_other_protocols_or_of_nothing_is_disconnected() {
    let (harness, address) = receiver("idle_timeout: 200ms, use_rfc5424_message: true").await;
    assert!(is_closed(send(&address, "GET / HTTP/1.1\r\n").await).await);
    assert!(is_closed(send(&address, "999999999 <14>").await).await);
    drop(send(&address, "21 <14>1 - h a - - - a\nb").await);
    assert_eq!(harness.lines_until("<14>1 - h a - - - a\nb").await.len(), 1);
    assert_eq!(harness.collected.borrow().entries[0].timestamp, None);
}

#[tokio::test]
async fn datagrams_beyond_the_queue_are_counted() {
    let (harness, address) = receiver("listen_protocol: udp").await;
    let socket = UdpSocket::bind("127.0.0.1:0").await.unwrap();
    for datagram in ["<14>1 - h a - - - a\nb\n", "19 <14>1 - h a - - - c"] {
        socket.send_to(datagram.as_bytes(), &address).await.unwrap();
    }
    assert_eq!(harness.lines_until("c").await, ["{app=\"a\", job=\"s\"} a\nb", "{app=\"a\", job=\"s\"} c"]);

    harness.collected.send_modify(|all| all.is_full = true);
    let large = format!("<14>1 - h a - - - {}", "x".repeat(8000));
    for sent in 3..=600 {
        socket.send_to(large.as_bytes(), &address).await.unwrap();
        harness.poll(|harness| (harness.metric("entries_total") == sent).then_some(())).await;
    }
    let dropped = harness.metric("queue_full") as usize;
    assert!(dropped > 0);
    harness.collected.send_modify(|all| all.is_full = false);
    harness.until(|all| all.entries.len() == 600 - dropped).await;
}

#[tokio::test]
async fn with_an_authority_only_its_senders_are_heard() {
    let folder = tempfile::tempdir().unwrap();
    let [cert, key] = ["cert", "key"].map(|name| folder.path().join(name).display().to_string());
    let made = TestCertificate::self_signed(&["localhost"]);
    std::fs::write(&cert, made.pem).unwrap();
    std::fs::write(&key, made.key).unwrap();
    let (harness, address) =
        receiver(&format!("tls_config: {{cert_file: {cert}, key_file: {key}, ca_file: {cert}}}")).await;
    let connect = async |cert_path: &str, text: &str| {
        let tls = ClientTls { cert_path, key_path: &key, ca_path: &cert, ..ClientTls::default() };
        let connector = TlsConnector::from(Arc::new(tls.config().unwrap()));
        let plain = send(&address, "").await;
        let mut stream = connector.connect("localhost".try_into().unwrap(), plain).await.unwrap();
        drop(stream.write_all(text.as_bytes()).await);
        stream
    };
    assert!(is_closed(connect("", "<14>1 - h a - - - stranger\n").await).await);
    let _open = connect(&cert, "<14>1 - h a - - - known\n").await;
    assert_eq!(harness.lines_until("known").await.len(), 1);
}

#[test]
fn survives_mutations() {
    let corpus: [&[u8]; 3] = [
        b"<165>1 2026-03-04T05:06:07.5+01:00 h a 1 m [a@1 b=\"c\\\"\"][d e=\"\"] text\n",
        "<14>Mar  4 05:06:07 h b[1]: [a b=\"ü\"] two\n<1>Feb 29 2026 01:02:03 x\n".as_bytes(),
        b"21 <14>1 - h a - - - a\nb",
    ];
    larch_testkit::fuzz::mutations(&corpus, fuzz_syslog);
}
