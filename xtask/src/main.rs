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
mod rust_text;
mod schemathesis;
#[cfg(test)]
mod scratch;
mod soak;
mod stores;
mod tidy;
mod tree;
mod ui;

use std::path::{Path, PathBuf};
use std::process::ExitCode;

use crate::failure::Failure;

const HELP: &str = "\
cargo xtask COMMAND

  tidy    check dependencies between crates, manifests, module docs, file sizes, module cycles,
          banned phrases, paths in docs, fuzz targets, metric names and the age of the web interface
  ci [STEP...]
          run these steps of CI, or all, in this order: format, tidy, deny, build, tests, metric-names,
          interface, applications, deploy, clippy
  ui      build the web interface in ui/ into crates/ui/assets; it needs Node.js
  dev     build larch and run it with a temporary directory on a free port
            --cluster        run each role in its own processes, with a local S3 server
            --debug          build without optimizations
            --for SECONDS    stop after this time, not on Ctrl-C
  image   compile Larch and build the container image
            --profile NAME   use this cargo profile, not dist
            --binaries DIR   use larch, larch-sql, larch-agent, larchctl and larch-bucket of this directory
            --tag NAME:TAG   name of the image, not larch:VERSION
  release build the archive for Linux on this processor, its SBOM, the image, the chart and their checksums
          in target/artifacts; takes the options of image
  kubernetes
          build the image, install the chart into the cluster that KUBECONFIG names, and walk it
          through its life under load; also takes the options of image
            --steps FIRST..LAST  only these, or one, of: defaults, agent, events, agent-key, bucket, replicas,
                                 cluster, restarts, more, fewer, mistakes, lost-disk, tls, access, old-disks,
                                 new-disks, single
            --load COMMAND       brings the image to the nodes: 'docker push', 'kind load docker-image'
            --previous NAME:TAG  image of an earlier commit, to upgrade from and to go back to
            --minio NAME:TAG     another image of MinIO, the S3 server of the test
            --busybox NAME:TAG   another image of BusyBox, for the pods whose logs the agent reads
  deploy-check
          check the Helm chart, manifests, alerts, the Terraform module and the workflows with the installed tools
            --write          render k8s/ first
  soak    run long versions of the tests: segment filters, random histories of rows, many clients,
          random SQL, store outages, hostile requests, and overlapping faults in network namespaces
            network          only the last one; it needs root, ip, nft and minio
            network --debug  the same with debug binaries and a light load
  fuzz [TARGET]
          run one coverage-guided fuzz target, or all; it needs cargo-fuzz and a C++ compiler
            --seconds N      for each target, not 300
  peers   run rules against Prometheus and Alertmanager, the Python client of MCP against larchctl,
          and tokens and logins against oidc-provider, if they are installed, and then panels
  agent [LARCH LARCH-AGENT]
          let larch-agent read from podman, the journal, rsyslog and logrotate, if they are installed;
          peers includes it; LARCH and LARCH-AGENT are binaries to use instead of debug builds
  clients [LARCH [NAME...]]
          let the installed clients of Seq, Elasticsearch, Loki and OTLP deliver through rate limits and crashes;
          peers includes it; LARCH is a binary to use instead of a debug build, and NAME one of the clients
  duckdb [LARCH LARCH-SQL]
          compare SQL with DuckDB, and let it and pyarrow read our Parquet and Arrow, if they are installed;
          peers includes it; LARCH and LARCH-SQL are binaries to use instead of debug builds
  keycloak [LARCH]
          set up Keycloak as the docs say, if kc.sh is in PATH, and use its logins and tokens;
          peers includes it; LARCH is a binary to use instead of a debug build
  panels [LARCH]
          let Prometheus scrape a cluster under load, and run the query of every panel;
          LARCH is a binary to use instead of a debug build
  help    print this page
";

fn main() -> ExitCode {
    let args: Vec<String> = std::env::args().skip(1).collect();
    match run(&args) {
        Ok(true) => ExitCode::SUCCESS,
        Ok(false) => ExitCode::FAILURE,
        Err(failure) => {
            eprintln!("error: {failure}");
            ExitCode::FAILURE
        }
    }
}

/// Returns false if a check or test failed.
fn run(args: &[String]) -> Result<bool, Failure> {
    let (command, rest) = match args {
        [] => ("help", args),
        [command, rest @ ..] => (command.as_str(), rest),
    };
    match command {
        "help" | "-h" | "--help" => {
            print!("{HELP}");
            Ok(true)
        }
        "tidy" => {
            reject_arguments(command, rest)?;
            tidy::run(&find_root()?)
        }
        "ci" => ci::run(&find_root()?, rest),
        "ui" => {
            reject_arguments(command, rest)?;
            ui::run(&find_root()?)
        }
        "image" => deploy::image::run(&find_root()?, rest),
        "release" => deploy::release::run(&find_root()?, rest),
        "kubernetes" => deploy::kubernetes::run(&find_root()?, rest),
        "agent" => agent::run(&find_root()?, rest),
        "clients" => clients::run(&find_root()?, rest),
        "duckdb" => duckdb::run(&find_root()?, rest),
        "keycloak" => oidc::run_keycloak(&find_root()?, rest),
        "panels" => panels::run(&find_root()?, rest),
        "deploy-check" => deploy::run(&find_root()?, rest),
        "soak" => soak::run(&find_root()?, rest),
        "fuzz" => fuzz::run(&find_root()?, rest),
        "peers" => {
            reject_arguments(command, rest)?;
            let root = find_root()?;
            Ok(peers::run(&root)?
                && stores::run(&root)?
                && mcp::run(&root)?
                && schemathesis::run(&root)?
                && oidc::run(&root)?
                && oidc::run_keycloak(&root, rest)?
                && clients::run(&root, rest)?
                && agent::run(&root, rest)?
                && duckdb::run(&root, rest)?
                && panels::run(&root, rest)?)
        }
        "dev" => {
            let options = dev::parse(rest)?;
            match options.cluster {
                true => dev_cluster::run(&find_root()?, &options)?,
                false => dev::run(&find_root()?, &options)?,
            }
            Ok(true)
        }
        _ => Err(Failure::new(format!("`{command}` is not a command; `cargo xtask help` lists them"))),
    }
}

fn reject_arguments(command: &str, rest: &[String]) -> Result<(), Failure> {
    match rest {
        [] => Ok(()),
        [first, ..] => Err(Failure::new(format!("`{command}` takes no arguments, but got `{first}`"))),
    }
}

fn find_root() -> Result<PathBuf, Failure> {
    repository::find_root(Path::new("."))
}
