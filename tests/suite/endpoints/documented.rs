//! docs/api.md must list exactly the served endpoints.

use std::collections::{BTreeMap, BTreeSet};
use std::path::{Path, PathBuf};

use super::*;

const METHODS: [&str; 4] = ["GET", "POST", "PUT", "DELETE"];

/// Not requested, because it stops the process.
const STOPS: &str = "/ingester/shutdown";

fn root() -> PathBuf {
    Path::new(env!("CARGO_MANIFEST_DIR")).parent().expect("the repository").to_owned()
}

/// Returns the methods of each path in the tables of the page. The first two cells of such a row are code.
fn documented() -> BTreeMap<String, BTreeSet<String>> {
    let page = std::fs::read_to_string(root().join("docs/api.md")).expect("the page");
    let mut paths = BTreeMap::new();
    for line in page.lines() {
        let code = |cell: &str| cell.trim().strip_prefix('`')?.strip_suffix('`').map(str::to_owned);
        let mut cells = line.split('|').skip(1).map(code);
        let (Some(Some(methods)), Some(Some(path))) = (cells.next(), cells.next()) else { continue };
        if path.starts_with('/') {
            let methods = methods.split(", ").map(str::to_owned).collect();
            assert!(paths.insert(path.clone(), methods).is_none(), "{path} is there twice");
        }
    }
    paths
}

#[test]
fn documented_endpoints_exist() {
    let server = TestServer::start(SETTINGS);
    let paths = documented();
    assert!(paths.len() > 40, "{paths:#?}");
    for (path, methods) in paths {
        for method in METHODS {
            let is_served = methods.contains(method);
            if is_served && path == STOPS {
                continue;
            }
            let answer = server.larch.request(
                method,
                &path.replace("{name}", "app"),
                &[("x-scope-orgid", "acme")],
                "",
            );
            let is_refused = answer.status == 405;
            let is_unknown = answer.status == 404 && answer.body.starts_with("404 page");
            assert!(!is_unknown && is_refused != is_served, "{method} {path}: {answer:?}");
        }
    }
    server.larch.stop();
}

/// Returns the paths that the source code registers with a router.
fn routed() -> BTreeSet<String> {
    let mut paths = BTreeSet::new();
    let mut folders: Vec<PathBuf> = vec![root().join("services"), root().join("crates")];
    while let Some(folder) = folders.pop() {
        for entry in std::fs::read_dir(folder).expect("a folder") {
            let path = entry.expect("an entry").path();
            // The agent is another program, with pages of its own.
            if path.is_dir() && !["tests", "testkit", "agent"].iter().any(|name| path.ends_with(name)) {
                folders.push(path);
            } else if path.extension().is_some_and(|extension| extension == "rs")
                && !path.ends_with("tests.rs")
            {
                let text = std::fs::read_to_string(&path).expect("a source");
                // Examples in comments serve nothing.
                let text: String =
                    text.split_inclusive('\n').filter(|line| !line.starts_with("//!")).collect();
                for marker in [".route(", "Endpoint::", ", ServiceKind::"] {
                    paths.extend(text.match_indices(marker).filter_map(|(place, _)| literal(&text, place)));
                }
            }
        }
    }
    paths
}

/// Returns the path in the first string after `.route(`, or at the beginning of the line for the other
/// markers.
fn literal(text: &str, place: usize) -> Option<String> {
    let behind = match text[place..].strip_prefix(".route(") {
        Some(behind) => behind,
        None => text[..place].rsplit('\n').next()?.trim_start().strip_prefix('(')?,
    };
    let path = behind.trim_start().strip_prefix('"')?.split('"').next()?;
    path.starts_with('/').then(|| path.to_owned())
}

#[test]
fn endpoints_are_documented() {
    let documented: BTreeSet<String> = documented().into_keys().collect();
    let mut routed = routed();
    // The page mentions the gRPC method elsewhere.
    assert!(routed.remove("/logproto.Pusher/Push"));
    // This path supports no method.
    assert!(routed.remove("/ingester/prepare_partition_downscale"));
    assert_eq!(routed, documented);
}
