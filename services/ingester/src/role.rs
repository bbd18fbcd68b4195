//! The role `ingester`, as the binaries start it.

use std::sync::{Arc, OnceLock};
use std::time::Duration;

use larch_role::{Host, Role, Service};
use larch_runtime::StartError;
use larch_settings::Blocks;
use larch_store::MAX_VIEW_AGE;
use larch_wal::LogMetrics;

use crate::ingester::metrics::Metrics;
use crate::lifecycle::http::{HttpState, routes};
use crate::lifecycle::shutdown::ShutdownMarker;
use crate::lifecycle::{IngesterModule, NAME};
use crate::service::IngesterService;
use crate::service::gauges::register_gauges;
use crate::service::overview::overview;
use crate::settings::IngesterSettings;

/// The configuration blocks of this role.
#[derive(Debug, Clone, Default, PartialEq)]
pub struct Config {
    pub ingester: IngesterSettings,
}

/// The role before it is configured.
pub fn role() -> Box<dyn Role> {
    with_config(Config::default())
}

/// The role with the given configuration.
pub fn with_config(config: Config) -> Box<dyn Role> {
    Box::new(IngesterRole { config })
}

#[derive(Debug)]
struct IngesterRole {
    config: Config,
}

/// Smallest `keep_handed_over` in a cluster. A planner may use a view of the catalog that is [`MAX_VIEW_AGE`] old, and
/// some object stores list new objects 20 minutes late.
const MIN_KEEP_HANDED_OVER: Duration = MAX_VIEW_AGE.saturating_add(Duration::from_mins(20));

fn check_keep_handed_over(keep: Duration, is_alone: bool) -> Result<(), StartError> {
    // A process that plans its own queries sees its uploads at once.
    if is_alone || keep >= MIN_KEEP_HANDED_OVER {
        return Ok(());
    }
    Err(StartError::new(format!(
        "ingester.keep_handed_over must be at least {} minutes, or queries of other processes would miss rows that \
         were just uploaded",
        MIN_KEEP_HANDED_OVER.as_secs() / 60
    )))
}

impl Role for IngesterRole {
    fn name(&self) -> &'static str {
        NAME
    }

    fn configure(&mut self, blocks: &mut Blocks<'_, '_>) {
        self.config = Config { ingester: blocks.section("ingester") };
    }

    fn warnings(&self) -> Vec<String> {
        if self.config.ingester.wal.enabled {
            return Vec::new();
        }
        let text = "ingester.wal.enabled is false, but the log is always written: it is only not synced, so a power \
                    failure loses rows, and each stop uploads all rows";
        vec![text.to_owned()]
    }

    fn data_directory(&self) -> Option<&str> {
        Some(&self.config.ingester.wal.dir)
    }

    fn build(&self, host: &Host) -> Result<Service, StartError> {
        let settings = &self.config.ingester;
        let shared = &host.settings;
        let is_alone = shared.runs_all && shared.memberlist.join_members.is_empty();
        check_keep_handed_over(settings.keep_handed_over.to_std(), is_alone)?;
        let service = Arc::new(IngesterService::default());
        let metrics = Metrics::new(&host.metrics);
        register_gauges(&host.metrics, &service);
        let marker = ShutdownMarker {
            open_dir: Arc::clone(&host.open_dir),
            dir: settings.shutdown_marker_path.clone(),
            metrics: metrics.lifecycle.clone(),
        };
        let module = IngesterModule {
            host: host.clone(),
            settings: settings.clone(),
            metrics,
            log_metrics: LogMetrics::new(&host.metrics, &host.env),
            backup_log_metrics: LogMetrics::of_backups(&host.metrics, &host.env),
            service: Arc::clone(&service),
            marker: marker.clone(),
            store_probe: Arc::default(),
            open_since: OnceLock::new(),
        };
        let http = HttpState {
            service: Arc::clone(&service),
            host: host.clone(),
            tenancy: host.tenancy.clone(),
            marker,
        };
        let overview = vec![overview(&service)];
        let grpc = host
            .grpc_services()
            .ingester(Arc::clone(&service) as Arc<_>)
            .replica(Arc::clone(&service) as Arc<_>)
            .tail(service);
        Ok(Service {
            modules: vec![Arc::new(module)],
            http: routes(Arc::new(http)),
            grpc: grpc.into_routes().into_axum_router(),
            overview,
            ..Service::default()
        })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn uploads_are_named_until_every_view_has_them() {
        let minutes = Duration::from_mins;
        assert!(check_keep_handed_over(minutes(25), false).is_ok());
        assert!(check_keep_handed_over(minutes(1), true).is_ok());
        let refused = check_keep_handed_over(minutes(24), false).unwrap_err();
        assert_eq!(
            refused.to_string(),
            "ingester.keep_handed_over must be at least 25 minutes, or queries of other processes would miss rows \
             that were just uploaded"
        );
    }
}
