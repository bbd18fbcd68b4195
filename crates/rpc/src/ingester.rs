//! Calls to an ingester.

use async_trait::async_trait;
use larch_proto::{
    AppendRequest, AppendResponse, Estimate, EstimateRequest, FlushRequest, FlushResponse, HistogramBatch,
    HistogramRequest, LabelsRequest, ReadBatch, ReadHead, ReadRequest, StateResponse, TextBatch,
};

use crate::{CallContext, CallError, StreamResponse, TenantContext};

/// Stores pushed entries, and answers queries about rows that are not uploaded yet.
///
/// # Cancel safety
/// A caller may drop any call at any time. Work that must finish anyway belongs in a separate task of the
/// implementation.
#[async_trait]
pub trait Ingester: Send + Sync {
    /// When this returns, accepted streams are in the node's WAL, and fsynced if `ingester.wal.sync` is `always`.
    async fn append(
        &self,
        context: TenantContext,
        request: AppendRequest,
    ) -> Result<AppendResponse, CallError>;

    /// Returns a consistent snapshot of matching rows.
    async fn read(
        &self,
        context: TenantContext,
        request: ReadRequest,
    ) -> Result<StreamResponse<ReadHead, ReadBatch>, CallError>;

    /// Returns labels of streams with rows on this node.
    async fn labels(
        &self,
        context: TenantContext,
        request: LabelsRequest,
    ) -> Result<StreamResponse<ReadHead, TextBatch>, CallError>;

    /// Returns row and byte counts by stream and minute.
    async fn histogram(
        &self,
        context: TenantContext,
        request: HistogramRequest,
    ) -> Result<StreamResponse<ReadHead, HistogramBatch>, CallError>;

    /// Estimates how much data a query would read.
    async fn estimate(&self, context: TenantContext, request: EstimateRequest)
    -> Result<Estimate, CallError>;

    /// Flushes and uploads the rows that the request selects.
    async fn flush(&self, context: CallContext, request: FlushRequest) -> Result<FlushResponse, CallError>;

    /// Tells how old the data on the node's disks is.
    async fn state(&self, context: CallContext) -> Result<StateResponse, CallError>;
}
