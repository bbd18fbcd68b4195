//! Startup, readiness and shutdown of a process.
//!
//! Modules start one after another in the given order, so a module can use those before it. They stop phase by
//! phase, and within a phase in reverse order. If a module fails to start or a task panics, the whole process
//! stops.

mod module;
mod phase;

use std::collections::BTreeMap;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};

use larch_types::with_causes;
use parking_lot::{Mutex, RwLock};
use tracing::{Instrument, debug, error, error_span, info, warn};

pub use module::{Module, ModuleState, StartError};
pub use phase::{Budgets, StopPhase};

use crate::{Env, Scope, TaskFailure};

/// The modules of one process and their states. Cheap to clone.
#[derive(Clone)]
pub struct Process(Arc<ProcessModules>);

struct ProcessModules {
    env: Env,
    scope: Scope,
    entries: RwLock<Vec<Arc<ModuleEntry>>>,
    stopping: AtomicBool,
}

struct ModuleEntry {
    module: Arc<dyn Module>,
    scope: Scope,
    state: Mutex<ModuleState>,
}

/// The reason why a process is not ready. Its text is the body of `/ready`.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum NotReady {
    #[error("Application is stopping")]
    Stopping,
    /// The number of modules in each other state.
    #[error("Some services are not Running:{}", count_lines(.0))]
    NotRunning(BTreeMap<ModuleState, usize>),
    /// A running module gives this reason.
    #[error("{0}")]
    Module(String),
}

fn count_lines(counts: &BTreeMap<ModuleState, usize>) -> String {
    counts.iter().map(|(state, count)| format!("\n{}: {count}", state.name())).collect()
}

impl Process {
    pub fn new(env: Env) -> Self {
        Self(Arc::new(ProcessModules {
            env,
            scope: Scope::default(),
            entries: RwLock::default(),
            stopping: AtomicBool::new(false),
        }))
    }

    /// Adds a module, which starts after all modules that were added before. Call it before `start`.
    pub fn add(&self, module: Arc<dyn Module>) {
        let entry = ModuleEntry { module, scope: self.0.scope.child(), state: Mutex::new(ModuleState::New) };
        self.0.entries.write().push(Arc::new(entry));
    }

    fn entries(&self) -> Vec<Arc<ModuleEntry>> {
        self.0.entries.read().clone()
    }

    /// Starts all modules in order. After an error, the caller must still stop the process, because earlier
    /// modules are running.
    pub async fn start(&self) -> Result<(), StartError> {
        let begun = self.0.env.clock.monotonic();
        let entries = self.entries();
        for entry in &entries {
            let module = entry.module.name();
            entry.set_state(ModuleState::Starting);
            let span = error_span!("start", module);
            if let Err(error) = entry.module.start(&entry.scope).instrument(span).await {
                entry.set_state(ModuleState::Failed);
                error!(module, error = %with_causes(&error), "module failed to start");
                return Err(error);
            }
            entry.set_state(ModuleState::Running);
            debug!(module, "module started");
        }
        let took = self.0.env.clock.monotonic().since(begun);
        info!(modules = entries.len(), took_ms = took.as_millis(), "started");
        Ok(())
    }

    /// Resolves when a task of any module has panicked.
    pub async fn failed(&self) -> TaskFailure {
        self.0.scope.failed().await
    }

    /// Resolves when a module requests a shutdown.
    pub async fn asked_to_end(&self) {
        self.0.scope.asked_to_end().await;
    }

    /// Makes `/ready` report that the process is stopping, while it still serves requests.
    pub fn announce_stop(&self) {
        self.0.stopping.store(true, Ordering::Relaxed);
    }

    /// Stops all started modules, phase by phase.
    pub async fn stop(&self, budgets: &Budgets) {
        self.announce_stop();
        let begun = self.0.env.clock.monotonic();
        let mut entries = self.entries();
        // A signal can interrupt a start that has already spawned tasks.
        for entry in entries.iter().filter(|entry| entry.state() == ModuleState::Starting) {
            entry.scope.cancel();
        }
        entries.retain(|entry| matches!(entry.state(), ModuleState::Running | ModuleState::Failed));
        for phase in StopPhase::ALL {
            for entry in entries.iter().rev() {
                if entry.state() != ModuleState::Failed {
                    entry.set_state(ModuleState::Stopping);
                }
                self.stop_module(entry, phase, budgets).await;
            }
        }
        let took = self.0.env.clock.monotonic().since(begun);
        info!(took_ms = took.as_millis(), "stopped");
    }

    async fn stop_module(&self, entry: &ModuleEntry, phase: StopPhase, budgets: &Budgets) {
        let module = entry.module.name();
        let budget = budgets.of(phase);
        let span = error_span!("stop", module, phase = phase.name());
        if tokio::time::timeout(budget, entry.module.stop(phase)).instrument(span).await.is_err() {
            warn!(
                module,
                phase = phase.name(),
                budget_ms = budget.as_millis(),
                "module did not stop in time, going on without it"
            );
        }
        if phase != StopPhase::Close {
            return;
        }
        if let Err(late) = entry.scope.close(budget).await {
            warn!(module, tasks = %late, "tasks did not stop in time, aborted");
        }
        if entry.state() != ModuleState::Failed {
            entry.set_state(ModuleState::Terminated);
        }
    }

    pub fn readiness(&self) -> Result<(), NotReady> {
        if self.0.stopping.load(Ordering::Relaxed) {
            return Err(NotReady::Stopping);
        }
        let mut others: BTreeMap<ModuleState, usize> = BTreeMap::new();
        for entry in self.entries() {
            if entry.state() != ModuleState::Running {
                *others.entry(entry.state()).or_default() += 1;
            }
        }
        if !others.is_empty() {
            return Err(NotReady::NotRunning(others));
        }
        for entry in self.entries() {
            if let Some(reason) = entry.module.unready() {
                return Err(NotReady::Module(reason));
            }
        }
        Ok(())
    }

    /// All modules with their states, in start order.
    pub fn states(&self) -> Vec<(&'static str, ModuleState)> {
        self.entries().iter().map(|entry| (entry.module.name(), entry.state())).collect()
    }
}

impl ModuleEntry {
    fn state(&self) -> ModuleState {
        *self.state.lock()
    }

    fn set_state(&self, state: ModuleState) {
        *self.state.lock() = state;
    }
}

#[cfg(test)]
mod tests;
