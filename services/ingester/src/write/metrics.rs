//! Metrics of pushes.

use larch_proto::WalPosition;
use larch_telemetry::{Counter, Family, Registry, Spec};
use larch_types::TenantId;

use crate::tenants::AppliedPush;

#[derive(Clone)]
pub(crate) struct WriteMetrics {
    pub(super) adopted_rows: Counter,
    duplicate_bytes: Family<Counter, 1>,
    /// Shared with the replay, which reads the same records.
    unreadable_records: Counter,
}

impl WriteMetrics {
    pub(crate) fn new(registry: &Registry, unreadable_records: Counter) -> Self {
        Self {
            adopted_rows: registry
                .counter(Spec {
                    name: "larch_ingester_adopted_rows_total",
                    help: "Rows that this ingester has taken over from a missing primary.",
                    labels: [],
                })
                .with([]),
            duplicate_bytes: registry.counter(Spec {
                name: "loki_ingester_duplicate_log_bytes_total",
                help: "Line bytes of rows that the ingester had already.",
                labels: ["tenant"],
            }),
            unreadable_records,
        }
    }

    pub(crate) fn count_push(&self, tenant: &TenantId, position: WalPosition, outcome: &AppliedPush) {
        outcome.report_unfit(tenant, position, &self.unreadable_records);
        let bytes: u64 = outcome.duplicates.iter().map(|of_stream| of_stream.bytes).sum();
        if bytes > 0 {
            self.duplicate_bytes.with([tenant.as_str()]).add(bytes);
        }
    }

    /// Removes the series of a tenant. If the tenant returns, its counters start at 0.
    pub(crate) fn forget_tenant(&self, tenant: &TenantId) {
        self.duplicate_bytes.remove([tenant.as_str()]);
    }
}
