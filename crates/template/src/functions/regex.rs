//! Functions with regexes. The caller provides the regex compiler, because LogQL defines the regex syntax.

use std::ops::Range;
use std::rc::Rc;

use crate::alert::AlertWork;
use crate::budget::{Budget, OverBudget, append};
use crate::functions::{Call, CallResult, Function, FunctionError, Type, fixed};
use crate::go::{RegexText, quote_bytes, runes};
use crate::matcher::{CompileError, Regex};
use crate::value::Value;

const THREE: &[Type] = &[Type::Text, Type::Text, Type::Text];

pub(super) static FUNCTIONS: &[Function] = &[
    fixed("regexReplaceAll", THREE, |call| replace(call, Replacement::Expanded)),
    fixed("regexReplaceAllLiteral", THREE, |call| replace(call, Replacement::Literal)),
    fixed("count", &[Type::Text, Type::Text], |call| {
        let regex = call.text(0);
        let text = call.text(1);
        let count = with_regex(call, &regex, &text, |regex, budget| regex.count(&text, budget))?;
        Ok(Value::int(i64::try_from(count).unwrap_or(i64::MAX)))
    }),
];

/// Functions whose first argument is a regex.
pub(crate) const NAMES: [&str; 5] =
    ["regexReplaceAll", "regexReplaceAllLiteral", "count", "reReplaceAll", "match"];

pub type RegexCompiler = fn(&str) -> Result<Regex, CompileError>;

impl CompileError {
    fn into_call_error(self) -> FunctionError {
        if self.is_too_large {
            FunctionError::Limit(self.message)
        } else {
            FunctionError::Invalid(self.message)
        }
    }
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Replacement {
    /// Replaces `$1` and `${name}` by groups of the match.
    Expanded,
    Literal,
}

/// Compiling a regex takes longer than hundreds of other steps.
const STEPS_PER_COMPILATION: usize = 2_000;

/// Compiling takes a step for this many bytes of the program.
const PROGRAM_BYTES_PER_STEP: usize = 16;

/// A regex that turns out to be too large takes about 5 ms.
const STEPS_PER_FAILURE: usize = 50_000;

/// At worst, a search visits each state of the program for each byte of the text. In an alert, whose texts are short,
/// it takes a step for this product of their sizes.
const ALERT_SEARCH_BYTES_PER_STEP: usize = 4_096;

/// Each match may have searched the whole rest of the text: `.*b|a` does so in `aaa…`. Few do, so the price is low: a line
/// of 256 KB may have 100,000 matches.
const REST_BYTES_PER_STEP: usize = 16 << 10;

/// Literals are searched one by one. Comparing this many takes as long as a step.
const LITERALS_PER_STEP: usize = 16;

/// Limits regexes that are compiled during an execution. Parsing takes a hundred bytes of memory for each of their bytes,
/// and cannot be interrupted.
const MAX_REGEX_BYTES: usize = 16 << 10;

/// Each may take 10 MB with its tables.
const MAX_CACHED: usize = 8;

struct RegexLiteral {
    text: Box<[u8]>,
    compiled: Result<Regex, CompileError>,
}

/// Regex literals of a template, compiled once. Other regexes are compiled at every call.
pub(crate) struct Regexes {
    compile: RegexCompiler,
    literals: Vec<RegexLiteral>,
}

impl std::fmt::Debug for Regexes {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_list().entries(self.texts().map(quote_bytes)).finish()
    }
}

impl Regexes {
    pub(crate) fn new(compile: RegexCompiler, literals: Vec<&[u8]>) -> Self {
        let mut compiled: Vec<RegexLiteral> = Vec::new();
        for literal in literals {
            if !compiled.iter().any(|known| &*known.text == literal) {
                compiled
                    .push(RegexLiteral { text: literal.into(), compiled: compile_bytes(compile, literal) });
            }
        }
        Self { compile, literals: compiled }
    }

    pub(crate) fn texts(&self) -> impl Iterator<Item = &[u8]> {
        self.literals.iter().map(|literal| &*literal.text)
    }
}

/// Compiles a regex for a template of an alert, unless an earlier execution has done so.
fn cached_regex(
    work: &AlertWork,
    compile: RegexCompiler,
    text: &[u8],
    budget: &mut Budget<'_>,
) -> Result<Rc<Regex>, FunctionError> {
    let mut cached = work.regexes.borrow_mut();
    if let Some(compiled) = cached.get(text) {
        return compiled.clone().map_err(CompileError::into_call_error);
    }
    let compiled = compile_paid(compile, text, budget)?.map(Rc::new);
    // The steps limit the number of failures.
    if compiled.is_err() || cached.values().flatten().count() < MAX_CACHED {
        cached.insert(text.into(), compiled.clone());
    }
    compiled.map_err(CompileError::into_call_error)
}

/// Compiles a regex during an execution. The inner error is that of the compiler.
fn compile_paid(
    compile: RegexCompiler,
    text: &[u8],
    budget: &mut Budget<'_>,
) -> Result<Result<Regex, CompileError>, FunctionError> {
    if text.len() > MAX_REGEX_BYTES {
        return Err(FunctionError::Limit(format!("regex is longer than {MAX_REGEX_BYTES} bytes")));
    }
    budget.check_stop()?;
    let compiled = compile_bytes(compile, text);
    let steps = match &compiled {
        Ok(regex) => regex.matcher.program_bytes() / PROGRAM_BYTES_PER_STEP + regex.folding_steps,
        Err(error) => STEPS_PER_FAILURE + error.folding_steps,
    };
    budget.steps(STEPS_PER_COMPILATION + steps)?;
    Ok(compiled)
}

fn compile_bytes(compile: RegexCompiler, text: &[u8]) -> Result<Regex, CompileError> {
    match str::from_utf8(text) {
        Ok(text) => compile(text),
        Err(_) => Err(CompileError::invalid(format!(
            "error parsing regexp: invalid UTF-8: `{}`",
            String::from_utf8_lossy(text)
        ))),
    }
}

pub(super) fn with_regex<T>(
    call: &mut Call<'_, '_>,
    text: &[u8],
    searched: &[u8],
    run: impl FnOnce(&Regex, &mut Budget<'_>) -> Result<T, OverBudget>,
) -> Result<T, FunctionError> {
    // A search cannot be interrupted, so it pays first.
    if let Some(alert) = call.alert {
        let regex = cached_regex(alert.work, call.regexes.compile, text, call.budget)?;
        let product = searched.len().saturating_mul(regex.matcher.program_bytes());
        call.budget.steps(product / ALERT_SEARCH_BYTES_PER_STEP)?;
        return Ok(run(&regex, call.budget)?);
    }
    let regexes = call.regexes;
    let compiled;
    let regex = match regexes.literals.iter().find(|literal| &*literal.text == text) {
        Some(literal) => &literal.compiled,
        None => {
            compiled = compile_paid(regexes.compile, text, call.budget)?;
            &compiled
        }
    };
    let regex = regex.as_ref().map_err(|error| error.clone().into_call_error())?;
    call.budget
        .steps(regexes.literals.len() / LITERALS_PER_STEP + regex.matcher.search_steps(searched.len()))?;
    Ok(run(regex, call.budget)?)
}

pub(super) fn replace<'a>(call: &mut Call<'_, 'a>, replacement: Replacement) -> CallResult<'a> {
    let regex = call.text(0);
    let text = call.text(1);
    let new = call.text(2);
    let replaced =
        with_regex(call, &regex, &text, |regex, budget| regex.replace_all(&text, &new, replacement, budget))?;
    Ok(Value::text(replaced))
}

impl Regex {
    fn count(&self, text: &[u8], budget: &mut Budget<'_>) -> Result<usize, OverBudget> {
        let text = RegexText::new(text);
        let mut count = 0;
        for found in self.matcher.find_iter(text.bytes()) {
            charge_match(&text, &found, budget)?;
            count += usize::from(text.is_boundary(found.start));
        }
        Ok(count)
    }

    fn replace_all(
        &self,
        text: &[u8],
        new: &[u8],
        replacement: Replacement,
        budget: &mut Budget<'_>,
    ) -> Result<Vec<u8>, OverBudget> {
        let mut out = Vec::with_capacity(text.len());
        let text = RegexText::new(text);
        let mut copied = 0;
        for found in self.matcher.find_iter(text.bytes()) {
            charge_match(&text, &found, budget)?;
            if !text.is_boundary(found.start) {
                continue;
            }
            append(&mut out, text.original(copied..found.start))?;
            copied = found.end;
            match replacement {
                Replacement::Literal => append(&mut out, new)?,
                Replacement::Expanded => {
                    budget.steps(self.matcher.group_steps(found.len()))?;
                    // A reference may search all names, and write nothing.
                    budget.bytes(new.len().saturating_mul(self.names.len()))?;
                    let groups = self.matcher.groups(text.bytes(), found);
                    let group = |index: usize| groups.get(index).map(|range| text.original(range));
                    expand(new, &self.names, group, |text| append(&mut out, text))?;
                }
            }
        }
        append(&mut out, text.original(copied..text.bytes().len()))?;
        Ok(out)
    }
}

fn charge_match(
    text: &RegexText<'_>,
    found: &Range<usize>,
    budget: &mut Budget<'_>,
) -> Result<(), OverBudget> {
    budget.check_stop()?;
    budget.steps(1 + (text.bytes().len() - found.end) / REST_BYTES_PER_STEP)
}

/// Expands a replacement text. For a regex with the groups 1 = `GET` and `path` = `/api`:
///
/// ```text
/// $1 ${path}   GET /api
/// ${1}s        GETs          without braces, the name would be `1s`
/// $$5          $5
/// $other       (empty)       unknown groups are empty
/// ${           ${            invalid references stay unchanged
/// ```
///
/// If several groups have the same name, the first one that matched counts.
pub fn expand<'m, E>(
    replacement: &[u8],
    names: &[Option<Box<str>>],
    group: impl Fn(usize) -> Option<&'m [u8]>,
    mut push: impl FnMut(&[u8]) -> Result<(), E>,
) -> Result<(), E> {
    let mut rest = replacement;
    while let Some(dollar) = memchr::memchr(b'$', rest) {
        push(&rest[..dollar])?;
        rest = &rest[dollar + 1..];
        if let Some(tail) = rest.strip_prefix(b"$") {
            push(b"$")?;
            rest = tail;
            continue;
        }
        let Some((name, len)) = group_name(rest) else {
            push(b"$")?;
            continue;
        };
        rest = &rest[len..];
        let found = match group_number(name) {
            Some(number) => group(number),
            None => {
                let named = |n: &Option<Box<str>>| n.as_deref().is_some_and(|n| n.as_bytes() == name);
                names.iter().enumerate().filter(|(_, n)| named(n)).find_map(|(index, _)| group(index))
            }
        };
        push(found.unwrap_or(b""))?;
    }
    push(rest)
}

/// Returns the group name after a dollar sign, and its length including braces.
fn group_name(text: &[u8]) -> Option<(&[u8], usize)> {
    let in_braces = text.first() == Some(&b'{');
    let inner = if in_braces { &text[1..] } else { text };
    let is_name = |c: char| c == '_' || c.is_alphanumeric();
    let end = runes(inner).find(|(_, rune)| !is_name(rune.c)).map_or(inner.len(), |(at, _)| at);
    if end == 0 {
        return None;
    }
    let name = &inner[..end];
    if !in_braces {
        return Some((name, end));
    }
    (inner.get(end) == Some(&b'}')).then_some((name, end + 2))
}

/// Parses a group number. Numbers with leading zeros are names.
fn group_number(name: &[u8]) -> Option<usize> {
    if !name.iter().all(u8::is_ascii_digit) || (name.len() > 1 && name[0] == b'0') || name.len() > 9 {
        return None;
    }
    str::from_utf8(name).ok()?.parse().ok()
}
