//! The size of a regex, known before it is compiled.
//!
//! The unit is a state of its automaton. `abc` has 3 states, `[0-9]{2}` has 2, and `.` has 8, because a
//! character may have four bytes. Groups count too, if their places in the text are needed: for each state, a
//! search then keeps the places of all groups.

use crate::regex::ast::{Ast, Class, ClassItem, Pattern};
use crate::regex::shape::Shape;

/// Enough for the largest selectors that dashboards generate, which list as many names as fit into a query (128
/// KB). A program of this size takes 15 MB and 150 ms to build. With groups, a search takes at most 40 MB more.
pub(crate) const MAX_SIZE: u64 = 300_000;

/// With a dozen groups, a state takes as much memory as four states without groups.
const GROUPS_PER_STATE: u64 = 4;

/// The states of any character, and of one outside a class.
const CHARACTER_STATES: u64 = 10;

/// The states of the largest Unicode classes, such as `\pL`.
const PROPERTY_STATES: u64 = 310;

/// `(?i)` looks up each code point of a class, which takes 9 ms for all of Unicode. This many take as long as building a
/// state.
const FOLDED_CODE_POINTS_PER_STATE: u64 = 64;

/// Folding that many code points takes as long as this many steps of a template.
const STEPS_PER_FOLDED_STATE: u64 = 5;

const ALL_CODE_POINTS: u64 = 0x11_0000;

/// A regex of one state takes as much memory as 30 states of a larger one.
const PROGRAM_STATES: u64 = 30;

/// Size of the tables that a search fills, per state. In a test with 1.8 MB of source code, typical regexes took
/// at most 400 bytes, and larger tables made none of them faster.
const TABLE_BYTES_PER_STATE: u64 = 1 << 10;
const MIN_TABLE_BYTES: u64 = 32 << 10;
const MAX_TABLE_BYTES: u64 = 2 << 20;

/// The engine does not use tables with less than 27 bytes per state.
const FIXED_TABLE_BYTES_PER_STATE: u64 = 32;

/// Measured: 36 bytes for names in selectors, 150 for `\pL`.
const PROGRAM_BYTES_PER_STATE: u64 = 64;

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) struct RegexSize {
    states: u64,
    /// The time for case folding, in states. It takes no memory.
    folding: u64,
    /// 0 if the positions of groups are not needed.
    groups: u64,
    needs_automaton: bool,
}

impl RegexSize {
    pub(super) fn of(pattern: &Pattern, has_groups: bool) -> Self {
        let needs_automaton =
            has_groups || !(Shape::of(&pattern.ast).is_some() || pattern.ast.dot_plus().is_some());
        let groups = if has_groups { pattern.names.len() as u64 } else { 0 };
        let program = if needs_automaton { PROGRAM_STATES } else { 0 };
        let folding = folded_code_points(&pattern.ast) / FOLDED_CODE_POINTS_PER_STATE;
        Self { states: states(&pattern.ast).saturating_add(program), folding, groups, needs_automaton }
    }

    /// Number of states, where groups and case folding count as additional states.
    pub(crate) fn total(self) -> u64 {
        let groups = self.states.saturating_mul(self.groups) / GROUPS_PER_STATE;
        self.states.saturating_add(groups).saturating_add(self.folding)
    }

    /// The time for case folding, in steps of a template. A regex above [`MAX_SIZE`] is refused before it is folded.
    pub(super) fn folding_steps(self) -> usize {
        if self.total() > MAX_SIZE { 0 } else { (self.folding * STEPS_PER_FOLDED_STATE) as usize }
    }

    /// The limit for the tables of one direction of the search.
    pub(super) fn table_bytes(self) -> u64 {
        let fixed = self.states.saturating_mul(FIXED_TABLE_BYTES_PER_STATE);
        let filled =
            self.states.saturating_mul(TABLE_BYTES_PER_STATE).clamp(MIN_TABLE_BYTES, MAX_TABLE_BYTES);
        fixed.saturating_add(filled)
    }

    /// The memory of the compiled regex, without tables.
    pub(crate) fn program_bytes(self) -> u64 {
        if self.needs_automaton { self.states.saturating_mul(PROGRAM_BYTES_PER_STATE) } else { 0 }
    }

    /// Maximum memory that one thread keeps for its searches. Only a search for groups fills the tables of both
    /// directions.
    pub(crate) fn search_bytes(self) -> u64 {
        match (self.needs_automaton, self.groups) {
            (false, _) => 0,
            (true, 0) => self.table_bytes(),
            (true, _) => self.table_bytes().saturating_mul(2),
        }
    }
}

/// Slightly more than the automaton has.
fn states(ast: &Ast) -> u64 {
    match ast {
        Ast::Empty | Ast::Assertion(_) => 1,
        // A letter has up to three other forms: `(?i)k` is `k`, `K` and the Kelvin sign.
        Ast::Literal(literal) => (literal.text.len() as u64).saturating_mul(if literal.fold { 3 } else { 1 }),
        Ast::Dot { .. } => CHARACTER_STATES,
        Ast::Class(class) => class_states(class),
        Ast::Capture(body) => states(body).saturating_add(2),
        Ast::Concat(parts) => parts.iter().map(states).fold(0, u64::saturating_add),
        Ast::Alternate(branches) => {
            branches.iter().map(|branch| states(branch).saturating_add(1)).fold(1, u64::saturating_add)
        }
        Ast::Repeat(repeat) => {
            let copies = repeat.max.unwrap_or(repeat.min).max(1);
            states(&repeat.body).saturating_add(1).saturating_mul(u64::from(copies)).saturating_add(1)
        }
    }
}

fn class_states(class: &Class) -> u64 {
    if class.is_ascii() {
        return 1;
    }
    let of_item = |item: &ClassItem| match item {
        ClassItem::Property { .. } => PROPERTY_STATES,
        ClassItem::Range(..) | ClassItem::Named { .. } => 4,
    };
    class.items.iter().map(of_item).fold(CHARACTER_STATES, u64::saturating_add)
}

/// The engine folds each class once, however often it is repeated.
fn folded_code_points(ast: &Ast) -> u64 {
    match ast {
        Ast::Class(class) if class.fold => folded_width(class),
        Ast::Capture(body) => folded_code_points(body),
        Ast::Repeat(repeat) => folded_code_points(&repeat.body),
        Ast::Concat(parts) | Ast::Alternate(parts) => parts.iter().map(folded_code_points).sum(),
        Ast::Empty | Ast::Literal(_) | Ast::Dot { .. } | Ast::Class(_) | Ast::Assertion(_) => 0,
    }
}

/// `\S` is folded before it is negated, which is cheap. But with a range, as in `[\Sa]`, the whole class is folded again.
fn folded_width(class: &Class) -> u64 {
    let has_range = class.items.iter().any(|item| matches!(item, ClassItem::Range(..)));
    let of_item =
        |item: &ClassItem| match item {
            ClassItem::Range(low, high) => u64::from(*high) - u64::from(*low),
            ClassItem::Property { name, .. } if is_any(name) => ALL_CODE_POINTS,
            ClassItem::Named { negated, .. } | ClassItem::Property { negated, .. } => {
                if *negated && has_range { ALL_CODE_POINTS } else { 0 }
            }
        };
    class.items.iter().map(of_item).sum()
}

/// Whether a property is `Any`, in one of its spellings. The states of other properties cover their folding.
fn is_any(name: &str) -> bool {
    name.to_ascii_lowercase().replace(['_', '-', ' '], "").ends_with("any")
}

#[cfg(test)]
mod tests {
    use regex_automata::nfa::thompson::{Compiler, Config, WhichCaptures};
    use regex_automata::util::syntax;

    use super::*;
    use crate::regex::emit::emit;
    use crate::regex::parse::parse;

    #[test]
    fn no_automaton_is_larger_than_its_estimate() {
        for pattern in [
            "abc",
            "(?i)kelvin straße θκσ",
            "(a)(b)?(?:c|d|)*",
            r"\d{1,3}(?:\.\d{1,3}){3}",
            "error.{0,50}timeout",
            "[^a]{3}[é-ю]?(?i:[a-zé])",
            r"\pL+ \PL \p{Greek}[^\pN\p{Lu}]",
            r"^\bfoo\B$|(?m)^x$",
            "(?:GET|POST|PUT) /api/v[0-9]+/[a-z]+",
            "a{0}b{3,}c{2,5}",
            "(.?)(.?)(.?)",
        ] {
            let parsed = parse(pattern, false).unwrap();
            let size = RegexSize::of(&parsed, true);
            let mut text = String::new();
            emit(&mut text, &parsed.ast);
            // Each automaton also has a few states that find the start of a match.
            let automaton = |text: &str| {
                let mut compiler = Compiler::new();
                compiler.configure(Config::new().which_captures(WhichCaptures::All));
                compiler.syntax(syntax::Config::new().utf8(false)).build(text).unwrap().states().len() as u64
            };
            let actual = automaton(&text) - automaton("");
            assert!(actual <= size.states, "{pattern}: {actual} states, not {}", size.states);
            assert!(
                size.states <= 3 * actual + 10 + PROGRAM_STATES,
                "{pattern}: {actual} states, not {}",
                size.states
            );
        }
    }

    #[test]
    fn folding_counts_by_the_width_of_a_class() {
        let fits = |class: &str| {
            let parsed = parse(&format!("(?i){}", class.repeat(100)), false).unwrap();
            RegexSize::of(&parsed, false).total() <= MAX_SIZE
        };
        for class in ["[a-zа-я]", r"\S", r"[\s\S]", r"[^a]", r"\pL", r"[\x{4e00}-\x{9fff}]"] {
            assert!(fits(class), "{class}");
        }
        for class in [r"[ -\x{10ffff}]", r"[\Sa]", r"[\P{Greek}a]", r"\p{Any}", r"\P{a_ny}"] {
            assert!(!fits(class), "{class}");
        }
    }

    #[test]
    fn groups_count_only_where_they_are_needed() {
        let parsed = parse(&"(.?)".repeat(4000), false).unwrap();
        assert!(RegexSize::of(&parsed, false).total() < MAX_SIZE);
        assert!(RegexSize::of(&parsed, true).total() > MAX_SIZE);
    }
}
