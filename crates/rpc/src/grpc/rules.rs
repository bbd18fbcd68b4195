//! gRPC clients and servers for the calls of rulers.

use std::sync::Arc;

use async_trait::async_trait;
use larch_proto::wire::rules as wire;
use larch_proto::wire::rules::pushes_client::PushesClient;
use larch_proto::wire::rules::queries_client::QueriesClient;
use larch_proto::wire::rules::rules_client::RulesClient;
use larch_proto::wire::rules::{pushes_server, queries_server, rules_server};
use larch_proto::{GroupsResponse, InstantRequest, InstantResponse, PushRequest, SqlResponse};
use tonic::{Request, Response, Status};

use super::client_calls::{self, Remote, tenant_request};
use super::server_calls::{Endpoint, tenant_call};
use crate::{CallError, MessageLimits, Pushes, Queries, Rules, TenantContext};

#[async_trait]
impl Queries for Remote {
    async fn instant(
        &self,
        context: TenantContext,
        request: InstantRequest,
    ) -> Result<InstantResponse, CallError> {
        let request = tenant_request::<wire::InstantRequest>(&context, self.limits, request)?;
        let mut client =
            QueriesClient::new(self.peer.clone()).max_decoding_message_size(self.limits.max_receive_bytes);
        client_calls::single(context.call.deadline, client.instant(request)).await
    }

    async fn sql(&self, context: TenantContext, request: InstantRequest) -> Result<SqlResponse, CallError> {
        let request = tenant_request::<wire::InstantRequest>(&context, self.limits, request)?;
        let mut client =
            QueriesClient::new(self.peer.clone()).max_decoding_message_size(self.limits.max_receive_bytes);
        client_calls::single(context.call.deadline, client.sql(request)).await
    }
}

#[async_trait]
impl Pushes for Remote {
    async fn push(&self, context: TenantContext, request: PushRequest) -> Result<(), CallError> {
        let request = tenant_request::<wire::PushRequest>(&context, self.limits, request)?;
        let mut client = PushesClient::new(self.peer.clone());
        client_calls::single(context.call.deadline, client.push(request)).await
    }
}

#[async_trait]
impl Rules for Remote {
    async fn groups(&self, context: TenantContext) -> Result<GroupsResponse, CallError> {
        let request = tenant_request::<wire::GroupsRequest>(&context, self.limits, ())?;
        let mut client =
            RulesClient::new(self.peer.clone()).max_decoding_message_size(self.limits.max_receive_bytes);
        client_calls::single(context.call.deadline, client.groups(request)).await
    }
}

pub(super) fn serve_queries(
    service: Arc<dyn Queries>,
    limits: MessageLimits,
) -> queries_server::QueriesServer<Endpoint<dyn Queries>> {
    queries_server::QueriesServer::new(Endpoint { service, limits })
        .max_decoding_message_size(limits.max_receive_bytes)
}

pub(super) fn serve_pushes(
    service: Arc<dyn Pushes>,
    limits: MessageLimits,
) -> pushes_server::PushesServer<Endpoint<dyn Pushes>> {
    pushes_server::PushesServer::new(Endpoint { service, limits })
        .max_decoding_message_size(limits.max_receive_bytes)
}

pub(super) fn serve_rules(
    service: Arc<dyn Rules>,
    limits: MessageLimits,
) -> rules_server::RulesServer<Endpoint<dyn Rules>> {
    rules_server::RulesServer::new(Endpoint { service, limits })
        .max_decoding_message_size(limits.max_receive_bytes)
}

#[async_trait]
impl queries_server::Queries for Endpoint<dyn Queries> {
    async fn instant(
        &self,
        request: Request<wire::InstantRequest>,
    ) -> Result<Response<wire::InstantResponse>, Status> {
        let (context, request) = tenant_call(request)?;
        self.single(context.call.deadline, self.service.instant(context, request)).await
    }

    async fn sql(&self, request: Request<wire::InstantRequest>) -> Result<Response<SqlResponse>, Status> {
        let (context, request) = tenant_call(request)?;
        self.single(context.call.deadline, self.service.sql(context, request)).await
    }
}

#[async_trait]
impl pushes_server::Pushes for Endpoint<dyn Pushes> {
    async fn push(
        &self,
        request: Request<wire::PushRequest>,
    ) -> Result<Response<wire::PushResponse>, Status> {
        let (context, request) = tenant_call(request)?;
        self.single(context.call.deadline, self.service.push(context, request)).await
    }
}

#[async_trait]
impl rules_server::Rules for Endpoint<dyn Rules> {
    async fn groups(
        &self,
        request: Request<wire::GroupsRequest>,
    ) -> Result<Response<wire::GroupsResponse>, Status> {
        let (context, ()) = tenant_call(request)?;
        self.single(context.call.deadline, self.service.groups(context)).await
    }
}
