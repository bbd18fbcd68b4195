//! Runs the conformance test of `larch-store` against MinIO and Azurite, if they are installed.

use std::fs;
use std::net::TcpStream;
use std::path::Path;
use std::process::{Command, Stdio};
use std::time::Duration;

use serde_json::{Value, json};

use crate::daemon::{Daemon, free_address, until};
use crate::dev::TemporaryFolder;
use crate::failure::Failure;
use crate::http::call;
use crate::peers::find;
use crate::repository::cargo;

/// Both start within seconds.
const PATIENCE: Duration = Duration::from_secs(60);

const BUCKET: &str = "logs";
const ACCOUNT: &str = "larch";

/// Azure needs a key in Base64.
const KEY: &str = "dGVzdHRlc3R0ZXN0";

/// Returns whether the installed stores passed.
pub(crate) fn run(root: &Path) -> Result<bool, Failure> {
    Ok(minio(root)? && azurite(root)?)
}

fn minio(root: &Path) -> Result<bool, Failure> {
    let Some(program) = find("minio") else {
        println!("skipped: minio is not installed");
        return Ok(true);
    };
    let folder = TemporaryFolder::new()?;
    // MinIO takes a directory for a bucket.
    fs::create_dir_all(folder.path.join("disk").join(BUCKET))
        .map_err(|error| Failure::because("make a bucket", error))?;
    let address = free_address()?;
    let mut command = Command::new(program);
    command.args(["server", "--quiet", &format!("--address={address}"), "--certs-dir=certificates", "disk"]);
    command.envs([("MINIO_ROOT_USER", ACCOUNT), ("MINIO_ROOT_PASSWORD", KEY)]);
    command.envs([("MINIO_BROWSER", "off"), ("MINIO_UPDATE", "off")]);
    let _server = Daemon::start(command.current_dir(&folder.path).stdout(Stdio::null()))?;
    until(PATIENCE, || call(address, "GET", "/minio/health/cluster", ""))?;
    let settings = json!({
        "endpoint": address.to_string(),
        "insecure": true,
        "bucket_name": BUCKET,
        "access_key_id": ACCOUNT,
        "secret_access_key": KEY,
    });
    conforms(root, "MinIO", "s3", &settings)
}

fn azurite(root: &Path) -> Result<bool, Failure> {
    let Some(program) = find("azurite-blob") else {
        println!("skipped: azurite-blob of the npm package azurite is not installed");
        return Ok(true);
    };
    let folder = TemporaryFolder::new()?;
    let address = free_address()?;
    let mut command = Command::new(program);
    command.args(["--silent", "--disableTelemetry", "--inMemoryPersistence", "--blobHost=127.0.0.1"]);
    command.arg(format!("--blobPort={}", address.port())).env("AZURITE_ACCOUNTS", format!("{ACCOUNT}:{KEY}"));
    let _server = Daemon::start(command.current_dir(&folder.path).stdout(Stdio::null()))?;
    until(PATIENCE, || {
        TcpStream::connect(address).map_err(|error| Failure::because("reach Azurite", error))
    })?;
    let endpoint = format!("http://{address}/{ACCOUNT}");
    let mut create = Command::new("node");
    create.arg(root.join("xtask/src/azure_container.mjs")).args([
        &format!("{endpoint}/{BUCKET}"),
        ACCOUNT,
        KEY,
    ]);
    Daemon::start(&mut create)?.wait_for_success(PATIENCE)?;
    let connection = format!("AccountName={ACCOUNT};AccountKey={KEY};BlobEndpoint={endpoint}");
    conforms(root, "Azurite", "azure", &json!({"connection_string": connection, "container_name": BUCKET}))
}

fn conforms(root: &Path, name: &str, kind: &str, settings: &Value) -> Result<bool, Failure> {
    let mut test = cargo(root);
    test.args(["test", "--locked", "--package", "larch-store", "--test", "suite"]);
    test.args(["the_store_that_the_environment_names", "--", "--ignored"]);
    test.env("LARCH_TEST_STORE", json!({"object_store": {kind: settings}}).to_string());
    let status = test.env("LARCH_TEST_STORE_KIND", kind).status();
    let has_passed = status.map_err(|error| Failure::because("start cargo test", error))?.success();
    println!("{}: the conformance test against {name}", if has_passed { "ok" } else { "failed" });
    Ok(has_passed)
}
