//! Runs larch against real peers, where they are installed: alerts must reach an Alertmanager, and samples of rules a
//! Prometheus. Larch is killed in between, and the alert must go on as if nothing had happened.

use std::fs;
use std::net::{Ipv4Addr, SocketAddr};
use std::path::{Path, PathBuf};
use std::process::{Child, Command, Stdio};
use std::time::Duration;

use serde_json::{Value, json};

use crate::daemon::{Daemon, free_address, now, query, until};
use crate::dev::{TemporaryFolder, build, free_port, stop};
use crate::failure::{Failure, write};
use crate::http::call;

/// An evaluation takes a second, and a peer some to start.
const PATIENCE: Duration = Duration::from_secs(60);
const STOP_BUDGET: Duration = Duration::from_secs(40);

const RULES: &str = r#"
groups:
  - name: checkout
    interval: 1s
    rules:
      - record: checkout:errors
        expr: sum by (app) (count_over_time({app="checkout"} |= "error" [1h]))
      - alert: CheckoutErrors
        expr: sum by (app) (count_over_time({app="checkout"} |= "error" [1h])) > 2
        for: 2s
"#;

/// A peer that runs until it is dropped.
struct Peer {
    _process: Daemon,
    address: SocketAddr,
}

/// Returns whether everything arrived at the peers that are installed.
pub(crate) fn run(root: &Path) -> Result<bool, Failure> {
    let folder = TemporaryFolder::new()?;
    let arguments = [
        "--config.file=prometheus.yml",
        "--storage.tsdb.path=prometheus",
        "--web.enable-remote-write-receiver",
    ];
    let prometheus = start_peer(&folder.path, &["prometheus"], &arguments)?;
    let arguments =
        ["--config.file=alertmanager.yml", "--storage.path=alertmanager", "--cluster.listen-address="];
    let alertmanager = start_peer(&folder.path, &["prometheus-alertmanager", "alertmanager"], &arguments)?;
    if prometheus.is_none() && alertmanager.is_none() {
        return Ok(true);
    }
    let binary = build(root, true)?;
    let port = free_port()?;
    configure(&folder.path, prometheus.as_ref(), alertmanager.as_ref())?;
    let larch = SocketAddr::from((Ipv4Addr::LOCALHOST, port));
    let mut server = start_larch(&binary, &folder.path, port)?;
    let outcome = check(larch, prometheus.as_ref(), alertmanager.as_ref(), &mut || {
        server.kill().and_then(|()| server.wait()).map_err(|e| Failure::because("kill larch", e))?;
        println!("killed larch");
        server = start_larch(&binary, &folder.path, port)?;
        Ok(())
    });
    stop(&mut server, STOP_BUDGET)?;
    outcome?;
    Ok(true)
}

fn check(
    larch: SocketAddr,
    prometheus: Option<&Peer>,
    alertmanager: Option<&Peer>,
    restart: &mut dyn FnMut() -> Result<(), Failure>,
) -> Result<(), Failure> {
    push(larch)?;
    if let Some(prometheus) = prometheus {
        wait_for("samples of the recording rule in Prometheus", || sample(prometheus, "checkout:errors"))?;
        wait_for("the series ALERTS in Prometheus", || sample(prometheus, "ALERTS"))?;
    }
    let Some(alertmanager) = alertmanager else { return restart() };
    let before = wait_for("the alert in Alertmanager", || alert(alertmanager))?;
    restart()?;
    // The killed process may have sent the alert once more.
    let updated = alert(alertmanager)?.unwrap_or_default()["updatedAt"].clone();
    let after = wait_for("the alert after a restart", || {
        Ok(alert(alertmanager)?.filter(|alert| alert["updatedAt"] != updated))
    })?;
    if after["startsAt"] != before["startsAt"] {
        return Err(Failure::new(format!("the alert started anew: {before} became {after}")));
    }
    println!("ok: the alert kept its start, {}", after["startsAt"]);
    Ok(())
}

/// Starts the first of these programs that is installed. Names them if none is.
fn start_peer(folder: &Path, names: &[&str], arguments: &[&str]) -> Result<Option<Peer>, Failure> {
    let Some(program) = names.iter().find_map(|name| find(name)) else {
        println!("skipped: {} is not installed", names.join(" or "));
        return Ok(None);
    };
    write(&folder.join("prometheus.yml"), "global: {}\n")?;
    write(&folder.join("alertmanager.yml"), "route: {receiver: none}\nreceivers: [{name: none}]\n")?;
    let address = free_address()?;
    let mut command = Command::new(program);
    command.args(arguments).arg(format!("--web.listen-address={address}"));
    let process = Daemon::start(command.current_dir(folder).stdout(Stdio::null()).stderr(Stdio::null()))?;
    until(PATIENCE, || call(address, "GET", "/-/ready", ""))?;
    Ok(Some(Peer { _process: process, address }))
}

pub(crate) fn find(name: &str) -> Option<PathBuf> {
    #[expect(clippy::disallowed_methods, reason = "looks for programs like a shell")]
    let path = std::env::var_os("PATH")?;
    std::env::split_paths(&path).map(|folder| folder.join(name)).find(|path| path.is_file())
}

fn configure(folder: &Path, prometheus: Option<&Peer>, alertmanager: Option<&Peer>) -> Result<(), Failure> {
    let mut ruler = json!({
        "storage": {"type": "local", "local": {"directory": "rules"}},
        "resend_delay": "1s",
        "wal": {"dir": "ruler-wal"},
    });
    if let Some(prometheus) = prometheus {
        let url = format!("http://{}/api/v1/write", prometheus.address);
        ruler["remote_write"] = json!({"enabled": true, "clients": {"main": {"url": url}}});
    }
    if let Some(alertmanager) = alertmanager {
        ruler["alertmanager_url"] = json!(format!("http://{}", alertmanager.address));
    }
    let common = json!({"path_prefix": "./data", "replication_factor": 1});
    let settings = json!({"auth_enabled": false, "common": common, "ruler": ruler});
    // JSON is YAML.
    write(&folder.join("larch.yaml"), &settings.to_string())?;
    fs::create_dir_all(folder.join("rules/fake"))
        .map_err(|e| Failure::because("make a folder for rules", e))?;
    write(&folder.join("rules/fake/checkout.yaml"), RULES)
}

/// Starts a server with the file `larch.yaml` in the folder, and waits until it is ready.
pub(crate) fn start_larch(binary: &Path, folder: &Path, port: u16) -> Result<Child, Failure> {
    let log =
        fs::File::create(folder.join("larch.log")).map_err(|e| Failure::because("make larch.log", e))?;
    let server = Command::new(binary)
        .args(["-config.file=larch.yaml", "-server.http-listen-address=127.0.0.1"])
        .args([format!("-server.http-listen-port={port}"), "-server.grpc-listen-port=0".to_owned()])
        .current_dir(folder)
        .stderr(log)
        .spawn()
        .map_err(|e| Failure::because("start larch", e))?;
    let address = SocketAddr::from((Ipv4Addr::LOCALHOST, port));
    until(PATIENCE, || call(address, "GET", "/ready", ""))?;
    Ok(server)
}

fn push(larch: SocketAddr) -> Result<(), Failure> {
    let time = now().as_nanos();
    let values: Vec<Value> =
        (0..3).map(|line| json!([(time + line).to_string(), format!("error {line}")])).collect();
    let body = json!({"streams": [{"stream": {"app": "checkout"}, "values": values}]}).to_string();
    call(larch, "POST", "/loki/api/v1/push", &body).map(drop)
}

/// Repeats a question until it has an answer.
fn wait_for<T>(name: &str, ask: impl Fn() -> Result<Option<T>, Failure>) -> Result<T, Failure> {
    let missing = || Failure::new(format!("no {name} within {} s", PATIENCE.as_secs()));
    let answer = until(PATIENCE, || ask()?.ok_or_else(missing))?;
    println!("ok: {name}");
    Ok(answer)
}

fn sample(prometheus: &Peer, name: &str) -> Result<Option<Value>, Failure> {
    Ok(query(prometheus.address, "/api/v1/query?", name)?.pop())
}

fn alert(alertmanager: &Peer) -> Result<Option<Value>, Failure> {
    let body = call(alertmanager.address, "GET", "/api/v2/alerts?active=true", "")?;
    let alerts: Vec<Value> =
        serde_json::from_str(&body).map_err(|e| Failure::because("read the alerts", e))?;
    Ok(alerts.into_iter().find(|alert| alert["labels"]["alertname"] == "CheckoutErrors"))
}
