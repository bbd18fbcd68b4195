//! Daily usage equals a direct count, and survives restarts and restores.

use std::collections::BTreeMap;

use larch_tests::{REPLICATED, node};
use larch_types::Span;

use super::*;

const NODES: [Node; 3] = [node("a", "larch", "a"), node("b", "larch", "b"), node("c", "larch", "c")];
const LIMITS: &str = r#"
limits_config:
  max_line_size: 100
  ingest_rules: [{name: no-debug, selector: '{service_name=~".+"} |= "debug"', action: drop}]
"#;

/// Bytes by service, key and figure.
type Count = BTreeMap<(String, String, String), u64>;

/// The test may run across midnight.
fn yesterday() -> String {
    now().minus(Span::from_days(1)).to_string()[..10].to_owned()
}

fn reported(larch: &ServerProcess) -> Count {
    let target = format!("/larch/api/v1/usage?by=service,key&from={}", yesterday());
    let mut count = Count::new();
    for row in parse(&call(larch, ADMIN, "shop", "GET", &target, ""))["rows"].as_array().expect("rows") {
        let mut figures = vec![("stored", &row["storedBytes"]), ("scanned", &row["scannedBytes"])];
        let dropped = row["dropped"].as_object().expect("reasons");
        figures.extend(dropped.iter().map(|(reason, amount)| (reason.as_str(), &amount["bytes"])));
        for (figure, bytes) in figures.into_iter().filter(|(_, bytes)| **bytes != 0) {
            let [service, key] =
                ["service", "key"].map(|name| row[name].as_str().expect("a name").to_owned());
            count.insert((service, key, figure.to_owned()), bytes.as_u64().expect("a number"));
        }
    }
    count
}

#[test]
fn usage_equals_a_direct_count_after_clean_restarts_with_three_copies() {
    let access = ["-access.file=../access.yaml", "-memberlist.cluster-secret=the-secret-of-this-cluster"];
    let mut cluster = Cluster::prepare(&NODES, LIMITS, &[access, REPLICATED].concat());
    std::fs::write(cluster.folder().join("access.yaml"), access_file("")).expect("write the access file");
    cluster.authorization = Some(bearer(ADMIN));
    let start_all = |cluster: &mut Cluster| {
        NODES.iter().for_each(|node| cluster.launch(node.name));
        cluster.wait_until_complete();
    };
    start_all(&mut cluster);
    let keys = [("cart", "ci"), ("web", "edge")].map(|(service, name)| {
        let request = json!({"name": name, "grants": [{"tenants": ["shop"], "roles": ["read", "write"]}]});
        let key = create_key_from(cluster.node("a"), &request);
        (service, format!("{name} ({})", id_of(&key)), key)
    });

    let mut count = Count::new();
    for (round, restarted) in NODES.iter().enumerate() {
        for (larch, (service, name, key)) in
            NODES.iter().flat_map(|node| keys.iter().map(move |key| (node, key)))
        {
            let mut add = |figure: &str, bytes: u64| {
                *count.entry(((*service).to_owned(), name.clone(), figure.to_owned())).or_default() += bytes;
            };
            let good = format!("round {round} through {}", larch.name);
            let long = "x".repeat(101);
            let larch = cluster.node(larch.name);
            for (line, status, figure) in
                [(&*good, 204, "stored"), ("debug", 204, "rule:no-debug"), (&*long, 400, "line_too_long")]
            {
                check(&push_line(larch, key, "shop", json!({"service_name": service}), line), status, "");
                add(figure, line.len() as u64);
            }
            check(
                &push_line(larch, ADMIN, "bank", json!({"service_name": service}), "other tenant"),
                204,
                "",
            );
            let answer =
                parse(&query(larch, key, "shop", &format!("{{service_name={service:?}}} |= `round`")));
            add(
                "scanned",
                answer["data"]["stats"]["summary"]["totalBytesProcessed"].as_u64().expect("bytes"),
            );
        }
        cluster.stop(restarted.name);
        cluster.launch(restarted.name);
        cluster.wait_until_complete();
    }
    cluster.stop_all(true);
    start_all(&mut cluster);

    assert!(count.len() == 8 && count.values().all(|bytes| *bytes > 0), "{count:#?}");
    for node in NODES {
        assert_eq!(reported(cluster.node(node.name)), count, "{}", node.name);
    }
    let target = format!("/cluster/usage/queries?from={}", yesterday());
    let listed = parse(&call(cluster.node("b"), ADMIN, "", "GET", &target, ""));
    let runs =
        Vec::from_iter(listed["queries"].as_array().expect("queries").iter().map(|query| &query["runs"]));
    assert_eq!(runs, [9, 9], "{listed}");
}

#[test]
fn larchctl_shows_usage_that_was_restored() {
    let old = tempfile::tempdir().expect("a folder");
    let new = tempfile::tempdir().expect("a folder");
    let larchctl = |arguments: &str| {
        let output = binary("larchctl").args(arguments.split(' ')).output().expect("larchctl runs");
        (output.status.code(), String::from_utf8_lossy(&output.stdout).into_owned())
    };
    let larch = start_in(old.path(), "larch", LIMITS, &[]);
    for (service, line) in [("=cmd", "12345"), ("web", "debug!")].repeat(40) {
        check(&push_line(&larch, "", "shop", json!({"service_name": service}), line), 204, "");
    }
    check(&push_line(&larch, "", "zoo", json!({"service_name": "a\u{1b}[2J\r\n\t=b"}), "1"), 204, "");
    let row = json!([now().nanos().to_string(), "again", {"id": "7"}]);
    let larger = json!([now().nanos().to_string(), "new", {"id": "1234567"}]);
    for rows in [json!([row]), json!([row]), json!([row, larger])] {
        let body = json!({"streams": [{"stream": {"service_name": "worker"}, "values": rows}]});
        check(&call(&larch, "", "shop", "POST", PUSH, &body.to_string()), 204, "");
    }
    check(&query(&larch, "", "shop", r#"{service_name=~".+"} |= "1""#), 200, "12345");
    assert!(larch.stop().0.success());

    let [from, to] = [&old, &new].map(|folder| folder.path().join("data/chunks"));
    let store = format!("-common.storage.filesystem.chunks_directory={}", to.display());
    std::fs::create_dir_all(&to).expect("a folder");
    assert_eq!(larchctl(&format!("restore {store} {}", from.display())).0, Some(0));
    let larch = start_in(new.path(), "larch", "", &[]);
    let usage =
        |flags: &str| larchctl(&format!("usage --addr {} --from {} {flags}", larch.address(), yesterday()));
    for (flags, want) in [
        (
            "--all-tenants --by service,tenant -o csv",
            "\nshop,'=cmd,200,0,200,0,0,40,0\nshop,web,240,240,0,0,40,0,0\nshop,worker,36,16,20,0,2,2,0\n",
        ),
        ("--tenant zoo --by service -o csv", "\na\\u001b[2J\\u000d\\n\\t=b,1,"),
        ("--tenant shop --by service", "\ntotal "),
        (
            "--tenant shop --by service --dropped -o raw",
            "web\trule:no-debug\t240\t40\nworker\tduplicate\t16\t2\n",
        ),
        ("--tenant shop --queries -o raw", "\tshop\t\t{service_name=~\".+\"} |= \"1\"\n"),
        ("--tenant shop --patterns -o csv", "lines,level,pattern\n"),
    ] {
        let (code, output) = usage(flags);
        assert!(code == Some(0) && output.contains(want), "{flags}: {code:?} {output}");
    }

    let first =
        |folder: &Path| folder.read_dir().expect("a folder").flatten().next().expect("an entry").path();
    let day = first(&from.join(".usage"));
    for object in day.read_dir().expect("objects").flatten() {
        std::fs::write(to.join(object.path().strip_prefix(&from).expect("a path")), "damaged")
            .expect("a write");
    }
    assert_eq!(usage("--tenant shop").0, Some(1), "a script must not bill a part");
    let (code, output) = larchctl(&format!("verify {store}"));
    assert!(code == Some(1) && output.contains("corrupt  .usage/"), "{output}");
}
