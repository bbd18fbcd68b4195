//! The agent in a real cluster: pods that live for a second, while the agent is killed again and again, or Larch is down.

use serde_json::json;

use super::client::Client;
use super::ensure;
use super::namespace::{Namespace, PATIENCE, TIMEOUT};
use crate::daemon::until;
use crate::failure::Failure;

const AGENTS: &str = "--selector=app.kubernetes.io/name=larch-agent";
const WRITERS: &str = "--selector=app=writer";

/// The agent is killed in every second round. Kubernetes waits longer after each crash.
const ROUNDS: usize = 5;
const PODS: usize = 4;

/// Each pod writes this many numbered lines, and then as many equal ones. All pods together stay below a query's limit.
const LINES: usize = 100;

/// Runs a test while the release has the agent. It sends its last lines when it stops, which is before this returns.
pub(super) fn with_agent(
    namespace: &Namespace,
    test: impl FnOnce() -> Result<(), Failure>,
) -> Result<(), Failure> {
    namespace.enforce("privileged")?;
    // The first process of a container ignores signals from inside it.
    namespace.upgrade(&["--set=agent.enabled=true,agent.pod.shareProcessNamespace=true"])?;
    test()?;
    namespace.upgrade(&["--set=agent.enabled=false"])?;
    until(PATIENCE, || {
        ensure(
            namespace.kubectl(&["get", "pods", AGENTS, "--output=name"])?.is_empty(),
            "the agent does not stop",
        )
    })?;
    namespace.enforce("restricted")
}

/// `shell` is an image with `sh`, `seq` and `killall`.
pub(super) fn run(namespace: &Namespace, client: &Client, shell: &str) -> Result<(), Failure> {
    let mut written = Vec::new();
    let expect_each_line_once = |written: &[String]| {
        let mut found =
            client.lines(&format!(r#"{{namespace="{}", service_name="writer"}}"#, namespace.name))?;
        found.sort();
        ensure(
            found == written,
            &format!("a query returns {} lines that differ from the {} written", found.len(), written.len()),
        )
    };
    with_agent(namespace, || {
        check_labels(namespace, client)?;
        written = write_during_kills(namespace, shell)?;
        written.extend(write_during_outage(namespace, shell)?);
        written.sort();
        until(PATIENCE, || expect_each_line_once(&written))
    })?;
    expect_each_line_once(&written)?;
    println!("ok: agent: each of {} lines once", written.len());
    Ok(())
}

/// A field of the first agent's pod, such as `spec.nodeName`.
pub(super) fn agent_field(namespace: &Namespace, field: &str) -> Result<String, Failure> {
    namespace.kubectl(&["get", "pods", AGENTS, &format!("--output=jsonpath={{.items[0].{field}}}")])
}

/// Finds the server's own lines by the labels of Promtail's chart, and then by the lean ones.
fn check_labels(namespace: &Namespace, client: &Client) -> Result<(), Failure> {
    let name = &namespace.name;
    let expect_lines = |query: String| {
        until(PATIENCE, || ensure(!client.lines(&query)?.is_empty(), &format!("{query} finds nothing")))
    };
    let node =
        namespace.kubectl(&["get", "pod", "larch-ingester-0", "--output=jsonpath={.spec.nodeName}"])?;
    expect_lines(format!(
        r#"{{namespace="{name}", pod="larch-ingester-0", container="all", app="larch", job="{name}/larch", node_name="{node}"}}"#
    ))?;
    namespace.upgrade(&["--set=agent.leanLabels=true"])?;
    expect_lines(format!(
        r#"{{namespace="{name}", service_name="larch-agent", pod=""}} | pod=~"larch-agent-.+""#
    ))?;
    namespace.upgrade(&["--set=agent.leanLabels=false"])?;
    namespace.kubectl(&["rollout", "status", "daemonset/larch-agent", TIMEOUT])?;
    println!("ok: agent: the usual labels, and the lean ones");
    Ok(())
}

/// Returns the lines of all pods.
fn write_during_kills(namespace: &Namespace, shell: &str) -> Result<Vec<String>, Failure> {
    let agent = agent_field(namespace, "metadata.name")?;
    let node = agent_field(namespace, "spec.nodeName")?;
    let mut written = Vec::new();
    let mut kills = 0;
    for round in 0..ROUNDS {
        for number in 0..PODS {
            written.extend(start_writer(namespace, &format!("writer-{round}-{number}"), &node, shell)?);
        }
        if round % 2 == 1 {
            let image = format!("--image={shell}");
            namespace.kubectl(&[
                "debug",
                &agent,
                &image,
                "--profile=general",
                "--",
                "killall",
                "-9",
                "larch-agent",
            ])?;
            kills += 1;
        }
        namespace.kubectl(&["wait", "pods", WRITERS, "--for=jsonpath={.status.phase}=Succeeded", TIMEOUT])?;
        // Kubernetes deletes the files with their pod, and no agent can read them if it is down until then.
        until(PATIENCE, || {
            let status = "--output=jsonpath={.status.containerStatuses[0].restartCount} {.status.containerStatuses[0].ready}";
            let status = namespace.kubectl(&["get", "pod", &agent, status])?;
            ensure(
                status == format!("{kills} true"),
                &format!("after {kills} kills, the agent's restarts and readiness are {status}"),
            )
        })?;
        namespace.kubectl(&["delete", "pods", WRITERS, TIMEOUT])?;
    }
    println!("ok: agent: {} pods, {kills} kills", ROUNDS * PODS);
    Ok(written)
}

/// A pod writes and is deleted while Larch is down, and then the agent is replaced, as in an upgrade. Returns the lines.
fn write_during_outage(namespace: &Namespace, shell: &str) -> Result<Vec<String>, Failure> {
    let node = agent_field(namespace, "spec.nodeName")?;
    namespace.kubectl(&["scale", "statefulset", "larch-ingester", "--replicas=0"])?;
    namespace.kubectl(&["wait", "--for=delete", "pod/larch-ingester-0", TIMEOUT])?;
    let written = start_writer(namespace, "orphan", &node, shell)?;
    namespace.kubectl(&["wait", "pods", WRITERS, "--for=jsonpath={.status.phase}=Succeeded", TIMEOUT])?;
    namespace.kubectl(&["delete", "pods", WRITERS, TIMEOUT])?;
    // The kubelet removes the files some time after the pod.
    let script = format!("while ls /pods/{}_orphan_*/*/*.log; do sleep 1; done", namespace.name);
    let container = json!({
        "name": "main",
        "image": shell,
        "command": ["sh", "-c", script],
        "volumeMounts": [{"name": "pods", "mountPath": "/pods", "readOnly": true}],
    });
    let volume = json!({"name": "pods", "hostPath": {"path": "/var/log/pods"}});
    let spec = json!({"spec": {"nodeName": node, "containers": [container], "volumes": [volume]}});
    let image = format!("--image={shell}");
    namespace.kubectl(&["run", "witness", &image, &format!("--overrides={spec}"), "--restart=Never"])?;
    namespace.kubectl(&["wait", "pod/witness", "--for=jsonpath={.status.phase}=Succeeded", TIMEOUT])?;
    namespace.kubectl(&["delete", "pod", "witness", &agent_field(namespace, "metadata.name")?, TIMEOUT])?;
    namespace.kubectl(&["scale", "statefulset", "larch-ingester", "--replicas=1"])?;
    namespace.await_rollout()?;
    println!("ok: agent: replaced during an outage, after a pod's files were deleted");
    Ok(written)
}

/// Returns the lines that the pod will write.
pub(super) fn start_writer(
    namespace: &Namespace,
    pod: &str,
    node: &str,
    shell: &str,
) -> Result<Vec<String>, Failure> {
    let script = format!(
        "for n in $(seq {LINES}); do echo {pod} $n; done; sleep 1; for n in $(seq {LINES}); do echo {pod} again; done"
    );
    let image = format!("--image={shell}");
    let place = format!("--overrides={}", json!({"spec": {"nodeName": node}}));
    namespace.kubectl(&[
        "run",
        pod,
        &image,
        &place,
        "--labels=app=writer",
        "--restart=Never",
        "--command",
        "--",
        "sh",
        "-c",
        &script,
    ])?;
    let numbered = (1..=LINES).map(|number| format!("{pod} {number}"));
    Ok(numbered.chain(vec![format!("{pod} again"); LINES]).collect())
}
