//! A connection between two processes. Like a real one, it notices a silent peer only by its keepalive, which has the
//! default settings of Larch.

use std::pin::pin;
use std::time::Duration;

use futures_util::StreamExt;
use futures_util::future::{Either, select};
use futures_util::stream::unfold;
use larch_rpc::{CallError, CallStream, Deadline, GrpcClientSettings};
use larch_runtime::ServerSettings;
use larch_types::{Address, ErrorKind};
use tokio::sync::mpsc;

use super::SimNet;

/// How often a waiting call looks at the network.
const TICK: Duration = Duration::from_secs(1);

/// Messages of a stream that are on their way.
const IN_FLIGHT: usize = 64;

#[derive(Clone)]
pub(super) struct Connection {
    pub(super) net: SimNet,
    pub(super) to: Address,
}

impl Connection {
    /// Runs a call with the faults of the network.
    pub(super) async fn call<T>(
        &self,
        deadline: Deadline,
        call: impl Future<Output = Result<T, CallError>>,
    ) -> Result<T, CallError> {
        let env = &self.net.env;
        let (latency, lost) = {
            let faults = self.net.faults.lock();
            (faults.latency, faults.lost_answers_per_mille)
        };
        let exchange = self.receive(async {
            self.wait_for_route().await;
            env.sleep(env.random.jitter(latency, 1.0)).await;
            self.net.pause(&self.to).run(call).await
        });
        let late = |_| CallError::new(ErrorKind::Timeout, "simulated: no response");
        let answer = tokio::time::timeout(deadline.time_left(), Box::pin(exchange)).await.map_err(late)??;
        if env.random.below(1000) < lost {
            return Err(CallError::new(ErrorKind::Unavailable, "simulated: lost response"));
        }
        Ok(answer)
    }

    /// Carries a stream that stays open for long. Its server goes on sending until it notices that the client is gone.
    pub(super) fn carry<T: Send + 'static>(&self, stream: CallStream<T>) -> CallStream<T> {
        if self.net.from == self.to {
            return stream;
        }
        let (sender, receiver) = mpsc::channel(IN_FLIGHT);
        let scope = self.net.faults.lock().streams.entry(self.to.clone()).or_default().clone();
        let serve = self.net.pause(&self.to).run(self.clone().serve(stream, sender));
        scope.clone().spawn("simulated stream", async move {
            scope.until_cancelled(serve).await;
        });
        let messages = unfold(Some((self.clone(), receiver)), |open| async move {
            let (connection, mut receiver) = open?;
            let reset = || CallError::new(ErrorKind::Unavailable, "simulated: connection reset");
            let next = connection.receive(async { receiver.recv().await.ok_or_else(reset) }).await;
            match next {
                Ok(message) => Some((message?, Some((connection, receiver)))),
                Err(error) => Some((Err(error), None)),
            }
        });
        messages.boxed()
    }

    pub(super) fn breaks_reads(&self) -> bool {
        self.net.faults.lock().broken_reads.contains(&self.to)
    }

    /// The message `None` is the regular end of the stream.
    async fn serve<T>(self, mut stream: CallStream<T>, sender: mpsc::Sender<Option<Result<T, CallError>>>) {
        let send = pin!(async {
            while let Some(message) = stream.next().await {
                drop(sender.send(Some(message)).await);
            }
            drop(sender.send(None).await);
        });
        let closed = pin!(async {
            sender.closed().await;
            self.wait_for_route().await;
        });
        let settings = ServerSettings::default();
        let limit =
            settings.grpc_server_keepalive_time.to_std() + settings.grpc_server_keepalive_timeout.to_std();
        select(send, select(closed, pin!(self.wait_for_silence(limit)))).await;
    }

    /// Waits for a message of the server, unless the keepalive of the client fails first.
    async fn receive<T>(&self, message: impl Future<Output = Result<T, CallError>>) -> Result<T, CallError> {
        if self.net.from == self.to {
            return message.await;
        }
        let arrived = pin!(async {
            let message = message.await;
            self.wait_for_route().await;
            message
        });
        let settings = GrpcClientSettings::default();
        let limit = settings.keepalive_time.to_std() + settings.keepalive_timeout.to_std();
        match select(arrived, pin!(self.wait_for_silence(limit))).await {
            Either::Left((message, _)) => message,
            Either::Right(_) => Err(CallError::new(ErrorKind::Unavailable, "simulated: keepalive timed out")),
        }
    }

    async fn wait_for_route(&self) {
        while self.net.is_cut(&self.net.from, &self.to) {
            self.net.env.sleep(TICK).await;
        }
    }

    async fn wait_for_silence(&self, limit: Duration) {
        let net = &self.net;
        let mut silent_for = Duration::ZERO;
        while silent_for < limit {
            net.env.sleep(TICK).await;
            let is_frozen = net.pause(&net.from).is_on() || net.pause(&self.to).is_on();
            let is_silent = is_frozen || net.is_cut(&net.from, &self.to);
            silent_for = if is_silent { silent_for + TICK } else { Duration::ZERO };
        }
    }
}
