//! Collects the parameters and the cost of one query, and logs them in one line at its end. The keys equal
//! Loki's, because alerts and dashboards read them.

use std::sync::Arc;
use std::time::Duration;

use larch_api::{Bounds, QueryTags, Statistics, byte_text};
use larch_role::UsageMeter;
use larch_runtime::Env;
use larch_telemetry::GaugeGuard;
use larch_types::{Monotonic, Span, Timestamp};
use tracing::{Span as LogSpan, info};

use super::{Metrics, QueryUsage};

/// Shared options for logging queries.
pub(crate) struct QueryObserver {
    pub(crate) env: Env,
    pub(crate) metrics: Metrics,
    pub(crate) usage: UsageMeter,
    /// Threshold for an additional log line; 0 disables it, a negative value logs every query.
    pub(crate) slow_threshold: Span,
    /// Logs statistics of every query and adds the header `Server-Timing` to responses.
    pub(crate) reports_timing: bool,
}

/// The client of a request, for logs and metrics.
pub(crate) struct Client {
    /// Tenants as in the request header.
    pub(crate) user: String,
    pub(crate) tags: QueryTags,
    /// Request headers to log, as text.
    pub(crate) headers: String,
}

/// Record of one running query. Dropping it writes metrics and logs, also if the client disconnects.
pub(crate) struct QueryRecord {
    observer: Arc<QueryObserver>,
    op: &'static str,
    client: Client,
    started: Monotonic,
    /// Wall-clock time at the start.
    now: Timestamp,
    /// `None` until the parameters are parsed. Queries that fail before are not logged.
    pub(crate) params: Option<QueryParams>,
    pub(crate) statistics: Statistics,
    pub(crate) usage: QueryUsage,
    /// `None` if the client disconnected.
    status: Option<u16>,
    span: LogSpan,
    _in_progress: GaugeGuard,
}

/// Parameters of a query.
#[derive(Debug, Clone)]
pub(crate) struct QueryParams {
    pub(crate) query: String,
    pub(crate) query_type: QueryType,
    pub(crate) is_instant: bool,
    pub(crate) bounds: Bounds,
    pub(crate) step: Span,
    pub(crate) limit: u32,
}

/// Query types as in Loki's metrics.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum QueryType {
    Metric,
    /// Log query with a filter.
    Filter,
    /// Log query without a filter.
    Limited,
    Labels,
    Series,
    Stats,
    Volume,
    Shards,
    Patterns,
    DetectedLabels,
    DetectedFields,
    /// A route of Larch's own, by its name.
    Route(&'static str),
    Sql,
}

impl QueryParams {
    /// A query over a time range, without step and limit.
    pub(crate) fn new(query_type: QueryType, query: &str, bounds: Bounds) -> Self {
        Self { query: query.to_owned(), query_type, is_instant: false, bounds, step: Span::ZERO, limit: 0 }
    }

    fn range_type(&self) -> &'static str {
        if self.is_instant { "instant" } else { "range" }
    }
}

impl QueryType {
    pub(crate) const fn name(self) -> &'static str {
        match self {
            Self::Metric => "metric",
            Self::Filter => "filter",
            Self::Limited => "limited",
            Self::Labels => "labels",
            Self::Series => "series",
            Self::Stats => "stats",
            Self::Volume => "volume",
            Self::Shards => "shards",
            Self::Patterns => "patterns",
            Self::DetectedLabels => "detected_labels",
            Self::DetectedFields => "detected_fields",
            Self::Route(name) => name,
            Self::Sql => "sql",
        }
    }
}

/// Longer queries get `latency=slow` in the log.
const SLOW_QUERY: Duration = Duration::from_secs(10);
/// Status for disconnected clients, introduced by nginx.
const CLIENT_CLOSED_REQUEST: u16 = 499;
/// Log lines are truncated at 64 KiB, and the keys after the query must fit.
const MAX_LOGGED_QUERY_BYTES: usize = 16 * 1024;

impl QueryRecord {
    pub(crate) fn start(
        observer: &Arc<QueryObserver>,
        op: &'static str,
        client: Client,
        usage: QueryUsage,
    ) -> Self {
        Self {
            op,
            client,
            started: observer.env.clock.monotonic(),
            now: observer.env.clock.now(),
            params: None,
            statistics: Statistics::default(),
            usage,
            status: None,
            span: LogSpan::current(),
            _in_progress: observer.metrics.in_progress.hold(1),
            observer: Arc::clone(observer),
        }
    }

    /// Returns the value of the `Server-Timing` header, which browsers show, if it is enabled.
    pub(crate) fn server_timing(&self) -> Option<String> {
        if !self.observer.reports_timing {
            return None;
        }
        let millis = |time: Duration| time.as_secs_f64() * 1000.0;
        let busy = Duration::from_nanos(self.statistics.cost.run_ns);
        let busy = millis(busy);
        let duration = millis(self.elapsed());
        Some(format!("querier_wall_time;dur={busy}, response_time;dur={duration}"))
    }

    pub(crate) fn finish(mut self, status: u16) {
        self.status = Some(status);
    }

    fn elapsed(&self) -> Duration {
        self.observer.env.clock.monotonic().since(self.started)
    }

    fn log(&self, params: &QueryParams, status: u16, duration: Duration) {
        let stats = &self.statistics;
        let cost = &stats.cost;
        let end = params.query.floor_char_boundary(MAX_LOGGED_QUERY_BYTES);
        info!(
            caller = "metrics.go",
            component = "frontend",
            org_id = self.client.user,
            latency = latency_type(duration),
            query = &params.query[..end],
            query_hash = fnv1(params.query.as_bytes()),
            query_type = params.query_type.name(),
            range_type = params.range_type(),
            length = params.bounds.length().to_go(),
            start_delta = self.now.since(params.bounds.start).to_go(),
            end_delta = self.now.since(params.bounds.end).to_go(),
            step = params.step.to_go(),
            duration = go_text(duration),
            status,
            limit = params.limit,
            returned_lines = stats.entries,
            throughput = byte_text(stats.bytes_per_second()),
            total_bytes = byte_text(stats.bytes()),
            total_bytes_structured_metadata = byte_text(cost.metadata_bytes),
            total_lines = cost.rows,
            post_filter_lines = cost.rows_after_filters,
            total_entries = stats.entries,
            queue_time = go_text(stats.queue),
            splits = stats.splits,
            shards = stats.shards,
            query_referenced_structured_metadata = cost.metadata_bytes > 0,
            ingester_requests = cost.ingesters_asked,
            store_chunks_download_time = go_text(Duration::from_nanos(cost.fetch_ns)),
            chunk_refs_fetch_time = go_text(Duration::from_nanos(cost.plan_ns)),
            index_total_chunks = cost.chunks_planned,
            index_post_filter_chunks = cost.chunks_read,
            cache_chunk_req = cost.pages_read,
            cache_chunk_hit = cost.pages_from_cache,
            cache_chunk_bytes_fetched = cost.page_bytes_from_cache,
            cache_result_req = stats.results_asked,
            cache_result_hit = stats.results_found,
            ingester_chunk_head_bytes = byte_text(cost.ingester_bytes),
            ingester_total_lines_sent = cost.ingester_rows,
            source = self.client.tags.source().unwrap_or_default(),
            query_tags = self.client.tags.as_str(),
            "query"
        );
        self.log_details(&params.query[..end], params, status, duration);
    }

    /// Writes the optional log lines for slow queries and statistics.
    fn log_details(&self, query: &str, params: &QueryParams, status: u16, duration: Duration) {
        let stats = &self.statistics;
        let limit = self.observer.slow_threshold;
        if limit.is_negative() || (!limit.is_zero() && duration > limit.to_std()) {
            info!(
                org_id = self.client.user,
                time_taken = go_text(duration),
                path = self.op,
                param_query = query,
                param_start = %params.bounds.start,
                param_end = %params.bounds.end,
                param_step = params.step.to_go(),
                param_limit = params.limit,
                request_headers = self.client.headers,
                "slow query detected"
            );
        }
        if self.observer.reports_timing {
            info!(
                org_id = self.client.user,
                path = self.op,
                param_query = query,
                response_time = go_text(duration),
                query_wall_time_seconds = Duration::from_nanos(stats.cost.run_ns).as_secs_f64(),
                fetched_chunks_count = stats.cost.chunks_read,
                fetched_chunk_bytes = stats.cost.page_bytes,
                split_queries = stats.splits,
                sharded_queries = stats.shards,
                status,
                request_headers = self.client.headers,
                "query stats"
            );
        }
    }

    fn count(&self, params: &QueryParams, status: &str, duration: Duration) {
        let metrics = &self.observer.metrics;
        let query_type = params.query_type.name();
        let range = params.range_type();
        metrics.latency.with([status, query_type, range]).observe_duration(duration);
        let is_sharded = if self.statistics.shards > 0 { "true" } else { "false" };
        let speed_labels = [status, query_type, range, latency_type(duration), is_sharded];
        metrics.bytes_per_second.with(speed_labels).observe(self.statistics.bytes_per_second() as f64);
        metrics.bytes.with([&self.client.user]).add(self.statistics.bytes());
        metrics.count_pieces(query_type, &self.statistics);
    }
}

impl Drop for QueryRecord {
    fn drop(&mut self) {
        let duration = self.elapsed();
        let status = self.status.unwrap_or(CLIENT_CLOSED_REQUEST);
        let status_text = status.to_string();
        self.observer.metrics.queries.with([self.op, &self.client.user, &status_text]).inc();
        if let Some(params) = &self.params {
            self.count(params, &status_text, duration);
            self.usage.count(&self.observer.usage, self.now, &params.query, duration);
            self.span.in_scope(|| self.log(params, status, duration));
        }
    }
}

fn latency_type(duration: Duration) -> &'static str {
    if duration > SLOW_QUERY { "slow" } else { "fast" }
}

fn go_text(time: Duration) -> String {
    Span::from(time).to_go()
}

/// 32-bit FNV-1 hash. Loki uses it to identify queries in logs and in blocking rules.
pub(crate) fn fnv1(bytes: &[u8]) -> u32 {
    let mut hash = 0x811c_9dc5_u32;
    for byte in bytes {
        hash = hash.wrapping_mul(0x0100_0193) ^ u32::from(*byte);
    }
    hash
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn matches_published_hashes() {
        assert_eq!(fnv1(b""), 0x811c_9dc5);
        assert_eq!(fnv1(b"a"), 0x050c_5d7e);
        assert_eq!(fnv1(b"foobar"), 0x31f0_b262);
    }
}
