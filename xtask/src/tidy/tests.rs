use std::fs;
use std::path::Path;

use super::*;
use crate::repository::find_root;
use crate::scratch::Scratch;

const MANIFEST: &str = "\
[package]
name = \"NAME\"
version.workspace = true
edition.workspace = true
rust-version.workspace = true
license.workspace = true
publish.workspace = true

[lints]
workspace = true
";

/// A small repository without violations.
struct Repository(Scratch);

impl Repository {
    fn new() -> Self {
        let repository = Self(Scratch::new());
        repository.write(
            "Cargo.toml",
            "[workspace]\nresolver = \"3\"\nmembers = [\"services/*\", \"crates/*\", \"tests\"]\n\
             [workspace.package]\nversion = \"1.0.0\"\nedition = \"2024\"\nrust-version = \"1.95\"\n\
             license = \"Apache-2.0\"\npublish = false\n\
             [workspace.lints.rust]\nunsafe_code = \"deny\"\n\
             [workspace.dependencies]\nregex = \"1\"\n\
             larch-types = { path = \"crates/types\" }\nlarch-wal = { path = \"crates/wal\" }\n\
             larch-testkit = { path = \"crates/testkit\" }\nlarch-ruler = { path = \"services/ruler\" }\n\
             larch-querier = { path = \"services/querier\" }\n",
        );
        repository.write(
            "xtask/layers.toml",
            "[larch-types]\ntier = 0\nmay_use = []\n\
             [larch-wal]\ntier = 2\nmay_use = [\"larch-types\"]\n\
             [larch-ruler]\ntier = 5\nmay_use = [\"larch-types\", \"larch-wal\"]\n\
             [larch-querier]\ntier = 5\nmay_use = [\"larch-types\"]\n\
             [larch]\ntier = 6\nmay_use = [\"larch-ruler\", \"larch-querier\"]\n\
             [larch-testkit]\nmay_use = [\"larch-types\", \"larch-wal\"]\n\
             [larch-tests]\nmay_use = [\"larch-testkit\"]\n",
        );
        repository.write(".gitignore", "/target\n");
        repository.package("crates/types", "larch-types", "[dependencies]\nregex.workspace = true\n");
        repository.package("crates/testkit", "larch-testkit", "[dependencies]\nlarch-wal.workspace = true\n");
        repository.package("services/ruler", "larch-ruler", "[dependencies]\nlarch-wal.workspace = true\n");
        repository.package("services/querier", "larch-querier", "");
        repository.package(
            "services/larch",
            "larch",
            "[dependencies]\nlarch-ruler.workspace = true\nlarch-querier.workspace = true\n",
        );
        repository.package("tests", "larch-tests", "[dependencies]\nlarch-testkit.workspace = true\n");
        repository.wal(
            "[dependencies]\nlarch-types.workspace = true\n\
             [dev-dependencies]\nlarch-testkit.workspace = true\n",
        );
        repository
    }

    fn root(&self) -> &Path {
        self.0.root()
    }

    fn write(&self, path: &str, text: &str) {
        self.0.write(path, text);
    }

    fn package(&self, folder: &str, name: &str, dependencies: &str) {
        self.write(&format!("{folder}/Cargo.toml"), &(MANIFEST.replace("NAME", name) + dependencies));
        self.write(&format!("{folder}/src/lib.rs"), "//! A crate.\n");
    }

    /// Rewrites the manifest of the package that most tests change.
    fn wal(&self, dependencies: &str) {
        self.package("crates/wal", "larch-wal", dependencies);
    }

    /// Replaces a text that the file must contain.
    fn edit(&self, path: &str, from: &str, to: &str) {
        let text = self.0.read(path);
        assert!(text.contains(from), "{path} has no {from}");
        self.write(path, &text.replace(from, to));
    }

    /// Expects these violations, each as its place and a part of its message.
    #[track_caller]
    fn check(&self, want: &[(&str, &str)]) {
        let got: Vec<String> = check_sources(self.root()).unwrap().iter().map(Violation::to_string).collect();
        assert_eq!(got.len(), want.len(), "{got:#?}");
        for (got, (place, message)) in got.iter().zip(want) {
            assert!(got.starts_with(&format!("{place}: ")), "{got} is not at {place}");
            assert!(got.contains(message), "{got} does not say {message}");
        }
    }
}

/// A source with a module doc and `lines` lines in total.
fn source(lines: usize) -> String {
    String::from("//! A module.\n") + &"// A line.\n".repeat(lines - 1)
}

/// A function of `lines` lines.
fn function(name: &str, lines: usize) -> String {
    format!("fn {name}() {{\n{}}}\n", "// A line.\n".repeat(lines - 2))
}

/// `cargo xtask ci` checks metric names separately, because that needs a built larch.
#[test]
fn this_repository_is_tidy() {
    let root = find_root(Path::new(".")).unwrap();
    let violations = check_sources(&root).unwrap();
    assert!(violations.is_empty(), "{}", report(&violations));
}

#[test]
fn accepts_a_clean_repository() {
    Repository::new().check(&[]);
}

#[test]
fn finds_unlisted_dependencies() {
    let repository = Repository::new();
    repository.edit(
        "xtask/layers.toml",
        "[larch-wal]\ntier = 2\nmay_use = [\"larch-types\"]",
        "[larch-wal]\ntier = 2\nmay_use = []",
    );
    repository
        .check(&[("crates/wal/Cargo.toml:12", "the normal dependency of `larch-wal` on `larch-types`")]);
    repository.wal("[build-dependencies]\nlarch-types.workspace = true\n");
    repository.check(&[("crates/wal/Cargo.toml:12", "the build dependency")]);
    repository.wal("[target.'cfg(unix)'.dependencies]\nlarch-types.workspace = true\n");
    repository.check(&[("crates/wal/Cargo.toml:12", "the normal dependency")]);
    // Dev-dependencies may use any lower tier.
    repository.wal("[dev-dependencies]\nlarch-types.workspace = true\n");
    repository.check(&[]);
}

#[test]
fn finds_dev_dependencies_on_higher_tiers() {
    let repository = Repository::new();
    repository.package("crates/types", "larch-types", "[dev-dependencies]\nlarch-wal.workspace = true\n");
    repository.check(&[("crates/types/Cargo.toml:12", "the dev dependency of `larch-types` on `larch-wal`")]);
}

#[test]
fn allows_the_testkit_only_in_tests() {
    let repository = Repository::new();
    repository.wal("[dependencies]\nlarch-testkit.workspace = true\n");
    repository.edit("crates/testkit/Cargo.toml", "larch-wal", "larch-types");
    repository
        .check(&[("crates/wal/Cargo.toml:12", "the normal dependency of `larch-wal` on `larch-testkit`")]);
    repository.edit("xtask/layers.toml", "tier = 2\nmay_use = [", "tier = 2\nmay_use = [\"larch-testkit\", ");
    repository
        .check(&[("xtask/layers.toml:4", "may not use `larch-testkit`, which stands outside the tiers")]);
}

#[test]
fn finds_dependencies_between_services() {
    let repository = Repository::new();
    repository.package(
        "services/querier",
        "larch-querier",
        "[dev-dependencies]\nlarch-ruler.workspace = true\n",
    );
    repository.check(&[("services/querier/Cargo.toml:12", "names the service `larch-ruler`")]);
    repository.package("services/querier", "larch-querier", "");
    repository.edit(
        "xtask/layers.toml",
        "tier = 5\nmay_use = [\"larch-types\"]",
        "tier = 5\nmay_use = [\"larch-ruler\"]",
    );
    repository.check(&[(
        "xtask/layers.toml:10",
        "`larch-querier` may not use `larch-ruler`, which is another service",
    )]);
}

#[test]
fn finds_services_in_end_to_end_tests() {
    let repository = Repository::new();
    repository.package("tests", "larch-tests", "[dev-dependencies]\nlarch-ruler.workspace = true\n");
    repository.check(&[("tests/Cargo.toml:12", "the dev dependency of `larch-tests` on `larch-ruler`")]);
}

#[test]
fn compares_the_list_with_the_packages() {
    let repository = Repository::new();
    repository.package("crates/ring", "larch-ring", "");
    repository.check(&[("crates/ring/Cargo.toml:1", "`larch-ring` is not in xtask/layers.toml")]);
    repository.edit(
        "xtask/layers.toml",
        "[larch-testkit]",
        "[larch-ring]\ntier = 0\nmay_use = [\"larch-wal\", \"larch-gone\"]\n\
         [larch-gone]\nmay_use = []\n[larch-testkit]",
    );
    repository.check(&[
        ("xtask/layers.toml:16", "`larch-ring` may not use `larch-gone`, which is not a package"),
        ("xtask/layers.toml:16", "`larch-ring` may not use `larch-wal`, which is of a higher tier"),
        ("xtask/layers.toml:19", "there is no package `larch-gone`"),
    ]);
}

#[test]
fn finds_invalid_list_entries() {
    for (slip, message) in [
        ("tier = \"low\"\nmay_use = []", "`tier` must be a number"),
        ("tier = 0\nuses = []", "`uses` is neither"),
        ("tier = 0", "`may_use` is missing"),
        ("may_use = [1]", "must contain names"),
    ] {
        let repository = Repository::new();
        repository.package("crates/ring", "larch-ring", "");
        repository.edit(
            "xtask/layers.toml",
            "[larch-testkit]",
            &format!("[larch-ring]\n{slip}\n[larch-testkit]"),
        );
        repository.check(&[("xtask/layers.toml:16", message)]);
    }
}

#[test]
fn finds_settings_that_are_not_inherited() {
    let repository = Repository::new();
    let path = "crates/wal/Cargo.toml";
    repository.edit(path, "[lints]\nworkspace = true\n", "");
    repository.check(&[(&format!("{path}:1"), "does not inherit the lints")]);
    repository.wal("");
    repository.edit(path, "license.workspace = true", "license = \"MIT\"");
    repository.edit(path, "publish.workspace = true\n", "");
    repository.check(&[
        (&format!("{path}:1"), "does not inherit its publish"),
        (&format!("{path}:6"), "does not inherit its license"),
    ]);
}

#[test]
fn finds_dependencies_that_are_not_inherited() {
    let repository = Repository::new();
    repository.wal(
        "[dependencies]\nregex = \"1\"\n[target.'cfg(unix)'.dev-dependencies]\nbytes = { version = \"1\" }\n",
    );
    repository.check(&[
        ("crates/wal/Cargo.toml:12", "`regex` has its own version or path"),
        ("crates/wal/Cargo.toml:14", "`bytes` has its own version or path"),
    ]);
    repository.wal("[dependencies]\nlarch-types = { path = \"../types\" }\n");
    repository.check(&[("crates/wal/Cargo.toml:12", "`larch-types` has its own")]);
}

#[test]
fn finds_folders_with_wrong_names() {
    let repository = Repository::new();
    let list = repository.0.read("xtask/layers.toml");
    repository.write("xtask/layers.toml", &(list + "[larch-log]\ntier = 1\nmay_use = []\n"));
    repository.package("crates/journal", "larch-log", "");
    repository.check(&[("crates/journal/Cargo.toml:2", "must be named `larch-journal`, not `larch-log`")]);
    fs::remove_dir_all(repository.root().join("crates/journal")).unwrap();
    repository.edit("Cargo.toml", "\"tests\"", "\"tests\", \"log\"");
    repository.package("log", "larch-log", "");
    repository.check(&[("log/Cargo.toml:2", "`log` is not a folder for packages")]);
}

#[test]
fn finds_missing_module_docs() {
    let repository = Repository::new();
    for (path, text) in [
        ("crates/wal/src/a.rs", "fn a() {}\n"),
        ("crates/wal/src/b.rs", "\n//! Late.\n"),
        ("crates/wal/src/c.rs", "//! .\n"),
        ("crates/wal/src/d.rs", ""),
        ("crates/wal/src/a/tests.rs", "use super::*;\n"),
        ("crates/wal/tests/fixtures/e.rs", "fn e() {}\n"),
        ("crates/wal/tests/f.rs", "fn f() {}\n"),
        ("target/debug/g.rs", "fn g() {}\n"),
    ] {
        repository.write(path, text);
    }
    let message = "does not begin with a module doc";
    repository.check(&[
        ("crates/wal/src/a.rs:1", message),
        ("crates/wal/src/b.rs:1", message),
        ("crates/wal/src/c.rs:1", message),
        ("crates/wal/src/d.rs:1", message),
        ("crates/wal/tests/f.rs:1", message),
    ]);
}

#[test]
fn finds_long_files() {
    let repository = Repository::new();
    repository.write("crates/wal/src/a.rs", &source(500));
    repository.check(&[]);
    repository.write("crates/wal/src/a.rs", &source(501));
    repository.check(&[("crates/wal/src/a.rs:1", "this file has 501 lines outside tests, 500 are allowed")]);
}

#[test]
fn ignores_the_length_of_tests() {
    let repository = Repository::new();
    let tests = format!("#[cfg(test)]\nmod tests {{\n{}}}\n", function("long", 200));
    repository.write("crates/wal/src/a.rs", &(source(499) + "#[cfg(test)] mod fakes;\n" + &tests));
    for path in [
        "crates/wal/src/a/tests.rs",
        "crates/wal/src/a/fakes.rs",
        "crates/wal/src/a/fakes/b.rs",
        "tests/src/c.rs",
    ] {
        repository.write(path, &(source(600) + &function("long", 200)));
    }
    repository.check(&[]);
    repository.edit("crates/wal/src/a.rs", "#[cfg(test)] mod fakes;", "mod fakes;");
    let file = "this file has 800 lines";
    let function = "this function has 200 lines";
    repository.check(&[
        ("crates/wal/src/a/fakes.rs:1", file),
        ("crates/wal/src/a/fakes.rs:601", function),
        ("crates/wal/src/a/fakes/b.rs:1", file),
        ("crates/wal/src/a/fakes/b.rs:601", function),
    ]);
}

#[test]
fn finds_long_functions() {
    let repository = Repository::new();
    repository.write("crates/wal/src/a.rs", &(source(1) + &function("fits", 70) + &function("long", 71)));
    repository
        .check(&[("crates/wal/src/a.rs:72", "this function has 71 lines outside tests, 70 are allowed")]);
}

#[test]
fn finds_invalid_rust() {
    let repository = Repository::new();
    write_modules(&repository, &[("a", "fn a() {}\nfn b() { let = 1; }"), ("b", "fn b() { ) }")]);
    let message = "this is not valid Rust";
    repository.check(&[("crates/wal/src/a.rs:3", message), ("crates/wal/src/b.rs:2", message)]);
}

#[test]
fn finds_assignments_of_tuples_also_in_tests() {
    let repository = Repository::new();
    let code = "fn a() {\nlet (a, b) = (1, 2);\n}";
    write_modules(&repository, &[("a", code), ("a/tests", code)]);
    let message = "give each value its own line";
    repository.check(&[("crates/wal/src/a.rs:3", message), ("crates/wal/src/a/tests.rs:3", message)]);
}

#[test]
fn finds_string_errors_outside_tests_and_tools() {
    let repository = Repository::new();
    for path in ["crates/wal/src/a.rs", "crates/wal/tests/a.rs", "bench/src/a.rs", "xtask/src/a.rs"] {
        repository.write(path, "//! A.\npub fn a() -> Result<(), String> {}\n");
    }
    repository.check(&[("crates/wal/src/a.rs:2", "this public error is a string")]);
}

/// Writes the modules of a crate.
fn write_modules(repository: &Repository, modules: &[(&str, &str)]) {
    for (path, code) in modules {
        repository.write(&format!("crates/wal/src/{path}.rs"), &format!("//! A module.\n{code}\n"));
    }
}

#[test]
fn finds_modules_in_circles() {
    let repository = Repository::new();
    write_modules(
        &repository,
        &[
            ("a", "use crate::b::B;"),
            ("b", "fn b() { super::c::d::f() }"),
            ("c", "mod d;"),
            ("c/d", "use std::io;\nuse crate::{a, e};"),
            ("e", ""),
        ],
    );
    let circle = ("crates/wal/src/a.rs:2", "`a` and `b` use each other in a circle: a → b → c → a");
    repository.check(&[circle]);
    // Re-exports of the root lead to the module that defines the name.
    write_modules(&repository, &[("c/d", "use crate::A;")]);
    repository.check(&[]);
    repository.write("crates/wal/src/lib.rs", "//! A crate.\npub use a::A;\n");
    repository.check(&[circle]);
}

#[test]
fn parent_and_child_are_no_circle() {
    let repository = Repository::new();
    write_modules(
        &repository,
        &[
            ("a/mod", "mod b; mod c; use b::B; use c::C; struct A;"),
            ("a/b", "use super::A; use super::c::C;"),
            ("a/c", "#[cfg(test)] use super::b::B;"),
            ("a/tests", "use super::b::B; use crate::d;"),
            ("d", "use crate::a::A;"),
        ],
    );
    repository.check(&[]);
    write_modules(&repository, &[("a/c", "use super::B;")]);
    repository.check(&[("crates/wal/src/a/b.rs:2", "`b` and `c` use each other in a circle: b → c → b")]);
}

#[test]
fn finds_banned_code() {
    let repository = Repository::new();
    for (code, named) in [
        ("todo!()", "todo!"),
        ("m!(unimplemented!(\"x\"))", "unimplemented!"),
        ("dbg!(x)", "dbg!"),
        ("#[ignore] fn a() {}", "#[ignore]"),
        ("#[cfg(not(test))] fn a() {}", "not(test)"),
        ("if cfg!(not(test)) {}", "not(test)"),
    ] {
        repository.write(
            "crates/wal/src/a.rs",
            &format!("//! A.\n// {code}\nconst A: &str = r#\"{code}\"#;\nfn f() {{ {code} }}\n"),
        );
        repository.check(&[("crates/wal/src/a.rs:4", &format!("`{named}`: "))]);
    }
    write_modules(&repository, &[("a", "#[ignore = \"`soak` runs it\"] fn a() { todo != (1) }")]);
    repository.check(&[]);
}

#[test]
fn finds_banned_words() {
    let repository = Repository::new();
    let word = ["TO", "DO"].concat();
    repository.write("crates/wal/src/a.rs", &format!("//! A.\n// MY{word}S, {word}_X.\n"));
    repository.write("docs/a.md", &format!("{word}\n"));
    repository.check(&[]);
    repository.write("crates/wal/src/a.rs", &format!("//! A.\n// {word}: this.\n"));
    repository.write("run", &format!("# {}\n", ["FIX", "ME"].concat()));
    repository.check(&[
        ("crates/wal/src/a.rs:2", "finish it, or write it down"),
        ("run:1", "finish it, or write it down"),
    ]);
}

#[test]
fn finds_retired_words() {
    let repository = Repository::new();
    let [marker, copy] = [["tomb", "stone"], ["Re", "copy"]].map(|pieces| pieces.concat());
    repository.write("crates/wal/src/a.rs", &format!("//! A.\nstruct StoreCopy;\n// loki_{marker}s_total\n"));
    repository.write("CHANGELOG.md", &marker);
    repository.check(&[]);
    repository.write("crates/wal/src/a.rs", &format!("//! A.\nstruct Last{copy};\n"));
    repository.write("docs/a.md", &format!("{}S\n", marker.to_uppercase()));
    repository
        .check(&[("crates/wal/src/a.rs:2", "say `copy forward`"), ("docs/a.md:1", "say `delete request`")]);
}

#[test]
fn finds_vague_type_names() {
    let repository = Repository::new();
    repository.write(
        "crates/wal/src/a.rs",
        "//! A.\n// struct State\nstruct States;\nfn f(State(s): State<S>) {}\n",
    );
    repository.check(&[]);
    repository.write("crates/wal/src/a.rs", "//! A.\npub(crate) struct Inner<T>(T);\nenum State {}\n");
    repository.check(&[
        ("crates/wal/src/a.rs:2", "`Inner`: name the type"),
        ("crates/wal/src/a.rs:3", "`State`: name the type"),
    ]);
}

#[test]
fn finds_banned_paths() {
    let repository = Repository::new();
    let home = ["", "home", "ann", "x"].join("/");
    for line in [
        "a/home/b",
        "https://x.y/home/z",
        "${A}/home/b",
        "/loki/api",
        "/var/log/x",
        "/homes/a",
        "/home",
        "../home/a",
    ] {
        repository.write("docs/a.md", line);
        repository.check(&[]);
    }
    for line in [home.clone(), format!("see `{home}`."), format!("-v {home}:/x"), format!("\"{home}\"")] {
        repository.write("docs/a.md", &line);
        repository.check(&[("docs/a.md:1", &home)]);
    }
}

#[test]
fn finds_missing_paths_in_documentation() {
    let repository = Repository::new();
    repository.write("docs/a.md", "`crates/wal`, `crates/<name>`, `crates/wal x`, `/loki/api`, `docs/a.md`");
    repository.check(&[]);
    repository.write("docs/a.md", "See `crates/types` and\n`crates/nothing/src`.");
    repository.check(&[("docs/a.md:2", "`crates/nothing/src` does not exist")]);
}

#[test]
fn report_counts_violations() {
    assert_eq!(report(&[]), "tidy: no violations");
    let violation = Violation::new("a", 3, "b");
    assert_eq!(report(std::slice::from_ref(&violation)), "a:3: b\ntidy: 1 violation");
    assert_eq!(report(&[violation.clone(), violation]), "a:3: b\na:3: b\ntidy: 2 violations");
}
