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

pub use module::{Module, StartError, State};
pub use phase::{Budgets, StopPhase};

use crate::{Env, Failure, Scope};

/// The modules of one process and their states. Cheap to clone.
#[derive(Clone)]
pub struct Process(Arc<Inner>);

struct Inner {
    env: Env,
    scope: Scope,
    parts: RwLock<Vec<Arc<Part>>>,
    stopping: AtomicBool,
}

struct Part {
    module: Arc<dyn Module>,
    scope: Scope,
    state: Mutex<State>,
}

impl Process {
    pub fn new(env: Env) -> Self {
        let (scope, parts, stopping) = (Scope::default(), RwLock::default(), AtomicBool::new(false));
        Self(Arc::new(Inner { env, scope, parts, stopping }))
    }

    /// Adds a module, which starts after all modules that were added before. Call it before `start`.
    pub fn add(&self, module: Arc<dyn Module>) {
        let part = Part { module, scope: self.0.scope.child(), state: Mutex::new(State::New) };
        self.0.parts.write().push(Arc::new(part));
    }

    fn parts(&self) -> Vec<Arc<Part>> {
        self.0.parts.read().clone()
    }

    /// Starts all modules in order. After an error, the caller must still stop the process, because earlier
    /// modules are running.
    pub async fn start(&self) -> Result<(), StartError> {
        let begun = self.0.env.clock.monotonic();
        let parts = self.parts();
        for part in &parts {
            let module = part.module.name();
            part.set(State::Starting);
            let span = error_span!("start", module);
            if let Err(error) = part.module.start(&part.scope).instrument(span).await {
                part.set(State::Failed);
                error!(module, error = %with_causes(&error), "module failed to start");
                return Err(error);
            }
            part.set(State::Running);
            debug!(module, "module started");
        }
        let took = self.0.env.clock.monotonic().since(begun);
        info!(modules = parts.len(), took_ms = took.as_millis(), "started");
        Ok(())
    }

    /// Resolves when a task of any module has panicked.
    pub async fn failed(&self) -> Failure {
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
        let mut parts = self.parts();
        // A signal can interrupt a start that has already spawned tasks.
        for part in parts.iter().filter(|part| part.get() == State::Starting) {
            part.scope.cancel();
        }
        parts.retain(|part| matches!(part.get(), State::Running | State::Failed));
        for phase in StopPhase::ALL {
            for part in parts.iter().rev() {
                if part.get() != State::Failed {
                    part.set(State::Stopping);
                }
                self.stop_part(part, phase, budgets).await;
            }
        }
        let took = self.0.env.clock.monotonic().since(begun);
        info!(took_ms = took.as_millis(), "stopped");
    }

    async fn stop_part(&self, part: &Part, phase: StopPhase, budgets: &Budgets) {
        let (module, budget) = (part.module.name(), budgets.of(phase));
        let span = error_span!("stop", module, phase = phase.name());
        if tokio::time::timeout(budget, part.module.stop(phase)).instrument(span).await.is_err() {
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
        if let Err(late) = part.scope.close(budget).await {
            warn!(module, tasks = %late, "tasks did not stop in time, aborted");
        }
        if part.get() != State::Failed {
            part.set(State::Terminated);
        }
    }

    /// Fails with the text of `/ready` if the process is not ready.
    pub fn readiness(&self) -> Result<(), String> {
        if self.0.stopping.load(Ordering::Relaxed) {
            return Err("Application is stopping".to_owned());
        }
        let mut others: BTreeMap<State, usize> = BTreeMap::new();
        for part in self.parts() {
            if part.get() != State::Running {
                *others.entry(part.get()).or_default() += 1;
            }
        }
        if !others.is_empty() {
            let mut text = "Some services are not Running:".to_owned();
            for (state, count) in others {
                text.push_str(&format!("\n{}: {count}", state.name()));
            }
            return Err(text);
        }
        for part in self.parts() {
            if let Some(reason) = part.module.unready() {
                return Err(reason);
            }
        }
        Ok(())
    }

    /// All modules with their states, in start order.
    pub fn states(&self) -> Vec<(&'static str, State)> {
        self.parts().iter().map(|part| (part.module.name(), part.get())).collect()
    }
}

impl Part {
    fn get(&self) -> State {
        *self.state.lock()
    }

    fn set(&self, state: State) {
        *self.state.lock() = state;
    }
}

#[cfg(test)]
mod tests;
