//! Runs a process until a signal, a request or a failed task stops it, then shuts it down in order.

use std::num::NonZeroUsize;
use std::process::ExitCode;
use std::sync::Arc;
use std::time::Duration;

use futures_util::future::{Either, select};
use larch_runtime::{Budgets, Env, Process, Scope, Signals, raise_descriptor_limit};
use larch_settings::SharedSettings;
use larch_telemetry::{
    LevelHandle, LogOptions, Options, Registry, Telemetry, TraceOptions, TracingSettings, install,
    register_build_info, register_go_aliases, register_process_metrics,
};
use larch_types::with_causes;
use tracing::{error, info, warn};

use crate::allocator::anonymous_memory;
use crate::assemble::{assemble, open_store};
use crate::console::print_error;
use crate::loaded::LoadedSettings;
use crate::program::Program;
use crate::version;

/// Time to flush and upload all rows. If an orchestrator kills the process earlier, no rows are lost: they
/// are still in the write-ahead log.
const FLUSH_BUDGET: Duration = Duration::from_secs(600);
const LEAVE_BUDGET: Duration = Duration::from_secs(20);
const CLOSE_BUDGET: Duration = Duration::from_secs(5);
/// Time to write the last spans and log lines.
const TELEMETRY_BUDGET: Duration = Duration::from_secs(1);

/// On a machine with few cores, long queries can occupy one thread per core. With more threads than cores,
/// the system runs short queries in between. Measured with two tenants on two cores: the 99th percentile of
/// short queries was 42 to 55 ms with two threads and 29 to 37 ms with four. Pushes were not slower.
const MIN_WORKER_THREADS: usize = 4;

fn worker_threads() -> usize {
    let cores = std::thread::available_parallelism().map_or(1, NonZeroUsize::get);
    cores.max(MIN_WORKER_THREADS)
}

/// Returns the exit code of the process.
pub(crate) fn run(
    program: &Program,
    loaded: LoadedSettings,
    warnings: &[String],
    log_config: bool,
) -> ExitCode {
    let mut builder = tokio::runtime::Builder::new_multi_thread();
    let runtime = match builder.worker_threads(worker_threads()).enable_all().build() {
        Ok(runtime) => runtime,
        Err(error) => {
            print_error(&format!("start worker threads: {error}\n"));
            return ExitCode::FAILURE;
        }
    };
    let code = runtime.block_on(async {
        match install_telemetry(program, &loaded.shared) {
            Ok(Foundation { env, metrics, mut telemetry }) => {
                // This scope stays open until the end, so that spans of the shutdown are exported too.
                let exports = Scope::default();
                if let Some(task) = telemetry.take_export_task() {
                    exports.spawn("export spans", task.run());
                }
                log_start(program, &loaded, warnings, log_config);
                raise_descriptor_limit();
                let code = serve(program, loaded, env, metrics, telemetry.level().clone()).await;
                telemetry.finish_spans(TELEMETRY_BUDGET).await;
                telemetry.flush_lines(TELEMETRY_BUDGET);
                code
            }
            Err(error) => {
                print_error(&format!("{}: {error}\n", program.name));
                ExitCode::FAILURE
            }
        }
    });
    // The shutdown has already logged tasks that are still running.
    runtime.shutdown_timeout(CLOSE_BUDGET);
    code
}

/// Writes the first log lines.
fn log_start(program: &Program, loaded: &LoadedSettings, warnings: &[String], log_config: bool) {
    let roles: Vec<&str> = program.roles.iter().map(|role| role.name()).collect();
    info!(version = version::VERSION, roles = %roles.join(","), "starting {}", program.name);
    for warning in warnings {
        warn!("{warning}");
    }
    if log_config {
        let text = larch_config::to_yaml(&loaded.effective.settings);
        for line in text.lines().rev() {
            info!("{line}");
        }
    }
}

/// The parts of a process that exist before its modules.
struct Foundation {
    env: Env,
    metrics: Registry,
    telemetry: Telemetry,
}

fn install_telemetry(program: &Program, settings: &SharedSettings) -> Result<Foundation, String> {
    let env = Env::system();
    let metrics = registry(settings)?;
    let log = log_options(settings, &env, &metrics);
    let trace = trace_options(program, &settings.tracing, &env, &metrics);
    let telemetry = install(Options { log, trace }).map_err(|error| with_causes(&error))?;
    Ok(Foundation { env, metrics, telemetry })
}

/// `None` if no spans are exported.
fn trace_options(
    program: &Program,
    settings: &TracingSettings,
    env: &Env,
    metrics: &Registry,
) -> Option<TraceOptions> {
    if !settings.enabled || settings.otlp_endpoint.is_empty() {
        return None;
    }
    let random = Arc::clone(&env.random);
    Some(TraceOptions {
        endpoint: settings.otlp_endpoint.clone(),
        ca_file: settings.otlp_ca_file.clone(),
        service_name: program.name.to_owned(),
        sample_ratio: settings.sample_ratio,
        random: Arc::new(move || random.next_u128()),
        metrics: metrics.clone(),
    })
}

pub(crate) fn log_options(settings: &SharedSettings, env: &Env, metrics: &Registry) -> LogOptions {
    let clock = Arc::clone(&env.clock);
    LogOptions {
        level: settings.server.log_level,
        format: settings.server.log_format,
        clock: Arc::new(move || clock.now()),
        metrics: metrics.clone(),
    }
}

/// Creates the registry with the metrics that every process has.
pub(crate) fn registry(settings: &SharedSettings) -> Result<Registry, String> {
    let namespace =
        settings.top.metrics_namespace.parse().map_err(|error| format!("metrics_namespace: {error}"))?;
    let metrics = Registry::new(namespace);
    register_build_info(&metrics, version::info());
    register_process_metrics(&metrics);
    register_go_aliases(&metrics, alive_tasks, anonymous_memory);
    Ok(metrics)
}

fn alive_tasks() -> u64 {
    let runtime = tokio::runtime::Handle::try_current();
    runtime.map_or(0, |runtime| runtime.metrics().num_alive_tasks() as u64)
}

async fn serve(
    program: &Program,
    loaded: LoadedSettings,
    env: Env,
    metrics: Registry,
    level: LevelHandle,
) -> ExitCode {
    let shutdown_delay = loaded.shared.top.shutdown_delay.to_std();
    let budgets = Budgets {
        withdraw: LEAVE_BUDGET,
        refuse: CLOSE_BUDGET,
        drain: loaded.shared.server.graceful_shutdown_timeout.to_std(),
        flush: FLUSH_BUDGET,
        leave: LEAVE_BUDGET,
        close: CLOSE_BUDGET,
    };
    let mut signals = match Signals::catch() {
        Ok(signals) => signals,
        Err(error) => {
            error!(%error, "catch signals");
            return ExitCode::FAILURE;
        }
    };
    let process = open_store(&loaded, &metrics)
        .and_then(|store| assemble(program, loaded, &env, &metrics, Some(level), store));
    let process = match process {
        Ok(process) => process,
        Err(error) => {
            error!(error = %with_causes(&error), "cannot start");
            return ExitCode::FAILURE;
        }
    };
    let code = run_until_stopped(&process, &mut signals, &env, shutdown_delay).await;
    if before_signal(&mut signals, process.stop(&budgets)).await.is_none() {
        warn!("a second signal stops the process immediately");
        return ExitCode::FAILURE;
    }
    code
}

/// Starts the process and waits until it must shut down. Returns the exit code.
async fn run_until_stopped(
    process: &Process,
    signals: &mut Signals,
    env: &Env,
    shutdown_delay: Duration,
) -> ExitCode {
    match before_signal(signals, process.start()).await {
        Some(Ok(())) => {}
        // The process has already logged the failed module.
        Some(Err(_)) => return ExitCode::FAILURE,
        None => {
            info!("received a signal to stop during startup");
            return ExitCode::SUCCESS;
        }
    }
    let failed = std::pin::pin!(process.failed());
    let stop_request = std::pin::pin!(process.asked_to_end());
    match before_signal(signals, select(failed, stop_request)).await {
        Some(Either::Left((failure, _))) => {
            error!(error = %failure, "stopping because a task failed");
            return ExitCode::FAILURE;
        }
        Some(Either::Right(_)) | None => info!("received a signal or request to stop"),
    }
    if !shutdown_delay.is_zero() {
        process.announce_stop();
        info!(
            delay_ms = shutdown_delay.as_millis(),
            "still serving until load balancers notice the failing /ready"
        );
        before_signal(signals, env.sleep(shutdown_delay)).await;
    }
    ExitCode::SUCCESS
}

/// Runs a future until a signal arrives. Returns `None` in that case.
async fn before_signal<T>(signals: &mut Signals, future: impl Future<Output = T>) -> Option<T> {
    let signal = std::pin::pin!(signals.next());
    match select(signal, std::pin::pin!(future)).await {
        Either::Left(_) => None,
        Either::Right((value, _)) => Some(value),
    }
}
