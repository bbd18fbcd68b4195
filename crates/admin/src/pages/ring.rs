//! Pages with the members of each ring, and of the whole cluster.
//!
//! Most pages show what gossip knows. The ring of ingesters asks the ingesters themselves, and also shows those
//! that do not run.

use std::sync::Arc;

use axum::Router;
use axum::extract::State;
use axum::response::Response;
use axum::routing::{any, get};
use futures_util::future::join;
use http::header::{HeaderValue, LOCATION};
use http::{HeaderMap, StatusCode};
use larch_api::Form;
use larch_limits::RateStrategy;
use larch_membership::{Member, ServiceKind};
use larch_proto::OverviewRequest;
use larch_ring::Ring;
use larch_role::Host;
use larch_rpc::CallError;
use larch_runtime::{json, plain};
use larch_types::ErrorKind;
use serde_json::{Value, json};

use super::browser::redirect_browser;
use super::{cluster, ring_table};
use crate::ingesters::{Ingesters, RingEntry, RingStatus, forget};
use crate::processes::list_processes;

pub struct RingPages {
    host: Host,
    ingesters: Ingesters,
}

const RINGS: [(&str, ServiceKind); 7] = [
    ("/ring", ServiceKind::Ingester),
    ("/distributor/ring", ServiceKind::Distributor),
    // Larch has no pattern ingesters, and their target runs an ingester.
    ("/pattern/ring", ServiceKind::Ingester),
    ("/scheduler/ring", ServiceKind::WorkQueue),
    ("/indexgateway/ring", ServiceKind::Planner),
    ("/compactor/ring", ServiceKind::Compactor),
    ("/ruler/ring", ServiceKind::Ruler),
];

const NO_DISTRIBUTORS: &str = "Every distributor grants the whole rate (ingestion_rate_strategy: local), so that \
     they need not know each other, and there is no ring of them.\n";

/// The page of the web interface that shows all rings.
const CLUSTER_VIEW: &str = "?page=cluster";

impl RingPages {
    pub fn new(host: &Host) -> Self {
        Self { host: host.clone(), ingesters: Ingesters::new(host) }
    }

    pub fn routes(self) -> Router {
        let mut router = Router::new()
            .route("/memberlist", any(memberlist))
            .route("/larch/api/v1/cluster", get(whole_cluster));
        for (path, kind) in RINGS {
            let show = async move |State(pages): State<Arc<Self>>, headers: HeaderMap| {
                pages.page(kind, &headers).await
            };
            let forget = async move |State(pages): State<Arc<Self>>, uri: http::Uri, form: bytes::Bytes| {
                forget_response(pages.forget(kind, &form, uri.query().unwrap_or_default()).await)
            };
            router = router.route(path, get(show).post(forget));
        }
        router.with_state(Arc::new(self))
    }

    async fn page(&self, kind: ServiceKind, headers: &HeaderMap) -> Response {
        let settings = &self.host.settings;
        if let Some(redirect) = redirect_browser(&settings.server, CLUSTER_VIEW, headers) {
            return redirect;
        }
        let strategy = self.host.limits.default_limits().ingestion_rate_strategy;
        match kind {
            ServiceKind::Distributor if strategy == RateStrategy::Local => {
                plain(StatusCode::OK, NO_DISTRIBUTORS)
            }
            ServiceKind::Ingester => {
                let (entries, blockers) = self.ask_ingesters().await;
                let mut summary = json!({"replication_factor": settings.common.replication_factor});
                if settings.has_cluster() {
                    summary["stop_blockers"] = blockers.into();
                }
                self.respond(&entries, summary)
            }
            _ => self.respond(&self.entries(kind), Value::Null),
        }
    }

    /// Returns the ring of ingesters, and the reasons why no zone of a cluster may be stopped.
    async fn ask_ingesters(&self) -> (Vec<RingEntry>, Vec<String>) {
        let mut entries = self.entries(ServiceKind::Ingester);
        let mut blockers = Vec::new();
        if self.host.settings.has_cluster() {
            let status = RingStatus::ask(&self.ingesters).await;
            status.correct(&mut entries);
            blockers = status.blockers(&entries, self.host.settings.common.replication_factor);
        }
        let shares = Ring::new(entries.iter().map(|entry| entry.node)).shares();
        for (entry, share) in entries.iter_mut().zip(shares) {
            entry.share = Some(share);
        }
        (entries, blockers)
    }

    /// `POST /ring` with `forget=<id>`. As in Loki, an unknown member is no error.
    async fn forget(&self, kind: ServiceKind, body: &[u8], query: &str) -> Result<(), CallError> {
        let form = Form::parse(body, query)
            .map_err(|error| CallError::new(ErrorKind::Invalid, error.to_string()))?;
        let Ok(node) = form.get("forget").parse() else { return Ok(()) };
        if kind == ServiceKind::Ingester && self.host.settings.has_cluster() {
            forget(&self.ingesters, node, form.get("accept_loss") == "true").await?;
        }
        self.host.members.forget(node);
        Ok(())
    }

    fn respond(&self, entries: &[RingEntry], summary: Value) -> Response {
        json(StatusCode::OK, &ring_table::to_json(entries, summary, self.host.env.clock.now()))
    }

    fn entries(&self, kind: ServiceKind) -> Vec<RingEntry> {
        self.host.members.view().of(kind).map(|member| self.entry(member)).collect()
    }

    fn entry(&self, member: &Member) -> RingEntry {
        let clock = &self.host.env.clock;
        let heartbeat = self.host.members.heartbeat(&member.address);
        let silence = heartbeat.map(|heartbeat| clock.monotonic().since(heartbeat.at)).unwrap_or_default();
        RingEntry {
            name: member.process.name.clone(),
            zone: member.process.zone.clone(),
            state: member.state.name(),
            address: member.address.to_string(),
            version: member.process.version.clone(),
            started: Some(member.process.started),
            heartbeat: Some(clock.now().minus(silence.into())),
            load: heartbeat.map(|heartbeat| heartbeat.load),
            ..RingEntry::missing(member.kind, member.node)
        }
    }
}

/// As in Loki, success is a redirect to the page.
fn forget_response(outcome: Result<(), CallError>) -> Response {
    if let Err(error) = outcome {
        let status = StatusCode::from_u16(error.kind().http()).unwrap_or(StatusCode::INTERNAL_SERVER_ERROR);
        return plain(status, format!("{error}\n"));
    }
    let mut response = plain(StatusCode::FOUND, "");
    response.headers_mut().insert(LOCATION, HeaderValue::from_static("#"));
    response
}

async fn memberlist(State(pages): State<Arc<RingPages>>, headers: HeaderMap) -> Response {
    if let Some(redirect) = redirect_browser(&pages.host.settings.server, CLUSTER_VIEW, &headers) {
        return redirect;
    }
    if !pages.host.settings.has_cluster() {
        return plain(StatusCode::OK, "This instance doesn't use memberlist.\n");
    }
    let entries: Vec<RingEntry> = ServiceKind::ALL.into_iter().flat_map(|kind| pages.entries(kind)).collect();
    pages.respond(&entries, Value::Null)
}

async fn whole_cluster(State(pages): State<Arc<RingPages>>) -> Response {
    let host = &pages.host;
    let request = OverviewRequest::default();
    let ((ingesters, blockers), overviews) =
        join(pages.ask_ingesters(), host.overviews(&ServiceKind::ALL, &request)).await;
    let processes = list_processes(overviews, ingesters, |member| pages.entry(member));
    json(StatusCode::OK, &cluster::to_json(host, &processes, &blockers))
}
