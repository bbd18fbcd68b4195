//! Compiled regexes.

use aho_corasick::{AhoCorasick, BuildError, MatchKind};
use larch_template::{CompileError, Matcher, MatcherLimits, RegexText};
use memchr::memmem;

use crate::regex::ast::{Assertion, Ast, Pattern};
use crate::regex::emit::emit;
use crate::regex::error::{RegexError, RegexFault};
use crate::regex::parse::parse;
use crate::regex::shape::Shape;
use crate::regex::size::{MAX_SIZE, RegexSize};
use crate::regex::syntax::required;
use crate::watch::record_evaluation;

/// Maximum program size of one regex, ten times the size of typical regexes.
const MAX_PROGRAM_BYTES: usize = 10 << 20;
/// The same for templates. A template may compile a regex for each line, so compiling must take at most a few
/// milliseconds.
const MAX_TEMPLATE_PROGRAM_BYTES: usize = 512 << 10;

/// How a regex is applied. This depends on its place in the query.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Flavor {
    /// It matches anywhere in the text: line filters, the `regexp` parser, template functions.
    Search,
    /// It matches the whole text, and dots match no newline: label filters, `label_replace`.
    Whole,
    /// It matches the whole text, and dots match newlines: stream selectors, `drop` and `keep`.
    WholeDotAll,
}

/// A compiled regex.
#[derive(Debug, Clone)]
pub struct Regex {
    test: Test,
    /// `None` if `test` needs no regex and the groups are not used.
    matcher: Option<Matcher>,
    names: Vec<Option<Box<str>>>,
    /// Whether U+FFFD may be part of a match. Go sees this character in place of each invalid byte.
    sees_bad_bytes: bool,
    /// Whether the regex has a `\B`. The engine finds it also between the bytes of a character, where Go does
    /// not.
    splits_characters: bool,
    /// Whether it is empty or `.*`.
    trivial: bool,
}

/// The cheapest way to test whether a text matches.
#[derive(Debug, Clone)]
enum Test {
    Always,
    /// `.+`, which is frequent in selectors. Compiling it would take longer than most reads.
    NotEmpty {
        whole: bool,
        newlines: bool,
    },
    Contains(Box<memmem::Finder<'static>>),
    ContainsAny(AhoCorasick),
    /// Compares the whole text with a few literals: `api|web`, `foo.*`, `.*foo`, `.*foo.*`.
    Anchored(Shape),
    Automaton,
}

impl Regex {
    pub fn new(pattern: &str, flavor: Flavor) -> Result<Self, RegexError> {
        let parsed = parse(pattern, flavor == Flavor::WholeDotAll)?;
        let test = test_of(&parsed.ast, flavor);
        let matcher = match test {
            Test::Automaton => Some(compile(&parsed, flavor, false, pattern, MAX_PROGRAM_BYTES)?),
            _ => None,
        };
        Ok(Self::assembled(parsed, test, matcher))
    }

    /// As `new`, for a regex that may not be UTF-8.
    pub fn from_bytes(pattern: &[u8], flavor: Flavor) -> Result<Self, RegexError> {
        match str::from_utf8(pattern) {
            Ok(pattern) => Self::new(pattern, flavor),
            Err(_) => Err(RegexError::new(RegexFault::Utf8, String::from_utf8_lossy(pattern))),
        }
    }

    /// As `new`, for a regex whose groups are needed: see `first_match`.
    pub fn with_groups(pattern: &str, flavor: Flavor) -> Result<Self, RegexError> {
        let parsed = parse(pattern, flavor == Flavor::WholeDotAll)?;
        let matcher = compile(&parsed, flavor, true, pattern, MAX_PROGRAM_BYTES)?;
        Ok(Self::assembled(parsed, Test::Automaton, Some(matcher)))
    }

    fn assembled(parsed: Pattern, test: Test, matcher: Option<Matcher>) -> Self {
        let Pattern { ast, names } = parsed;
        Self {
            test,
            matcher,
            names,
            sees_bad_bytes: ast.any(can_match_replacement),
            splits_characters: ast.any(is_no_word_boundary),
            trivial: *ast.bare() == Ast::Empty || ast.dot_star().is_some(),
        }
    }

    /// Whether it only compares whole texts, like `api|web`, or asks for any text, like `.+`. Other regexes can tell a
    /// text that begins like a guess from one that does not.
    pub(crate) const fn is_comparison(&self) -> bool {
        match &self.test {
            Test::Always | Test::NotEmpty { .. } => true,
            Test::Anchored(shape) => !shape.open_start && !shape.open_end,
            Test::Contains(_) | Test::ContainsAny(_) | Test::Automaton => false,
        }
    }

    pub fn is_match(&self, text: &[u8]) -> bool {
        record_evaluation(text);
        match &self.test {
            Test::Always => true,
            Test::NotEmpty { whole, newlines } => {
                let counts = |byte: &u8| *newlines || *byte != b'\n';
                !text.is_empty() && if *whole { text.iter().all(counts) } else { text.iter().any(counts) }
            }
            Test::Contains(finder) => finder.find(text).is_some(),
            Test::ContainsAny(searcher) => searcher.is_match(text),
            Test::Anchored(shape) => anchored_match(shape, text),
            Test::Automaton => self.automaton_match(text),
        }
    }

    /// Replacing invalid bytes is slow and rarely needed. So the original text is searched first. Only if
    /// nothing matches, it is searched again with U+FFFD for invalid bytes.
    fn automaton_match(&self, text: &[u8]) -> bool {
        let Some(matcher) = &self.matcher else {
            return false;
        };
        if self.splits_characters {
            let text = RegexText::new(text);
            return matcher.find_iter(text.bytes()).any(|found| text.is_boundary(found.start));
        }
        if matcher.is_match(text) {
            return true;
        }
        self.sees_bad_bytes && str::from_utf8(text).is_err() && matcher.is_match(RegexText::new(text).bytes())
    }

    /// Finds the leftmost match and calls `group` with the number and the text of each group. The text is
    /// `None` if the group did not match. Returns whether there is a match. Needs a regex made by
    /// `with_groups`.
    pub fn first_match<'t>(&self, text: &'t [u8], mut group: impl FnMut(usize, Option<&'t [u8]>)) -> bool {
        record_evaluation(text);
        let Some(matcher) = &self.matcher else {
            return false;
        };
        let needs_characters = self.sees_bad_bytes || self.splits_characters;
        let text = if needs_characters { RegexText::new(text) } else { RegexText::unchanged(text) };
        let mut from = 0;
        let found = loop {
            match matcher.find_at(text.bytes(), from) {
                None => return false,
                // In an unchanged text, an invalid byte can look like the middle of a character.
                Some(found) if !needs_characters || text.is_boundary(found.start) => break found,
                Some(found) => from = found.start + 1,
            }
        };
        let groups = matcher.groups(text.bytes(), found);
        for index in 0..self.names.len() {
            group(index, groups.get(index).map(|range| text.original(range)));
        }
        true
    }

    /// The first group of the leftmost match, or the whole match if there is no group. Needs a regex made by `with_groups`.
    pub fn extract<'t>(&self, text: &'t str) -> Option<&'t str> {
        let wanted = usize::from(self.names.len() > 1);
        let mut found = None;
        self.first_match(text.as_bytes(), |group, value| found = found.or(value.filter(|_| group == wanted)));
        str::from_utf8(found?).ok()
    }

    /// The worst case of `first_match` for a text of this length, in steps of a template.
    pub(crate) fn first_match_steps(&self, bytes: usize) -> usize {
        self.matcher.as_ref().map_or(0, |matcher| matcher.group_steps(bytes))
    }

    /// The names of the groups. Group 0 is the whole match and has none.
    pub fn names(&self) -> &[Option<Box<str>>] {
        &self.names
    }

    /// True for the empty regex and `.*`. Label filters ignore these conditions.
    pub(crate) fn is_trivial(&self) -> bool {
        self.trivial
    }
}

/// Compiles a regex for a template.
pub fn compile_for_template(pattern: &str) -> Result<larch_template::Regex, CompileError> {
    let parsed = parse(pattern, false).map_err(|error| CompileError::invalid(error.to_string()))?;
    let folding_steps = RegexSize::of(&parsed, true).folding_steps();
    let matcher = compile(&parsed, Flavor::Search, true, pattern, MAX_TEMPLATE_PROGRAM_BYTES)
        .map_err(|error| CompileError { message: error.to_string(), is_too_large: true, folding_steps })?;
    Ok(larch_template::Regex { matcher, names: parsed.names, folding_steps })
}

fn compile(
    parsed: &Pattern,
    flavor: Flavor,
    has_groups: bool,
    pattern: &str,
    program_bytes: usize,
) -> Result<Matcher, RegexError> {
    let too_large = || RegexError::new(RegexFault::TooLarge, pattern);
    let size = RegexSize::of(parsed, has_groups);
    if size.total() > MAX_SIZE {
        return Err(too_large());
    }
    let mut text = String::with_capacity(2 * pattern.len() + 16);
    if flavor == Flavor::Search {
        emit(&mut text, &parsed.ast);
    } else {
        text.push_str(r"\A(?:");
        emit(&mut text, &parsed.ast);
        text.push_str(r")\z");
    }
    let limits = MatcherLimits { program_bytes, table_bytes: size.table_bytes() as usize };
    // The syntax was already checked, so only the size can be wrong.
    Matcher::new(&text, has_groups, limits).map_err(|_| too_large())
}

fn test_of(ast: &Ast, flavor: Flavor) -> Test {
    if let Some(newlines) = ast.dot_plus() {
        return Test::NotEmpty { whole: flavor != Flavor::Search, newlines };
    }
    let Some(shape) = Shape::of(ast) else {
        return Test::Automaton;
    };
    if flavor != Flavor::Search {
        let open = shape.open_start && shape.open_end && shape.literals == [b""];
        return if open && shape.newlines { Test::Always } else { Test::Anchored(shape) };
    }
    if shape.literals.iter().any(Vec::is_empty) {
        return Test::Always;
    }
    match shape.literals.as_slice() {
        [literal] => Test::Contains(Box::new(memmem::Finder::new(literal).into_owned())),
        literals => searcher(literals).map_or(Test::Automaton, Test::ContainsAny),
    }
}

/// Searches for any of the texts. With `LeftmostFirst`, the searcher can compare many bytes at once.
pub(crate) fn searcher(texts: &[impl AsRef<[u8]>]) -> Result<AhoCorasick, BuildError> {
    AhoCorasick::builder().match_kind(MatchKind::LeftmostFirst).build(texts)
}

fn anchored_match(shape: &Shape, text: &[u8]) -> bool {
    let allowed = |rest: &[u8]| shape.newlines || memchr::memchr(b'\n', rest).is_none();
    for literal in &shape.literals {
        let found = match (shape.open_start, shape.open_end) {
            (false, false) => text == literal,
            (false, true) => text.strip_prefix(literal.as_slice()).is_some_and(allowed),
            (true, false) => text.strip_suffix(literal.as_slice()).is_some_and(allowed),
            (true, true) => contains_within(text, literal, shape.newlines),
        };
        if found {
            return true;
        }
    }
    false
}

/// Matches `.*literal.*`. If dots match no newline, all newlines of the text must be in the literal.
fn contains_within(text: &[u8], literal: &[u8], newlines: bool) -> bool {
    let first = if newlines { None } else { memchr::memchr(b'\n', text) };
    let Some(first) = first else {
        return memmem::find(text, literal).is_some();
    };
    let last = memchr::memrchr(b'\n', text).unwrap_or(first);
    memmem::find_iter(text, literal).any(|at| at <= first && last < at + literal.len())
}

/// Whether the node can match U+FFFD.
fn can_match_replacement(ast: &Ast) -> bool {
    match ast {
        Ast::Literal(literal) => literal.text.contains(char::REPLACEMENT_CHARACTER),
        Ast::Dot { .. } | Ast::Class(_) => true,
        _ => false,
    }
}

fn is_no_word_boundary(ast: &Ast) -> bool {
    matches!(ast, Ast::Assertion(Assertion::NoWordBoundary))
}

/// Fuzzing: the first half of the bytes is the regex, the second half is the text.
pub fn fuzz_regex(bytes: &[u8]) {
    let (pattern, text) = bytes.split_at(bytes.len() / 2);
    let pattern = String::from_utf8_lossy(pattern);
    for flavor in [Flavor::Search, Flavor::Whole, Flavor::WholeDotAll] {
        let Ok(regex) = Regex::new(&pattern, flavor) else {
            continue;
        };
        assert!(
            !regex.is_match(text) || required(&pattern).is_ok_and(|needles| needles.may_match(text)),
            "what is required is there"
        );
        if let Ok(regex) = Regex::with_groups(&pattern, flavor) {
            let found = regex.first_match(text, |_, _| {});
            assert_eq!(found, regex.is_match(text), "both ways agree");
        }
    }
}
