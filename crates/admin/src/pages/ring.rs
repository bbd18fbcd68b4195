//! Pages with the members of each ring, and of the whole cluster.
//!
//! Most pages show what gossip knows. The ring of ingesters asks the ingesters themselves, and also shows those
//! that do not run.

use std::sync::Arc;

use axum::Router;
use axum::extract::State;
use axum::response::Response;
use futures_util::future::join;
use http::header::{HeaderValue, LOCATION};
use http::{HeaderMap, StatusCode};
use larch_api::Form;
use larch_limits::RateStrategy;
use larch_membership::{Member, ServiceKind};
use larch_proto::OverviewRequest;
use larch_ring::Ring;
use larch_role::Host;
use larch_routes::JsonRoute;
use larch_routes::cluster::{
    CLUSTER, COMPACTOR_RING, DISTRIBUTOR_RING, FORGET_INGESTER, FORGET_MEMBER, INDEX_GATEWAY_RING,
    MEMBERLIST, RING, RULER_RING, RingPage, SCHEDULER_RING,
};
use larch_rpc::CallError;
use larch_runtime::{Handlers, plain, success};
use larch_types::ErrorKind;

use super::browser::redirect_browser;
use super::{cluster, ring_table};
use crate::ingesters::{Ingesters, RingEntry, RingStatus, forget};
use crate::processes::list_processes;

pub struct RingPages {
    host: Host,
    ingesters: Ingesters,
}

/// Larch has no pattern ingesters, and their target runs an ingester. So their ring is an alias of the first.
static RINGS: [(&JsonRoute<RingPage>, ServiceKind); 6] = [
    (&RING, ServiceKind::Ingester),
    (&DISTRIBUTOR_RING, ServiceKind::Distributor),
    (&SCHEDULER_RING, ServiceKind::WorkQueue),
    (&INDEX_GATEWAY_RING, ServiceKind::Planner),
    (&COMPACTOR_RING, ServiceKind::Compactor),
    (&RULER_RING, ServiceKind::Ruler),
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
        let mut handlers =
            Handlers::new(Arc::new(self)).add(&MEMBERLIST, memberlist).add(&CLUSTER, whole_cluster);
        for (route, kind) in RINGS {
            let show = async move |State(pages): State<Arc<Self>>, headers: HeaderMap| {
                pages.page(route, kind, &headers).await
            };
            handlers = handlers.add(route, show);
        }
        for (route, is_ingester) in [(&FORGET_INGESTER, true), (&FORGET_MEMBER, false)] {
            let forget = async move |State(pages): State<Arc<Self>>, uri: http::Uri, form: bytes::Bytes| {
                forget_response(pages.forget(is_ingester, &form, uri.query().unwrap_or_default()).await)
            };
            handlers = handlers.add(route, forget);
        }
        handlers.into_router()
    }

    async fn page(&self, route: &JsonRoute<RingPage>, kind: ServiceKind, headers: &HeaderMap) -> Response {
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
                let page = RingPage {
                    replication_factor: Some(settings.common.replication_factor.into()),
                    stop_blockers: settings.has_cluster().then_some(blockers),
                    ..self.list(&entries)
                };
                success(route, &page)
            }
            _ => success(route, &self.list(&self.entries(kind))),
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
    async fn forget(&self, is_ingester: bool, body: &[u8], query: &str) -> Result<(), CallError> {
        let form = Form::parse(body, query)
            .map_err(|error| CallError::new(ErrorKind::Invalid, error.to_string()))?;
        let Ok(node) = form.get("forget").parse() else { return Ok(()) };
        if is_ingester && self.host.settings.has_cluster() {
            forget(&self.ingesters, node, form.get("accept_loss") == "true").await?;
        }
        self.host.members.forget(node);
        Ok(())
    }

    fn list(&self, entries: &[RingEntry]) -> RingPage {
        let members = entries.iter().map(ring_table::show_member).collect();
        RingPage { members, now: self.host.env.clock.now().to_string(), ..RingPage::default() }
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
    success(&MEMBERLIST, &pages.list(&entries))
}

async fn whole_cluster(State(pages): State<Arc<RingPages>>) -> Response {
    let host = &pages.host;
    let request = OverviewRequest::default();
    let ((ingesters, blockers), overviews) =
        join(pages.ask_ingesters(), host.overviews(&ServiceKind::ALL, &request)).await;
    let processes = list_processes(overviews, ingesters, |member| pages.entry(member));
    success(&CLUSTER, &cluster::describe(host, &processes, &blockers))
}
