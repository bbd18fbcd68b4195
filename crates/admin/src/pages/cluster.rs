//! Formats the answer of `/larch/api/v1/cluster`.

use larch_proto::{MergeFailure, MergeRound, Merges, Uploads};
use larch_role::Host;
use larch_routes::cluster::{
    ClusterState, FailedMerge, FinishedRound, MergeState, ProcessState, RingShare, StopAdvice, UploadState,
};
use larch_types::Timestamp;

use crate::processes::{ProcessEntry, StopVerdict};

pub(super) fn describe(host: &Host, processes: &[ProcessEntry], blockers: &[String]) -> ClusterState {
    let show = |process: &ProcessEntry| show_process(process, process.judge_stop(processes, blockers));
    ClusterState {
        now: host.env.clock.now().to_string(),
        clustered: host.settings.has_cluster(),
        replication_factor: host.settings.common.replication_factor.into(),
        stop_blockers: blockers.to_vec(),
        members: processes.iter().map(show).collect(),
    }
}

fn show_process(ProcessEntry { member, kinds, overview }: &ProcessEntry, stop: StopVerdict) -> ProcessState {
    let answer = overview.as_ref().ok();
    ProcessState {
        name: member.name.clone(),
        address: member.address.clone(),
        zone: member.zone.clone(),
        version: member.version.clone(),
        started: member.started.map(|time| time.to_string()),
        memory_mb: member.load,
        roles: kinds.iter().map(|kind| kind.role()).collect(),
        state: member.state,
        error: overview.as_ref().err().cloned(),
        ring: member
            .share
            .as_ref()
            .map(|share| RingShare { id: member.node.to_string(), share: share.share }),
        uploads: answer.and_then(|answer| answer.uploads).map(show_uploads),
        merges: answer.and_then(|answer| answer.merges.as_ref()).map(show_merges),
        stop: StopAdvice { allowed: stop.is_allowed, reason: stop.reason },
    }
}

fn show_uploads(Uploads { waiting, waiting_bytes, oldest_seconds, is_failing }: Uploads) -> UploadState {
    UploadState { waiting, waiting_bytes, oldest_seconds, failing: is_failing }
}

fn show_merges(merges: &Merges) -> MergeState {
    let time = |nanos| Timestamp::from_nanos(nanos).to_string();
    let round = |round: MergeRound| FinishedRound {
        started: time(round.started_ns),
        finished: time(round.finished_ns),
        tenants: round.tenants,
        failures: round.failures,
    };
    let failure = |failure: &MergeFailure| FailedMerge {
        time: time(failure.time_ns),
        place: failure.place.clone(),
        error: failure.error.clone(),
    };
    MergeState {
        running: merges.running,
        waiting_tenants: merges.waiting_tenants,
        last_round: merges.last_round.map(round),
        failures: merges.failures.iter().map(failure).collect(),
    }
}
