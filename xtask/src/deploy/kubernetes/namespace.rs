//! A temporary namespace with one release of the chart.

use std::collections::BTreeSet;
use std::fs::File;
use std::hash::{BuildHasher, RandomState};
use std::path::{Path, PathBuf};
use std::process::Command;
use std::time::Duration;

use serde_json::{Value, json};

use crate::daemon::{now, until};
use crate::deploy::tool::require;
use crate::dev::TemporaryFolder;
use crate::failure::{Failure, write};

/// Selects the pods of all workloads, but not those of hooks and tests.
const ROLES: &str = "--selector=app.kubernetes.io/component";

/// Half of the grace period of an ingester, so that one that does not stop by itself fails the test.
pub(super) const PATIENCE: Duration = Duration::from_secs(300);
pub(super) const TIMEOUT: &str = "--timeout=300s";

pub(super) struct Namespace {
    root: PathBuf,
    pub(super) name: String,
}

impl Namespace {
    /// Runs a test in a new namespace that enforces restricted pod security. Keeps the namespace after a failure.
    pub(super) fn with(root: &Path, test: impl FnOnce(&Self) -> Result<(), Failure>) -> Result<(), Failure> {
        let name = format!("larch-test-{}", now().as_secs());
        let namespace = Self { root: root.to_owned(), name: name.clone() };
        namespace.kubectl(&["create", "namespace", &name])?;
        namespace.enforce("restricted")?;
        test(&namespace).inspect_err(|_| {
            println!("the pods still run; remove them with `kubectl delete namespace {name}`");
        })?;
        namespace.uninstall()?;
        namespace.kubectl(&["delete", "namespace", &name, TIMEOUT]).map(drop)
    }

    /// Sets the level of pod security.
    pub(super) fn enforce(&self, level: &str) -> Result<(), Failure> {
        let label = format!("pod-security.kubernetes.io/enforce={level}");
        self.kubectl(&["label", "namespace", &self.name, &label, "--overwrite"]).map(drop)
    }

    pub(super) fn kubectl(&self, args: &[&str]) -> Result<String, Failure> {
        self.run("kubectl", args)
    }

    pub(super) fn helm(&self, args: &[&str]) -> Result<String, Failure> {
        self.run("helm", &[args, &[TIMEOUT]].concat())
    }

    pub(super) fn start_minio(&self, image: &str) -> Result<(), Failure> {
        let password = format!("{:016x}", RandomState::new().hash_one(&self.name));
        let manifest = include_str!("minio.yaml").replace("$IMAGE", image).replace("$PASSWORD", &password);
        let folder = TemporaryFolder::new()?;
        let file = folder.path.join("minio.yaml");
        write(&file, &manifest)?;
        // Kubernetes refuses pods until it has created this account.
        until(PATIENCE, || self.kubectl(&["get", "serviceaccount", "default"]))?;
        self.kubectl(&["apply", "--filename", &file.to_string_lossy()])?;
        self.kubectl(&["wait", "--for=condition=Ready", "pod/s3", TIMEOUT]).map(drop)
    }

    /// Creates the Secret `tls` with a certificate that signs itself.
    pub(super) fn create_certificate(&self) -> Result<(), Failure> {
        let folder = TemporaryFolder::new()?;
        let request =
            "req -x509 -newkey rsa:2048 -nodes -days 1 -subj /CN=larch -keyout tls.key -out tls.crt";
        require(Command::new("openssl").current_dir(&folder.path).args(request.split(' ')))?;
        let file = |flag: &str, name: &str| format!("--{flag}={}", folder.path.join(name).display());
        self.kubectl(&["create", "secret", "tls", "tls", &file("cert", "tls.crt"), &file("key", "tls.key")])
            .map(drop)
    }

    /// Creates the Secret `access`, as `larchctl access init` and docs/install.md would.
    pub(super) fn create_access_secret(&self) -> Result<(), Failure> {
        let random = |bytes: &str| {
            require(Command::new("openssl").args(["rand", "-hex", bytes])).map(|hex| hex.trim().to_owned())
        };
        let folder = TemporaryFolder::new()?;
        let id = random("8")?;
        let key = folder.path.join("admin-key");
        write(&key, &format!("larch_{id}_{}", random("32")?))?;
        let digest = require(Command::new("openssl").args(["dgst", "-sha256", "-r"]).arg(key))?;
        let grant = json!({"tenants": ["*"], "roles": ["read", "write", "admin"]});
        let key = json!({"id": id, "name": "admin", "sha256": digest.split(' ').next(), "grants": [grant]});
        write(
            &folder.path.join("access.yaml"),
            &json!({"secret": random("32")?, "keys": [key]}).to_string(),
        )?;
        write(&folder.path.join("cluster-secret"), &random("32")?)?;
        let files = format!("--from-file={}", folder.path.display());
        self.kubectl(&["create", "secret", "generic", "access", &files]).map(drop)
    }

    /// Leaves out the agent, which restricted pod security forbids.
    pub(super) fn install(&self, values: &[&str]) -> Result<(), Failure> {
        self.helm(
            &[&["install", "larch", "helm/larch", "--wait", "--set=agent.enabled=false"], values].concat(),
        )?;
        self.await_rollout().map(drop)
    }

    pub(super) fn upgrade(&self, values: &[&str]) -> Result<(), Failure> {
        self.helm(&[&["upgrade", "larch", "helm/larch", "--wait", "--reuse-values"], values].concat())?;
        self.await_rollout().map(drop)
    }

    pub(super) fn uninstall(&self) -> Result<(), Failure> {
        self.helm(&["uninstall", "larch", "--wait"])?;
        until(PATIENCE, || match self.kubectl(&["get", "pods", ROLES, "--output=name"])?.trim() {
            "" => Ok(()),
            pods => Err(Failure::new(format!("pods do not stop: {pods}"))),
        })
    }

    /// Waits until all workloads are rolled out and old pods are gone. Returns the UIDs of the pods.
    pub(super) fn await_rollout(&self) -> Result<BTreeSet<String>, Failure> {
        self.kubectl(&["rollout", "status", "deployments,statefulsets", ROLES, TIMEOUT])?;
        let pods = until(PATIENCE, || {
            let pods = self.pods()?;
            let is_changing = |pod: &&Value| {
                pod["metadata"]["deletionTimestamp"].is_string()
                    || pod["status"]["containerStatuses"][0]["ready"] != true
            };
            match pods.iter().find(is_changing) {
                Some(pod) => Err(Failure::new(format!("pod {} is not ready", pod["metadata"]["name"]))),
                None => Ok(pods),
            }
        })?;
        if let Some(pod) = pods.iter().find(|pod| pod["status"]["containerStatuses"][0]["restartCount"] != 0)
        {
            return Err(Failure::new(format!("pod {} has crashed", pod["metadata"]["name"])));
        }
        Ok(pods.iter().map(|pod| pod["metadata"]["uid"].to_string()).collect())
    }

    /// Runs larchctl in the first ingester.
    pub(super) fn larchctl(&self, args: &[&str]) -> Result<String, Failure> {
        self.kubectl(&[&["exec", "larch-ingester-0", "--", "larchctl"], args].concat())
    }

    /// Like [`Self::larchctl`], with a credential.
    pub(super) fn larchctl_as(&self, key: &str, args: &[&str]) -> Result<String, Failure> {
        let folder = TemporaryFolder::new()?;
        let file = folder.path.join("key");
        write(&file, key)?;
        let input = File::open(file).map_err(|error| Failure::because("open the key", error))?;
        let mut kubectl = Command::new("kubectl");
        kubectl.args(["--namespace", &self.name, "exec", "--stdin", "larch-ingester-0", "--", "larchctl"]);
        require(kubectl.args(args).arg("--token-file=/dev/stdin").stdin(input))
    }

    pub(super) fn count_pods_with(&self, image: &str) -> Result<usize, Failure> {
        Ok(self.pods()?.iter().filter(|pod| pod["spec"]["containers"][0]["image"] == image).count())
    }

    fn pods(&self) -> Result<Vec<Value>, Failure> {
        let list: Value = serde_json::from_str(&self.kubectl(&["get", "pods", ROLES, "--output=json"])?)
            .map_err(|error| Failure::because("read the list of pods", error))?;
        Ok(list["items"].as_array().cloned().unwrap_or_default())
    }

    fn run(&self, program: &str, args: &[&str]) -> Result<String, Failure> {
        require(Command::new(program).current_dir(&self.root).args(["--namespace", &self.name]).args(args))
    }
}
