//! The columns of the table `logs`: the standard ones, and one for each name in the statement.
//!
//! Their names have backquotes, so that they never equal an alias: the field `route` is the column `` `route` ``.

use std::sync::Arc;

use datafusion::arrow::datatypes::{DataType, Field, Schema, SchemaRef, TimeUnit};
use larch_logql::{Expr, LineFilter, LineOp, LineOperand, LogExpr, Stage, check_stages, normalized_name};
use larch_proto::sql::{Source, SourceKind, TableColumn};

pub(crate) const TIMESTAMP: &str = "`timestamp`";

/// All times are in UTC. A zone would only cause casts.
pub(crate) const TIME: DataType = DataType::Timestamp(TimeUnit::Nanosecond, None);

/// Values as rows have them. A result shows them as texts.
pub(crate) const FIELD: DataType = DataType::Binary;

/// Values that a statement has computed. A result shows them as numbers if all of them are.
pub(crate) const COMPUTED: DataType = DataType::LargeBinary;

/// The columns of `*`, behind the timestamp.
const STANDARD: [&str; 5] = ["level", "message", "labels", "metadata", "line"];

/// The columns with values.
#[derive(Debug)]
pub(crate) struct Columns(Vec<Column>);

#[derive(Debug)]
pub(crate) struct Column {
    name: String,
    /// Its name in warnings. Empty if it gets none.
    pub(crate) written: String,
    pub(crate) sources: TableColumn,
}

impl Columns {
    pub(crate) fn new() -> Self {
        let mut columns = Self(Vec::new());
        STANDARD.iter().for_each(|name| drop(columns.add(name)));
        columns.0.iter_mut().for_each(|column| column.written.clear());
        columns
    }

    /// Returns the column of a name that is looked up everywhere.
    pub(crate) fn add(&mut self, name: &str) -> String {
        let stored = [SourceKind::Label, SourceKind::Metadata].map(|kind| source(kind, name));
        let anywhere = stored.iter().flatten().cloned().chain(source(SourceKind::Field, name));
        let or_else = |more: &[(SourceKind, &str)]| -> Vec<Source> {
            anywhere.clone().chain(more.iter().filter_map(|(kind, name)| source(*kind, name))).collect()
        };
        let sources = match name {
            "timestamp" => return TIMESTAMP.to_owned(),
            "line" => source(SourceKind::Line, "").into_iter().collect(),
            "labels" => source(SourceKind::AllLabels, "").into_iter().collect(),
            "metadata" => source(SourceKind::AllMetadata, "").into_iter().collect(),
            "level" => or_else(&[
                (SourceKind::Field, "@l"),
                (SourceKind::Metadata, "detected_level"),
                (SourceKind::Level, ""),
            ]),
            "message" => {
                or_else(&[(SourceKind::Field, "@m"), (SourceKind::Field, "msg"), (SourceKind::Line, "")])
            }
            "detected_level" => {
                stored.iter().flatten().cloned().chain(source(SourceKind::Level, "")).collect()
            }
            _ => or_else(&[]),
        };
        self.insert(format!("`{name}`"), name, sources)
    }

    /// Returns the column of a name that is looked up in one place.
    pub(crate) fn add_from(&mut self, kind: SourceKind, name: &str) -> String {
        let function = match kind {
            SourceKind::Label => "label",
            SourceKind::Metadata => "meta",
            _ => "field",
        };
        let is_level = kind == SourceKind::Metadata && name == "detected_level";
        let level = source(SourceKind::Level, "").filter(|_| is_level);
        self.insert(
            format!("`{function}('{name}')`"),
            name,
            source(kind, name).into_iter().chain(level).collect(),
        )
    }

    /// Returns the column of `labels.name` or `metadata.name`. Many programs log objects with these names, which come second.
    pub(crate) fn add_member(&mut self, kind: SourceKind, object: &str, name: &str) -> String {
        let path = format!("{object}.{name}");
        let sources = source(kind, name).into_iter().chain(source(SourceKind::Field, &path)).collect();
        self.insert(format!("`{path}`"), &path, sources)
    }

    /// Returns the column of `@Properties.name`. A property with the name of a standard field is stored with an underscore.
    pub(crate) fn add_property(&mut self, name: &str) -> String {
        let renamed = source(SourceKind::Field, &format!("_{name}"));
        let others =
            [SourceKind::Field, SourceKind::Metadata, SourceKind::Label].map(|kind| source(kind, name));
        self.insert(
            format!("`@Properties.{name}`"),
            name,
            renamed.into_iter().chain(others.into_iter().flatten()).collect(),
        )
    }

    /// Returns the column of a standard field of Seq, or of a member of it. `clef` is its name in a line that was stored as it came.
    pub(crate) fn add_from_seq(&mut self, stored: &str, clef: &str, member: &str) -> String {
        let with_member =
            |name: &str| if member.is_empty() { name.to_owned() } else { format!("{name}.{member}") };
        let path = with_member(stored);
        // OpenTelemetry's input stores the attributes of a resource without a prefix.
        let attribute = if stored == "resource" { member } else { &path };
        let mut places = vec![(SourceKind::Field, path.clone()), (SourceKind::Field, with_member(clef))];
        let stored_places =
            [SourceKind::Label, SourceKind::Metadata].map(|kind| (kind, attribute.to_owned()));
        // The label `service_name` may be a guess of Larch, so a resource in the line comes first.
        let index = if stored == "resource" { places.len() } else { 0 };
        places.splice(index..index, stored_places);
        // A template without holes is not stored.
        places.extend((stored == "message_template").then(|| (SourceKind::Field, "message".to_owned())));
        let sources = places.iter().filter_map(|(kind, name)| source(*kind, name)).collect();
        self.insert(format!("`{}`", with_member(clef)), &path, sources)
    }

    /// Returns the column of `regexp_extract()` of another one. `None` if only the engine can compute it.
    pub(crate) fn add_extract(&mut self, of: &str, regex: &str) -> Option<String> {
        let sources = self.get(of).filter(|column| column.sources.extract.is_none())?.sources.sources.clone();
        let name = format!("`regexp_extract({}, '{regex}')`", of.trim_matches('`'));
        let extract = Some(regex.to_owned());
        if self.get(&name).is_none() {
            let others = self.0.iter().filter_map(|column| column.sources.extract.as_ref());
            fit_together(others.chain(&extract)).then_some(())?;
            self.0.push(Column {
                name: name.clone(),
                written: String::new(),
                sources: TableColumn { sources, extract },
            });
        }
        Some(name)
    }

    /// Returns a column without values that ties `logql()` to its table. DataFusion would copy a condition on a real column to
    /// the other side of a join by that column.
    pub(crate) fn add_anchor(&mut self) -> String {
        self.insert("`logql()`".to_owned(), "", Vec::new())
    }

    pub(crate) fn has_name(&self, name: &str) -> bool {
        name == "timestamp" || self.get(&format!("`{name}`")).is_some()
    }

    pub(crate) fn get(&self, name: &str) -> Option<&Column> {
        self.0.iter().find(|column| column.name == name)
    }

    /// Whether the column is one of those that `*` leaves out in the result.
    pub(crate) fn is_hidden(&self, name: &str) -> bool {
        self.0.iter().skip(STANDARD.len()).any(|column| column.name == name)
    }

    /// The name of a column in the result.
    pub(crate) fn shown_name(name: &str) -> &str {
        let bare = name.strip_prefix('`').and_then(|rest| rest.split('`').next());
        bare.filter(|bare| *bare == "timestamp" || STANDARD.contains(bare)).unwrap_or(name)
    }

    pub(crate) fn schema(&self) -> SchemaRef {
        let values = self.0.iter().map(|column| Field::new(&column.name, FIELD, true));
        Arc::new(Schema::new(
            [Field::new(TIMESTAMP, TIME, false)].into_iter().chain(values).collect::<Vec<_>>(),
        ))
    }

    fn insert(&mut self, name: String, written: &str, sources: Vec<Source>) -> String {
        if self.get(&name).is_none() {
            self.0.push(Column {
                name: name.clone(),
                written: written.to_owned(),
                sources: TableColumn { sources, extract: None },
            });
        }
        name
    }
}

/// Labels and metadata are stored with underscores for dots and dashes. `None` if none can have the name.
fn source(kind: SourceKind, name: &str) -> Option<Source> {
    let is_plain = !name.starts_with(|first: char| first.is_ascii_digit())
        && name.bytes().all(|byte| byte.is_ascii_alphanumeric() || byte == b'_');
    let name = match kind {
        SourceKind::Label | SourceKind::Metadata if !is_plain || name.is_empty() => {
            normalized_name(name).ok()?
        }
        _ => name.into(),
    };
    Some(Source { kind: kind.into(), name: name.into_owned() })
}

/// Adds a number to a name that is taken: `count`, `count_2`.
pub(crate) fn unique_name(name: &str, is_taken: impl Fn(&str) -> bool) -> String {
    let mut unique = name.to_owned();
    let mut number = 1;
    while is_taken(&unique) {
        number += 1;
        unique = format!("{name}_{number}");
    }
    unique
}

/// Whether a LogQL query could have all these regexes.
pub(crate) fn fit_together<'r>(regexes: impl Iterator<Item = &'r String>) -> bool {
    let operands = regexes.map(|regex| LineOperand::Text(regex.as_str().into())).collect();
    let pipeline = vec![Stage::LineFilter(LineFilter { op: LineOp::Regex, operands })];
    check_stages(&Expr::Log(LogExpr { matchers: Vec::new(), pipeline })).is_ok()
}
