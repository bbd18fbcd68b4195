//! The key that the chart creates for the agents: it appears by itself, may only write, and survives upgrades.

use serde_json::{Value, json};

use super::agent::{agent_field, start_writer};
use super::ensure;
use super::namespace::{Namespace, PATIENCE, TIMEOUT};
use crate::daemon::until;
use crate::failure::Failure;

/// Turns access control on and off.
pub(super) fn run(namespace: &Namespace, shell: &str) -> Result<(), Failure> {
    namespace.create_access_secret()?;
    namespace.upgrade(&["--set=access.secret=access", "--wait-for-jobs"])?;
    let first = read_secret(namespace, "larch-agent-key", "agent-key")?;
    let admin = read_secret(namespace, "access", "admin-key")?;
    let expect_grant = |tenant: &str| {
        let key = read_secret(namespace, "larch-agent-key", "agent-key")?;
        let caller = namespace.larchctl_as(&key, &["whoami", "--output=json"])?;
        let caller: Value =
            serde_json::from_str(&caller).map_err(|error| Failure::because("read whoami", error))?;
        let grants = &caller["grants"];
        let is_right = grants.as_array().is_some_and(|all| all.len() == 1)
            && grants[0]["roles"] == json!(["write"])
            && grants[0]["tenants"] == json!([tenant]);
        ensure(is_right, &format!("the agents' key has the grants {grants}"))
    };
    expect_grant("fake")?;

    let written = start_writer(namespace, "keyed", &agent_field(namespace, "spec.nodeName")?, shell)?;
    let count = |query: &str| {
        let lines = namespace
            .larchctl_as(&admin, &["query", query, "--tenant=fake", "--limit=1000", "--output=json"])?;
        Ok::<_, Failure>(lines.lines().count())
    };
    until(PATIENCE, || {
        ensure(count(r#"{pod="keyed"}"#)? == written.len(), "the lines of a pod do not arrive")
    })?;
    until(PATIENCE, || {
        ensure(
            count(r#"{job="kubernetes-events"} |= "name=keyed""#)? > 0,
            "the events of a pod do not arrive",
        )
    })?;
    namespace.kubectl(&["delete", "pod", "keyed", TIMEOUT])?;

    namespace.upgrade(&["--set=agent.labels.site=a", "--wait-for-jobs"])?;
    ensure(read_secret(namespace, "larch-agent-key", "agent-key")? == first, "an upgrade replaces the key")?;
    namespace.upgrade(&["--set=agent.tenant=nodes", "--wait-for-jobs"])?;
    expect_grant("nodes")?;
    until(PATIENCE, || {
        ensure(namespace.larchctl_as(&first, &["whoami"]).is_err(), "the old key stays valid")
    })?;

    // Without a tenant in the values, the key decides: first that in the chart's Secret, and then that in the user's.
    namespace.upgrade(&["--set=agent.tenant=", "--wait-for-jobs"])?;
    expect_grant("nodes")?;
    let own =
        namespace.larchctl_as(&admin, &["key", "create", "--name=own", "--role=write", "--tenant=shop"])?;
    let set_entry = |secret: &str, patch: Value| {
        namespace.kubectl(&["patch", "secret", secret, "--patch", &patch.to_string()])
    };
    set_entry("access", json!({"stringData": {"agent-key": own}}))?;
    set_entry("larch-agent-key", json!({"data": null}))?;
    namespace.upgrade(&["--set=agent.labels.site=null", "--wait-for-jobs"])?;
    expect_grant("shop")?;

    namespace.upgrade(&["--set=access.enforce=false"])?;
    namespace.upgrade(&["--set=access.secret=,access.enforce=true"])?;
    namespace.kubectl(&["delete", "secret", "access"])?;
    println!(
        "ok: agent-key: lines and events arrive with a key that may only write, and an upgrade keeps it and its tenant"
    );
    Ok(())
}

fn read_secret(namespace: &Namespace, secret: &str, entry: &str) -> Result<String, Failure> {
    let output = format!(r#"--output=go-template={{{{index .data "{entry}" | base64decode}}}}"#);
    namespace.kubectl(&["get", "secret", secret, &output])
}
