//! Runs every command in the code blocks of README.md and docs/ against one server, or has an excuse for it.
//!
//! Commands within a sentence run too if they name a configuration or an address, and so are complete.

use std::os::unix::fs::PermissionsExt;
use std::process::{Command, Stdio};

use larch_tests::push_streams;
use regex::Regex;

use super::*;

/// Commands with one of these words need more than our binaries. The tasks of `cargo xtask` run most of them.
const OTHER_PROGRAMS: [&str; 9] =
    ["cargo", "sudo", "docker", "helm", "upgrade", "kubectl", "terraform", "tar", "larch-agent"];

/// Commands that do not run, by a part of their text.
const EXCUSED: [(&str, &str); 15] = [
    ("-access.file", "needs access control; its tests run it"),
    ("larchctl access", "the same"),
    ("larchctl audit", "the same"),
    ("larchctl key", "the same"),
    ("LARCH_TOKEN_FILE=", "the same"),
    ("larchctl whoami", "the same"),
    ("larchctl bucket", "needs a bucket; the tests of services/bucket run it"),
    ("sso.example.com", "needs Keycloak; `cargo xtask keycloak` runs it"),
    ("[--addr URL]", "shows an optional flag"),
    ("all.pem", "needs a private CA; the tests of outbound calls use one"),
    ("larch -demo", "never ends; its tests run it"),
    ("larchctl tail", "never ends; the tests of larchctl run it"),
    ("larchctl sql", "needs the engine; the tests of SQL run it"),
    ("shop.parquet", "the same"),
    ("api/v1/sql", "the same"),
];

/// Commands with the id of an example, or for a cluster. They must be understood, and fail with this text.
const FAILING: [(&str, &str); 5] = [
    ("delete cancel", "there is no request"),
    (" --wait", "not part of a cluster"),
    ("ring forget", "no ingester has the id"),
    (".seg", "the catalog does not name this object"),
    ("pins remove", "is not a pin"),
];

const PLACEHOLDERS: [(&str, &str); 6] = [
    ("=FILE", "=larch.yaml"),
    (" OBJECT", " team/seg/20260701/01KWEZ4N00A3F8R2T6V9X1Y5ZB.seg"),
    (" ID", " 01KD8X3V5T0Q7M2N4P6R8S9W1Y"),
    (" QUERY", r#" '{app="shop"}'"#),
    (" /backup", " backup"),
    ("curl ", "curl --fail-with-body "),
];

const SETTINGS: &str = "
auth_enabled: false
no_auth_tenant: team
server: {http_listen_address: 127.0.0.1, http_listen_port: 0, grpc_listen_address: 127.0.0.1, grpc_listen_port: 0}
ingester: {wal: {disk_full_threshold: 0}}
compactor: {retention_enabled: true}
";

/// A block with the language `console` has commands after `$ `. One with `bash` or `sh` is a script. So is one without a
/// language that begins with a program.
fn commands_of(page: &str) -> Vec<String> {
    let block = Regex::new(r"(?ms)^ *```(\w*)\n(.*?)^ *```$").expect("a pattern");
    let mut commands = Vec::new();
    for found in block.captures_iter(page) {
        let language = &found[1];
        let text = &found[2];
        let program = text.split_whitespace().next().unwrap_or_default();
        let is_script = matches!(program, "curl" | "larch" | "larchctl") || OTHER_PROGRAMS.contains(&program);
        if matches!(language, "bash" | "sh" | "shell") || (language.is_empty() && is_script) {
            commands.push(text.trim().to_owned());
            continue;
        }
        let text = text.replace("\\\n", " ").replace("|\n", "| ");
        commands
            .extend(text.lines().filter_map(|line| line.trim_start().strip_prefix("$ ")).map(str::to_owned));
    }
    let inline =
        Regex::new(r"`(larch(?:ctl)? [^`\n]*(?:-config\.file|--addr URL)[^`\n]*)`").expect("a pattern");
    commands.extend(inline.captures_iter(&block.replace_all(page, "")).map(|found| found[1].to_owned()));
    commands
}

fn shell(folder: &Path, script: &str) -> Command {
    let larch = PathBuf::from(binary("larch").get_program());
    let path = format!("{}:/usr/local/bin:/usr/bin:/bin", larch.parent().expect("a folder").display());
    let mut command = Command::new("bash");
    command.current_dir(folder).env_clear().env("PATH", path).stdin(Stdio::null());
    command.args(["-e", "-o", "pipefail", "-c", script]);
    command
}

/// The error is the output of the command.
fn run(folder: &Path, script: &str) -> Result<(), String> {
    if script.starts_with("larch -config") && !script.contains("-verify-config") {
        let mut command = shell(folder, &format!("exec {script}"));
        command.env("LARCH__COMMON__PATH_PREFIX", "second");
        ServerProcess::start_ready(command).stop();
        return Ok(());
    }
    let output = shell(folder, script).output().expect("bash starts");
    let text = String::from_utf8_lossy(&[output.stdout, output.stderr].concat()).into_owned();
    if output.status.success() { Ok(()) } else { Err(text) }
}

#[test]
fn documented_commands_work() {
    let mut commands = commands_of(README);
    for page in files_below("docs", "md") {
        commands.extend(commands_of(&std::fs::read_to_string(page).expect("a page")));
    }
    assert!(commands.len() > 40, "{commands:#?}");
    // A restore needs a backup, and would wait for the delete requests.
    let order = ["backup -config", "", "/backup", "api/v1/delete", "larchctl delete", "ingester/shutdown"];
    let is_backup = |command: &String| command.contains(order[0]);
    commands
        .sort_by_key(|text| order.iter().rposition(|part| text.contains(part)).filter(|_| !is_backup(text)));

    let folder = tempfile::tempdir().expect("a folder");
    let folder = folder.path();
    for (file, prefix) in [("larch", "data"), ("loki", "data"), ("old", "data"), ("new", "new")] {
        let settings = format!("{SETTINGS}common: {{path_prefix: {prefix}}}");
        std::fs::write(folder.join(format!("{file}.yaml")), settings).expect("a file");
    }
    std::os::unix::fs::symlink(repository().join("examples"), folder.join("examples")).expect("a link");
    for name in ["app.log", "app.log.1.gz", "api.log"] {
        std::fs::write(folder.join(name), r#"{"level":"ERROR"}"#).expect("a file");
    }
    let larch = ServerProcess::start_ready(shell(folder, "exec larch -config.file=larch.yaml"));
    let stream = json!({"stream": {"app": "shop"}, "values": [[now().nanos().to_string(), "first"]]});
    push_streams(&larch, None, &[stream]);
    // The tests need no more than Rust, so these programs are optional.
    let has_curl = run(folder, "curl --url-query a=b --version && jq --version").is_ok();
    let address = Regex::new(r"[\w-]+:3100|\bURL\b").expect("a pattern");
    let mut problems = Vec::new();
    for command in commands {
        let is_foreign = command.split([' ', '\'']).any(|word| OTHER_PROGRAMS.contains(&word));
        let is_excused = EXCUSED.iter().any(|(part, _)| command.contains(part));
        // `readme_commands_work` runs the server without arguments.
        if is_foreign || is_excused || command == "larch" || (command.contains("curl ") && !has_curl) {
            continue;
        }
        let mut script = address.replace_all(&command, larch.address().to_string()).into_owned();
        if script.contains("larchctl") {
            script = format!("export LARCH_ADDR={}\n{script}", larch.address());
        }
        for (placeholder, value) in PLACEHOLDERS {
            script = script.replace(placeholder, value);
        }
        let failure = FAILING.iter().find(|(part, _)| script.contains(part));
        match (run(folder, &script), failure) {
            (Ok(()), None) => {}
            (Err(output), Some((_, text))) if output.contains(text) => {}
            (result, _) => problems.push(format!("{command}\n{result:?}")),
        }
    }
    assert!(problems.is_empty(), "correct or excuse these commands:\n\n{}", problems.join("\n\n"));
}

#[test]
fn the_readme_lets_others_in() {
    let section =
        README.split("\n## ").find(|section| section.starts_with("Let others in")).expect("a section");
    let folder = tempfile::tempdir().expect("a folder");
    let folder = folder.path();
    let serve = |command: &str| {
        ServerProcess::start_ready(shell(
            folder,
            &format!("exec {command} -server.http-listen-port=0 -ingester.wal.disk-full-threshold=0"),
        ))
    };
    let mut larch = serve("larch");
    let stream =
        json!({"stream": {"app": "shop"}, "values": [[now().nanos().to_string(), "order 17 accepted"]]});
    push_streams(&larch, None, &[stream]);

    let mut last_output = String::new();
    for command in commands_of(section) {
        if command.starts_with("larch ") {
            larch.stop();
            // A test must not open a port to the network. This address is not the default either.
            larch = serve(&command.replace("0.0.0.0", "127.0.0.2"));
            continue;
        }
        let address = larch.address().to_string();
        let script = format!("umask 022\n{}", command.replace("HOST:3100", &address));
        let output = shell(folder, &script).env("LARCH_ADDR", address).output().expect("bash starts");
        assert!(output.status.success(), "{command}: {output:?}");
        last_output = String::from_utf8_lossy(&output.stdout).into_owned();
    }
    for key in ["admin.key", "ann.key"] {
        assert_eq!(folder.join(key).metadata().expect(key).permissions().mode() & 0o777, 0o600, "{key}");
    }
    assert_eq!(larch.address().ip().to_string(), "127.0.0.2", "other machines cannot reach it");
    assert!(last_output.contains("order 17 accepted"), "{last_output}");
    assert!(README.contains("cargo install --locked --path services/larch "));
    larch.stop();
}

#[test]
fn commands_on_the_store_need_one() {
    let folder = tempfile::tempdir().expect("a folder");
    for command in
        ["verify", "repair", "catalog show", "pins list", "retention plan", "backup a", "restore ."]
    {
        let refusal = run(folder.path(), &format!("larchctl {command}")).expect_err(command);
        assert!(refusal.contains("there is no store in ") && refusal.contains("-config.file"), "{refusal}");
        assert_eq!(std::fs::read_dir(folder.path()).expect("the folder").count(), 0, "{command}");
    }
}
