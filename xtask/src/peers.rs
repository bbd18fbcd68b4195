//! Runs larch against real peers, where they are installed: alerts must reach an Alertmanager, and samples of rules a
//! Prometheus. Larch is killed in between, and the alert must go on as if nothing had happened.

use std::fs;
use std::net::{Ipv4Addr, SocketAddr};
use std::path::{Path, PathBuf};
use std::process::{Child, Command, Stdio};
use std::thread::sleep;
use std::time::{Duration, Instant, SystemTime, UNIX_EPOCH};

use serde_json::{Value, json};

use crate::dev::{TemporaryFolder, build, free_port, stop};
use crate::failure::Failure;
use crate::http::call;

/// An evaluation takes a second, and a peer some to start.
const PATIENCE: Duration = Duration::from_secs(60);
const PAUSE: Duration = Duration::from_millis(200);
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
    process: Child,
    address: SocketAddr,
}

impl Drop for Peer {
    fn drop(&mut self) {
        // It may have ended by itself.
        drop(self.process.kill());
        drop(self.process.wait());
    }
}

/// Returns whether everything arrived at the peers that are installed.
pub(crate) fn run(root: &Path) -> Result<bool, Failure> {
    let folder = TemporaryFolder::new()?;
    let prometheus = start_peer(&folder.path, &["prometheus"], |port| {
        vec![
            "--config.file=prometheus.yml".to_owned(),
            "--storage.tsdb.path=prometheus".to_owned(),
            "--web.enable-remote-write-receiver".to_owned(),
            format!("--web.listen-address=127.0.0.1:{port}"),
        ]
    })?;
    let alertmanager = start_peer(&folder.path, &["prometheus-alertmanager", "alertmanager"], |port| {
        vec![
            "--config.file=alertmanager.yml".to_owned(),
            "--storage.path=alertmanager".to_owned(),
            "--cluster.listen-address=".to_owned(),
            format!("--web.listen-address=127.0.0.1:{port}"),
        ]
    })?;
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
fn start_peer(
    folder: &Path,
    names: &[&str],
    arguments: impl Fn(u16) -> Vec<String>,
) -> Result<Option<Peer>, Failure> {
    let Some(program) = names.iter().find_map(|name| find(name)) else {
        println!("skipped: {} is not installed", names.join(" or "));
        return Ok(None);
    };
    let write = |name: &str, text: &str| {
        fs::write(folder.join(name), text).map_err(|e| Failure::because(format!("write {name}"), e))
    };
    write("prometheus.yml", "global: {}\n")?;
    write("alertmanager.yml", "route: {receiver: none}\nreceivers: [{name: none}]\n")?;
    let port = free_port()?;
    let mut command = Command::new(&program);
    command.args(arguments(port)).current_dir(folder).stdout(Stdio::null()).stderr(Stdio::null());
    let process = command.spawn().map_err(|e| Failure::because(format!("start {}", program.display()), e))?;
    let peer = Peer { process, address: SocketAddr::from((Ipv4Addr::LOCALHOST, port)) };
    wait_for(names[0], || Ok(call(peer.address, "GET", "/-/ready", "").ok()))?;
    Ok(Some(peer))
}

fn find(name: &str) -> Option<PathBuf> {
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
    let write = |name: &str, text: &str| {
        fs::write(folder.join(name), text).map_err(|e| Failure::because(format!("write {name}"), e))
    };
    // JSON is YAML.
    write("larch.yaml", &settings.to_string())?;
    fs::create_dir_all(folder.join("rules/fake"))
        .map_err(|e| Failure::because("make a folder for rules", e))?;
    write("rules/fake/checkout.yaml", RULES)
}

/// Starts a server with the file `larch.yaml` in the folder, and waits until it is ready.
fn start_larch(binary: &Path, folder: &Path, port: u16) -> Result<Child, Failure> {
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
    wait_for("larch", || Ok(call(address, "GET", "/ready", "").ok()))?;
    Ok(server)
}

#[expect(clippy::disallowed_methods, reason = "a tool, not a part of the server")]
fn push(larch: SocketAddr) -> Result<(), Failure> {
    let now =
        SystemTime::now().duration_since(UNIX_EPOCH).map_err(|e| Failure::because("read the clock", e))?;
    let values: Vec<Value> =
        (0..3).map(|line| json!([(now.as_nanos() + line).to_string(), format!("error {line}")])).collect();
    let body = json!({"streams": [{"stream": {"app": "checkout"}, "values": values}]}).to_string();
    call(larch, "POST", "/loki/api/v1/push", &body).map(drop)
}

/// Repeats a question until it has an answer.
#[expect(clippy::disallowed_methods, reason = "waits for other processes, in a tool")]
fn wait_for<T>(name: &str, ask: impl Fn() -> Result<Option<T>, Failure>) -> Result<T, Failure> {
    let start = Instant::now();
    while start.elapsed() < PATIENCE {
        if let Some(answer) = ask()? {
            println!("ok: {name}");
            return Ok(answer);
        }
        sleep(PAUSE);
    }
    Err(Failure::new(format!("no {name} within {} s", PATIENCE.as_secs())))
}

fn sample(prometheus: &Peer, name: &str) -> Result<Option<Value>, Failure> {
    let answer = get(prometheus, &format!("/api/v1/query?query={name}"))?;
    Ok(answer["data"]["result"].get(0).cloned())
}

fn alert(alertmanager: &Peer) -> Result<Option<Value>, Failure> {
    let alerts = get(alertmanager, "/api/v2/alerts?active=true")?;
    let is_ours = |alert: &&Value| alert["labels"]["alertname"] == "CheckoutErrors";
    Ok(alerts.as_array().and_then(|alerts| alerts.iter().find(is_ours)).cloned())
}

fn get(peer: &Peer, path: &str) -> Result<Value, Failure> {
    let body = call(peer.address, "GET", path, "")?;
    serde_json::from_str(&body).map_err(|e| Failure::because(format!("read the answer to {path}"), e))
}
