//! Formats the answer of `/larch/api/v1/cluster`.

use larch_proto::{MergeFailure, MergeRound, Merges, Uploads};
use larch_role::Host;
use larch_types::Timestamp;
use serde_json::{Value, json};

use crate::processes::{ProcessEntry, StopVerdict};

pub(super) fn to_json(host: &Host, processes: &[ProcessEntry], blockers: &[String]) -> Value {
    let show = |process: &ProcessEntry| show_process(process, &process.judge_stop(processes, blockers));
    json!({
        "now": host.env.clock.now().to_string(),
        "clustered": host.settings.has_cluster(),
        "replication_factor": host.settings.common.replication_factor,
        "stop_blockers": blockers,
        "members": Vec::from_iter(processes.iter().map(show)),
    })
}

fn show_process(ProcessEntry { member, kinds, overview }: &ProcessEntry, stop: &StopVerdict) -> Value {
    let answer = overview.as_ref().ok();
    json!({
        "name": member.name,
        "address": member.address,
        "zone": member.zone,
        "version": member.version,
        "started": member.started.map(|time| time.to_string()),
        "memory_mb": member.load,
        "roles": Vec::from_iter(kinds.iter().map(|kind| kind.role())),
        "state": member.state,
        "error": overview.as_ref().err(),
        "ring": member.share.as_ref().map(|share| json!({"id": member.node.to_string(), "share": share.share})),
        "uploads": answer.and_then(|answer| answer.uploads).map(show_uploads),
        "merges": answer.and_then(|answer| answer.merges.as_ref()).map(show_merges),
        "stop": {"allowed": stop.is_allowed, "reason": stop.reason},
    })
}

fn show_uploads(uploads: Uploads) -> Value {
    json!({
        "waiting": uploads.waiting,
        "waiting_bytes": uploads.waiting_bytes,
        "oldest_seconds": uploads.oldest_seconds,
        "failing": uploads.is_failing,
    })
}

fn show_merges(merges: &Merges) -> Value {
    let time = |nanos| Timestamp::from_nanos(nanos).to_string();
    let round = |round: MergeRound| {
        json!({
            "started": time(round.started_ns),
            "finished": time(round.finished_ns),
            "tenants": round.tenants,
            "failures": round.failures,
        })
    };
    let failure = |failure: &MergeFailure| json!({"time": time(failure.time_ns), "place": failure.place, "error": failure.error});
    json!({
        "running": merges.running,
        "waiting_tenants": merges.waiting_tenants,
        "last_round": merges.last_round.map(round),
        "failures": Vec::from_iter(merges.failures.iter().map(failure)),
    })
}
