//! Keeps messages compatible: `proto/frozen.txt` lists every field, enum value and call, and the retired fields.
//!
//! | change | in the .proto file | in frozen.txt |
//! |---|---|---|
//! | add | take a new number | add its line |
//! | rename a field, value or message | keep number and type; only these travel | change the name in its lines |
//! | retire a field | reserve its number and its name | append ` (retired)` to its line |
//!
//! Retire a field only if the previous version accepts messages without it. Calls and services keep their names.
//! Removing a call makes it fail for the previous version, so CHANGELOG.md must say what stops working during an upgrade.

use std::collections::BTreeSet;
use std::path::{Path, PathBuf};

use protox::prost_reflect::{DescriptorPool, FieldDescriptor, MessageDescriptor};

const FILES: [&str; 10] = [
    "larch/types/v1/types.proto",
    "larch/ingest/v1/ingest.proto",
    "larch/ingest/v1/replica.proto",
    "larch/ingest/v1/tail.proto",
    "larch/overview/v1/overview.proto",
    "larch/plan/v1/plan.proto",
    "larch/query/v1/query.proto",
    "larch/rules/v1/rules.proto",
    "larch/sql/v1/engine.proto",
    "larch/sql/v1/table.proto",
];

const RETIRED: &str = " (retired)";

#[test]
fn existing_declarations_are_unchanged() {
    let now = declarations(&compile());
    let frozen: BTreeSet<String> = frozen().into_iter().filter(|line| !line.ends_with(RETIRED)).collect();
    let changed: Vec<&String> = frozen.difference(&now).collect();
    let new: Vec<&String> = now.difference(&frozen).collect();
    assert!(
        changed.is_empty(),
        "only a name may change; anything else breaks running clusters: {changed:#?} became {new:#?}"
    );
    assert!(new.is_empty(), "new declarations: add these lines to proto/frozen.txt, sorted: {new:#?}");
}

/// The compiler refuses a new field with a reserved number or name.
#[test]
fn retired_fields_are_reserved() {
    let pool = compile();
    let frozen = frozen();
    for line in frozen.iter().filter(|line| line.ends_with(RETIRED)) {
        let words: Vec<&str> = line.split(' ').collect();
        let (message, name) = words[0].rsplit_once('.').unwrap();
        let number: u32 = words[2].parse().unwrap();
        let message = pool.get_message_by_name(message).unwrap();
        assert!(message.reserved_ranges().any(|range| range.contains(&number)), "reserve the number: {line}");
        assert!(message.reserved_names().any(|reserved| reserved == name), "reserve the name: {line}");
    }
}

#[expect(clippy::expect_used, reason = "the build has compiled the same files")]
fn compile() -> DescriptorPool {
    let files = protox::compile(FILES, [root()]).expect("valid .proto files");
    DescriptorPool::from_file_descriptor_set(files).expect("valid descriptors")
}

#[expect(clippy::expect_used, reason = "the file is checked in")]
fn frozen() -> Vec<String> {
    let text = std::fs::read_to_string(root().join("frozen.txt")).expect("frozen.txt");
    text.lines().map(str::to_owned).collect()
}

fn root() -> PathBuf {
    Path::new(env!("CARGO_MANIFEST_DIR")).join("../../proto")
}

fn declarations(pool: &DescriptorPool) -> BTreeSet<String> {
    let mut lines = BTreeSet::new();
    for message in pool.all_messages() {
        for field in message.fields() {
            lines.insert(declaration(&message, &field));
        }
    }
    for one in pool.all_enums() {
        for value in one.values() {
            lines.insert(format!("{} = {}", value.full_name(), value.number()));
        }
    }
    for service in pool.services() {
        for call in service.methods() {
            let streams = |yes: bool| if yes { "stream " } else { "" };
            lines.insert(format!(
                "{}({}{}) returns ({}{})",
                call.full_name(),
                streams(call.is_client_streaming()),
                call.input().full_name(),
                streams(call.is_server_streaming()),
                call.output().full_name()
            ));
        }
    }
    lines
}

fn declaration(message: &MessageDescriptor, field: &FieldDescriptor) -> String {
    let one_of = field.containing_oneof().map(|one| format!(" in {}", one.name())).unwrap_or_default();
    let repeated = if field.is_list() { "repeated " } else { "" };
    format!(
        "{}.{} = {} {repeated}{:?}{one_of}",
        message.full_name(),
        field.name(),
        field.number(),
        field.kind()
    )
}
