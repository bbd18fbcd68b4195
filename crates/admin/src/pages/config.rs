//! The pages `/config` and `/config/tenant/v1/limits`.

use std::sync::Arc;

use axum::Router;
use axum::extract::{Query, State};
use axum::response::Response;
use http::{Extensions, HeaderMap, StatusCode};
use larch_api::{Tenancy, TenantAccess, hide_limits};
use larch_config::{Effective, difference, mask_urls, to_yaml};
use larch_role::TenantLimits;
use larch_routes::operations::{CONFIG, TENANT_LIMITS};
use larch_runtime::{Handlers, plain};
use serde::Deserialize;
use tracing::Span;

pub struct ConfigPages {
    pub effective: Effective,
    pub tenancy: Tenancy,
    pub limits: TenantLimits,
    /// Names of the limits that tenants may read.
    pub published: Vec<String>,
}

impl ConfigPages {
    pub fn routes(self) -> Router {
        Handlers::new(Arc::new(self)).add(&CONFIG, config).add(&TENANT_LIMITS, tenant_limits).into_router()
    }
}

#[derive(Debug, Default, Deserialize)]
#[serde(default)]
struct ConfigQuery {
    mode: String,
}

/// Shows the current configuration, its difference from the defaults (`mode=diff`), or the defaults
/// (`mode=defaults`). Secrets are masked.
async fn config(State(pages): State<Arc<ConfigPages>>, Query(query): Query<ConfigQuery>) -> Response {
    let effective = &pages.effective;
    let text = match query.mode.as_str() {
        "diff" => to_yaml(&difference(&effective.settings, &effective.defaults)),
        "defaults" => to_yaml(&effective.defaults),
        _ => to_yaml(&effective.settings),
    };
    plain(StatusCode::OK, text)
}

async fn tenant_limits(
    State(pages): State<Arc<ConfigPages>>,
    headers: HeaderMap,
    extensions: Extensions,
) -> Response {
    match pages.tenancy.single_read_access(&headers, &extensions) {
        Ok(TenantAccess { tenant, policy, .. }) => {
            Span::current().record("tenant", tenant.as_str());
            let mut limits = pages.limits.limits(&tenant).published(&pages.published);
            hide_limits(&mut limits, &policy);
            limits.values_mut().for_each(mask_urls);
            plain(StatusCode::OK, to_yaml(&limits))
        }
        Err(error) => {
            let status = StatusCode::from_u16(error.kind().http()).unwrap_or(StatusCode::BAD_REQUEST);
            plain(status, format!("{error}\n"))
        }
    }
}
