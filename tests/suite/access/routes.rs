//! No route of any binary answers a stranger, and each needs its role.

use std::collections::BTreeSet;

use larch_tests::call_grpc;

use super::*;

const BINARIES: [&str; 8] = [
    "larch",
    "larch-distributor",
    "larch-ingester",
    "larch-querier",
    "larch-query-frontend",
    "larch-index-gateway",
    "larch-compactor",
    "larch-ruler",
];
const METHODS: [&str; 6] = ["GET", "POST", "PUT", "DELETE", "PATCH", "OPTIONS"];
const PUBLIC: &[&str] = &[
    "/health",
    "/api/events",
    "/ready",
    "/login",
    "/login/callback",
    "/logout",
    "/larch/api/v1/login",
    "/ui",
    "/ui/",
    "/ui/name",
];

const SETTINGS: &str = "
server: {log_level: debug}
compactor: {retention_enabled: true}
ruler: {enable_api: true}
";

/// The routes that the process has registered on a port, with a value for each parameter. The HTTP port is the first.
fn registered(larch: &ServerProcess, port: usize) -> Vec<String> {
    let line =
        larch.log.iter().filter(|line| line.contains("each route has a role")).nth(port).expect("routes");
    let list = line.split_once("routes=").expect("a list").1.trim_start_matches('"');
    let paths = list.split('"').next().unwrap_or_default().split(' ').filter(|path| path.starts_with('/'));
    paths.map(|path| path.replace(['{', '}'], "")).collect()
}

#[test]
fn no_binary_answers_a_stranger() {
    let mut all = BTreeSet::new();
    for name in BINARIES {
        let folder = tempfile::tempdir().expect("a folder");
        std::fs::write(folder.path().join("access.yaml"), access_file("")).expect("write the access file");
        // A process does not start if one of its routes has no role.
        let mut larch = start_in(folder.path(), name, SETTINGS, &["-access.file=access.yaml"]);
        let wrong_key = bearer(&ADMIN.replace("cdef", "0000"));
        let strangers: [&[(&str, &str)]; 3] = [
            &[("x-scope-orgid", "shop")],
            &[("x-scope-orgid", "shop"), ("x-larch-forwarded", "1"), ("x-larch-identity", "W10.AAAA")],
            &[("x-scope-orgid", "shop"), ("authorization", &wrong_key)],
        ];
        for path in registered(&larch, 0).into_iter().filter(|path| !PUBLIC.contains(&path.as_str())) {
            if path.ends_with("/Export") {
                let refused = call_grpc(larch.address(), &path, Some("shop"), b"").expect_err(&path);
                assert_eq!(refused.code(), tonic::Code::Unauthenticated, "{name}");
                continue;
            }
            for headers in strangers {
                let statuses = METHODS.map(|method| larch.request(method, &path, headers, "").status);
                let is_closed =
                    statuses.contains(&401) && statuses.iter().all(|status| [401, 405].contains(status));
                assert!(is_closed, "{name} {path}: {statuses:?}");
            }
            // The process blocks if nobody reads its log.
            let lines = larch.take_lines();
            larch.log.extend(lines);
            all.insert(path);
        }
        let line = larch.log.iter().find(|line| line.contains("serving gRPC")).expect("a gRPC port");
        let address = line.split(' ').find_map(|field| field.strip_prefix("address=")?.parse().ok());
        for method in registered(&larch, 1).into_iter().filter(|method| method != "/") {
            let refused =
                call_grpc(address.expect("an address"), &method, Some("shop"), b"").expect_err(&method);
            assert_eq!(refused.code(), tonic::Code::Unauthenticated, "{name} {method}");
            all.insert(method);
        }
    }
    assert!(all.len() > 60 && all.contains("/logproto.Pusher/Push"), "{all:#?}");
}

/// Each row has a call and the only role that may make it.
const CALLS: [(&str, &str, &str); 22] = [
    ("GET", "/loki/api/v1/labels", "read"),
    ("GET", "/larch/api/v1/usage", "read"),
    ("POST", "/larch/api/v1/sql", "read"),
    ("POST", PUSH, "write"),
    ("POST", "/otlp/v1/logs", "write"),
    ("GET", "/loki/api/v1/rules", "rules"),
    ("DELETE", "/loki/api/v1/rules/a", "rules"),
    ("GET", "/prometheus/api/v1/alerts", "rules"),
    ("GET", "/loki/api/v1/delete", "delete"),
    ("GET", "/metrics", "monitor"),
    ("GET", "/ring", "monitor"),
    ("GET", "/larch/api/v1/cluster", "monitor"),
    ("GET", "/larch/api/v1/tenant", "read"),
    ("GET", "/cluster/usage", "monitor"),
    ("GET", "/cluster/usage/queries", "admin"),
    ("GET", "/larch/api/v1/usage/queries", "read"),
    ("POST", "/ring", "admin"),
    ("POST", "/log_level", "admin"),
    ("GET", "/config", "admin"),
    ("GET", "/flush", "admin"),
    ("GET", "/ingester/shutdown?flush=maybe", "admin"),
    ("POST", KEYS, "admin"),
];

#[test]
fn each_call_needs_its_role() {
    let Guarded { larch, folder: _folder } = Guarded::start("compactor: {retention_enabled: true}", "");
    for role in ["read", "write", "rules", "delete", "monitor", "admin"] {
        let key = create_key(&larch, json!({"tenants": ["*"], "roles": [role]}));
        for (method, path, needed) in CALLS {
            let answer = call(&larch, &key, "shop", method, path, "");
            if role == needed || (role, needed) == ("admin", "monitor") {
                assert!(![401, 403].contains(&answer.status), "{role}: {method} {path}: {answer:?}");
            } else {
                check(&answer, 403, &format!("needs the role {needed}"));
            }
        }
    }

    let roles = ["read", "write", "rules", "delete"];
    let key =
        create_key(&larch, json!({"tenants": ["shop"], "roles": roles, "selectors": [r#"{env="dev"}"#]}));
    for path in
        ["/loki/api/v1/rules", "/prometheus/api/v1/alerts", "/loki/api/v1/delete", "/larch/api/v1/import"]
    {
        check(&call(&larch, &key, "shop", "GET", path, ""), 403, "without selectors");
    }
}

#[test]
fn a_path_prefix_changes_nothing() {
    let folder = tempfile::tempdir().expect("a folder");
    std::fs::write(folder.path().join("access.yaml"), access_file("")).expect("write the access file");
    let settings =
        "{common: {path_prefix: ./data}, server: {http_path_prefix: /logs}, access: {file: access.yaml}}";
    let larch = ServerProcess::start(with_config(binary("larch"), folder.path(), settings));
    larch.get_until("/logs/ready", |answer| answer.status == 200);
    for path in ["/logs", "/logs/metrics", "/logs/loki/api/v1/labels"] {
        assert_eq!(larch.get(path).status, 401, "{path}");
        assert_eq!(call(&larch, ADMIN, "shop", "GET", path, "").status, 200, "{path}");
    }
}

#[test]
fn an_open_port_without_access_gets_a_warning() {
    let folder = tempfile::tempdir().expect("a folder");
    std::fs::write(folder.path().join("access.yaml"), access_file("")).expect("write the access file");
    // No machine has this address, so the start fails after its warnings and opens no port.
    let open = "-server.http-listen-address=203.0.113.1";
    for (flags, warnings) in [(&[open][..], 1), (&[open, "-access.file=access.yaml"], 0)] {
        let output = binary("larch").current_dir(folder.path()).args(flags).output();
        let text = String::from_utf8_lossy(&output.expect("larch runs").stderr).into_owned();
        assert!(text.contains("listen on 203.0.113.1"), "{text}");
        assert_eq!(text.matches("beyond loopback without access.file").count(), warnings, "{text}");
    }
    let larch = start_in(folder.path(), "larch", "", &[]);
    assert!(!larch.log.concat().contains("beyond loopback"));
}
