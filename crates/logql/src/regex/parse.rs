//! Parses a regex into a syntax tree, as Go does, and with Go's errors.

use crate::regex::ast::{Assertion, Ast, Class, Literal, Pattern, Repeat};
use crate::regex::class::{parse_class, parse_class_escape, parse_escape};
use crate::regex::error::{RegexError, RegexFault};

/// The limit for nested groups. Functions on the tree recurse, so the stack bounds it. Go allows about ten
/// times as many; real regexes have a handful.
const MAX_DEPTH: usize = 100;

/// Go's limit for a counted repetition, and for the product of nested ones: `(a{100}){11}` is refused.
const MAX_REPEAT: u32 = 1000;

#[derive(Debug, Clone, Copy)]
pub(super) struct Flags {
    pub(super) fold: bool,
    pub(super) multi_line: bool,
    pub(super) dot_newline: bool,
    pub(super) ungreedy: bool,
}

/// `dot_newline` is the default for whether dots match newlines. The flag `s` in the regex overrides it.
pub(super) fn parse(pattern: &str, dot_newline: bool) -> Result<Pattern, RegexError> {
    let flags = Flags { fold: false, multi_line: false, dot_newline, ungreedy: false };
    let mut parser = Parser {
        whole: pattern,
        rest: pattern,
        flags,
        groups: vec![OpenGroup::new(None, flags)],
        names: vec![None],
    };
    parser.run()?;
    let Some(group) = parser.groups.pop().filter(|_| parser.groups.is_empty()) else {
        return Err(RegexError::new(RegexFault::MissingParen, pattern));
    };
    Ok(Pattern { ast: group.close(), names: parser.names })
}

/// A group whose closing parenthesis has not been read yet.
struct OpenGroup {
    capture: Option<usize>,
    outer_flags: Flags,
    branches: Vec<Ast>,
    /// The current branch: one item for each character, class and group, because a repetition applies to
    /// the last of them. `ab(?:cd)` is `a`, `b`, `cd`.
    items: Vec<Ast>,
}

impl OpenGroup {
    fn new(capture: Option<usize>, outer_flags: Flags) -> Self {
        Self { capture, outer_flags, branches: Vec::new(), items: Vec::new() }
    }

    fn end_branch(&mut self) {
        let mut items = join_literals(std::mem::take(&mut self.items));
        let branch = match items.len() {
            0 => Ast::Empty,
            1 => items.swap_remove(0),
            _ => Ast::Concat(items),
        };
        self.branches.push(branch);
    }

    fn close(mut self) -> Ast {
        self.end_branch();
        let body = if self.branches.len() == 1 {
            self.branches.swap_remove(0)
        } else {
            Ast::Alternate(self.branches)
        };
        if self.capture.is_some() { Ast::Capture(Box::new(body)) } else { body }
    }
}

/// Joins neighbouring literals: `a`, `b`, `cd` become `abcd`.
fn join_literals(items: Vec<Ast>) -> Vec<Ast> {
    let mut joined: Vec<Ast> = Vec::new();
    for item in items {
        match (joined.last_mut(), item) {
            (Some(Ast::Literal(last)), Ast::Literal(next)) if last.fold == next.fold => {
                last.text.push_str(&next.text);
            }
            (_, item) => joined.push(item),
        }
    }
    joined
}

struct Parser<'p> {
    whole: &'p str,
    rest: &'p str,
    flags: Flags,
    /// The open groups, outermost first. The first one is the whole regex.
    groups: Vec<OpenGroup>,
    names: Vec<Option<Box<str>>>,
}

impl<'p> Parser<'p> {
    fn run(&mut self) -> Result<(), RegexError> {
        // If the last item was a repetition: the text starting with its operator. `a**` is an error.
        let mut last_repeat = None;
        while let Some(c) = self.rest.chars().next() {
            let before = self.rest;
            let mut repeated = false;
            match c {
                '(' if before.starts_with("(?") => self.perl_group()?,
                '(' => {
                    self.names.push(None);
                    self.open(true, 1)?;
                }
                ')' => self.close_group()?,
                '|' => {
                    self.group().end_branch();
                    self.advance(1);
                }
                '^' => self.assertion(
                    if self.flags.multi_line { Assertion::LineStart } else { Assertion::TextStart },
                    1,
                ),
                '$' => self.assertion(
                    if self.flags.multi_line { Assertion::LineEnd } else { Assertion::TextEnd },
                    1,
                ),
                '.' => {
                    self.push(Ast::Dot { newline: self.flags.dot_newline });
                    self.advance(1);
                }
                '[' => {
                    let (class, rest) = parse_class(before, self.flags.fold)?;
                    self.push(Ast::Class(class));
                    self.rest = rest;
                }
                '*' => repeated = self.repetition(Count::any(), before, &before[1..], last_repeat)?,
                '+' => repeated = self.repetition(Count::some(), before, &before[1..], last_repeat)?,
                '?' => repeated = self.repetition(Count::optional(), before, &before[1..], last_repeat)?,
                '{' => repeated = self.braces(before, last_repeat)?,
                '\\' => self.escape()?,
                _ => {
                    self.literal(c);
                    self.advance(c.len_utf8());
                }
            }
            last_repeat = repeated.then_some(before);
        }
        Ok(())
    }

    fn advance(&mut self, bytes: usize) {
        self.rest = &self.rest[bytes..];
    }

    fn group(&mut self) -> &mut OpenGroup {
        if self.groups.is_empty() {
            self.groups.push(OpenGroup::new(None, self.flags));
        }
        let last = self.groups.len() - 1;
        &mut self.groups[last]
    }

    fn push(&mut self, ast: Ast) {
        self.group().items.push(ast);
    }

    fn assertion(&mut self, assertion: Assertion, len: usize) {
        self.push(Ast::Assertion(assertion));
        self.advance(len);
    }

    fn literal(&mut self, c: char) {
        let fold = self.flags.fold;
        self.push(Ast::Literal(Literal { text: c.to_string(), fold }));
    }

    fn open(&mut self, capture: bool, len: usize) -> Result<(), RegexError> {
        if self.groups.len() > MAX_DEPTH {
            return Err(RegexError::new(RegexFault::Nesting, self.whole));
        }
        let capture = capture.then(|| self.names.len() - 1);
        self.groups.push(OpenGroup::new(capture, self.flags));
        self.advance(len);
        Ok(())
    }

    fn close_group(&mut self) -> Result<(), RegexError> {
        if self.groups.len() < 2 {
            return Err(RegexError::new(RegexFault::UnexpectedParen, self.whole));
        }
        let Some(group) = self.groups.pop() else {
            return Ok(());
        };
        self.flags = group.outer_flags;
        self.push(group.close());
        self.advance(1);
        Ok(())
    }

    /// Parses `(?P<name>`, `(?:`, `(?i)` and so on.
    fn perl_group(&mut self) -> Result<(), RegexError> {
        let text = self.rest;
        let name_at = if text.len() > 4 && text.starts_with("(?P<") {
            Some(4)
        } else if text.len() > 3 && text.starts_with("(?<") {
            Some(3)
        } else {
            None
        };
        let Some(name_at) = name_at else {
            return self.perl_flags();
        };
        let Some(end) = text.find('>') else {
            return Err(RegexError::new(RegexFault::NamedCapture, text));
        };
        let name = &text[name_at..end];
        if name.is_empty() || !name.bytes().all(|b| b == b'_' || b.is_ascii_alphanumeric()) {
            return Err(RegexError::new(RegexFault::NamedCapture, &text[..=end]));
        }
        self.names.push(Some(name.into()));
        self.open(true, end + 1)
    }

    fn perl_flags(&mut self) -> Result<(), RegexError> {
        let text = self.rest;
        let mut flags = self.flags;
        let mut value = true;
        let mut seen = false;
        for (at, c) in text.char_indices().skip(2) {
            match c {
                'i' => flags.fold = value,
                'm' => flags.multi_line = value,
                's' => flags.dot_newline = value,
                'U' => flags.ungreedy = value,
                '-' if value => {
                    value = false;
                    seen = false;
                    continue;
                }
                ':' | ')' if value || seen => {
                    if c == ':' {
                        self.open(false, 0)?;
                    }
                    self.flags = flags;
                    self.advance(at + 1);
                    return Ok(());
                }
                _ => return Err(RegexError::new(RegexFault::PerlSyntax, &text[..at + c.len_utf8()])),
            }
            seen = true;
        }
        Err(RegexError::new(RegexFault::PerlSyntax, text))
    }

    /// Parses `{2,5}`, or a plain `{`. Returns whether it was a repetition.
    fn braces(&mut self, before: &'p str, last_repeat: Option<&'p str>) -> Result<bool, RegexError> {
        let Some((count, after)) = parse_braces(before) else {
            self.literal('{');
            self.advance(1);
            return Ok(false);
        };
        let Some(count) = count else {
            let fragment = &before[..before.len() - after.len()];
            return Err(RegexError::new(RegexFault::RepeatCount, fragment));
        };
        self.repetition(count, before, after, last_repeat)
    }

    fn repetition(
        &mut self,
        count: Count,
        before: &'p str,
        after: &'p str,
        last_repeat: Option<&'p str>,
    ) -> Result<bool, RegexError> {
        let (lazy, after) = match after.strip_prefix('?') {
            Some(after) => (true, after),
            None => (false, after),
        };
        let up_to = |text: &'p str| &text[..text.len() - after.len()];
        if let Some(last) = last_repeat {
            return Err(RegexError::new(RegexFault::NestedRepetition, up_to(last)));
        }
        let Some(body) = self.group().items.pop() else {
            return Err(RegexError::new(RegexFault::MissingRepeatArgument, up_to(before)));
        };
        let large = count.counted && (count.min >= 2 || count.max.is_some_and(|max| max >= 2));
        let repeat = Repeat {
            body,
            min: count.min,
            max: count.max,
            greedy: lazy == self.flags.ungreedy,
            counted: count.counted,
        };
        if large && !product_fits(&repeat, MAX_REPEAT) {
            return Err(RegexError::new(RegexFault::RepeatCount, up_to(before)));
        }
        self.push(Ast::Repeat(Box::new(repeat)));
        self.rest = after;
        Ok(true)
    }

    fn escape(&mut self) -> Result<(), RegexError> {
        let text = self.rest;
        match text.as_bytes().get(1) {
            Some(b'A') => self.assertion(Assertion::TextStart, 2),
            Some(b'z') => self.assertion(Assertion::TextEnd, 2),
            Some(b'b') => self.assertion(Assertion::WordBoundary, 2),
            Some(b'B') => self.assertion(Assertion::NoWordBoundary, 2),
            Some(b'C') => return Err(RegexError::new(RegexFault::Escape, r"\C")),
            Some(b'Q') => {
                let (quoted, rest) = text[2..].split_once(r"\E").unwrap_or((&text[2..], ""));
                for c in quoted.chars() {
                    self.literal(c);
                }
                self.rest = rest;
            }
            _ => match parse_class_escape(text)? {
                Some((item, rest)) => {
                    self.push(Ast::Class(Class { negated: false, fold: self.flags.fold, items: vec![item] }));
                    self.rest = rest;
                }
                None => {
                    let (c, rest) = parse_escape(text)?;
                    self.escaped_literal(c);
                    self.rest = rest;
                }
            },
        }
        Ok(())
    }

    /// A surrogate, such as `\x{D800}`, is allowed and matches nothing.
    fn escaped_literal(&mut self, code: u32) {
        match char::from_u32(code) {
            Some(c) => self.literal(c),
            None => self.push(Ast::Class(Class { negated: false, fold: false, items: Vec::new() })),
        }
    }
}

#[derive(Debug, Clone, Copy)]
struct Count {
    min: u32,
    max: Option<u32>,
    counted: bool,
}

impl Count {
    fn any() -> Self {
        Self { min: 0, max: None, counted: false }
    }

    fn some() -> Self {
        Self { min: 1, max: None, counted: false }
    }

    fn optional() -> Self {
        Self { min: 0, max: Some(1), counted: false }
    }
}

/// Parses `{2}`, `{2,}` or `{2,5}`. Returns `None` if the text is no repetition, and no count if it is out of
/// range.
fn parse_braces(text: &str) -> Option<(Option<Count>, &str)> {
    let (min, rest) = parse_number(text.strip_prefix('{')?)?;
    let (max, rest) = match rest.strip_prefix(',') {
        None => (Some(min), rest),
        Some(rest) if rest.starts_with('}') => (None, rest),
        Some(rest) => {
            let (max, rest) = parse_number(rest)?;
            (Some(max), rest)
        }
    };
    let rest = rest.strip_prefix('}')?;
    let fits = min <= MAX_REPEAT && max.is_none_or(|max| max <= MAX_REPEAT && min <= max);
    Some((fits.then_some(Count { min, max, counted: true }), rest))
}

/// Parses a number without leading zeros. One that is too large becomes `u32::MAX`.
fn parse_number(text: &str) -> Option<(u32, &str)> {
    let digits = text.bytes().take_while(u8::is_ascii_digit).count();
    if digits == 0 || (digits > 1 && text.starts_with('0')) {
        return None;
    }
    Some((text[..digits].parse().unwrap_or(u32::MAX), &text[digits..]))
}

/// Whether the product of nested counted repetitions is at most `bound`.
fn product_fits(repeat: &Repeat, bound: u32) -> bool {
    if !repeat.counted {
        return ast_fits(&repeat.body, bound);
    }
    match repeat.max.unwrap_or(repeat.min) {
        0 if repeat.max == Some(0) => true,
        0 => ast_fits(&repeat.body, bound),
        times if times > bound => false,
        times => ast_fits(&repeat.body, bound / times),
    }
}

fn ast_fits(ast: &Ast, bound: u32) -> bool {
    match ast {
        Ast::Repeat(repeat) => product_fits(repeat, bound),
        Ast::Capture(body) => ast_fits(body, bound),
        Ast::Concat(parts) | Ast::Alternate(parts) => parts.iter().all(|part| ast_fits(part, bound)),
        _ => true,
    }
}
