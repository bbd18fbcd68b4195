//! `cargo xtask fuzz`: runs the coverage-guided targets in `fuzz/`, one after the other.

use std::path::Path;

use crate::failure::Failure;
use crate::repository::cargo;
use crate::tidy::fuzz_targets::functions;

const USAGE: &str = "usage: cargo xtask fuzz [TARGET] [--seconds N]";

const DEFAULT_SECONDS: u32 = 300;

/// An input that takes longer or needs more memory is a finding. The budget of a template takes seconds in this build.
const LIMITS: [&str; 2] = ["-timeout=60", "-rss_limit_mb=1024"];

/// Returns whether no target found anything.
pub(crate) fn run(root: &Path, arguments: &[String]) -> Result<bool, Failure> {
    let (chosen, seconds) = parse(arguments)?;
    let mut targets: Vec<String> = functions(root)?.into_iter().map(|function| function.target).collect();
    targets.sort();
    if let Some(chosen) = chosen {
        if !targets.iter().any(|target| target == chosen) {
            return Err(Failure::new(format!("`{chosen}` is not a target; they are {}", targets.join(", "))));
        }
        targets = vec![chosen.to_owned()];
    }
    // Sanitizers need a nightly compiler, and find little in safe Rust.
    let options = ["--dev", "--sanitizer", "none", "all"];
    let build = cargo(root).args(["fuzz", "build"]).args(options).status();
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
        command.args(["fuzz", "run"]).args(options).args([&corpus, "--"]).args(LIMITS);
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

fn parse(arguments: &[String]) -> Result<(Option<&str>, u32), Failure> {
    let arguments = Vec::from_iter(arguments.iter().map(String::as_str));
    let (rest, seconds) = match &arguments[..] {
        // For libFuzzer, 0 means forever.
        [rest @ .., "--seconds", seconds] => (rest, seconds.parse().ok().filter(|seconds| *seconds > 0)),
        rest => (rest, Some(DEFAULT_SECONDS)),
    };
    match (rest, seconds) {
        ([], Some(seconds)) => Ok((None, seconds)),
        ([target], Some(seconds)) if !target.starts_with('-') => Ok((Some(target), seconds)),
        _ => Err(Failure::new(USAGE)),
    }
}
