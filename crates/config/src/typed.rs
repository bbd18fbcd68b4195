//! Deserializes settings with figment.
//!
//! All sources give text, and figment needs typed values. So text that looks like a number or a boolean becomes one.
//! Where that guess is wrong, or Loki accepts another form such as `a, b` for a list and `1.5e+06` for an integer,
//! figment's error names the expected type. The value is converted from its text, and the block is deserialized again.

use figment::error::{Actual, Kind};
use figment::value::{Dict, Map, Tag, Value};
use figment::{Error, Figment, Metadata, Profile, Provider};

use crate::node::switch;
use crate::section::AnySection;
use crate::{IgnoredKeys, Node, without_credentials};

/// Maximum number of such values per block. Real blocks have a handful. Each one deserializes the block again.
const MAX_CONVERSIONS: usize = 1000;

/// Settings of one source, as a figment provider.
struct Layer(Dict);

impl Provider for Layer {
    fn metadata(&self) -> Metadata {
        Metadata::named("settings")
    }

    fn data(&self) -> Result<Map<Profile, Dict>, Error> {
        Ok(Profile::Default.collect(self.0.clone()))
    }
}

/// Merges sources. The first source that has a setting wins.
pub(crate) fn merge(layers: impl IntoIterator<Item = Dict>) -> Dict {
    let mut figment = Figment::new();
    for layer in layers {
        figment = figment.join(Layer(layer));
    }
    // This cannot fail, because the layers are already parsed.
    figment.find_value("").ok().and_then(Value::into_dict).unwrap_or_default()
}

/// A setting with an invalid value.
#[derive(Debug)]
pub(crate) struct Refusal {
    pub(crate) path: Vec<String>,
    pub(crate) text: String,
}

/// A key that is neither a field of the type nor ignored.
#[derive(Debug)]
pub(crate) struct UnknownKey {
    pub(crate) path: Vec<String>,
    /// The keys that are accepted in its place.
    pub(crate) valid: Vec<&'static str>,
}

/// Deserializes a mapping into the section. Unknown keys are removed and reported, so that one run shows all of them.
pub(crate) fn read(
    section: &mut dyn AnySection,
    settings: Dict,
    ignored: &IgnoredKeys,
    unknown: &mut Vec<UnknownKey>,
) -> Result<(), Refusal> {
    let mut settings = Value::Dict(Tag::Default, settings);
    let written = Node::from_typed(settings.clone());
    guess_types(&mut settings);
    for _ in 0..MAX_CONVERSIONS {
        let Err(error) = section.set(&settings) else { return Ok(()) };
        let Error { path, kind, .. } = *error;
        if let Kind::UnknownField(_, fields) = kind {
            let above = &path[..path.len().saturating_sub(1)];
            if let Some(Value::Dict(_, mapping)) = find(&mut settings, above) {
                // Removes all other keys at once, because each round deserializes the whole block.
                mapping.retain(|key, _| fields.contains(&key.as_str()));
            }
            if let Some((_, mapping)) = written.find(above) {
                collect_unknown(mapping, above, fields, ignored, unknown)?;
            }
            continue;
        }
        let node = written.find(&path).map(|(_, node)| node);
        match (converted(&kind, node), find(&mut settings, &path)) {
            (Ok(value), Some(place)) => *place = value,
            (Ok(_), None) => return Err(Refusal { path, text: kind.to_string() }),
            (Err(_), _) if node.is_some_and(has_credentials) => {
                return Err(Refusal { path, text: "a URL with credentials is not valid here".to_owned() });
            }
            (Err(text), _) => return Err(Refusal { path, text }),
        }
    }
    let text = format!("more than {MAX_CONVERSIONS} values need a conversion");
    Err(Refusal { path: Vec::new(), text })
}

/// Errors of types quote their text, whole or in parts.
fn has_credentials(node: &Node) -> bool {
    let in_text = |node: &Node| node.text().is_some_and(|text| without_credentials(text) != text);
    in_text(node) || node.elements().iter().any(in_text)
}

/// Converts the values of keys that look like numbers or booleans. Lists hold text or mappings.
fn guess_types(value: &mut Value) {
    match value {
        Value::Dict(_, mapping) => {
            for value in mapping.values_mut() {
                match value.as_str().and_then(guess_type) {
                    Some(typed) => *value = typed,
                    None => guess_types(value),
                }
            }
        }
        Value::Array(_, elements) => elements.iter_mut().for_each(guess_types),
        _ => {}
    }
}

/// Numbers have 64 bits. figment would take a shorter integer for the index of an enum's variant, and a shorter `0.1`
/// would become `0.10000000149`.
fn guess_type(text: &str) -> Option<Value> {
    if let Ok(truth) = text.parse::<bool>() {
        return Some(truth.into());
    }
    if let Ok(number) = text.parse::<i64>() {
        return Some(number.into());
    }
    text.parse::<f64>().ok().filter(|number| number.is_finite()).map(Value::from)
}

/// Adds the keys of the mapping that are neither `fields` nor ignored.
fn collect_unknown(
    mapping: &Node,
    above: &[String],
    fields: &[&'static str],
    ignored: &IgnoredKeys,
    unknown: &mut Vec<UnknownKey>,
) -> Result<(), Refusal> {
    for (key, node) in mapping.entries().filter(|(key, _)| !fields.contains(key)) {
        let path = [above, &[key.to_owned()]].concat();
        if ignored.contains(&path) {
            continue;
        }
        if ignored.names_below(&path).is_empty() {
            unknown.push(UnknownKey { path, valid: [fields, &ignored.names_below(above)].concat() });
        } else if node.is_mapping() || node.text() == Some("") {
            // A block that has only ignored keys has no field either.
            collect_unknown(node, &path, &[], ignored, unknown)?;
        } else {
            return Err(Refusal { path, text: format!("expected a mapping of keys, found {}", node.kind()) });
        }
    }
    Ok(())
}

fn find<'s>(settings: &'s mut Value, path: &[String]) -> Option<&'s mut Value> {
    let mut found = settings;
    for key in path {
        found = match found {
            Value::Dict(_, mapping) => mapping.get_mut(key)?,
            Value::Array(_, elements) => elements.get_mut(key.parse::<usize>().ok()?)?,
            _ => return None,
        };
    }
    Some(found)
}

/// Converts a value to the type that figment expects, or returns the error text.
fn converted(kind: &Kind, node: Option<&Node>) -> Result<Value, String> {
    let (found, expected) = match kind {
        Kind::InvalidType(found, expected) | Kind::InvalidValue(found, expected) => {
            (found, expected.as_str())
        }
        Kind::UnknownVariant(name, variants) => {
            return Err(format!("{} is not one of {}", larch_types::quoted(name), variants.join(", ")));
        }
        Kind::MissingField(name) => return Err(format!("{name} is missing")),
        Kind::Message(text) => return Err(text.clone()),
        other => return Err(other.to_string()),
    };
    let text = match (node.and_then(Node::text), found) {
        (Some(text), _) => Some(text),
        // An element of a list that was given as text.
        (None, Actual::Str(text)) => Some(text.as_str()),
        _ => None,
    };
    let expected = ExpectedType::of(expected);
    if let Some(value) = text.map(|text| expected.read(text)).transpose()?.flatten()
        && value.to_actual() != *found
    {
        return Ok(value);
    }
    let found = match (node, text) {
        // Text in the place of a block often contains the block's credentials.
        (_, Some(_)) if matches!(expected, ExpectedType::Mapping) => "text".to_owned(),
        (_, Some(text)) => larch_types::quoted(text),
        (Some(node), None) => node.describe(),
        (None, None) => found.to_string(),
    };
    Err(format!("expected {}, found {found}", expected.name()))
}

/// The type of a setting.
enum ExpectedType<'e> {
    WholeNumber { min: i128, max: i128 },
    Number,
    Switch,
    Text,
    List,
    Mapping,
    Other(&'e str),
}

impl<'e> ExpectedType<'e> {
    /// Derived from serde's error texts.
    fn of(words: &'e str) -> Self {
        let whole = |min, max| Self::WholeNumber { min, max };
        match words {
            "u8" => whole(0, u8::MAX.into()),
            "u16" => whole(0, u16::MAX.into()),
            "u32" => whole(0, u32::MAX.into()),
            "u64" => whole(0, u64::MAX.into()),
            "i8" => whole(i8::MIN.into(), i8::MAX.into()),
            "i16" => whole(i16::MIN.into(), i16::MAX.into()),
            "i32" => whole(i32::MIN.into(), i32::MAX.into()),
            "i64" => whole(i64::MIN.into(), i64::MAX.into()),
            "f32" | "f64" => Self::Number,
            "a boolean" => Self::Switch,
            "a string" => Self::Text,
            "a sequence" => Self::List,
            "a map" => Self::Mapping,
            other if other.starts_with("struct ") => Self::Mapping,
            other => Self::Other(other),
        }
    }

    fn name(&self) -> &'e str {
        match self {
            Self::WholeNumber { .. } => "a whole number",
            Self::Number => "a number",
            Self::Switch => "true or false",
            Self::Text => "text",
            Self::List => "a list",
            Self::Mapping => "a mapping of keys",
            Self::Other(words) => words,
        }
    }

    /// Returns `None` if the text has another type.
    fn read(&self, text: &str) -> Result<Option<Value>, String> {
        Ok(match self {
            Self::WholeNumber { min, max } => match whole_number(text.trim()) {
                Some(number) if number < *min || number > *max => {
                    return Err(format!("{text} is not between {min} and {max}"));
                }
                Some(number) if number < 0 => i64::try_from(number).ok().map(Value::from),
                Some(number) => u64::try_from(number).ok().map(Value::from),
                None => None,
            },
            Self::Number => {
                text.trim().parse::<f64>().ok().filter(|number| !number.is_nan()).map(Value::from)
            }
            Self::Switch => switch(text).map(Value::from),
            Self::Text | Self::Other(_) => Some(Value::from(text)),
            Self::List if text.is_empty() => Some(Value::from(Vec::<Value>::new())),
            Self::List => Some(Value::from(text.split(',').map(str::trim).collect::<Vec<_>>())),
            Self::Mapping if text.is_empty() => Some(Value::from(Dict::new())),
            Self::Mapping => None,
        })
    }
}

/// Also accepts `1.572864e+06`, as Helm writes large numbers.
fn whole_number(text: &str) -> Option<i128> {
    if let Ok(number) = text.parse() {
        return Some(number);
    }
    let number: f64 = text.parse().ok()?;
    // Above 2^53, floats cannot represent every integer.
    let is_whole = number.fract() == 0.0 && number.abs() < 9_007_199_254_740_992.0;
    (is_whole && text.contains(['e', 'E'])).then_some(number as i128)
}
