//! `prepare-scale`: checks a new size of a Kubernetes StatefulSet, and tells its surplus ingesters to leave.
//!
//! The Helm chart runs it before each upgrade and rollback. An ingester that only stops would count as missing.

use larch_client::{BlockingClient, ClientOptions, Endpoint, Ring};
use serde_json::Value;

use crate::Failure;
use crate::connect::{connect, take_options};
use crate::ring::read_ring;

/// Helm leaves a release in `pending-rollback` if a hook fails. The hook cannot say so, because the image has no shell.
const AFTER_ROLLBACK: &str = "If this stopped `helm rollback`, Helm refuses upgrades until you roll back to the running \
                              revision, which `helm history` shows as deployed.";

pub(crate) fn run(set: &str, replicas: &str, rest: &[&str]) -> Result<String, Failure> {
    scale(set, replicas, rest).map_err(|failure| match failure {
        Failure::Command(reason) => Failure::Command(format!("{reason}\n{AFTER_ROLLBACK}")),
        other => other,
    })
}

/// Uses the first of the addresses that answers, because an upgrade may turn TLS on or off.
fn scale(set: &str, replicas: &str, rest: &[&str]) -> Result<String, Failure> {
    let (options, rest) = take_options(rest)?;
    let (addresses, may_be_down) = match rest.as_slice() {
        [addresses @ .., "--allow-down"] => (addresses, true),
        addresses => (addresses, false),
    };
    let (Ok(replicas), [_, ..]) = (replicas.parse(), addresses) else { return Err(Failure::Usage) };
    let mut errors = Vec::new();
    for address in addresses {
        match connect(address, &options).and_then(|client| client.wait(read_ring(&client))) {
            Ok(ring) => {
                let surplus = surplus(&ring, set, replicas).map_err(Failure::Command)?;
                return prepare(&address.parse()?, &options, &surplus);
            }
            Err(error) => errors.push(error.to_string()),
        }
    }
    let report = format!("no ingester answers, so none is told to leave:\n  {}", errors.join("\n  "));
    // An upgrade must be able to repair a cluster that is down.
    if may_be_down { Ok(report) } else { Err(Failure::Command(report)) }
}

/// Calls each ingester with the scheme and port of `entry`, because the ring has only its gRPC address.
fn prepare(entry: &Endpoint, options: &ClientOptions, surplus: &[&Value]) -> Result<String, Failure> {
    let mut names = Vec::new();
    for ingester in surplus {
        let address = text(ingester, "address");
        let (host, _) = address
            .rsplit_once(':')
            .ok_or_else(|| Failure::Command(format!("{address:?} is not host:port")))?;
        let client = BlockingClient::new(entry.with_host(host)?, options)?;
        client.wait(client.prepare_shutdown())?;
        names.push(text(ingester, "name"));
    }
    if names.is_empty() {
        return Ok("no ingester has to leave".to_owned());
    }
    Ok(format!("these ingesters leave the ring at their next stop: {}", names.join(", ")))
}

/// The ingesters that have to leave, or the reason why the new size is not safe.
fn surplus<'a>(ring: &'a Ring, set: &str, replicas: u64) -> Result<Vec<&'a Value>, String> {
    if ring.blockers.is_none() && replicas > 1 {
        return Err(format!(
            "{set} runs alone, so further pods would answer without its lines: first upgrade with a bucket and \
             one replica"
        ));
    }
    let is_surplus = |ingester: &&Value| {
        let number = text(ingester, "name").strip_prefix(set).and_then(|rest| rest.strip_prefix('-'));
        let number = number.and_then(|number| number.parse::<u64>().ok());
        // The others are taking over a lost one already.
        number.is_some_and(|number| number >= replicas) && ingester["state"] != "LOST"
    };
    let surplus: Vec<&Value> = ring.ingesters.iter().filter(is_surplus).collect();
    let factor = ring.replication_factor;
    if !surplus.is_empty() && replicas < factor {
        return Err(format!(
            "the cluster keeps {factor} copies of each line and needs as many ingesters, not {replicas}: first \
             upgrade with a lower replication factor"
        ));
    }
    if let Some(silent) = surplus.iter().find(|ingester| ingester["state"] == "UNHEALTHY") {
        return Err(format!(
            "{} does not answer, so it cannot upload its lines: start it, or give it up with `larchctl ring \
             forget ADDRESS {}`",
            text(silent, "name"),
            text(silent, "id")
        ));
    }
    Ok(surplus)
}

fn text<'a>(ingester: &'a Value, key: &str) -> &'a str {
    ingester[key].as_str().unwrap_or_default()
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    /// The pods of the set `a` have these states. Returns the names of those that leave, or the refusal.
    fn check(states: &[&str], replication_factor: u64, replicas: u64) -> String {
        let pod = |(number, state)| json!({"name": format!("a-{number}"), "state": state});
        let mut ingesters: Vec<Value> = states.iter().enumerate().map(pod).collect();
        ingesters.push(json!({"name": "a-b-9", "state": "ACTIVE"}));
        let ring = Ring { ingesters, blockers: Some(Vec::new()), replication_factor };
        let names =
            |surplus: Vec<&Value>| surplus.iter().map(|pod| text(pod, "name").to_owned() + " ").collect();
        surplus(&ring, "a", replicas).map_or_else(|refusal| refusal, names)
    }

    #[test]
    fn exactly_the_last_pods_leave() {
        assert_eq!(check(&["ACTIVE"; 12], 3, 9), "a-9 a-10 a-11 ");
        assert_eq!(check(&["ACTIVE"; 3], 3, 4), "");
        assert_eq!(check(&["ACTIVE"; 3], 1, 1), "a-1 a-2 ");
        assert_eq!(check(&["UNHEALTHY", "ACTIVE", "ACTIVE", "JOINING", "LOST"], 3, 3), "a-3 ");
    }

    #[test]
    fn fails_without_a_ring_unless_that_is_allowed() {
        let refusal = run("a", "3", &["127.0.0.1:1"]);
        assert!(matches!(refusal, Err(Failure::Command(text)) if text.ends_with(AFTER_ROLLBACK)));
        assert!(run("a", "3", &["127.0.0.1:1", "--allow-down"]).is_ok());
        assert!(matches!(run("a", "3", &["--allow-down"]), Err(Failure::Usage)));
    }

    #[test]
    fn refuses_sizes_that_hide_lines_or_stop_pushes() {
        assert!(check(&["ACTIVE"; 3], 3, 1).contains("keeps 3 copies"));
        assert!(check(&["ACTIVE", "UNHEALTHY"], 1, 1).starts_with("a-1 does not answer"));
        let alone = Ring { ingesters: Vec::new(), blockers: None, replication_factor: 1 };
        assert!(surplus(&alone, "a", 3).unwrap_err().contains("runs alone"));
        assert!(surplus(&alone, "a", 1).is_ok());
    }
}
