//! Development commands: `cargo xtask COMMAND`.
//!
//! This package depends on no Larch crate, so it builds even if they do not.

#![expect(clippy::print_stdout, clippy::print_stderr, reason = "a command line tool")]

mod agent;
mod ci;
mod clients;
mod daemon;
mod deploy;
mod dev;
mod dev_cluster;
mod duckdb;
mod failure;
mod fuzz;
mod http;
mod mcp;
mod oidc;
mod panels;
mod peers;
mod repository;
mod schemathesis;
#[cfg(test)]
mod scratch;
mod soak;
mod stores;
mod syntax;
mod tidy;
mod tree;
mod ui;

use std::path::{Path, PathBuf};
use std::process::ExitCode;

use clap::Parser;

use crate::failure::Failure;

/// Development commands of Larch.
#[derive(Parser)]
#[command(name = "cargo xtask", bin_name = "cargo xtask")]
enum Command {
    /// Check the rules of the repository
    ///
    /// These cover dependencies between crates, manifests, module docs, lengths of files and functions, module cycles,
    /// banned phrases, assignments of tuples, public error types, paths in docs, fuzz targets, metric names and the age
    /// of the web interface.
    Tidy,
    /// Run the steps of CI
    Ci {
        /// Only these of: format, tidy, features, deny, build, tests, metric-names, interface, applications, deploy, clippy
        #[arg(value_name = "STEP")]
        steps: Vec<String>,
    },
    /// Build the web interface in ui/ into crates/ui/assets; it needs Node.js
    Ui,
    /// Build larch and run it with a temporary directory on a free port
    Dev(dev::Options),
    /// Compile Larch and build the container image; it needs cargo-cyclonedx
    Image(deploy::image::Options),
    /// Build the files of a release in target/artifacts
    ///
    /// These are the archive for Linux on this processor, its SBOM, the image, the chart and their checksums.
    Release(deploy::image::Options),
    /// Build the image, install the chart into the cluster that KUBECONFIG names, and walk it through its life under load
    Kubernetes(deploy::kubernetes::Options),
    /// Check the Helm chart, manifests, alerts, the Terraform module and the workflows with the installed tools
    DeployCheck {
        /// Render k8s/ first
        #[arg(long)]
        write: bool,
    },
    /// Run long versions of the tests
    ///
    /// These cover segment filters, random histories of rows, many clients, random SQL, store outages, hostile
    /// requests, and overlapping faults in network namespaces.
    Soak {
        #[command(subcommand)]
        only: Option<soak::Part>,
    },
    /// Run the coverage-guided fuzz targets; it needs cargo-fuzz and a C++ compiler
    Fuzz(fuzz::Options),
    /// Run Larch against the real programs that are installed
    ///
    /// Runs rules against Prometheus and Alertmanager, the Python client of MCP against larchctl, and tokens and logins
    /// against oidc-provider. Tests the stores on MinIO and Azurite, and the API with Schemathesis. Then runs keycloak,
    /// clients, agent, duckdb and panels.
    Peers,
    /// Let larch-agent read from Docker, podman, the journal, rsyslog and logrotate, if they are installed
    Agent {
        /// A binary to use instead of a debug build
        #[arg(requires = "larch_agent", value_parser = find_binary)]
        larch: Option<PathBuf>,
        /// The binary of the agent, if LARCH is given
        #[arg(value_parser = find_binary)]
        larch_agent: Option<PathBuf>,
    },
    /// Let the installed clients of Seq, Elasticsearch, Loki and OTLP deliver through rate limits and crashes
    Clients {
        /// A binary to use instead of a debug build
        #[arg(value_parser = find_binary)]
        larch: Option<PathBuf>,
        /// Only these clients
        #[arg(value_name = "NAME", value_parser = clients::names())]
        names: Vec<String>,
    },
    /// Compare SQL with DuckDB, and let it and pyarrow read our Parquet and Arrow, if they are installed
    Duckdb {
        /// A binary to use instead of a debug build
        #[arg(requires = "larch_sql", value_parser = find_binary)]
        larch: Option<PathBuf>,
        /// The binary of the SQL engine, if LARCH is given
        #[arg(value_parser = find_binary)]
        larch_sql: Option<PathBuf>,
    },
    /// Set up Keycloak as the docs say, if kc.sh is in PATH, and use its logins and tokens
    Keycloak {
        /// A binary to use instead of a debug build
        #[arg(value_parser = find_binary)]
        larch: Option<PathBuf>,
    },
    /// Let Prometheus scrape a cluster under load, and run the query of every panel
    Panels {
        /// A binary to use instead of a debug build, with larch-agent beside it
        #[arg(value_parser = find_binary)]
        larch: Option<PathBuf>,
    },
}

fn main() -> ExitCode {
    match run(Command::parse()) {
        Ok(true) => ExitCode::SUCCESS,
        Ok(false) => ExitCode::FAILURE,
        Err(failure) => {
            eprintln!("error: {failure}");
            ExitCode::FAILURE
        }
    }
}

/// Returns false if a check or test failed.
fn run(command: Command) -> Result<bool, Failure> {
    let root = &repository::find_root(Path::new("."))?;
    match command {
        Command::Tidy => tidy::run(root),
        Command::Ci { steps } => ci::run(root, &steps),
        Command::Ui => ui::run(root),
        Command::Dev(options) if options.cluster => dev_cluster::run(root, &options).map(|()| true),
        Command::Dev(options) => dev::run(root, &options).map(|()| true),
        Command::Image(options) => deploy::image::run(root, &options),
        Command::Release(options) => deploy::release::run(root, &options),
        Command::Kubernetes(options) => deploy::kubernetes::run(root, options),
        Command::DeployCheck { write } => deploy::run(root, write),
        Command::Soak { only } => soak::run(root, only),
        Command::Fuzz(options) => fuzz::run(root, &options),
        Command::Peers => Ok(run_peers(root)),
        Command::Agent { larch, larch_agent } => agent::run(root, larch.zip(larch_agent)),
        Command::Clients { larch, names } => clients::run(root, larch, &names),
        Command::Duckdb { larch, larch_sql } => duckdb::run(root, larch.zip(larch_sql)),
        Command::Keycloak { larch } => oidc::run_keycloak(root, larch),
        Command::Panels { larch } => panels::run(root, larch),
    }
}

/// A failed check does not stop the others.
fn run_peers(root: &Path) -> bool {
    let report =
        |result: Result<bool, Failure>| result.inspect_err(|failure| eprintln!("{failure}")).unwrap_or(false);
    let results = [
        report(peers::run(root)),
        report(stores::run(root)),
        report(mcp::run(root)),
        report(schemathesis::run(root)),
        report(oidc::run(root)),
        report(oidc::run_keycloak(root, None)),
        report(clients::run(root, None, &[])),
        report(agent::run(root, None)),
        report(duckdb::run(root, None)),
        report(panels::run(root, None)),
    ];
    !results.contains(&false)
}

/// The checks start their binaries in other folders.
fn find_binary(path: &str) -> std::io::Result<PathBuf> {
    std::path::absolute(path)
}

#[cfg(test)]
mod tests {
    use super::*;

    fn parse(line: &str) -> Result<Command, clap::Error> {
        Command::try_parse_from(["xtask"].into_iter().chain(line.split(' ')))
    }

    #[test]
    fn accepts_valid_arguments() {
        for line in [
            "ci format build",
            "dev --for 5 --debug --cluster",
            "release --binaries compiled --tag a:b",
            "kubernetes --tag a:b --steps agent..tls --load true",
            "deploy-check --write",
            "soak network --debug",
            "fuzz parse --seconds 60",
            "agent larch larch-agent",
            "clients larch seqlog otlp-grpc",
        ] {
            assert!(parse(line).is_ok(), "{line}");
        }
    }

    #[test]
    fn refuses_invalid_arguments() {
        for line in [
            "tidy now",
            "dev --for soon",
            "soak --debug",
            "fuzz --seconds 0",
            "agent larch",
            "duckdb larch",
            "clients larch unknown",
        ] {
            assert!(parse(line).is_err(), "{line}");
        }
    }
}
