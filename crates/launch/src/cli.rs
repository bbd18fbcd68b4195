//! The command line of every server binary: parses the arguments, loads the settings, and starts the process.

use std::path::Path;
use std::process::ExitCode;

use larch_config::{Arguments, Environment, Schema, to_yaml};
use larch_settings::SharedSettings;
use larch_store::Backend;

use crate::allocator::release_memory_sooner;
use crate::arguments;
use crate::cluster::{is_loopback, missing_roles, warn_of_loopback};
use crate::console::{print, print_error};
use crate::demo;
use crate::health;
use crate::load::{load, schema};
use crate::loaded::LoadedSettings;
use crate::metrics_list;
use crate::program::Program;
use crate::run::run;
use crate::targets;
use crate::verify::verify;
use crate::version::version_text;

/// The exit code of Go programs for invalid arguments.
const USAGE_ERROR: u8 = 2;

/// The `main` function of a server binary.
pub fn main(mut program: Program) -> ExitCode {
    release_memory_sooner();
    let schema = schema(&mut program.roles);
    let arguments: Vec<String> =
        std::env::args_os().skip(1).map(|a| a.to_string_lossy().into_owned()).collect();
    let arguments = match arguments::parse(&arguments, &schema) {
        Ok(arguments) => arguments,
        Err(error) => {
            print_error(&format!("{error}\nRun {} -help for the flags.\n", program.name));
            return ExitCode::from(USAGE_ERROR);
        }
    };
    match run_without_settings(&program, &schema, &arguments) {
        Some(code) => code,
        None if arguments.switch("demo") => start_demo(&mut program, &schema, arguments),
        None => start(&mut program, &schema, &arguments, None),
    }
}

fn start_demo(program: &mut Program, schema: &Schema, mut arguments: Arguments) -> ExitCode {
    match demo::prepare(&mut arguments) {
        Ok(directory) => start(program, schema, &arguments, Some(directory.path())),
        Err(error) => {
            print_error(&format!("{error}\n"));
            ExitCode::FAILURE
        }
    }
}

/// Runs the flags that need no settings, such as `-version`. Returns `None` if the process should start.
fn run_without_settings(program: &Program, schema: &Schema, arguments: &Arguments) -> Option<ExitCode> {
    if arguments.switch("help") || arguments.switch("h") {
        print(&help(program));
        return Some(ExitCode::SUCCESS);
    }
    if arguments.switch("version") {
        print(&version_text(program.name));
        return Some(ExitCode::SUCCESS);
    }
    if arguments.switch("health") {
        let url = arguments.value("health.url").unwrap_or(health::DEFAULT_URL);
        return Some(match health::check(url) {
            Ok(()) => ExitCode::SUCCESS,
            Err(text) => {
                print_error(&format!("{text}\n"));
                ExitCode::FAILURE
            }
        });
    }
    if arguments.switch("list-targets") {
        print(&format!("{}\n", targets::names(&program.role_names()).join("\n")));
        return Some(ExitCode::SUCCESS);
    }
    if arguments.switch("list-ignored-settings") {
        for (path, why) in schema.ignored().without_effect() {
            print(&format!("{path}: {why}\n"));
        }
        return Some(ExitCode::SUCCESS);
    }
    let words: Vec<&str> = arguments.words.iter().map(String::as_str).collect();
    match words.as_slice() {
        [] | ["metrics", "list"] => None,
        _ => {
            print_error(&format!("unexpected argument: {}\n", larch_config::without_value(words[0])));
            Some(ExitCode::from(USAGE_ERROR))
        }
    }
}

fn start(
    program: &mut Program,
    schema: &Schema,
    arguments: &Arguments,
    demo_directory: Option<&Path>,
) -> ExitCode {
    let mut loaded = match load(schema, arguments, &Environment::of_process(), program) {
        Ok(loaded) => loaded,
        Err(problems) => {
            print_error(&format!("failed parsing config: {problems}\n"));
            return ExitCode::FAILURE;
        }
    };
    let selection = match &loaded.roles {
        Ok(selection) => selection.clone(),
        Err(error) => {
            print_error(&format!("failed parsing config: {error}\n"));
            return ExitCode::FAILURE;
        }
    };
    if let Some(Err(error)) =
        demo_directory.map(|directory| demo::check_isolation(program, &loaded, directory))
    {
        print_error(&format!("{error}\n"));
        return ExitCode::FAILURE;
    }
    let mut warnings: Vec<String> = loaded.warnings.iter().map(ToString::to_string).collect();
    warnings.extend(selection.warnings);
    if arguments.switch("print-config-stderr") {
        print_error(&to_yaml(&loaded.effective.settings));
    }
    program.roles.retain(|role| selection.roles.contains(&role.name()));
    if arguments.words.first().is_some_and(|word| word == "metrics") {
        return metrics_list::show(program, loaded, arguments.switch("json"));
    }
    warnings.extend(disable_replication(&mut loaded.shared));
    warnings.extend(missing_roles(&loaded.shared, &selection.roles));
    warnings.extend(warn_of_loopback(&loaded.shared));
    let SharedSettings { common, storage, schema: periods, .. } = &loaded.shared;
    warnings.extend(Backend::warn_of_unused_bucket(&common.storage, storage, periods));
    warnings.extend(program.roles.iter().flat_map(|role| role.warnings()));
    if arguments.value("legacy-read-mode").is_some() {
        warnings.push("-legacy-read-mode has no effect: name the roles in -target".to_owned());
    }
    if arguments.switch("verify-config") {
        return verify(program, loaded, &warnings);
    }
    warnings.extend(warn_of_open_port(&loaded));
    let reversed = arguments.switch("log-config-reverse-order");
    run(program, loaded, &warnings, reversed)
}

fn warn_of_open_port(loaded: &LoadedSettings) -> Option<String> {
    let server = &loaded.shared.server;
    let has_open_grpc = loaded.shared.serves_grpc && !is_loopback(&server.grpc_listen_address);
    let is_open = !is_loopback(&server.http_listen_address) || has_open_grpc;
    (is_open && !loaded.access.is_enabled()).then(|| {
        "Larch listens beyond loopback without access.file, so everybody who reaches it can use every tenant: see \
         docs/security.md"
            .to_owned()
    })
}

/// Sets the replication factor to 1 if the process has no seeds. Returns a warning if it was higher.
fn disable_replication(settings: &mut SharedSettings) -> Option<String> {
    if settings.has_seeds() {
        return None;
    }
    let copies = std::mem::replace(&mut settings.common.replication_factor, 1);
    (copies > 1).then(|| {
        format!("common.replication_factor is {copies}, but this process keeps one copy: set memberlist.join_members")
    })
}

fn help(program: &Program) -> String {
    format!(
        "{name}: a multi-tenant log database that speaks Loki's APIs.\n\n\
         Usage: {name} [flags]\n       {name} metrics list [-json]\n\n\
         Every setting of the configuration file is also a flag:\n\
         \u{20}  -server.http-listen-port=3100\n\
         and an environment variable:\n\
         \u{20}  LARCH__SERVER__HTTP_LISTEN_PORT=3100\n\
         docs/configuration.md lists all settings with their defaults.\n\n\
         \u{20}  -demo                         show the logs of an invented shop, from a temporary directory\n\
         \u{20}  -config.file FILE[,FILE]      read the first of these files that exists\n\
         \u{20}  -config.expand-env            replace ${{VAR}} and ${{VAR:-default}} in it\n\
         \u{20}  -target ROLE[,ROLE]           roles to run (see -list-targets)\n\
         \u{20}  -verify-config                check the configuration and exit\n\
         \u{20}  -list-ignored-settings        show the settings of Loki that have no effect\n\
         \u{20}  -print-config-stderr          show the configuration with all defaults\n\
         \u{20}  -log-config-reverse-order     log the configuration, last line first\n\
         \u{20}  -health [-health.url URL]     check whether a running process is ready\n\
         \u{20}  -version                      show the version\n",
        name = program.name
    )
}
