//! `metrics list`: prints all metrics that a process with these roles exports.

use std::process::ExitCode;

use larch_runtime::Env;
use larch_store::Backing;
use larch_telemetry::{MetricInfo, inventory_json, inventory_table, subscriber_over};

use crate::assemble::assemble;
use crate::console::{print, print_error};
use crate::loaded::LoadedSettings;
use crate::program::Program;
use crate::run::{log_options, registry};

pub(crate) fn show(program: &Program, loaded: LoadedSettings, as_json: bool) -> ExitCode {
    match inventory(program, loaded) {
        Ok(inventory) if as_json => print(&inventory_json(&inventory)),
        Ok(inventory) => print(&inventory_table(&inventory)),
        Err(error) => {
            print_error(&format!("{error}\n"));
            return ExitCode::FAILURE;
        }
    }
    ExitCode::SUCCESS
}

/// Creating a process registers all its metrics, so it need not start.
fn inventory(program: &Program, loaded: LoadedSettings) -> Result<Vec<MetricInfo>, String> {
    let env = Env::system();
    let metrics = registry(&loaded.shared)?;
    drop(subscriber_over(log_options(&loaded.shared, &env, &metrics), std::io::sink()));
    assemble(program, loaded, &env, &metrics, None, Backing::memory()).map_err(|error| error.to_string())?;
    Ok(metrics.inventory())
}
