//! `query` with `-A`, `-B` and `-C`, where matches are many or hard to find again.

use super::proxy::Proxy;
use super::*;

fn query(address: SocketAddr, arguments: &[&str]) -> Outcome {
    run(larchctl(address, &[&["query", "-n0"], arguments, &DAY].concat()))
}

#[test]
fn each_match_is_marked_however_many_lines_are_printed() {
    let larch = Larch::start();
    // The first case has more matches than a page. The second has more rows than are joined at once.
    for (pods, lines, every) in [(1, 150, 1), (25, 900, 450)] {
        let app = format!("pods-{pods}");
        let line = |number: i64| format!("{number} {}", if number % every == 0 { "match" } else { "other" });
        for pod in 0..pods {
            let labels = json!({"app": app, "pod": pod.to_string()});
            larch.push(labels, (0..lines).map(|number| (START + number * SECOND, line(number))));
        }
        let text = query(larch.address(), &[&format!("{{app={app:?}}} |= \"match\""), "-A1000"]).ok();
        let rows = Vec::from_iter(text.lines().filter(|line| *line != "--"));
        assert_eq!(rows.len() as i64, pods * lines);
        assert_eq!(rows.iter().find(|row| row.starts_with('>') != row.ends_with("match")), None);
        assert_eq!(text.contains("--"), pods > 1);
    }
}

#[test]
fn a_changed_line_does_not_replace_another_with_its_timestamp() {
    let larch = Larch::start();
    let lines = [(0, "n=1 hit"), (1, "n=2"), (2, "n=3"), (2, "n=4 hit"), (2, "n=5 hit"), (3, "n=6")];
    larch.push(json!({"app": "shop"}), lines.map(|(time, line)| (START + time, line.to_owned())));
    let arguments = [r#"{app="shop"} |= "hit" | logfmt | line_format "{{.n}}""#, "-A1", "-o", "raw"];
    assert_eq!(query(larch.address(), &arguments).ok(), "1\nn=2\n--\n4\n5\nn=6\n");
    let outcome = query(Proxy::like_loki(larch.address()).address, &arguments);
    assert!(outcome.stderr.contains("2 lines printed without neighbours"), "{outcome:?}");
    assert_eq!(outcome.ok(), "1\nn=2\n--\n4\n--\n5\n");
}
