//! The collector of events in a real cluster: a failed pull, an OOM kill and an eviction arrive, once also after a restart.

use std::collections::BTreeSet;

use serde_json::json;

use super::client::Client;
use super::ensure;
use super::namespace::{Namespace, PATIENCE, TIMEOUT};
use crate::daemon::until;
use crate::failure::Failure;

const COLLECTOR: &str = "--selector=app.kubernetes.io/name=larch-events";

/// `shell` is an image with `sh`, `dd` and `sleep`.
pub(super) fn run(namespace: &Namespace, client: &Client, shell: &str) -> Result<(), Failure> {
    let find = |filter: &str| {
        client.lines(&format!(
            r#"{{job="kubernetes-events", namespace="{}"}} | logfmt | {filter}"#,
            namespace.name
        ))
    };
    let expect = |filter: &str| {
        until(PATIENCE, || ensure(!find(filter)?.is_empty(), &format!("no event has {filter}")))
    };
    start_pod(namespace, "victim-pull", "localhost/missing:1", "true")?;
    start_pod(namespace, "victim-memory", shell, "exec dd if=/dev/zero of=/dev/null bs=200M")?;
    start_pod(namespace, "victim-disk", shell, "dd if=/dev/zero of=/scratch/file bs=1M count=5; sleep 600")?;
    expect(r#"name="victim-pull", reason="Failed", level="warn", count=1"#)?;
    expect(r#"name="victim-pull", reason="Failed", count>1"#)?;
    expect(r#"name="victim-memory", reason="OOMKilled""#)?;
    expect(r#"name="victim-disk", reason="Evicted""#)?;

    // The new pod has no state, and lists all events again. It sends them before those that follow its start.
    namespace.kubectl(&["delete", "pods", COLLECTOR, TIMEOUT])?;
    namespace.kubectl(&["rollout", "status", "deployment/larch-events", TIMEOUT])?;
    start_pod(namespace, "latecomer", shell, "exec dd if=/dev/zero of=/dev/null bs=200M")?;
    expect(r#"name="latecomer", reason="OOMKilled""#)?;
    let lines = find(r#"name=~"victim-.*""#)?;
    let different = BTreeSet::from_iter(&lines).len();
    ensure(
        different == lines.len(),
        &format!("{} events have only {different} texts: {lines:#?}", lines.len()),
    )?;
    namespace.kubectl(&["delete", "pods", "--selector=app=victim", "--grace-period=1", TIMEOUT])?;
    println!(
        "ok: events: a failed pull, an OOM kill and an eviction; each of {different} lines once after a restart"
    );
    Ok(())
}

/// The pod gets 32 MiB of memory, and 1 MiB in `/scratch`.
fn start_pod(namespace: &Namespace, name: &str, image: &str, script: &str) -> Result<(), Failure> {
    let container = json!({
        "name": "main",
        "image": image,
        "command": ["sh", "-c", script],
        "resources": {"limits": {"memory": "32Mi"}},
        "volumeMounts": [{"name": "scratch", "mountPath": "/scratch"}],
    });
    let volume = json!({"name": "scratch", "emptyDir": {"sizeLimit": "1Mi"}});
    let spec = format!("--overrides={}", json!({"spec": {"containers": [container], "volumes": [volume]}}));
    let image = format!("--image={image}");
    namespace.kubectl(&["run", name, &image, &spec, "--labels=app=victim", "--restart=Never"]).map(drop)
}
