//! Parts of a process that start and stop.

use futures_util::future::BoxFuture;

use crate::Scope;
use crate::process::phase::StopPhase;

/// A part of a process, such as a listener or a role.
pub trait Module: Send + Sync {
    /// Name in `/services` and in log lines.
    fn name(&self) -> &'static str;

    /// Starts the module. Resolves once it works. The scope belongs to this module and contains its tasks.
    fn start<'a>(&'a self, scope: &'a Scope) -> BoxFuture<'a, Result<(), StartError>>;

    /// The reason why a running module cannot handle requests at the moment.
    fn unready(&self) -> Option<String> {
        None
    }

    /// Runs one phase of the shutdown. The future is dropped when the phase's time is over, so it must be safe
    /// to drop at any await.
    fn stop(&self, _phase: StopPhase) -> BoxFuture<'_, ()> {
        Box::pin(async {})
    }
}

/// The reason why a module did not start.
#[derive(Debug, thiserror::Error)]
#[error("{message}")]
pub struct StartError {
    pub message: String,
    #[source]
    pub source: Option<Box<dyn std::error::Error + Send + Sync>>,
}

impl StartError {
    pub fn new(message: impl Into<String>) -> Self {
        Self { message: message.into(), source: None }
    }

    pub fn caused_by(
        message: impl Into<String>,
        source: impl std::error::Error + Send + Sync + 'static,
    ) -> Self {
        Self { message: message.into(), source: Some(Box::new(source)) }
    }
}

/// State of a module, as shown in `/services`.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum ModuleState {
    New,
    Starting,
    Running,
    Stopping,
    Terminated,
    Failed,
}

impl ModuleState {
    pub const fn name(self) -> &'static str {
        match self {
            Self::New => "New",
            Self::Starting => "Starting",
            Self::Running => "Running",
            Self::Stopping => "Stopping",
            Self::Terminated => "Terminated",
            Self::Failed => "Failed",
        }
    }
}
