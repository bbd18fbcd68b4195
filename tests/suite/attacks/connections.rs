//! Connections that are opened and never used, and requests that never end or invent their method.

use std::io::Write;
use std::net::SocketAddr;

use larch_testkit::http::{DEADLINE, open};
use larch_testkit::soak;
use rustix::process::{Resource, getrlimit, setrlimit};

use super::withstand;

#[test]
fn idle_grpc_connections() {
    let descriptors: u64 = soak::size(256, 1_024);
    withstand("idle gRPC connections", Some(descriptors), |larch, _| {
        raise_own_limit();
        let logged = larch.log.iter().find(|line| line.contains("serving gRPC")).cloned();
        let line = logged.unwrap_or_else(|| larch.wait_for_line("serving gRPC"));
        let address = line.split(' ').find_map(|field| field.strip_prefix("address="));
        let address: SocketAddr =
            address.and_then(|text| text.parse().ok()).expect("the line names the address");
        let mut idle = Vec::new();
        for _ in 0..descriptors + 36 {
            // The server may refuse them.
            idle.extend(open(address, DEADLINE).ok());
        }
        // Each request opens a new connection.
        for _ in 0..20 {
            assert_eq!(larch.get("/ready").status, 200);
        }
        drop(idle);
    });
}

#[test]
fn unfinished_requests() {
    withstand("unfinished requests", None, |larch, scale| {
        raise_own_limit();
        let head = "POST /loki/api/v1/push HTTP/1.1\r\nhost: localhost\r\nx-scope-orgid: hostile\r\n\
                    content-type: application/json\r\ncontent-length: 9\r\n\r\n";
        let mut unfinished = Vec::new();
        // A port serves 4,096 requests at once, and a tenant gets half of them.
        for number in 0..scale.pick(2_100, 4_200) {
            if number % 50 == 0 {
                // Waits for the server, because the kernel delays clients by a second when its queue is full.
                assert_eq!(larch.get("/ready").status, 200);
            }
            let mut connection = open(larch.address(), DEADLINE).expect("a connection");
            connection.write_all(head.as_bytes()).expect("send a head");
            unfinished.push(connection);
        }
        let labels = |tenant| [("x-scope-orgid", tenant)];
        let path = "/loki/api/v1/labels";
        larch.request_until(path, &labels("hostile"), |answer| answer.status == 503);
        assert_eq!(larch.request("GET", path, &labels("quiet"), "").status, 200);
    });
}

#[test]
fn invented_methods() {
    withstand("invented methods", None, |larch, scale| {
        let mut client = larch.client();
        for number in 0..scale.pick(3, 10_000) {
            let answer = client.send(&format!("INVENTED{number}"), "/ready", &[], b"").expect("an answer");
            assert_eq!(answer.status, 405);
        }
        assert!(!larch.get("/metrics").body.contains("INVENTED"));
    });
}

/// Raises the limit of descriptors, because this process holds as many connections as the server.
fn raise_own_limit() {
    let mut limit = getrlimit(Resource::Nofile);
    limit.current = limit.maximum;
    setrlimit(Resource::Nofile, limit).expect("raise the number of descriptors");
}
