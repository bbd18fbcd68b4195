//! Pieces of queries that a query-frontend hands out to queriers.

use std::time::Duration;

use larch_types::{NodeId, RequestId, Span, StreamShard, TenantId, Timestamp, TraceContext};

use crate::check::{list, missing, node_id, required, span, tenant, to_id, to_list, to_nanos, to_span};
use crate::matching::{direction, policy, range, shard, to_direction, to_policy, to_shard};
use crate::result::cache_key;
use crate::sql::TableQuestion;
use crate::{
    AccessPolicy, Direction, InvalidMessage, LabelsQuery, NeedleGroup, PageQuestion, PieceId, Selector, wire,
};

/// Request of a querier for pieces.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct PullRequest {
    pub worker: NodeId,
    /// Maximum number of pieces that the querier runs at the same time.
    pub concurrency: u32,
}

#[derive(Debug, Clone, PartialEq)]
pub enum Assignment {
    Piece(Box<Piece>),
    /// The result is no longer needed.
    Cancel(PieceId),
}

#[derive(Debug, Clone, PartialEq, Eq, Hash)]
pub struct PieceTenant {
    pub tenant: TenantId,
    pub policy: AccessPolicy,
}

#[derive(Debug, Clone, PartialEq)]
pub enum Question {
    /// Entries of a log query.
    Logs {
        query: String,
        direction: Direction,
        limit: u64,
        /// Minimum time between two entries of the result. Entries that are closer are dropped. Zero keeps
        /// all.
        interval: Span,
    },
    Page(PageQuestion),
    /// Rows or groups for an SQL statement.
    Table(TableQuestion),
    /// Samples of a metric query at `start`, `start + step` and so on up to `end`, inclusive.
    Metric {
        query: String,
        start: Timestamp,
        end: Timestamp,
        step: Span,
    },
    /// Fields of the rows that a log query selects, with their most frequent values.
    Fields {
        query: String,
        /// Empty counts all fields.
        names: Vec<String>,
    },
    Labels {
        query: LabelsQuery,
        any_of: Vec<Selector>,
    },
    /// Bytes by labels. A step of 0 requests a single total.
    Volume {
        any_of: Vec<Selector>,
        target_labels: Vec<String>,
        by_label_names: bool,
        step: Span,
    },
    /// Exact numbers of streams, chunks, rows and bytes.
    Stats {
        any_of: Vec<Selector>,
    },
    /// Approximate amount of data that a query would read.
    Estimate {
        any_of: Vec<Selector>,
        /// Chunks that cannot have these needles do not count.
        needles: Vec<NeedleGroup>,
    },
    Patterns {
        any_of: Vec<Selector>,
        step: Span,
    },
}

/// Unit of work: a question about one time range and one shard of the streams.
#[derive(Debug, Clone, PartialEq)]
pub struct Piece {
    pub id: PieceId,
    /// Never empty. If there are several, results have the tenant as a label.
    pub tenants: Vec<PieceTenant>,
    pub question: Question,
    /// Inclusive.
    pub start: Timestamp,
    /// Exclusive.
    pub end: Timestamp,
    pub shard: Option<StreamShard>,
    /// Time until the caller stops waiting, counted from when the piece was sent.
    pub time_left: Duration,
    pub request: RequestId,
    pub trace: TraceContext,
    /// 0 means no limit.
    pub max_bytes: u64,
    /// 0 means no limit.
    pub max_series: u64,
    pub query_tags: String,
    pub no_cache: bool,
    /// Whether the result can be cached.
    pub is_cacheable: bool,
    /// Key of a result that is already in the cache. If it is still valid, the querier only confirms it.
    pub cached_key: Option<u128>,
}

impl Question {
    /// Kind of a question, for metrics and logs.
    pub fn kind(&self) -> &'static str {
        match self {
            Self::Logs { .. } => "logs",
            Self::Page(_) => "page",
            Self::Metric { .. } => "metric",
            Self::Fields { .. } => "fields",
            Self::Table(_) => "table",
            Self::Labels { .. } => "labels",
            Self::Volume { .. } => "volume",
            Self::Stats { .. } => "stats",
            Self::Estimate { .. } => "estimate",
            Self::Patterns { .. } => "patterns",
        }
    }

    /// Text of the query, for logs. Empty for questions that have only selectors.
    pub fn text(&self) -> &str {
        match self {
            Self::Logs { query, .. }
            | Self::Page(PageQuestion { query, .. })
            | Self::Metric { query, .. }
            | Self::Fields { query, .. } => query,
            Self::Table(question) => &question.filter,
            Self::Labels { .. }
            | Self::Volume { .. }
            | Self::Stats { .. }
            | Self::Estimate { .. }
            | Self::Patterns { .. } => "",
        }
    }

    /// Memory of the query, or of the selectors, names and needles.
    pub fn bytes(&self) -> usize {
        /// Memory of a name in a list, without its text.
        const NAME_BYTES: usize = 64;
        let name_bytes = |names: &[String]| names.iter().map(|name| NAME_BYTES + name.len()).sum::<usize>();
        let selector_bytes = |any_of: &[Selector]| any_of.iter().map(Selector::bytes).sum::<usize>();
        match self {
            Self::Logs { .. } | Self::Metric { .. } | Self::Page(_) => self.text().len(),
            Self::Table(question) => question.bytes(),
            Self::Fields { query, names } => query.len() + name_bytes(names),
            Self::Labels { query: LabelsQuery::Values(name), any_of } => name.len() + selector_bytes(any_of),
            Self::Volume { any_of, target_labels, .. } => selector_bytes(any_of) + name_bytes(target_labels),
            Self::Estimate { any_of, needles } => {
                selector_bytes(any_of) + needles.iter().map(NeedleGroup::bytes).sum::<usize>()
            }
            Self::Labels { any_of, .. } | Self::Stats { any_of } | Self::Patterns { any_of, .. } => {
                selector_bytes(any_of)
            }
        }
    }
}

impl Selector {
    /// Memory of its matchers.
    pub fn bytes(&self) -> usize {
        self.matchers
            .iter()
            .map(|matcher| size_of_val(matcher) + matcher.name.len() + matcher.value.len())
            .sum()
    }
}

// === conversions ===

impl From<PullRequest> for wire::query::PullRequest {
    fn from(request: PullRequest) -> Self {
        Self { worker_id: to_id(request.worker.as_u128()), concurrency: request.concurrency }
    }
}

impl TryFrom<wire::query::PullRequest> for PullRequest {
    type Error = InvalidMessage;

    fn try_from(request: wire::query::PullRequest) -> Result<Self, InvalidMessage> {
        if request.concurrency == 0 {
            return Err(InvalidMessage::new("concurrency", "must not be 0"));
        }
        Ok(Self { worker: node_id("worker_id", &request.worker_id)?, concurrency: request.concurrency })
    }
}

impl From<Assignment> for wire::query::Assignment {
    fn from(assignment: Assignment) -> Self {
        use wire::query::assignment::Kind;
        let kind = match assignment {
            Assignment::Piece(piece) => Kind::Piece((*piece).into()),
            Assignment::Cancel(id) => Kind::Cancel(wire::query::Cancel { piece_id: id.0 }),
        };
        Self { kind: Some(kind) }
    }
}

impl TryFrom<wire::query::Assignment> for Assignment {
    type Error = InvalidMessage;

    fn try_from(assignment: wire::query::Assignment) -> Result<Self, InvalidMessage> {
        use wire::query::assignment::Kind;
        match assignment.kind.ok_or_else(|| missing("kind"))? {
            Kind::Piece(piece) => Ok(Self::Piece(Box::new(required("piece", Some(piece))?))),
            Kind::Cancel(cancel) => Ok(Self::Cancel(PieceId(cancel.piece_id))),
        }
    }
}

impl From<PieceTenant> for wire::query::PieceTenant {
    fn from(tenant: PieceTenant) -> Self {
        Self { tenant: tenant.tenant.as_str().to_owned(), policy: to_policy(tenant.policy) }
    }
}

impl TryFrom<wire::query::PieceTenant> for PieceTenant {
    type Error = InvalidMessage;

    fn try_from(piece: wire::query::PieceTenant) -> Result<Self, InvalidMessage> {
        Ok(Self { tenant: tenant("tenant", &piece.tenant)?, policy: policy("policy", piece.policy)? })
    }
}

impl From<Question> for wire::query::piece::Question {
    fn from(question: Question) -> Self {
        use wire::query as wire;
        match question {
            Question::Logs { query, direction, limit, interval } => Self::Logs(wire::LogsQuestion {
                query,
                direction: to_direction(direction),
                limit,
                interval_ns: to_span(interval),
            }),
            Question::Page(question) => Self::Page(question.into()),
            Question::Table(question) => Self::Table(question),
            Question::Metric { query, start, end, step } => Self::Metric(wire::MetricQuestion {
                query,
                start_ns: start.nanos(),
                end_ns: end.nanos(),
                step_ns: to_span(step),
            }),
            Question::Fields { query, names } => Self::Fields(wire::FieldsQuestion { query, names }),
            Question::Labels { query, any_of } => {
                Self::Labels(wire::LabelsQuestion { query: Some(query.into()), any_of: to_list(any_of) })
            }
            Question::Volume { any_of, target_labels, by_label_names, step } => {
                Self::Volume(wire::VolumeQuestion {
                    any_of: to_list(any_of),
                    target_labels,
                    by_label_names,
                    step_ns: to_span(step),
                })
            }
            Question::Stats { any_of } => Self::Stats(wire::StatsQuestion { any_of: to_list(any_of) }),
            Question::Estimate { any_of, needles } => {
                Self::Estimate(wire::EstimateQuestion { any_of: to_list(any_of), needles: to_list(needles) })
            }
            Question::Patterns { any_of, step } => {
                Self::Patterns(wire::PatternsQuestion { any_of: to_list(any_of), step_ns: to_span(step) })
            }
        }
    }
}

fn metric(question: wire::query::MetricQuestion) -> Result<Question, InvalidMessage> {
    let (start, end) = range(question.start_ns, question.end_ns)?;
    let step = span("step_ns", question.step_ns)?;
    if step.is_zero() && start != end {
        return Err(InvalidMessage::new("step_ns", "must not be 0 for more than one instant"));
    }
    Ok(Question::Metric { query: question.query, start, end, step })
}

fn patterns(question: wire::query::PatternsQuestion) -> Result<Question, InvalidMessage> {
    let step = span("step_ns", question.step_ns)?;
    if step.is_zero() {
        return Err(InvalidMessage::new("step_ns", "must not be 0"));
    }
    Ok(Question::Patterns { any_of: list("any_of", question.any_of)?, step })
}

fn volume(question: wire::query::VolumeQuestion) -> Result<Question, InvalidMessage> {
    Ok(Question::Volume {
        any_of: list("any_of", question.any_of)?,
        target_labels: question.target_labels,
        by_label_names: question.by_label_names,
        step: span("step_ns", question.step_ns)?,
    })
}

fn labels(question: wire::query::LabelsQuestion) -> Result<Question, InvalidMessage> {
    Ok(Question::Labels {
        query: required("query", question.query)?,
        any_of: list("any_of", question.any_of)?,
    })
}

fn logs(question: wire::query::LogsQuestion) -> Result<Question, InvalidMessage> {
    let direction = direction("direction", question.direction)?;
    let interval = span("interval_ns", question.interval_ns)?;
    Ok(Question::Logs { query: question.query, direction, limit: question.limit, interval })
}

impl TryFrom<wire::query::piece::Question> for Question {
    type Error = InvalidMessage;

    fn try_from(question: wire::query::piece::Question) -> Result<Self, InvalidMessage> {
        use wire::query::piece::Question as Wire;
        match question {
            Wire::Logs(question) => logs(question).map_err(|error| error.inside("logs")),
            Wire::Page(question) => required("page", Some(question)).map(Self::Page),
            Wire::Table(question) => Ok(Self::Table(question)),
            Wire::Metric(question) => metric(question).map_err(|error| error.inside("metric")),
            Wire::Fields(question) => Ok(Self::Fields { query: question.query, names: question.names }),
            Wire::Labels(question) => labels(question).map_err(|error| error.inside("labels")),
            Wire::Volume(question) => volume(question).map_err(|error| error.inside("volume")),
            Wire::Stats(question) => {
                let any_of = list("any_of", question.any_of).map_err(|error| error.inside("stats"))?;
                Ok(Self::Stats { any_of })
            }
            Wire::Estimate(question) => {
                let any_of = list("any_of", question.any_of).map_err(|error| error.inside("estimate"))?;
                let needles = list("needles", question.needles).map_err(|error| error.inside("estimate"))?;
                Ok(Self::Estimate { any_of, needles })
            }
            Wire::Patterns(question) => patterns(question).map_err(|error| error.inside("patterns")),
        }
    }
}

impl From<Piece> for wire::query::Piece {
    fn from(piece: Piece) -> Self {
        Self {
            id: piece.id.0,
            tenants: to_list(piece.tenants),
            question: Some(piece.question.into()),
            start_ns: piece.start.nanos(),
            end_ns: piece.end.nanos(),
            shard: to_shard(piece.shard),
            time_left_ns: to_nanos(piece.time_left),
            request_id: piece.request.as_str().to_owned(),
            traceparent: piece.trace.to_string(),
            max_bytes: piece.max_bytes,
            max_series: piece.max_series,
            query_tags: piece.query_tags,
            no_cache: piece.no_cache,
            is_cacheable: piece.is_cacheable,
            cached_key: piece.cached_key.map(|key| wire::query::CacheKey { key: to_id(key) }),
        }
    }
}

impl TryFrom<wire::query::Piece> for Piece {
    type Error = InvalidMessage;

    fn try_from(piece: wire::query::Piece) -> Result<Self, InvalidMessage> {
        if piece.tenants.is_empty() {
            return Err(missing("tenants"));
        }
        let (start, end) = range(piece.start_ns, piece.end_ns)?;
        let request = piece.request_id.parse();
        let trace = piece.traceparent.parse();
        Ok(Self {
            id: PieceId(piece.id),
            tenants: list("tenants", piece.tenants)?,
            question: piece.question.ok_or_else(|| missing("question"))?.try_into()?,
            start,
            end,
            shard: shard("shard", piece.shard)?,
            time_left: Duration::from_nanos(piece.time_left_ns),
            request: request.map_err(|error| InvalidMessage::new("request_id", format!("{error}")))?,
            trace: trace.map_err(|error| InvalidMessage::new("traceparent", format!("{error}")))?,
            max_bytes: piece.max_bytes,
            max_series: piece.max_series,
            query_tags: piece.query_tags,
            no_cache: piece.no_cache,
            is_cacheable: piece.is_cacheable,
            cached_key: cache_key("cached_key", piece.cached_key)?,
        })
    }
}
