//! Generates the list of settings in docs/configuration.md. The defaults come from the binary, and the descriptions
//! from the doc comments of the fields. `UPDATE_EXPECT=1` rewrites the page; review the diff.

#![allow(clippy::disallowed_methods, reason = "a test is told by its environment whether to update its page")]

use std::collections::BTreeMap;
use std::path::{Path, PathBuf};
use std::process::Command;

use larch_config::{Node, parse_yaml};
use serde_json::json;

/// The text above this line is written by hand.
const MARKER: &str = "<!-- Generated from the code: UPDATE_EXPECT=1 cargo test -p larch the_page_lists -->\n";

/// The struct of each block, in the order of the page. The empty name is the top of the file.
const BLOCKS: [(&str, &str); 25] = [
    ("", "TopSettings"),
    ("server", "ServerSettings"),
    ("access", "AccessSettings"),
    ("usage", "UsageSettings"),
    ("common", "CommonSettings"),
    ("memberlist", "MemberlistSettings"),
    ("limits_config", "LimitsSettings"),
    ("operational_config", "OperationalSettings"),
    ("runtime_config", "RuntimeConfigSettings"),
    ("schema_config", "SchemaSettings"),
    ("storage_config", "StorageSettings"),
    ("chunk_store_config", "ChunkStoreSettings"),
    ("distributor", "DistributorSettings"),
    ("ingester", "IngesterSettings"),
    ("ingester_client", "IngesterClientSettings"),
    ("frontend", "FrontendSettings"),
    ("query_range", "QueryRangeSettings"),
    ("query_scheduler", "QuerySchedulerSettings"),
    ("sql", "SqlSettings"),
    ("querier", "QuerierSettings"),
    ("frontend_worker", "FrontendWorkerSettings"),
    ("compactor", "CompactorSettings"),
    ("ruler", "RulerSettings"),
    ("ruler_storage", "RulerStorageSettings"),
    ("tracing", "TracingSettings"),
];

/// A struct of settings, or an enum of their values, as the source defines it.
struct Definition {
    name: String,
    /// The folder of its crate. Two crates may use the same name.
    folder: PathBuf,
    is_enum: bool,
    members: Vec<Member>,
}

/// A field or a variant.
#[derive(Default)]
struct Member {
    /// The name in a configuration file.
    key: String,
    doc: String,
    /// The type of a field, such as `Vec<String>`.
    written_type: String,
}

#[test]
fn the_page_lists_every_setting_with_its_default() {
    let repository = Path::new(env!("CARGO_MANIFEST_DIR")).join("../..");
    let mut definitions = Vec::new();
    for tier in ["crates", "services"] {
        for folder in std::fs::read_dir(repository.join(tier)).unwrap() {
            let folder = folder.unwrap().path();
            read_definitions(&folder, &folder.join("src"), &mut definitions);
        }
    }
    let defaults = printed_defaults();
    let ignored = ignored_paths();
    let mut page = Page { definitions: &definitions, ignored, listed: BTreeMap::new(), text: String::new() };
    for (block, name) in BLOCKS {
        page.add_block(block, name, &defaults);
    }
    for (block, node) in defaults.entries().filter(|(_, node)| node.entries().next().is_some()) {
        assert!(BLOCKS.iter().any(|(known, _)| *known == block), "add {block} to BLOCKS: {}", inline(node));
    }

    let path = repository.join("docs/configuration.md");
    let old = std::fs::read_to_string(&path).unwrap();
    let new = format!("{}{MARKER}{}", old.split_once(MARKER).unwrap().0, page.text);
    if std::env::var_os("UPDATE_EXPECT").is_some() {
        std::fs::write(&path, new).unwrap();
    } else {
        assert!(old == new, "docs/configuration.md is out of date: run this test with UPDATE_EXPECT=1");
    }
}

/// The settings of a process with an empty configuration file.
fn printed_defaults() -> Node {
    let folder = tempfile::tempdir().unwrap();
    std::fs::write(folder.path().join("empty.yaml"), "").unwrap();
    let mut command = Command::new(env!("CARGO_BIN_EXE_larch"));
    command.current_dir(folder.path()).env_clear();
    command.args(["-config.file=empty.yaml", "-print-config-stderr", "-verify-config"]);
    // This is the default. If it is not set, a warning follows and `flush_on_shutdown` is derived.
    command.arg("-ingester.wal.dir=wal");
    let printed = String::from_utf8(command.output().unwrap().stderr).unwrap();
    let is_setting =
        |line: &&str| !line.starts_with("failed parsing") && !line.starts_with("config is valid");
    let lines: Vec<&str> = printed.lines().take_while(is_setting).collect();
    parse_yaml("defaults", &lines.join("\n")).unwrap()
}

/// The settings without effect. A few of them have a field.
fn ignored_paths() -> Vec<String> {
    let output = Command::new(env!("CARGO_BIN_EXE_larch")).arg("-list-ignored-settings").output().unwrap();
    let listed = String::from_utf8(output.stdout).unwrap();
    listed.lines().map(|line| line.split_once(": ").unwrap().0.to_owned()).collect()
}

/// The defaults of a struct that occurs only in lists and mappings, which are empty by default.
fn element_defaults(name: &str) -> Node {
    let defaults = match name {
        "AttributesSettings" => json!(larch_limits::AttributesSettings::default()),
        "BlockedQuery" => json!(larch_limits::BlockedQuery::default()),
        // Its name and its action are required.
        "IngestRule" => json!({
            "name": "", "selector": "", "action": "", "keep": 0, "by": "", "patterns": [], "fields": [], "regex": "", "labels": [],
        }),
        "PeriodSettings" => json!(larch_store::PeriodSettings::default()),
        "PolicyLimits" => json!(larch_limits::PolicyLimits::default()),
        "PriorityStream" => json!(larch_limits::PriorityStream::default()),
        "RelabelSettings" => json!(larch_limits::RelabelSettings::default()),
        "RemoteWriteSettings" => json!(larch_limits::RemoteWriteSettings::default()),
        "StreamRetention" => json!(larch_limits::StreamRetention::default()),
        _ => panic!("add the defaults of {name} here"),
    };
    parse_yaml(name, &defaults.to_string()).unwrap()
}

struct Page<'d> {
    definitions: &'d [Definition],
    ignored: Vec<String>,
    /// The full path and the defaults of each struct that the page has listed, by folder and name.
    listed: BTreeMap<(&'d Path, &'d str), (String, String)>,
    text: String,
}

impl<'d> Page<'d> {
    fn add_block(&mut self, block: &str, name: &str, all: &Node) {
        let heading = if block.is_empty() { "Top level".to_owned() } else { format!("`{block}`") };
        self.text.push_str(&format!("\n### {heading}\n\n| key | default | meaning |\n|---|---|---|\n"));
        let defaults = if block.is_empty() { all } else { all.child(block).unwrap() };
        self.add_fields(self.find(name, Path::new("")).unwrap(), block, "", defaults);
    }

    /// `prefix` is the path of the struct below the block, with a dot at its end.
    fn add_fields(&mut self, definition: &'d Definition, block: &str, prefix: &str, defaults: &Node) {
        for field in &definition.members {
            let key = format!("{prefix}{}", field.key);
            if self.ignored.contains(&format!("{block}.{key}")) {
                continue;
            }
            assert!(!field.doc.is_empty(), "{}::{} needs a doc comment", definition.name, field.key);
            let default = defaults.child(&field.key);
            let innermost = field.written_type.trim_end_matches('>').rsplit([' ', '<']).next().unwrap();
            match self.find(innermost, &definition.folder) {
                Some(inner) if !inner.is_enum => self.add_struct(inner, block, &key, field, default),
                values => {
                    let doc = format!("{}{}", field.doc, values.map(list_values).unwrap_or_default());
                    self.add_row(&key, &format!("`{}`", inline(default.unwrap())), &doc);
                }
            }
        }
    }

    /// Adds a field that holds one struct or several. A struct that is listed above is only referred to.
    fn add_struct(
        &mut self,
        inner: &'d Definition,
        block: &str,
        key: &str,
        field: &Member,
        default: Option<&Node>,
    ) {
        let names = if field.written_type.contains("BTreeMap<") { ".NAME" } else { "" };
        let elements = if field.written_type.contains("Vec<") { "[]" } else { "" };
        let key = format!("{key}{names}{elements}");
        let default = default.filter(|_| field.written_type == inner.name);
        let id = (inner.folder.as_path(), inner.name.as_str());
        let here = format!("{block}.{key}");
        let is_ignored = |path: &str, field: &Member| self.ignored.contains(&format!("{path}.{}", field.key));
        if let Some((path, defaults)) = self.listed.get(&id)
            && inner.members.iter().all(|field| is_ignored(path, field) == is_ignored(&here, field))
            && default.is_none_or(|default| inline(default) == *defaults)
        {
            return self.add_row(&key, "", &format!("{} Has the keys of `{path}`.", field.doc));
        }
        let defaults = default.cloned().unwrap_or_else(|| element_defaults(&inner.name));
        self.listed.entry(id).or_insert((here, inline(&defaults)));
        self.add_row(&key, "", &field.doc);
        self.add_fields(inner, block, &format!("{key}."), &defaults);
    }

    fn add_row(&mut self, key: &str, default: &str, doc: &str) {
        self.text.push_str(&format!("| `{key}` | {default} | {} |\n", doc.replace('|', "\\|")));
    }

    /// Prefers a definition in this folder.
    fn find(&self, name: &str, folder: &Path) -> Option<&'d Definition> {
        let named: Vec<&Definition> = self.definitions.iter().filter(|found| found.name == name).collect();
        let own = named.iter().find(|found| found.folder == folder);
        assert!(own.is_some() || named.len() < 2, "several crates define {name}");
        own.or(named.first()).copied()
    }
}

fn list_values(definition: &Definition) -> String {
    let named = definition.members.iter().filter(|variant| !variant.key.is_empty());
    let values: Vec<String> = named.map(|variant| format!("`{}`", variant.key)).collect();
    format!(" Values: {}.", values.join(", "))
}

/// A value as YAML in one line.
fn inline(node: &Node) -> String {
    if let Some(text) = node.text() {
        return if text.is_empty() { "\"\"".to_owned() } else { text.to_owned() };
    }
    if node.is_mapping() {
        let entries: Vec<String> =
            node.entries().map(|(key, node)| format!("{key}: {}", inline(node))).collect();
        return format!("{{{}}}", entries.join(", "));
    }
    format!("[{}]", node.elements().iter().map(inline).collect::<Vec<_>>().join(", "))
}

/// Adds the public structs and enums at or below `path` that derive `Deserialize`. Relies on the layout of rustfmt.
fn read_definitions(folder: &Path, path: &Path, definitions: &mut Vec<Definition>) {
    if path.is_dir() {
        for entry in std::fs::read_dir(path).unwrap() {
            read_definitions(folder, &entry.unwrap().path(), definitions);
        }
    } else if path.extension().is_some_and(|extension| extension == "rs") {
        for item in std::fs::read_to_string(path).unwrap().split("\n#[derive(").skip(1) {
            definitions.extend(parse_definition(folder, item));
        }
    }
}

/// `item` begins inside the attribute `derive`.
fn parse_definition(folder: &Path, item: &str) -> Option<Definition> {
    let (head, body) = item.split_once("\n}")?.0.split_once(" {\n")?;
    let (attributes, declaration) = head.rsplit_once("\npub ")?;
    let (kind, name) = declaration.split_once(' ').filter(|_| attributes.contains("Deserialize"))?;
    let mut members = Vec::new();
    let mut member = Member::default();
    let mut renamed = None;
    for line in body.lines().map(str::trim) {
        if let Some(doc) = line.strip_prefix("/// ") {
            member.doc = format!("{} {doc}", member.doc).trim().to_owned();
        } else if line.starts_with(['#', '/']) {
            renamed = attribute(line, "rename").or(renamed);
        } else if let Some(line) = line.strip_suffix(',') {
            let (name, written_type) = line.trim_start_matches("pub ").split_once(": ").unwrap_or((line, ""));
            let key = renamed
                .take()
                .map_or_else(|| in_case(name, attribute(attributes, "rename_all")), str::to_owned);
            members.push(Member {
                key,
                written_type: written_type.to_owned(),
                ..std::mem::take(&mut member)
            });
        }
    }
    Some(Definition { name: name.to_owned(), folder: folder.to_owned(), is_enum: kind == "enum", members })
}

/// The value of `name = "value"`.
fn attribute<'t>(text: &'t str, name: &str) -> Option<&'t str> {
    text.split_once(&format!("{name} = \""))?.1.split('"').next()
}

/// Applies serde's `rename_all` to a variant.
fn in_case(name: &str, case: Option<&str>) -> String {
    let separator = match case {
        Some("snake_case") => "_",
        Some("kebab-case") => "-",
        Some("lowercase") => "",
        _ => return name.to_owned(),
    };
    let mut key = String::new();
    for letter in name.chars() {
        if letter.is_ascii_uppercase() && !key.is_empty() {
            key.push_str(separator);
        }
        key.push(letter.to_ascii_lowercase());
    }
    key
}
