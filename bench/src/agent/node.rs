//! The pods of a node, and their log files as kubelet lays them out.

use std::fs::{self, File};
use std::io::Write;
use std::path::Path;

use serde_json::{Value, json};

use crate::Result;
use crate::run::random::Random;

pub(super) const NODE: &str = "node-1";
pub(super) const PODS: u64 = 100;

/// Each line has this text once, so the server can count lines in any format.
pub(super) const MARKER: &str = "request completed";

/// Without the framing of CRI.
const LINE_BYTES: usize = 216;

pub(super) struct Node {
    files: Vec<File>,
    random: Random,
}

/// The pod as the API describes it.
pub(super) fn pod(index: u64) -> Value {
    let labels = json!({"app": format!("shop-{}", index % 10)});
    let status = json!({"name": "app", "containerID": format!("containerd://{index}"), "image": "shop", "imageID": "", "ready": true, "restartCount": 0});
    json!({
        "metadata": {"name": format!("shop-{index}"), "namespace": "bench", "uid": format!("uid-{index}"), "labels": labels},
        "spec": {"nodeName": NODE, "containers": [{"name": "app"}]},
        "status": {"phase": "Running", "podIP": "10.0.0.1", "containerStatuses": [status]},
    })
}

impl Node {
    pub(super) fn create(folder: &Path) -> Result<Self> {
        fs::create_dir(folder.join("containers"))?;
        let mut files = Vec::new();
        for index in 0..PODS {
            let directory = folder.join(format!("pods/bench_shop-{index}_uid-{index}/app"));
            fs::create_dir_all(&directory)?;
            files.push(File::create(directory.join("0.log"))?);
            let link = folder.join(format!("containers/shop-{index}_bench_app-{index}.log"));
            std::os::unix::fs::symlink(directory.join("0.log"), link)?;
        }
        Ok(Self { files, random: Random::new(1, 0) })
    }

    /// Each pod writes this many lines.
    pub(super) fn write(&mut self, lines: u64) -> Result<()> {
        for file in &mut self.files {
            let text: String = (0..lines).map(|_| record(&self.random)).collect();
            file.write_all(text.as_bytes())?;
        }
        Ok(())
    }

    pub(super) fn sync(&self) -> Result<()> {
        Ok(self.files.iter().try_for_each(File::sync_all)?)
    }
}

fn record(random: &Random) -> String {
    let now = jiff::Timestamp::now();
    let start = format!(
        r#"{{"time":"{now:.3}","level":"{}","msg":"{MARKER}","method":"{}","status":{},"duration_ms":{},"trace_id":"{}","path":"/orders/"#,
        random.pick_skewed(&["info", "debug", "warn"]),
        random.pick(&["GET", "POST"]),
        random.pick_skewed(&[200, 404, 500]),
        random.below(900),
        random.hex(32),
    );
    format!("{now:.9} stdout F {start}{}\"}}\n", random.hex(LINE_BYTES - start.len() - 2))
}
