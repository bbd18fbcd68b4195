//! The gRPC services that a process offers.

use std::sync::Arc;

use tonic::service::{Routes, RoutesBuilder};

use super::{ingester, overview, planner, replica, rules, tail, work_queue};
use crate::{Ingester, MessageLimits, Overviews, Planner, Pushes, Queries, Replica, Rules, Tail, WorkQueue};

/// Builder for the services of one gRPC listener. The listener must limit connections and streams.
pub struct GrpcServices {
    limits: MessageLimits,
    routes: RoutesBuilder,
}

impl GrpcServices {
    pub fn new(limits: MessageLimits) -> Self {
        Self { limits, routes: Routes::builder() }
    }

    pub fn ingester(mut self, service: Arc<dyn Ingester>) -> Self {
        self.routes.add_service(ingester::serve(service, self.limits));
        self
    }

    pub fn replica(mut self, service: Arc<dyn Replica>) -> Self {
        self.routes.add_service(replica::serve(service, self.limits));
        self
    }

    pub fn planner(mut self, service: Arc<dyn Planner>) -> Self {
        self.routes.add_service(planner::serve(service, self.limits));
        self
    }

    pub fn work_queue(mut self, service: Arc<dyn WorkQueue>) -> Self {
        self.routes.add_service(work_queue::serve(service, self.limits));
        self
    }

    pub fn tail(mut self, service: Arc<dyn Tail>) -> Self {
        self.routes.add_service(tail::serve(service, self.limits));
        self
    }

    pub fn queries(mut self, service: Arc<dyn Queries>) -> Self {
        self.routes.add_service(rules::serve_queries(service, self.limits));
        self
    }

    pub fn pushes(mut self, service: Arc<dyn Pushes>) -> Self {
        self.routes.add_service(rules::serve_pushes(service, self.limits));
        self
    }

    pub fn rules(mut self, service: Arc<dyn Rules>) -> Self {
        self.routes.add_service(rules::serve_rules(service, self.limits));
        self
    }

    pub fn overviews(mut self, service: Arc<dyn Overviews>) -> Self {
        self.routes.add_service(overview::serve(service, self.limits));
        self
    }

    pub fn into_routes(self) -> Routes {
        self.routes.routes().prepare()
    }
}
