//! The folder, the agent and the server of one check.

use std::collections::BTreeMap;
use std::fs::{self, File};
use std::net::SocketAddr;
use std::path::{Path, PathBuf};
use std::process::Command;
use std::time::Duration;

use serde_json::{Value, json};

use crate::daemon::{Daemon, free_address, now, query, until};
use crate::failure::{Failure, write};
use crate::http::call;

/// Debug binaries on a busy machine.
pub(super) const PATIENCE: Duration = Duration::from_secs(60);

/// These have the programs for administrators, and are often not in `PATH`.
const SYSTEM_FOLDERS: [&str; 3] = ["/usr/sbin", "/usr/lib/systemd", "/lib/systemd"];

pub(super) struct Stage {
    pub(super) folder: PathBuf,
    pub(super) agent: PathBuf,
    pub(super) larch: SocketAddr,
}

/// A stored line.
pub(super) struct Row {
    pub(super) labels: Value,
    pub(super) nanos: u64,
    pub(super) text: String,
}

impl Stage {
    pub(super) fn make_folder(&self, name: &str) -> Result<PathBuf, Failure> {
        let path = self.folder.join(name);
        fs::create_dir_all(&path).map_err(|e| Failure::because(format!("make {}", path.display()), e))?;
        Ok(path)
    }

    /// Starts the agent with these `scrape_configs` and flags. Dropping the result kills it with SIGKILL.
    pub(super) fn start_agent(&self, jobs: &Value, flags: &[&str]) -> Result<Daemon, Failure> {
        let address = free_address()?;
        let settings = json!({
            "server": {"http_listen_address": "127.0.0.1", "http_listen_port": address.port()},
            "positions": {"filename": self.folder.join("positions.yaml")},
            "clients": [{"url": format!("http://{}/loki/api/v1/push", self.larch), "batchwait": "100ms"}],
            "scrape_configs": jobs,
        });
        // JSON is YAML.
        write(&self.folder.join("agent.yaml"), &settings.to_string())?;
        let log = append_to(&self.folder.join("agent.log"))?;
        let mut command = Command::new(&self.agent);
        command.arg("-config.file=agent.yaml").args(flags).current_dir(&self.folder).stderr(log);
        let agent = Daemon::start(command.env("DOCKER_HOST", self.docker_host()))?;
        until(PATIENCE, || call(address, "GET", "/ready", ""))?;
        Ok(agent)
    }

    /// Returns an archive with the files of an image that has a shell.
    pub(super) fn pack_busybox(&self) -> Result<PathBuf, Failure> {
        let busybox = crate::peers::find("busybox")
            .ok_or_else(|| Failure::new("the containers need a static busybox: install busybox-static"))?;
        let folder = self.make_folder("image/bin")?;
        fs::copy(busybox, folder.join("sh")).map_err(|e| Failure::because("copy busybox", e))?;
        for name in ["seq", "usleep"] {
            fs::hard_link(folder.join("sh"), folder.join(name))
                .map_err(|e| Failure::because("link busybox", e))?;
        }
        output(Command::new("tar").args(["-C", "image", "-cf", "image.tar", "."]).current_dir(&self.folder))?;
        Ok(self.folder.join("image.tar"))
    }

    pub(super) fn docker_host(&self) -> String {
        format!("unix://{}/docker.sock", self.folder.display())
    }

    pub(super) fn agent_log(&self) -> String {
        fs::read_to_string(self.folder.join("agent.log")).unwrap_or_default()
    }

    /// Waits until the rows of the selector, as `show` prints them, are exactly the wanted ones, in any order.
    pub(super) fn expect(
        &self,
        selector: &str,
        wanted: &[String],
        show: fn(Row) -> String,
    ) -> Result<(), Failure> {
        until(PATIENCE, || {
            let mut surplus = BTreeMap::<String, i64>::new();
            for row in self.rows(selector)? {
                *surplus.entry(show(row)).or_default() += 1;
            }
            for line in wanted {
                *surplus.entry(line.clone()).or_default() -= 1;
            }
            surplus.retain(|_, count| *count != 0);
            let examples: Vec<_> =
                surplus.iter().take(5).map(|(line, count)| format!("{count:+} {line:.80}")).collect();
            match surplus.len() {
                0 => Ok(()),
                count => Err(Failure::new(format!(
                    "{selector}: {count} lines are missing or repeated: {examples:?}"
                ))),
            }
        })
    }

    pub(super) fn rows(&self, selector: &str) -> Result<Vec<Row>, Failure> {
        let start = now().as_secs() - 3600;
        let end = now().as_secs() + 60;
        let path = format!("/loki/api/v1/query_range?start={start}&end={end}&limit=5000&");
        let mut rows = Vec::new();
        for stream in query(self.larch, &path, selector)? {
            for value in stream["values"].as_array().into_iter().flatten() {
                let nanos = value[0].as_str().and_then(|text| text.parse().ok()).unwrap_or(0);
                let text = value[1].as_str().unwrap_or_default().to_owned();
                rows.push(Row { labels: stream["stream"].clone(), nanos, text });
            }
        }
        Ok(rows)
    }
}

/// Finds a program, or says that its check is skipped.
pub(super) fn installed(name: &str) -> Option<PathBuf> {
    let in_system =
        || SYSTEM_FOLDERS.iter().map(|folder| Path::new(folder).join(name)).find(|path| path.is_file());
    let found = crate::peers::find(name).or_else(in_system);
    if found.is_none() {
        println!("skipped: {name} is not installed");
    }
    found
}

/// Runs a program to its end, and returns what it has printed.
pub(super) fn output(command: &mut Command) -> Result<Vec<u8>, Failure> {
    let name = format!("run {}", command.get_program().display());
    let output = command.output().map_err(|e| Failure::because(&name, e))?;
    if !output.status.success() {
        return Err(Failure::because(name, String::from_utf8_lossy(&output.stderr).trim()));
    }
    Ok(output.stdout)
}

pub(super) fn append_to(path: &Path) -> Result<File, Failure> {
    let file = File::options().create(true).append(true).open(path);
    file.map_err(|e| Failure::because(format!("open {}", path.display()), e))
}
