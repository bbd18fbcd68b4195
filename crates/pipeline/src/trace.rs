//! Describes the effect of a stage on an entry, for a dry run.

use larch_template::quote_bytes;
use larch_types::Labels;

use crate::entry::Entry;
use crate::fields::Fields;
use crate::stage::Flow;

pub(crate) fn describe(trace: &mut Vec<String>, stage: &str, before: &Entry, after: &Entry, flow: Flow) {
    let mut effects = Vec::new();
    if before.text != after.text {
        effects.push(format!("line = {}", quote_bytes(&after.text)));
    }
    if before.timestamp != after.timestamp {
        effects.push(format!("timestamp = {}", after.timestamp));
    }
    let source = after.source.labels();
    compare(&mut effects, "extracted", source, &before.extracted, &after.extracted);
    compare(&mut effects, "label", source, &before.labels, &after.labels);
    compare(&mut effects, "metadata", &Labels::default(), &before.metadata, &after.metadata);
    match flow {
        Flow::Next if effects.is_empty() => effects.push("no change".to_owned()),
        Flow::Next => {}
        Flow::Skip(_) => effects.push("does not match".to_owned()),
        Flow::Dropped => effects.push("drops the line".to_owned()),
        Flow::Held => effects.push("waits for more lines".to_owned()),
    }
    trace.extend(effects.into_iter().map(|effect| format!("{stage}: {effect}")));
}

pub(crate) fn describe_release(trace: &mut Vec<String>, stage: &str, entry: &Entry) {
    trace.push(format!("{stage}: releases {}", quote_bytes(&entry.text)));
}

fn compare(effects: &mut Vec<String>, kind: &str, base: &Labels, before: &Fields, after: &Fields) {
    let before = before.all(base);
    let after = after.all(base);
    for (name, value) in after.iter().filter(|(name, value)| before.get(*name) != Some(*value)) {
        effects.push(format!("{kind} {name} = {}", quote_bytes(value)));
    }
    for name in before.keys().filter(|name| !after.contains_key(*name)) {
        effects.push(format!("{kind} {name} is removed"));
    }
}
