//! The commands of `larchctl` with access control.

use std::io::Write;
use std::net::SocketAddr;
use std::os::unix::fs::PermissionsExt;
use std::path::Path;
use std::process::Stdio;

use larch_testkit::process::ServerProcess;
use larch_tests::{Receiver, binary, node};
use serde_json::{Value, json};

use super::{ADMIN, Guarded, create_key, id_of, query, start_cluster, start_in};

/// A user of `larchctl`, with `LARCH_TENANT=shop`.
struct User<'a> {
    address: SocketAddr,
    folder: &'a Path,
    key: &'a str,
}

#[derive(Debug)]
struct Outcome {
    code: Option<i32>,
    stdout: String,
    stderr: String,
}

impl<'a> User<'a> {
    fn new(larch: &ServerProcess, folder: &'a Path, key: &'a str) -> Self {
        Self { address: larch.address(), folder, key }
    }

    /// A user for commands that need no server.
    fn offline(folder: &'a Path) -> Self {
        Self { address: ([127, 0, 0, 1], 1).into(), folder, key: "" }
    }

    /// Spaces separate the arguments.
    fn run(&self, arguments: &str) -> Outcome {
        self.run_with_input(arguments, "")
    }

    fn run_with_input(&self, arguments: &str, input: &str) -> Outcome {
        let mut command = binary("larchctl");
        command.current_dir(self.folder).args(arguments.split(' ')).env_clear();
        command.env("LARCH_ADDR", self.address.to_string()).env("LARCH_TOKEN", self.key);
        command.env("LARCH_TENANT", "shop").env("LARCH_PROFILES_FILE", "profiles.toml").env("TZ", "UTC");
        let command = command.stdin(Stdio::piped()).stdout(Stdio::piped()).stderr(Stdio::piped());
        let mut child = command.spawn().expect("larchctl starts");
        // The command may end without reading it.
        drop(child.stdin.take().expect("its stdin").write_all(input.as_bytes()));
        let output = child.wait_with_output().expect("larchctl ends");
        let [stdout, stderr] =
            [output.stdout, output.stderr].map(|bytes| String::from_utf8(bytes).expect("UTF-8"));
        Outcome { code: output.status.code(), stdout, stderr }
    }

    fn listed(&self, key: &str) -> Value {
        let list = self.run("key list -o json").ok();
        let mut keys = list.lines().map(|line| serde_json::from_str::<Value>(line).expect("JSON"));
        keys.find(|listed| listed["id"] == id_of(key)).expect("the key is listed")
    }
}

impl Outcome {
    /// Stdout of a command that must have succeeded, without its last line feed.
    #[track_caller]
    fn ok(self) -> String {
        assert_eq!(self.code, Some(0), "{self:?}");
        self.stdout.trim_end().to_owned()
    }

    #[track_caller]
    fn fails(self, code: i32, text: &str) {
        assert!(self.code == Some(code) && self.stdout.is_empty() && self.stderr.contains(text), "{self:?}");
    }
}

#[test]
fn the_first_five_minutes() {
    let folder = tempfile::tempdir().expect("a folder");
    let folder = folder.path();
    let offline = User::offline(folder);
    let admin_key = offline.run("access init access.yaml").ok();
    let file = folder.join("access.yaml");
    assert_eq!(file.metadata().expect("the file").permissions().mode() & 0o777, 0o600);
    offline.run("access init access.yaml").fails(2, "the file exists");
    assert_eq!(offline.run("access check access.yaml").ok(), "access.yaml is valid");

    let larch = start_in(folder, "larch", "", &["-access.file=access.yaml"]);
    let admin = User::new(&larch, folder, &admin_key);
    let key = admin.run(r#"key create --tenant shop --role read,write --selector {env="dev"}"#).ok();
    let developer = User::new(&larch, folder, &key);
    let id = id_of(&key);
    let grant = r#"read,write on shop if {env="dev"}"#;
    assert_eq!(
        developer.run("whoami").ok(),
        format!("name           {id}\ncredential     key {id}\ngrant          {grant}")
    );
    developer.run_with_input("push -l env=dev", "for all").ok();
    admin.run_with_input("push -l env=prod", "hidden").ok();
    assert_eq!(developer.run(r#"query {env=~".+"} -o raw"#).ok(), "for all");
    developer.run("key list").fails(4, "needs the role admin\n`larchctl whoami` shows");
    User::new(&larch, folder, "").run("labels").fails(4, "Set LARCH_TOKEN to a key");

    let list = admin.run("key list").ok();
    assert!(list.starts_with("ID  ") && list.ends_with(&format!("valid  never    {grant}")), "{list}");
    admin.run(&format!("key revoke {id}")).ok();
    developer.run("whoami").fails(4, "401");
    assert_eq!(admin.listed(&key)["state"], "revoked");
    admin.run("key revoke 0000000000000001").fails(1, "there is no key");
    admin.run(&format!("key revoke {admin_key}")).fails(1, "remove it there");
}

#[test]
fn only_flags_decide_the_grant_of_a_key() {
    let server = Guarded::start("", "");
    let admin = User::new(&server.larch, server.folder.path(), ADMIN);
    let flags =
        r#"--tenant a --tenant b --role read --selector {a="1",b="2"} --selector {c="3"} --name agent"#;
    let key = admin.run(&format!("key create {flags} --expires 2100-01-31 --daily-scanned-bytes 10GB")).ok();
    let listed = admin.listed(&key);
    let grant =
        json!({"tenants": ["a", "b"], "roles": ["read"], "selectors": [r#"{a="1",b="2"}"#, r#"{c="3"}"#]});
    assert_eq!((&listed["grants"], &listed["name"]), (&json!([grant]), &json!("agent")));
    assert_eq!(listed["daily_scanned_bytes"], 10_u64 << 30);
    assert!(
        listed["expires"].as_str().is_some_and(|time| time.starts_with("2100-01-31T00:00:00")),
        "{listed}"
    );

    let listed = admin.listed(&admin.run("key create --role monitor --expires 30d").ok());
    assert!(listed["grants"][0]["tenants"] == json!([]) && listed["expires"].is_string(), "{listed}");
    for (flags, text) in [
        ("--role read", "needs --tenant"),
        ("--role read --org-id shop", "needs --tenant"),
        ("--tenant shop", "--role"),
        ("--tenant shop --role read,admin", "covers the whole cluster"),
        ("--tenant shop --role read --selector env", "selector"),
        ("--tenant shop --role read --expires 2020-01-01", "in the past"),
    ] {
        admin.run(&format!("key create {flags}")).fails(2, text);
    }
}

#[test]
fn a_creation_is_not_repeated_and_a_revocation_sends_no_secret() {
    let folder = tempfile::tempdir().expect("a folder");
    let receiver = Receiver::start();
    let user = User { address: receiver.address(), folder: folder.path(), key: "token" };
    user.run(&format!("key revoke {ADMIN}")).ok();
    let damaged = user.run("key revoke larch_ad_secret");
    assert!(damaged.code == Some(2) && !damaged.stderr.contains("secret"), "{damaged:?}");
    receiver.set_status(503);
    user.run("key create --role monitor --retries 3").fails(3, "The key may exist anyway");

    let requests = receiver.requests();
    let lines = Vec::from_iter(requests.iter().filter_map(|request| request.head.split(" HTTP").next()));
    assert_eq!(lines, ["DELETE /larch/api/v1/keys/00000000000000ad", "POST /larch/api/v1/keys"]);
}

#[test]
fn a_hashed_password_signs_in() {
    let folder = tempfile::tempdir().expect("a folder");
    let offline = User::offline(folder.path());
    offline.run("access hash").fails(2, "a password is one line");
    let hash = offline.run_with_input("access hash", "two words\n").ok();
    let server = Guarded::start(
        "",
        &format!("users: [{{name: ann, password_hash: '{hash}', grants: [{{roles: [monitor]}}]}}]"),
    );
    std::fs::write(folder.path().join("word"), "two words\n").expect("a file");
    let answer =
        User::new(&server.larch, folder.path(), "").run("whoami --username ann --password-file word -o json");
    assert_eq!(serde_json::from_str::<Value>(&answer.ok()).expect("JSON")["name"], "ann");

    std::fs::write(folder.path().join("bad.yaml"), "secret: short").expect("a file");
    let outcome = offline.run("access check bad.yaml");
    assert!(outcome.code == Some(1) && outcome.stdout.starts_with("bad.yaml: secret"), "{outcome:?}");
}

#[test]
fn a_used_up_budget_ends_a_patient_command() {
    let server = Guarded::start("", "");
    let admin = User::new(&server.larch, server.folder.path(), ADMIN);
    admin.run_with_input("push -l app=a", "a line that is longer than the budget").ok();
    let key = admin.run("key create --tenant shop --role read --daily-scanned-bytes 1").ok();
    let agent = User::new(&server.larch, server.folder.path(), &key);
    // This query may finish, or stop at the budget.
    agent.run(r#"query {app="a"}|~"l.ne""#);
    agent.run(r#"query {app="a"} --retries 10"#).fails(4, "daily budget");
    // This header ends the retries.
    let answer = query(&server.larch, &key, "", r#"{app="a"}"#);
    assert!(answer.status == 429 && answer.header("retry-after").is_some(), "{answer:?}");
}

#[test]
fn commands_of_operators_send_their_key_to_every_member() {
    let nodes = [node("set-0", "larch", "a"), node("set-1", "larch", "a")];
    let cluster = start_cluster(&nodes, "limits_config: {import_rate_mb: 50}", "");
    let larch = cluster.node("set-1");
    let folder = cluster.folder();
    let key = create_key(larch, json!({"roles": ["monitor"]}));
    let [admin, monitor, stranger] = [ADMIN, &key, ""].map(|key| User::new(larch, folder, key));
    assert!(monitor.run("ring status").ok().contains("set-0"));
    stranger.run("ring status --wait").fails(4, "no credential");
    monitor.run("check").fails(4, "needs the role write");
    admin.run("check --old").ok();
    monitor.run("prepare-scale set 1").fails(4, "needs the role admin");

    let profile = format!("[old]\naddr = '{}'\ntenant = 'shop'\ntoken = '{ADMIN}'", larch.address());
    std::fs::write(folder.join("profiles.toml"), profile).expect("a file");
    admin.run("import loki --source-profile old --tenant copy --since 1h --yes").ok();
    assert!(admin.run(r#"query {job="larchctl-check"} --tenant copy"#).ok().contains("pushed by larchctl"));

    assert!(admin.run("prepare-scale set 1").ok().ends_with("set-1"));
}
