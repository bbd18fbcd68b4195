//! Subscribes to new rows of an ingester, and resumes after a failure where the subscription broke off.

use std::time::Duration;

use futures_util::TryStreamExt;
use larch_membership::{MemberState, ServiceKind};
use larch_proto::{NeedleGroup, Selection, SubscribeRequest, TailEvent, TailStart, WalPoint, WalPosition};
use larch_rpc::{CallContext, CallError, StreamResponse, TenantContext};
use larch_types::{Address, Monotonic, NodeId, Timestamp};
use tokio::sync::mpsc;
use tracing::debug;

use super::session::Session;
use crate::deps::Deps;
use crate::rows::log_needles;

/// Waits between retries double from the first to the longest.
const FIRST_WAIT: Duration = Duration::from_millis(100);
const LONGEST_WAIT: Duration = Duration::from_secs(1);

/// The client is told of an ingester that stays away for this long, as it may have rows that the tail lacks. Most restarts
/// take less time.
const REPORT_AFTER: Duration = Duration::from_secs(30);

/// Added to the time that a tail has missed, because the ingester counts it from the arrival of the call.
const SLOWEST_CALL: Duration = Duration::from_secs(1);

/// Subscription request for every ingester.
#[derive(Clone)]
pub(super) struct Subscriber {
    context: TenantContext,
    selection: Selection,
    needles: Vec<NeedleGroup>,
    began: Monotonic,
}

/// The first subscription to an ingester that has answered the read of the backlog.
pub(super) struct LiveIngester {
    /// Position of the last record that the backlog covers.
    pub(super) covered: WalPosition,
    pub(super) subscription: Subscription,
}

pub(super) enum Event {
    Ingester(TailEvent),
    /// The tail may have missed rows.
    Gap,
}

/// The time without a subscription to an ingester.
struct Outage {
    since: Monotonic,
    /// Whether the last subscription ended with an error.
    is_broken: bool,
    /// Whether the client was told.
    is_reported: bool,
}

pub(super) type Subscription = StreamResponse<TailStart, TailEvent>;

impl Subscriber {
    pub(super) fn new(session: &Session, call: CallContext) -> Self {
        let query = &session.request.query;
        let any_of = vec![larch_proto::Selector { matchers: query.matchers.clone() }];
        // New rows can have any timestamp.
        let start = Timestamp::MIN;
        let end = Timestamp::MAX;
        Self {
            context: TenantContext { tenant: session.tenant.clone(), call },
            selection: Selection { any_of, policy: session.policy.clone(), start, end, shard: None },
            needles: log_needles(query),
            began: session.tails.deps.env.clock.monotonic(),
        }
    }

    /// Starts after the backlog.
    pub(super) async fn subscribe(
        &self,
        deps: &Deps,
        address: &Address,
        from: WalPoint,
    ) -> Result<Subscription, CallError> {
        self.call(deps, address, Some(from), None).await
    }

    async fn call(
        &self,
        deps: &Deps,
        address: &Address,
        from: Option<WalPoint>,
        missed_for: Option<Duration>,
    ) -> Result<Subscription, CallError> {
        let selection = self.selection.clone();
        let needles = self.needles.clone();
        let request = SubscribeRequest { selection, needles, from, missed_for };
        deps.transport.tail(address).subscribe(self.context.clone(), request).await
    }

    /// Sends the events of one ingester until it is cancelled. Starts with `live` if there is one.
    pub(super) async fn follow(
        self,
        deps: &Deps,
        node: NodeId,
        live: Option<LiveIngester>,
        events: mpsc::Sender<Event>,
    ) {
        let clock = &deps.env.clock;
        let (mut covered, mut subscription) = live.map(|live| (live.covered, live.subscription)).unzip();
        let mut last = None;
        let mut wait = FIRST_WAIT;
        let mut outage = Outage { since: self.began, is_broken: false, is_reported: false };
        loop {
            // The ingester may have restarted on another machine.
            let member = deps.members.view().find(ServiceKind::Ingester, node).cloned();
            if let (None, Some(member)) = (&subscription, &member) {
                let missed_for = Some(clock.monotonic().since(outage.since) + SLOWEST_CALL);
                let answer = self.call(deps, &member.address, last, missed_for).await;
                subscription =
                    answer.inspect_err(|error| debug!(%node, %error, "cannot subscribe to an ingester")).ok();
                // After a wipe, another ingester has the address.
                subscription.take_if(|subscription| subscription.head.node != node);
            }
            if let Some(subscription) = subscription.take() {
                let _open = deps.metrics.tailed_ingesters.hold(1);
                let forwarded = forward(node, subscription, covered.take(), &mut last, &events).await;
                let is_broken =
                    forwarded.inspect_err(|error| debug!(%node, %error, "lost an ingester")).is_err();
                outage = Outage { since: clock.monotonic(), is_broken, is_reported: false };
                wait = FIRST_WAIT;
            }
            let may_miss_rows =
                outage.is_broken || member.is_some_and(|member| member.state == MemberState::Active);
            if may_miss_rows && !outage.is_reported && clock.monotonic().since(outage.since) >= REPORT_AFTER {
                outage.is_reported = true;
                drop(events.send(Event::Gap).await);
            }
            deps.env.sleep(deps.env.random.jitter(wait, 0.5)).await;
            wait = (wait * 2).min(LONGEST_WAIT);
        }
    }
}

/// Succeeds if the ingester ends the subscription, which it does after its last row.
///
/// Skips the rows up to `covered`. That holds for one subscription only: the next one may come from a process that has
/// lost these records and uses their positions again.
async fn forward(
    node: NodeId,
    Subscription { head, mut body }: Subscription,
    covered: Option<WalPosition>,
    last: &mut Option<WalPoint>,
    events: &mpsc::Sender<Event>,
) -> Result<(), CallError> {
    // Sending fails only if the feed has ended, and that cancels this task.
    if last.is_some_and(|last| head.position > last.position) {
        drop(events.send(Event::Gap).await);
    }
    let point = |position: WalPosition| WalPoint {
        node,
        position: position.max(covered.unwrap_or_default()),
        process_start: Some(head.process_start),
    };
    *last = Some(point(head.position));
    while let Some(event) = body.try_next().await? {
        *last = Some(point(position(&event)));
        let event = match event {
            TailEvent::Dropped { examples, .. } if examples.is_empty() => Event::Gap,
            _ if covered.is_some_and(|covered| position(&event) <= covered) => continue,
            event => Event::Ingester(event),
        };
        drop(events.send(event).await);
    }
    Ok(())
}

fn position(event: &TailEvent) -> WalPosition {
    match event {
        TailEvent::Rows { position, .. } | TailEvent::Dropped { position, .. } => *position,
    }
}
