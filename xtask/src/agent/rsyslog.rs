//! rsyslog forwards the same messages over TCP and UDP, with both framings and both formats.

use std::os::unix::net::UnixDatagram;
use std::process::Command;

use serde_json::{Value, json};

use super::stage::{PATIENCE, Row, Stage, installed};
use crate::daemon::{Daemon, until};
use crate::dev::free_port;
use crate::failure::{Failure, write};

/// Few enough for the kernel's buffer for datagrams.
const MESSAGES: usize = 100;

/// The name of the job, the protocol, the framing and the format.
const ROUTES: [[&str; 4]; 5] = [
    ["tcp-3164", "tcp", "traditional", "RSYSLOG_TraditionalForwardFormat"],
    ["tcp-5424", "tcp", "traditional", "RSYSLOG_SyslogProtocol23Format"],
    ["counted-5424", "tcp", "octet-counted", "RSYSLOG_SyslogProtocol23Format"],
    ["udp-3164", "udp", "traditional", "RSYSLOG_ForwardFormat"],
    ["udp-5424", "udp", "traditional", "RSYSLOG_SyslogProtocol23Format"],
];

pub(super) fn check(stage: &Stage) -> Result<(), Failure> {
    let Some(program) = installed("rsyslogd") else { return Ok(()) };
    let socket = stage.folder.join("log.sock");
    let mut settings = format!("module(load=\"imuxsock\" SysSock.Name=\"{}\")\n", socket.display());
    let mut jobs = Vec::new();
    for [name, protocol, framing, template] in ROUTES {
        let port = free_port()?;
        let target = format!(r#"type="omfwd" target="127.0.0.1" port="{port}" protocol="{protocol}""#);
        settings += &format!("local3.* action({target} TCP_Framing=\"{framing}\" template=\"{template}\")\n");
        jobs.push(job(name, protocol, port));
    }
    write(&stage.folder.join("rsyslog.conf"), &settings)?;
    let _agent = stage.start_agent(&jobs.into(), &[])?;
    let mut command = Command::new(program);
    let _rsyslog =
        Daemon::start(command.args(["-n", "-iNONE", "-f"]).arg(stage.folder.join("rsyslog.conf")))?;
    let sender = UnixDatagram::unbound().map_err(|e| Failure::because("open a socket", e))?;
    until(PATIENCE, || sender.connect(&socket).map_err(|e| Failure::because("connect to rsyslog", e)))?;
    let mut wanted = Vec::new();
    for number in 0..MESSAGES {
        // Each message is sent twice.
        let text = format!("[row=\"7\"] message {} für alle", number / 2);
        sender.send(format!("<156>pump[88]: {text}").as_bytes()).map_err(|e| Failure::because("log", e))?;
        wanted.push(format!("local3 warning pump 88 {text}"));
    }
    for [name, ..] in ROUTES {
        stage.expect(&format!("{{job=\"{name}\"}}"), &wanted, show)?;
    }
    println!("ok: {MESSAGES} messages of rsyslog arrived on each of {} routes", ROUTES.len());
    Ok(())
}

fn job(name: &str, protocol: &str, port: u16) -> Value {
    let address = format!("127.0.0.1:{port}");
    json!({
        "job_name": name,
        "syslog": {"listen_address": address, "listen_protocol": protocol, "use_incoming_timestamp": true, "labels": {"job": name}},
        "relabel_configs": [{"action": "labelmap", "regex": "__syslog_message_(.+)"}],
    })
}

fn show(row: Row) -> String {
    let labels =
        ["facility", "severity", "app_name", "proc_id"].map(|name| row.labels[name].as_str().unwrap_or("-"));
    format!("{} {}", labels.join(" "), row.text)
}
