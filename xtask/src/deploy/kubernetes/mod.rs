//! `kubernetes`: builds the image, installs the chart into a real cluster, and operates it as docs/install.md says.
//!
//! Each test has its own namespace. Outside of it, only the agent leaves something: its state on the nodes.

mod agent;
mod agent_key;
mod client;
mod events;
mod namespace;
mod walk;

use std::path::Path;
use std::process::Command;
use std::time::Duration;

use super::image;
use super::tool::require;
use crate::failure::Failure;
use client::{Client, Failures};
use namespace::Namespace;

const MINIO: &str = "quay.io/minio/minio:RELEASE.2025-01-20T14-49-07Z";
const BUSYBOX: &str = "docker.io/library/busybox:1.37";

const DEV_VALUES: &str = "--values=helm/larch/values-dev.yaml";
const S3_VALUES: &str = "--set=storage.s3.bucket=larch-dev,storage.s3.region=eu-central-1,\
                         storage.s3.endpoint=http://s3:9000,storage.secret=s3";

/// How long two versions run together.
const SIDE_BY_SIDE: Duration = Duration::from_secs(60);

#[derive(clap::Args)]
pub(crate) struct Options {
    #[command(flatten)]
    build: image::Options,
    #[arg(long, value_name = "FIRST..LAST", help = format!("Only these steps, or one, of: {}", walk::step_names()))]
    steps: Option<String>,
    /// Brings the image to the nodes: 'docker push', 'kind load docker-image'
    #[arg(long, value_name = "COMMAND")]
    load: Option<String>,
    /// The image of an earlier commit, to upgrade from and to go back to
    #[arg(long, value_name = "NAME:TAG")]
    previous: Option<String>,
    /// The image of MinIO, the S3 server of the test
    #[arg(long, value_name = "NAME:TAG", default_value = MINIO)]
    minio: String,
    /// The image of BusyBox, for the pods whose logs the agent reads
    #[arg(long, value_name = "NAME:TAG", default_value = BUSYBOX)]
    busybox: String,
}

pub(crate) fn run(root: &Path, options: Options) -> Result<bool, Failure> {
    let Options { build, steps, load, previous, minio, busybox } = options;
    let steps = walk::choose(steps.as_deref().unwrap_or(".."))?;
    // The default context of kubectl may be a production cluster.
    #[expect(clippy::disallowed_methods, reason = "a variable of kubectl, not a setting")]
    let kubeconfig = std::env::var_os("KUBECONFIG").unwrap_or_default();
    ensure(!kubeconfig.is_empty(), "KUBECONFIG is not set: let it name a cluster for tests")?;
    let image = image_values(&build.tag)?;

    image::make(root, &build)?;
    if let Some(load) = load {
        require(Command::new("sh").args(["-c", &format!("{load} \"$0\""), &build.tag]))?;
    }
    Namespace::with(root, |namespace| {
        if walk::needs_bucket(&steps) {
            namespace.start_minio(&minio)?;
        }
        walk::run(namespace, &image, &busybox, steps)
    })?;
    match previous {
        Some(previous) => Namespace::with(root, |namespace| {
            namespace.start_minio(&minio)?;
            test_versions(namespace, &previous, &image)
        })?,
        None => println!("skipped: the upgrade from an earlier version needs --previous"),
    }
    Ok(true)
}

fn test_versions(namespace: &Namespace, previous: &str, image: &str) -> Result<(), Failure> {
    let mut client = Client::connect(&namespace.name)?;
    let old_image = image_values(previous)?;
    client.during("versions: install the old one", Failures::Allowed, || {
        namespace.install(&[DEV_VALUES, S3_VALUES, &old_image])
    })?;
    let pods = namespace.count_pods_with(previous)?;
    let expect_old = |count| {
        ensure(
            namespace.count_pods_with(previous)? == count,
            &format!("expected {count} pods with {previous}"),
        )
    };
    client.during("versions: side by side", Failures::Forbidden, || {
        hold_ingesters(namespace, 2)?;
        namespace.upgrade(&[image])?;
        std::thread::sleep(SIDE_BY_SIDE);
        expect_old(2)
    })?;
    client.during("versions: finish the upgrade", Failures::Forbidden, || {
        hold_ingesters(namespace, 0)?;
        namespace.await_rollout()?;
        expect_old(0)
    })?;
    client.during("versions: go back", Failures::Forbidden, || {
        namespace.helm(&["rollback", "larch", "--wait"])?;
        namespace.await_rollout()?;
        expect_old(pods)
    })
}

/// Keeps the first `count` ingesters out of upgrades.
fn hold_ingesters(namespace: &Namespace, count: usize) -> Result<(), Failure> {
    let patch = serde_json::json!({"spec": {"updateStrategy": {"rollingUpdate": {"partition": count}}}});
    namespace.kubectl(&["patch", "statefulset", "larch-ingester", "--patch", &patch.to_string()]).map(drop)
}

/// The argument of helm that selects an image.
fn image_values(image: &str) -> Result<String, Failure> {
    // A colon in front of a slash belongs to the port of a registry.
    let parts = image.rsplit_once(':').filter(|(_, tag)| !tag.contains('/'));
    let (repository, tag) = parts.ok_or_else(|| Failure::new(format!("`{image}` is not NAME:TAG")))?;
    Ok(format!("--set-string=image.repository={repository},image.tag={tag}"))
}

fn ensure(holds: bool, problem: &str) -> Result<(), Failure> {
    if holds { Ok(()) } else { Err(Failure::new(problem)) }
}
