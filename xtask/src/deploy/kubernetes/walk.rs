//! The life of one installation, from the chart's defaults to a cluster and back.

use std::ops::Range;

use serde_json::Value;

use super::client::{Client, Failures};
use super::namespace::{Namespace, PATIENCE, TIMEOUT};
use super::{DEV_VALUES, S3_VALUES, ensure};
use crate::daemon::until;
use crate::failure::Failure;

struct Step {
    name: &'static str,
    /// Arguments of helm that stay in force. A walk that begins later installs with them.
    values: &'static [&'static str],
    run: fn(&mut Walk<'_>, &Step) -> Result<(), Failure>,
}

struct Walk<'a> {
    namespace: &'a Namespace,
    client: Client,
    /// An image with a shell.
    shell: &'a str,
    /// Arguments of helm that install the present state.
    values: Vec<&'a str>,
}

const TLS_VALUES: &str = "--set=tls.secret=tls";

const STEPS: [Step; 17] = [
    Step { name: "defaults", values: &[], run: defaults },
    Step { name: "agent", values: &[], run: agent },
    Step { name: "events", values: &[], run: events },
    Step { name: "agent-key", values: &[], run: agent_key },
    Step { name: "bucket", values: &[S3_VALUES], run: bucket },
    Step { name: "replicas", values: &["--set=replicas=3"], run: upgrade_with_a_pause },
    // The overlay has the mode, and small pods. The disks keep the default size, in another unit.
    Step { name: "cluster", values: &[DEV_VALUES, "--set=disk.size=20480Mi"], run: upgrade },
    Step { name: "restarts", values: &["--set=config.server.log_level=info"], run: restarts },
    // Only an upgrade may keep the `replicas` of the other mode.
    Step { name: "more", values: &["--set=roles.ingester.replicas=5,replicas=1"], run: upgrade },
    Step { name: "fewer", values: &["--set=roles.ingester.replicas=3"], run: upgrade },
    Step { name: "mistakes", values: &[], run: mistakes },
    Step { name: "lost-disk", values: &[], run: lost_disk },
    Step { name: "tls", values: &[TLS_VALUES], run: tls },
    Step { name: "access", values: &[], run: access },
    Step { name: "old-disks", values: &[], run: old_disks },
    Step { name: "new-disks", values: &[], run: new_disks },
    Step { name: "single", values: &["--set=mode=single,replicas=1,replicationFactor=1"], run: single },
];

/// Values that an upgrade of the cluster must refuse, and a part of the reason.
const MISTAKES: [(&str, &str); 13] = [
    ("--set=config.limits_config.ingestion_rate=5", "ingestion_rate"),
    ("--set=overrides.fake.retention_period=30days", "30days"),
    ("--set=roles.ingester.replicas=2", "replicationFactor 3"),
    ("--set=mode=single,replicas=1", "keep 3 copies"),
    ("--set=storage.s3.bucket=other", "nothing moves them"),
    ("--set=fullnameOverride=other", "strand its disks"),
    ("--set=storage.s3.endpoint=http://other:9000", "change the endpoint"),
    ("--set=disk.size=10240Mi", "cannot shrink"),
    ("--set=replicas=4", "no effect in the mode cluster"),
    ("--set=serviceAccount.create=false", "no pod could start"),
    ("--set=serviceAccount.create=false,serviceAccount.name=other", "no pod could start"),
    ("--set=rules.fake.configMaps[0]=other", "Correct the name"),
    ("--set=rules.fake.files.a.groups[0].name=a,rules.fake.files.a.groups[0].rules[0].alert=A", "rule files"),
];

pub(super) fn step_names() -> String {
    STEPS.map(|step| step.name).join(", ")
}

/// Parses `FIRST..LAST`, where either may be missing, or the name of one step.
pub(super) fn choose(text: &str) -> Result<Range<usize>, Failure> {
    let (first, last) = text.split_once("..").unwrap_or((text, text));
    let find = |name: &str, default: usize| match STEPS.iter().position(|step| step.name == name) {
        None if name.is_empty() => Ok(default),
        found => {
            found.ok_or_else(|| Failure::new(format!("`{name}` is not a step: choose from {}", step_names())))
        }
    };
    let steps = find(first, 0)?..find(last, STEPS.len() - 1)? + 1;
    ensure(!steps.is_empty(), &format!("`{first}` comes after `{last}`"))?;
    Ok(steps)
}

pub(super) fn needs_bucket(steps: &Range<usize>) -> bool {
    STEPS[..steps.end].iter().any(|step| step.values.contains(&S3_VALUES))
}

pub(super) fn run(
    namespace: &Namespace,
    image: &str,
    shell: &str,
    steps: Range<usize>,
) -> Result<(), Failure> {
    namespace.create_certificate()?;
    let mut walk = Walk { namespace, client: Client::connect(&namespace.name)?, shell, values: vec![image] };
    walk.values.extend(STEPS[..steps.start].iter().flat_map(|step| step.values));
    if walk.values.contains(&TLS_VALUES) {
        walk.client.scheme = "https";
    }
    walk.client.during("install", Failures::Allowed, || namespace.install(&walk.values))?;
    for step in &STEPS[steps] {
        (step.run)(&mut walk, step)?;
        walk.values.extend(step.values);
        check(&walk).map_err(|failure| Failure::new(format!("after {}: {failure}", step.name)))?;
    }
    Ok(())
}

/// `helm test` passes, the ring has exactly the pods of the StatefulSet, and three of them keep three copies.
fn check(walk: &Walk<'_>) -> Result<(), Failure> {
    let namespace = walk.namespace;
    namespace.helm(&["test", "larch"])?;
    let pods =
        namespace.kubectl(&["get", "statefulset", "larch-ingester", "--output=jsonpath={.spec.replicas}"])?;
    let ring = ingesters(namespace, walk.client.scheme)?;
    ensure(ring.len().to_string() == pods, &format!("{pods} pods, but this ring: {ring:?}"))?;
    let factor = walk.client.metric("loki_distributor_replication_factor")?;
    ensure(factor == if pods == "1" { 1.0 } else { 3.0 }, &format!("the replication factor is {factor}"))
}

fn defaults(walk: &mut Walk<'_>, _: &Step) -> Result<(), Failure> {
    let namespace = walk.namespace;
    walk.client.during("defaults: skip a step", Failures::Forbidden, || {
        expect_refusal(namespace, &[S3_VALUES, "--set=replicas=3"], "First upgrade with only the bucket")
    })?;
    walk.client.during("defaults: delete the pod", Failures::Allowed, || delete_ingester(namespace, 0, "-1"))
}

fn agent(walk: &mut Walk<'_>, _: &Step) -> Result<(), Failure> {
    expect_refusal(walk.namespace, &["--set=agent.enabled=true"], "forbids the host paths")?;
    super::agent::run(walk.namespace, &walk.client, walk.shell)
}

fn events(walk: &mut Walk<'_>, _: &Step) -> Result<(), Failure> {
    super::agent::with_agent(walk.namespace, || super::events::run(walk.namespace, &walk.client, walk.shell))
}

fn agent_key(walk: &mut Walk<'_>, _: &Step) -> Result<(), Failure> {
    super::agent::with_agent(walk.namespace, || super::agent_key::run(walk.namespace, walk.shell))
}

/// Some lines are in the local store, and later ones only in the write-ahead log.
fn bucket(walk: &mut Walk<'_>, step: &Step) -> Result<(), Failure> {
    let namespace = walk.namespace;
    let client = &mut walk.client;
    // An ingester keeps its files for half an hour, and would upload those that the bucket lacks.
    let forget_files = || namespace.upgrade(&["--set=config.ingester.keep_handed_over=1s"]);
    client.during("bucket: let the lines age", Failures::Allowed, forget_files)?;
    client.flush()?;
    until(PATIENCE, || ensure(client.metric("larch_ingester_segment_file_bytes")? == 0.0, "files stay"))?;
    let values = [step.values, &["--set=config.ingester.keep_handed_over=30m"]].concat();
    client.during(step.name, Failures::Allowed, || namespace.upgrade(&values))
}

fn upgrade(walk: &mut Walk<'_>, step: &Step) -> Result<(), Failure> {
    walk.client.during(step.name, Failures::Forbidden, || walk.namespace.upgrade(step.values))
}

/// For an installation with one copy, which cannot answer while its pod restarts.
fn upgrade_with_a_pause(walk: &mut Walk<'_>, step: &Step) -> Result<(), Failure> {
    walk.client.during(step.name, Failures::Allowed, || walk.namespace.upgrade(step.values))
}

fn restarts(walk: &mut Walk<'_>, step: &Step) -> Result<(), Failure> {
    let namespace = walk.namespace;
    // Any of them may be the primary. One second is less than `shutdown_delay`, so nothing is flushed.
    walk.client.during("restarts: kill each ingester in turn", Failures::Forbidden, || {
        (0..3).try_for_each(|number| delete_ingester(namespace, number, "1"))
    })?;
    walk.client.during("restarts: change a setting", Failures::Forbidden, || {
        let config =
            r#"--output=jsonpath={.spec.volumes[?(@.name=="config")].projected.sources[0].configMap.name}"#;
        let old = namespace.kubectl(&["get", "pod", "larch-ingester-0", config])?;
        let before = namespace.await_rollout()?;
        namespace.upgrade(step.values)?;
        let kept = namespace.await_rollout()?.intersection(&before).count();
        ensure(kept == 1, &format!("{kept} pods were not replaced, but only the guard has no settings"))?;
        let old = namespace.kubectl(&["get", "configmap", &old, "--output=yaml"])?;
        ensure(old.contains("log_level: debug"), "old pods did not keep their settings")
    })
}

fn mistakes(walk: &mut Walk<'_>, step: &Step) -> Result<(), Failure> {
    walk.client.during(step.name, Failures::Forbidden, || {
        MISTAKES.iter().try_for_each(|(values, reason)| expect_refusal(walk.namespace, &[values], reason))
    })
}

/// A pod on a new disk is ready, but no other one may be evicted until the ingester of its old disk is taken over.
fn lost_disk(walk: &mut Walk<'_>, step: &Step) -> Result<(), Failure> {
    let namespace = walk.namespace;
    let scheme = walk.client.scheme;
    let expect_budget = |count: &str| {
        let allowed = ["get", "pdb", "larch-ingester", "--output=jsonpath={.status.disruptionsAllowed}"];
        ensure(namespace.kubectl(&allowed)? == count, &format!("the disruption budget is not {count}"))
    };
    walk.client.during(step.name, Failures::Forbidden, || {
        until(PATIENCE, || expect_budget("1"))?;
        let ring = ingesters(namespace, scheme)?;
        let old = ring.iter().find(|ingester| ingester["name"] == "larch-ingester-2");
        let old = old.and_then(|ingester| ingester["id"].as_str()).unwrap_or_default();
        namespace.kubectl(&["delete", "pvc", "data-larch-ingester-2", "--wait=false"])?;
        namespace.kubectl(&["delete", "pod", "larch-ingester-2", "--grace-period=1", TIMEOUT])?;
        until(PATIENCE, || {
            let available = "--output=jsonpath={.status.availableReplicas}";
            let count = namespace.kubectl(&["get", "statefulset", "larch-ingester", available])?;
            ensure(count == "3", "the pod on the new disk is not ready")
        })?;
        expect_budget("0")?;
        namespace.larchctl(&["ring", "forget", "--addr", &own_address(scheme), old])?;
        until(PATIENCE, || expect_budget("1"))
    })
}

fn tls(walk: &mut Walk<'_>, step: &Step) -> Result<(), Failure> {
    let namespace = walk.namespace;
    walk.client.during("tls: offer it", Failures::Forbidden, || {
        namespace.upgrade(&[step.values, &["--set=tls.optional=true"]].concat())
    })?;
    walk.client.scheme = "https";
    walk.client.during("tls: require it", Failures::Forbidden, || {
        namespace.upgrade(&["--set=tls.optional=false"])
    })?;
    let plain = namespace.larchctl(&["ring", "status", "--addr", &own_address("http")]);
    ensure(plain.is_err(), "port 3100 still speaks plain HTTP")
}

/// Turns access control on and off. The proxy of the API server removes credentials, so the client pauses in between.
fn access(walk: &mut Walk<'_>, _: &Step) -> Result<(), Failure> {
    let namespace = walk.namespace;
    let client = &mut walk.client;
    let secret = "--set=access.secret=access";
    let ingress = "--set=ingress.enabled=true,ingress.host=logs";
    expect_refusal(namespace, &[secret], "does not exist")?;
    namespace.create_access_secret()?;
    expect_refusal(namespace, &[secret, "--set=monitoring.serviceMonitor=true"], "no entry monitor-key")?;
    expect_refusal(namespace, &[secret, ingress], "answers everybody")?;
    namespace.upgrade(&[secret, "--set=roles.ingester.replicas=4"])?;
    let is_refused =
        client.lines(r#"{app="test"}"#).is_err_and(|failure| failure.to_string().contains(": 401"));
    ensure(is_refused, "a stranger does not get 401")?;
    namespace.helm(&["test", "larch"])?;
    expect_refusal(namespace, &["--set=access.secret="], "asks for credentials")?;
    // The hook needs its key for this. The check after the step finds an ingester that has not left.
    namespace.upgrade(&["--set=access.enforce=false,roles.ingester.replicas=3"])?;
    client.during("access: remove the Secret", Failures::Forbidden, || {
        namespace.upgrade(&["--set=access.secret=,access.enforce=true"])
    })
}

fn old_disks(walk: &mut Walk<'_>, step: &Step) -> Result<(), Failure> {
    let namespace = walk.namespace;
    walk.client.during(step.name, Failures::Allowed, || {
        let disks = || namespace.kubectl(&["get", "pvc", "--output=jsonpath={..uid}"]);
        let before = disks()?;
        namespace.uninstall()?;
        let renamed = namespace.install(&[&walk.values[..], &["--set=fullnameOverride=other"]].concat());
        let is_refused = renamed.is_err_and(|failure| failure.to_string().contains("with other names"));
        ensure(is_refused, "other names are not refused beside the old disks")?;
        namespace.install(&walk.values)?;
        ensure(disks()? == before, "the disks were replaced")
    })
}

fn new_disks(walk: &mut Walk<'_>, step: &Step) -> Result<(), Failure> {
    let namespace = walk.namespace;
    walk.client.during(step.name, Failures::Allowed, || {
        namespace.uninstall()?;
        namespace.kubectl(&["delete", "pvc", "--all", TIMEOUT])?;
        namespace.install(&walk.values)
    })
}

fn single(walk: &mut Walk<'_>, step: &Step) -> Result<(), Failure> {
    let namespace = walk.namespace;
    walk.client.during("single: one copy", Failures::Allowed, || {
        namespace.upgrade(&["--set=replicationFactor=1"])
    })?;
    upgrade_with_a_pause(walk, step)
}

/// The upgrade must fail for this reason, and change no pod and no setting.
fn expect_refusal(namespace: &Namespace, values: &[&str], reason: &str) -> Result<(), Failure> {
    let settings = ["get", "configmap", "larch-overrides", "--output=jsonpath={.data}"];
    let state = || Ok::<_, Failure>((namespace.await_rollout()?, namespace.kubectl(&settings)?));
    let before = state()?;
    let Err(failure) = namespace.upgrade(values) else {
        return Err(Failure::new(format!("the chart accepts {values:?}")));
    };
    ensure(failure.to_string().contains(reason), &format!("{values:?} fails for another reason: {failure}"))?;
    ensure(state()? == before, &format!("{values:?} is refused too late"))
}

/// Deletes a pod and waits for its successor. A grace period of -1 seconds means that of the chart.
fn delete_ingester(namespace: &Namespace, number: u32, grace_period: &str) -> Result<(), Failure> {
    let pod = format!("larch-ingester-{number}");
    namespace.kubectl(&["delete", "pod", &pod, &format!("--grace-period={grace_period}"), TIMEOUT])?;
    until(PATIENCE, || namespace.kubectl(&["get", "pod", &pod]))?;
    namespace.await_rollout().map(drop)
}

/// Waits until all ingesters of the ring are active, and returns them.
fn ingesters(namespace: &Namespace, scheme: &str) -> Result<Vec<Value>, Failure> {
    let ring = until(PATIENCE, || {
        namespace.larchctl(&["ring", "status", "--addr", &own_address(scheme), "--output=json"])
    })?;
    serde_json::from_str(&ring).map_err(|error| Failure::because("read the ring", error))
}

/// The address at which larchctl reaches the server of its pod.
fn own_address(scheme: &str) -> String {
    format!("{}://127.0.0.1:3100", scheme.replace("https", "https+insecure"))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn chooses_steps() {
        for (text, steps) in
            [("..", 0..STEPS.len()), ("bucket", 4..5), ("..bucket", 0..5), ("bucket..cluster", 4..7)]
        {
            assert_eq!(choose(text).unwrap(), steps, "{text}");
        }
        assert!(choose("cluster..bucket").is_err() && choose("nothing").is_err());
    }
}
