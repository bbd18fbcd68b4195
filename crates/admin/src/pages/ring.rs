//! Pages with the members of each ring, as HTML and JSON.
//!
//! Most pages show what gossip knows. The ring of ingesters asks the ingesters themselves, and also shows those
//! that do not run.

use std::sync::Arc;

use axum::Router;
use axum::extract::State;
use axum::response::Response;
use axum::routing::{any, get};
use http::header::{ACCEPT, HeaderValue, LOCATION};
use http::{HeaderMap, StatusCode};
use larch_api::Form;
use larch_limits::RateStrategy;
use larch_membership::{Member, ServiceKind};
use larch_ring::Ring;
use larch_role::Host;
use larch_rpc::CallError;
use larch_runtime::{json, plain};
use larch_types::ErrorKind;
use serde_json::Value;

use super::html::{as_html, html};
use super::ring_table;
use crate::ingesters::{Ingesters, RingEntry, RingStatus, forget};

pub struct RingPages {
    host: Host,
    ingesters: Ingesters,
}

const RINGS: [(&str, &str, ServiceKind); 7] = [
    ("/ring", "Ingester Ring", ServiceKind::Ingester),
    ("/distributor/ring", "Distributor Ring", ServiceKind::Distributor),
    // Larch has no pattern ingesters, and their target runs an ingester.
    ("/pattern/ring", "Pattern Ingester Ring", ServiceKind::Ingester),
    ("/scheduler/ring", "Query Scheduler Ring", ServiceKind::WorkQueue),
    ("/indexgateway/ring", "Index Gateway Ring", ServiceKind::Planner),
    ("/compactor/ring", "Compactor Ring", ServiceKind::Compactor),
    ("/ruler/ring", "Ruler Ring", ServiceKind::Ruler),
];

/// Shown for every format, as in Loki.
const NO_DISTRIBUTORS: &str = "<p>Every distributor grants the whole rate (<code>ingestion_rate_strategy: \
     local</code>), so that they need not know each other, and there is no ring of them.</p>";

impl RingPages {
    pub fn new(host: &Host) -> Self {
        Self { host: host.clone(), ingesters: Ingesters::new(host) }
    }

    pub fn routes(self) -> Router {
        let mut router = Router::new().route("/memberlist", any(memberlist));
        for (path, title, kind) in RINGS {
            let show = async move |State(pages): State<Arc<Self>>, headers: HeaderMap| {
                pages.page(title, kind, &headers).await
            };
            let forget = async move |State(pages): State<Arc<Self>>, uri: http::Uri, form: bytes::Bytes| {
                forget_response(pages.forget(kind, &form, uri.query().unwrap_or_default()).await)
            };
            router = router.route(path, get(show).post(forget));
        }
        router.with_state(Arc::new(self))
    }

    async fn page(&self, title: &str, kind: ServiceKind, headers: &HeaderMap) -> Response {
        let strategy = self.host.limits.default_limits().ingestion_rate_strategy;
        if kind == ServiceKind::Distributor && strategy == RateStrategy::Local {
            return html(as_html(title, NO_DISTRIBUTORS));
        }
        let mut entries = self.entries(kind);
        let mut summary = Value::Null;
        if kind == ServiceKind::Ingester {
            let factor = self.host.settings.common.replication_factor;
            summary["replication_factor"] = factor.into();
            if self.host.settings.has_cluster() {
                let status = RingStatus::ask(&self.ingesters).await;
                status.correct(&mut entries);
                summary["stop_blockers"] = status.blockers(&entries, factor).into();
            }
            let shares = Ring::new(entries.iter().map(|entry| entry.node)).shares();
            for (entry, share) in entries.iter_mut().zip(shares) {
                entry.share = Some(share);
            }
        }
        self.respond(title, &entries, summary, true, headers)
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

    fn respond(
        &self,
        title: &str,
        entries: &[RingEntry],
        summary: Value,
        can_forget: bool,
        headers: &HeaderMap,
    ) -> Response {
        let now = self.host.env.clock.now();
        let accept = headers.get(ACCEPT).and_then(|accept| accept.to_str().ok()).unwrap_or_default();
        if accept.contains("application/json") {
            return json(StatusCode::OK, &ring_table::to_json(entries, summary, now));
        }
        html(as_html(title, &ring_table::to_html(entries, can_forget, now)))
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
    if !pages.host.settings.has_cluster() {
        return plain(StatusCode::OK, "This instance doesn't use memberlist.\n");
    }
    let entries: Vec<RingEntry> = ServiceKind::ALL.into_iter().flat_map(|kind| pages.entries(kind)).collect();
    pages.respond("Memberlist", &entries, Value::Null, false, &headers)
}
