//! Functions of Prometheus' alerting rules.

use std::collections::BTreeMap;
use std::net::IpAddr;
use std::rc::Rc;

use larch_types::Span;

use crate::alert::AlertSample;
use crate::budget::{Budget, MAX_VALUE_DEPTH, OverBudget};
use crate::functions::escape::query_escape;
use crate::functions::regex::{Replacement, replace, with_regex};
use crate::functions::strings::{map_chars, title};
use crate::functions::{Call, CallResult, Function, FunctionError, Type, fixed, variadic};
use crate::go::{parse_float, to_lower, to_upper};
use crate::print::printf;
use crate::time::Time;
use crate::value::{Text, Value};

/// As a value, a sample takes about 1.3 KB besides its labels.
const STEPS_PER_SAMPLE: usize = 20;

const ANY: &[Type] = &[Type::Any];
const TEXT: &[Type] = &[Type::Text];

pub(super) static FUNCTIONS: &[Function] = &[
    fixed("query", TEXT, query),
    fixed("first", ANY, first),
    fixed("label", &[Type::Text, Type::Any], |call| Ok(label_of(call.any(1), &call.text(0)))),
    fixed("value", ANY, |call| Ok(entry(call.any(0), b"Value"))),
    fixed("strvalue", ANY, |call| Ok(label_of(call.any(0), b"__value__"))),
    variadic("args", &[], Type::Any, args),
    fixed("sortByLabel", &[Type::Text, Type::Any], sort_by_label),
    fixed("reReplaceAll", &[Type::Text, Type::Text, Type::Text], re_replace_all),
    fixed("match", &[Type::Text, Type::Text], |call| {
        let regex = call.text(0);
        let text = call.text(1);
        with_regex(call, &regex, &text, |regex, _| Ok(Value::Bool(regex.matcher.is_match(&text))))
    }),
    fixed("safeHtml", TEXT, |call| Ok(Value::Text(call.text(0)))),
    fixed("title", TEXT, |call| Ok(title(&call.text(0)))),
    fixed("toUpper", TEXT, |call| Ok(map_chars(&call.text(0), to_upper))),
    fixed("toLower", TEXT, |call| Ok(map_chars(&call.text(0), to_lower))),
    fixed("graphLink", TEXT, |call| Ok(link(&call.text(0), b"0"))),
    fixed("tableLink", TEXT, |call| Ok(link(&call.text(0), b"1"))),
    fixed("stripPort", TEXT, |call| {
        let address = call.text(0);
        Ok(Value::text(split_port(&address).map_or(&*address, |(host, _)| host)))
    }),
    fixed("stripDomain", TEXT, |call| Ok(strip_domain(&call.text(0)))),
    fixed("humanize", ANY, humanize),
    fixed("humanize1024", ANY, humanize_1024),
    fixed("humanizeDuration", ANY, humanize_duration),
    fixed("humanizePercentage", ANY, |call| {
        let value = number(call)?;
        shown(call, "%.4g%%", value * 100.0)
    }),
    fixed("humanizeTimestamp", ANY, |call| {
        let value = number(call)?;
        if !value.is_finite() {
            return shown(call, "%.4g", value);
        }
        Ok(Value::text(time_of(value)?.text()))
    }),
    fixed("toTime", ANY, |call| Ok(Value::Time(time_of(number(call)?)?))),
    fixed("toDuration", ANY, |call| {
        // The cast saturates.
        Ok(Value::text(Span::from_nanos((number(call)? * 1e9) as i64).to_go()))
    }),
    fixed("now", &[], |call| {
        let millis = call.alert.map_or(0, |alert| alert.now / 1_000_000);
        Ok(Value::Float(millis as f64 / 1000.0))
    }),
    fixed("externalURL", &[], |call| Ok(Value::text(call.alert.map_or("", |alert| alert.external_url)))),
    fixed("pathPrefix", &[], |call| {
        let url = call.alert.map_or("", |alert| alert.external_url);
        let rest = url.split_once("://").map_or(url, |(_, rest)| rest);
        Ok(Value::text(rest.find('/').map_or("", |slash| &rest[slash..])))
    }),
    fixed("parseDuration", TEXT, |call| {
        let span = Span::parse_prometheus(&String::from_utf8_lossy(&call.text(0)))?;
        Ok(Value::Float(span.as_secs_f64()))
    }),
    fixed("urlQueryEscape", TEXT, |call| Ok(Value::text(query_escape(&call.text(0))))),
];

fn query<'a>(call: &mut Call<'_, 'a>) -> CallResult<'a> {
    let text = call.text(0);
    let Some(alert) = call.alert else { return Err(FunctionError::from("no queries here")) };
    if let Some(result) = alert.work.results.borrow().get(&*text) {
        return Ok(result.clone());
    }
    let samples = (alert.query)(&String::from_utf8_lossy(&text))
        .map_err(|error| FunctionError::Invalid(error.to_string()))?;
    for sample in &samples {
        call.budget.steps(STEPS_PER_SAMPLE + sample.labels.len())?;
        call.budget.bytes(sample.labels.iter().map(|(name, value)| name.len() + value.len()).sum())?;
    }
    let result = Value::list(samples.iter().map(AlertSample::to_value).collect());
    alert.work.results.borrow_mut().insert(Box::from(&*text), result.clone());
    Ok(result)
}

fn first<'a>(call: &mut Call<'_, 'a>) -> CallResult<'a> {
    match call.any(0) {
        Value::List(samples) if !samples.is_empty() => Ok(samples[0].clone()),
        _ => Err(FunctionError::from("first() called on vector with no elements")),
    }
}

/// An entry of a sample.
fn entry<'a>(sample: &Value<'a>, name: &[u8]) -> Value<'a> {
    match sample.inside() {
        Value::Map(entries) => entries.get(name).cloned().unwrap_or(Value::Nil),
        _ => Value::Nil,
    }
}

fn label_of<'a>(sample: &Value<'a>, name: &[u8]) -> Value<'a> {
    let found = match entry(sample, b"Labels") {
        Value::TextMap(labels) => labels.get(name).cloned(),
        _ => None,
    };
    found.unwrap_or_else(|| Value::text(""))
}

fn args<'a>(call: &mut Call<'_, 'a>) -> CallResult<'a> {
    let mut entries = BTreeMap::new();
    for (index, value) in call.args.iter().enumerate() {
        check_depth(value, MAX_VALUE_DEPTH - 1, call.budget)?;
        entries.insert(Text::Owned(format!("arg{index}").into_bytes()), value.inside().clone());
    }
    Ok(Value::Map(Rc::new(entries)))
}

/// Each visit costs a step, because a value that shares its parts can have exponentially many paths.
fn check_depth(value: &Value<'_>, levels: usize, budget: &mut Budget<'_>) -> Result<(), OverBudget> {
    budget.step()?;
    let mut check = |inner| check_depth(inner, levels.checked_sub(1).ok_or(OverBudget::Depth)?, budget);
    match value.inside() {
        Value::List(items) => items.iter().try_for_each(&mut check),
        Value::Map(entries) => entries.values().try_for_each(&mut check),
        _ => Ok(()),
    }
}

fn sort_by_label<'a>(call: &mut Call<'_, 'a>) -> CallResult<'a> {
    let name = call.text(0);
    let Value::List(samples) = call.any(1).clone() else { return Ok(Value::list(Vec::new())) };
    let mut keyed = Vec::with_capacity(samples.len());
    for sample in samples.iter() {
        let key = match label_of(sample, &name) {
            Value::Text(text) => text.into_owned(),
            _ => Vec::new(),
        };
        call.budget.bytes(key.len())?;
        keyed.push((key, sample.clone()));
    }
    keyed.sort_by(|left, right| left.0.cmp(&right.0));
    Ok(Value::list(keyed.into_iter().map(|(_, sample)| sample).collect()))
}

/// Its arguments come in another order than those of LogQL's function: regex, replacement, text.
fn re_replace_all<'a>(call: &mut Call<'_, 'a>) -> CallResult<'a> {
    let args = [call.any(0).clone(), call.any(2).clone(), call.any(1).clone()];
    let mut reordered = Call {
        args: &args,
        input: call.input,
        alert: call.alert,
        digests: call.digests,
        regexes: call.regexes,
        budget: &mut *call.budget,
    };
    replace(&mut reordered, Replacement::Expanded)
}

fn link<'a>(query: &[u8], tab: &[u8]) -> Value<'a> {
    Value::text([b"/graph?g0.expr=", query_escape(query).as_slice(), b"&g0.tab=", tab].concat())
}

/// Splits `host:port` and `[::1]:port`. `None` if there is no port.
fn split_port(address: &[u8]) -> Option<(&[u8], &[u8])> {
    let colon = address.iter().rposition(|byte| *byte == b':')?;
    let host = &address[..colon];
    let port = &address[colon + 1..];
    match host.strip_prefix(b"[") {
        Some(host) => Some((host.strip_suffix(b"]")?, port)),
        None if host.contains(&b':') => None,
        None => Some((host, port)),
    }
}

fn strip_domain<'a>(address: &[u8]) -> Value<'a> {
    let (host, port) = match split_port(address) {
        Some((host, port)) => (host, Some(port)),
        None => (address, None),
    };
    let is_ip = str::from_utf8(host).is_ok_and(|host| host.parse::<IpAddr>().is_ok());
    let end = host.iter().position(|byte| *byte == b'.').filter(|_| !is_ip).unwrap_or(host.len());
    let host = &host[..end];
    Value::text(match port {
        None => host.to_vec(),
        Some(port) if host.contains(&b':') => [b"[", host, b"]:", port].concat(),
        Some(port) => [host, b":", port].concat(),
    })
}

fn number(call: &Call<'_, '_>) -> Result<f64, FunctionError> {
    match call.any(0) {
        Value::Float(value) => Ok(*value),
        Value::Int(value, _) => Ok(*value as f64),
        Value::Text(text) => Ok(parse_float(text)?),
        other => Err(FunctionError::Invalid(format!("can't convert {} to float", other.type_name()))),
    }
}

fn shown<'a>(call: &Call<'_, 'a>, format: &str, value: f64) -> CallResult<'a> {
    Ok(Value::text(printf(format.as_bytes(), &[Value::Float(value)], call.input)?))
}

const LARGE: [&str; 8] = ["k", "M", "G", "T", "P", "E", "Z", "Y"];
const BINARY: [&str; 8] = ["ki", "Mi", "Gi", "Ti", "Pi", "Ei", "Zi", "Yi"];
const SMALL: [&str; 8] = ["m", "u", "n", "p", "f", "a", "z", "y"];

/// Divides by `base` until the number is below it.
fn scaled_down(mut value: f64, base: f64, units: [&'static str; 8]) -> (f64, &'static str) {
    let mut unit = "";
    for next in units {
        if value.abs() < base {
            break;
        }
        value /= base;
        unit = next;
    }
    (value, unit)
}

fn scaled_up(mut value: f64) -> (f64, &'static str) {
    let mut unit = "";
    for next in SMALL {
        if value.abs() >= 1.0 {
            break;
        }
        value *= 1000.0;
        unit = next;
    }
    (value, unit)
}

fn humanize<'a>(call: &mut Call<'_, 'a>) -> CallResult<'a> {
    let value = number(call)?;
    if value == 0.0 || !value.is_finite() {
        return shown(call, "%.4g", value);
    }
    let (value, unit) = if value.abs() >= 1.0 { scaled_down(value, 1000.0, LARGE) } else { scaled_up(value) };
    shown(call, &format!("%.4g{unit}"), value)
}

fn humanize_1024<'a>(call: &mut Call<'_, 'a>) -> CallResult<'a> {
    let value = number(call)?;
    if value.abs() <= 1.0 || !value.is_finite() {
        return shown(call, "%.4g", value);
    }
    let (value, unit) = scaled_down(value, 1024.0, BINARY);
    shown(call, &format!("%.4g{unit}"), value)
}

fn humanize_duration<'a>(call: &mut Call<'_, 'a>) -> CallResult<'a> {
    let value = number(call)?;
    if !value.is_finite() {
        return shown(call, "%.4g", value);
    }
    if value == 0.0 {
        return shown(call, "%.4gs", value);
    }
    if value.abs() < 1.0 {
        let (value, unit) = scaled_up(value);
        return shown(call, &format!("%.4g{unit}s"), value);
    }
    let sign = if value < 0.0 { "-" } else { "" };
    let whole = value.abs() as u64;
    let days = whole / 86_400;
    let hours = whole / 3600 % 24;
    let minutes = whole / 60 % 60;
    let seconds = whole % 60;
    let text = match (days, hours, minutes) {
        (0, 0, 0) => return shown(call, &format!("{sign}%.4gs"), value.abs()),
        (0, 0, _) => format!("{sign}{minutes}m {seconds}s"),
        (0, _, _) => format!("{sign}{hours}h {minutes}m {seconds}s"),
        _ => format!("{sign}{days}d {hours}h {minutes}m {seconds}s"),
    };
    Ok(Value::text(text))
}

/// Prometheus keeps milliseconds only.
fn time_of(seconds: f64) -> Result<Time, FunctionError> {
    let nanos = seconds * 1e9;
    if !nanos.is_finite() || nanos.abs() > i64::MAX as f64 {
        return Err(FunctionError::Invalid(format!(
            "{seconds} cannot be represented as a nanoseconds timestamp since it overflows int64"
        )));
    }
    Ok(Time::from_units((nanos as i64).div_euclid(1_000_000), 1000))
}
