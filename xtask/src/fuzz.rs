//! `cargo xtask fuzz`: runs the coverage-guided targets in `fuzz/`, one after the other.

use std::path::Path;

use crate::failure::Failure;
use crate::repository::cargo;
use crate::tidy::fuzz_targets::functions;

/// An input that takes longer or needs more memory is a finding. The budget of a template takes seconds in this build.
const LIMITS: [&str; 2] = ["-timeout=60", "-rss_limit_mb=1024"];

#[derive(clap::Args)]
pub(crate) struct Options {
    /// Only this target: `parse` runs `fuzz_parse`
    target: Option<String>,
    /// The time for each target
    // For libFuzzer, 0 means forever.
    #[arg(long, value_name = "N", default_value_t = 300, value_parser = clap::value_parser!(u32).range(1..))]
    seconds: u32,
}

/// Returns whether no target found anything.
pub(crate) fn run(root: &Path, options: &Options) -> Result<bool, Failure> {
    let Options { target: chosen, seconds } = options;
    let mut targets: Vec<String> = functions(root)?.into_iter().map(|function| function.target).collect();
    targets.sort();
    if let Some(chosen) = chosen {
        if !targets.iter().any(|target| target == chosen) {
            return Err(Failure::new(format!("`{chosen}` is not a target; they are {}", targets.join(", "))));
        }
        targets = vec![chosen.to_owned()];
    }
    // Sanitizers need a nightly compiler, and find little in safe Rust.
    let build_flags = ["--dev", "--sanitizer", "none", "all"];
    let build = cargo(root).args(["fuzz", "build"]).args(build_flags).status();
    if !build.map_err(|e| Failure::because("start cargo", e))?.success() {
        return Err(Failure::new(
            "cannot build fuzz/: it needs a C++ compiler and `cargo install cargo-fuzz`",
        ));
    }
    let mut failed = Vec::new();
    for target in targets {
        let folder = format!("fuzz/target/runs/{target}");
        let corpus = format!("{folder}/corpus");
        let mut command = cargo(root);
        command.env("LARCH_FUZZ_TARGET", &target).env("LARCH_FUZZ_SEEDS", &folder);
        command.args(["fuzz", "run"]).args(build_flags).args([&corpus, "--"]).args(LIMITS);
        command.args([format!("-dict={folder}/dictionary"), format!("-artifact_prefix={folder}/")]);
        command.arg(format!("-max_total_time={seconds}"));
        if !command.status().map_err(|e| Failure::because("start cargo", e))?.success() {
            failed.push(folder);
        }
    }
    for folder in &failed {
        println!("fuzz: an input in {folder} fails");
    }
    Ok(failed.is_empty())
}
