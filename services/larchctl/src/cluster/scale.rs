//! `prepare-scale`: checks a new size of a Kubernetes StatefulSet, and tells its surplus ingesters to leave.
//!
//! The Helm chart runs it before each upgrade and rollback. An ingester that only stops would count as missing.

use clap::Args;
use larch_client::{Client, ClientOptions, Proxies, Ring};
use larch_routes::cluster::RingMember;

use super::ring::{connect_to_ring, read_ring};
use crate::connect::{ConnectArgs, Server};
use crate::failure::Failure;
use crate::process::block_on;
use crate::terminal::print;

/// Helm leaves a release in `pending-rollback` if a hook fails. The hook cannot say so, because the image has no shell.
const AFTER_ROLLBACK: &str = "If this stopped `helm rollback`, Helm refuses upgrades until you roll back to the running \
                              revision, which `helm history` shows as deployed.";

const EXAMPLES: &str = "Examples:
  larchctl prepare-scale larch-ingester 3 && kubectl scale statefulset larch-ingester --replicas 3";

/// Tell the ingesters that a smaller StatefulSet lacks to leave the ring at their next stop
///
/// It exits with 1 if the new size is not safe.
#[derive(Debug, Args)]
#[command(after_help = EXAMPLES)]
pub(crate) struct ScaleArgs {
    /// Name of the StatefulSet
    statefulset: String,
    /// New number of its pods
    replicas: u64,
    /// Address to try if --addr does not answer, as during an upgrade that turns TLS on or off
    #[arg(long, value_name = "URL")]
    fallback_addr: Option<String>,
    /// Succeed if no address answers, so that an upgrade can repair a cluster that is down
    #[arg(long)]
    allow_down: bool,
    #[command(flatten)]
    connect: ConnectArgs,
}

impl ScaleArgs {
    pub(crate) fn run(self) -> Result<(), Failure> {
        block_on(async { print(&self.scale().await?) })
            .map_err(|failure| failure.reword(|reason| format!("{reason}\n{AFTER_ROLLBACK}")))
    }

    async fn scale(&self) -> Result<String, Failure> {
        let mut entries = vec![self.connect.clone()];
        let mut errors = Vec::new();
        if self.fallback_addr.is_some() {
            let mut fallback = self.connect.clone();
            fallback.addr.clone_from(&self.fallback_addr);
            entries.push(fallback);
        }
        for entry in entries {
            match read_ring(&connect_to_ring(&entry)?).await {
                Ok(ring) => {
                    let surplus =
                        surplus(&ring, &self.statefulset, self.replicas).map_err(Failure::Command)?;
                    return prepare(&entry.resolve(0)?, &surplus).await;
                }
                // A cluster that refuses the key is not down.
                Err(denied @ Failure::Denied(_)) => return Err(denied),
                Err(error) => errors.push(error.to_string().replace('\n', "\n  ")),
            }
        }
        let report = format!("no ingester answers, so none is told to leave:\n  {}", errors.join("\n  "));
        if self.allow_down { Ok(report) } else { Err(Failure::Server(report)) }
    }
}

/// Calls each ingester with the scheme and port of `entry`, because the ring has only its gRPC address.
async fn prepare(entry: &Server, surplus: &[&RingMember]) -> Result<String, Failure> {
    let mut names = Vec::new();
    // A proxy must not see the key, and may not reach the pods.
    let options = ClientOptions { proxies: Proxies::NONE, ..entry.options.clone() };
    for ingester in surplus {
        let address = &ingester.address;
        let (host, _) = address
            .rsplit_once(':')
            .ok_or_else(|| Failure::Server(format!("{address:?} is not host:port")))?;
        Client::new(entry.endpoint.with_host(host)?, &options)?.prepare_shutdown().await?;
        names.push(ingester.name.as_str());
    }
    if names.is_empty() {
        return Ok("no ingester has to leave".to_owned());
    }
    Ok(format!("these ingesters leave the ring at their next stop: {}", names.join(", ")))
}

/// The ingesters that have to leave, or the reason why the new size is not safe.
fn surplus<'a>(ring: &'a Ring, set: &str, replicas: u64) -> Result<Vec<&'a RingMember>, String> {
    if ring.blockers.is_none() && replicas > 1 {
        return Err(format!(
            "{set} runs alone, so further pods would answer without its lines: first upgrade with a bucket and \
             one replica"
        ));
    }
    let is_surplus = |ingester: &&RingMember| {
        let number = ingester.name.strip_prefix(set).and_then(|rest| rest.strip_prefix('-'));
        let number = number.and_then(|number| number.parse::<u64>().ok());
        // The others are taking over a lost one already.
        number.is_some_and(|number| number >= replicas) && ingester.state != "LOST"
    };
    let surplus: Vec<&RingMember> = ring.ingesters.iter().filter(is_surplus).collect();
    let factor = ring.replication_factor;
    if !surplus.is_empty() && replicas < factor {
        return Err(format!(
            "the cluster keeps {factor} copies of each line and needs as many ingesters, not {replicas}: first \
             upgrade with a lower replication factor"
        ));
    }
    if let Some(silent) = surplus.iter().find(|ingester| ingester.state == "UNHEALTHY") {
        return Err(format!(
            "{} does not answer, so it cannot upload its lines: start it, or give it up with `larchctl ring \
             forget {}`",
            silent.name, silent.id
        ));
    }
    Ok(surplus)
}

#[cfg(test)]
mod tests {
    use super::*;

    /// The pods of the set `a` have these states. Returns the names of those that leave, or the refusal.
    fn check(states: &[&str], replication_factor: u64, replicas: u64) -> String {
        let pod = |(number, state): (usize, &&str)| RingMember {
            name: format!("a-{number}"),
            state: (*state).to_owned(),
            ..RingMember::default()
        };
        let mut ingesters: Vec<RingMember> = states.iter().enumerate().map(pod).collect();
        ingesters.push(RingMember { name: "a-b-9".to_owned(), ..pod((9, &"ACTIVE")) });
        let ring = Ring { ingesters, blockers: Some(Vec::new()), replication_factor };
        let names = |surplus: Vec<&RingMember>| surplus.iter().map(|pod| pod.name.clone() + " ").collect();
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
    fn refuses_sizes_that_hide_lines_or_stop_pushes() {
        assert!(check(&["ACTIVE"; 3], 3, 1).contains("keeps 3 copies"));
        assert!(check(&["ACTIVE", "UNHEALTHY"], 1, 1).starts_with("a-1 does not answer"));
        let alone = Ring { ingesters: Vec::new(), blockers: None, replication_factor: 1 };
        assert!(surplus(&alone, "a", 3).unwrap_err().contains("runs alone"));
        assert!(surplus(&alone, "a", 1).is_ok());
    }
}
