//! Ruler: evaluates alerting and recording rules, sends alerts to Alertmanagers, and writes samples to Prometheus.
//!
//! ```text
//! rule store ── sync ── group ──┬── query-frontend          evaluate the rules at aligned times
//!                               ├── object store            keep the states of alerts
//!                               ├── notify ── Alertmanager
//!                               ├── remote ── Prometheus
//!                               └── history ── distributor
//! ```
//!
//! `larch-rules` defines what rules mean. This crate decides when and where they are evaluated. It must not notify
//! anybody of an alert whose state it has not tried to store. Work that a tenant defines must not run on the async threads:
//! it goes through `work`.

mod credentials;
mod endpoint;
mod evaluation;
mod group;
mod history;
mod http;
mod metrics;
mod notify;
mod orphans;
mod query;
mod remote;
mod role;
mod ruler;
mod series;
mod services;
mod settings;
mod store;
mod sync;
mod table;
mod work;

#[cfg(test)]
mod tests;

pub use role::{Config, role};
pub use settings::{
    EvaluationMode, EvaluationSettings, QueryFrontendSettings, RemoteWriteClients, RuleStoreKind,
    RuleStoreSettings, RulerBackend, RulerSettings, RulerStorageSettings, ShardingStrategy, WalSettings,
};
