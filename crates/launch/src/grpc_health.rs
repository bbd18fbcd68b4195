//! The standard gRPC health service. It reports the same state as `/ready`.

use axum::Router;
use futures_util::stream::{self, BoxStream, StreamExt};
use larch_runtime::Process;
use tonic::service::Routes;
use tonic::{Request, Response, Status};
use tonic_health::pb::health_check_response::ServingStatus;
use tonic_health::pb::health_server::{Health, HealthServer};
use tonic_health::pb::{HealthCheckRequest, HealthCheckResponse};

/// A request has only the name of a service. The decoder reserves memory for the length that a client announces.
const MAX_REQUEST_BYTES: usize = 1 << 10;

pub(crate) fn routes(process: Process) -> Router {
    let service = HealthServer::new(Readiness(process)).max_decoding_message_size(MAX_REQUEST_BYTES);
    Routes::new(service).prepare().into_axum_router().reset_fallback()
}

struct Readiness(Process);

impl Readiness {
    fn answer(&self) -> HealthCheckResponse {
        let status = match self.0.readiness() {
            Ok(()) => ServingStatus::Serving,
            Err(_) => ServingStatus::NotServing,
        };
        HealthCheckResponse { status: status.into() }
    }
}

#[tonic::async_trait]
impl Health for Readiness {
    /// Ignores the service name, because readiness belongs to the whole process.
    async fn check(&self, _: Request<HealthCheckRequest>) -> Result<Response<HealthCheckResponse>, Status> {
        Ok(Response::new(self.answer()))
    }

    type WatchStream = BoxStream<'static, Result<HealthCheckResponse, Status>>;

    /// Sends the current state and ends the stream. Clients then call again.
    async fn watch(&self, _: Request<HealthCheckRequest>) -> Result<Response<Self::WatchStream>, Status> {
        let answer = self.answer();
        Ok(Response::new(stream::iter([Ok(answer)]).boxed()))
    }
}

#[cfg(test)]
mod tests {
    use std::sync::Arc;

    use larch_role::Service;
    use larch_runtime::Env;

    use super::*;

    #[tokio::test]
    async fn reports_the_same_as_ready() {
        let process = Process::new(Env::system());
        for module in Service::listed("ingester").modules {
            process.add(Arc::clone(&module));
        }
        let health = Readiness(process.clone());
        let check = async || {
            let answer = health.check(Request::new(HealthCheckRequest::default())).await.unwrap();
            answer.into_inner().status()
        };
        assert_eq!(check().await, ServingStatus::NotServing);
        process.start().await.unwrap();
        assert_eq!(check().await, ServingStatus::Serving);
        let mut watched =
            health.watch(Request::new(HealthCheckRequest::default())).await.unwrap().into_inner();
        assert_eq!(watched.next().await.unwrap().unwrap().status(), ServingStatus::Serving);
        assert!(watched.next().await.is_none());
        process.announce_stop();
        assert_eq!(check().await, ServingStatus::NotServing);
    }
}
