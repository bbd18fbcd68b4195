//! Recognizes regexes that need no engine, because they are a few literals with or without `.*` around them.
//!
//! `foo.*` matches the texts that begin with `foo`, and `(GET|POST) /(a|b)` the texts `GET /a`, `GET /b`,
//! `POST /a` and `POST /b`. Most selectors and filters are of this kind.

use crate::regex::ast::{Ast, Literal};

/// With more literals, the engine is faster.
const MAX_LITERALS: usize = 64;

/// One of the literals, with an optional `.*` on both sides.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) struct Shape {
    pub(super) literals: Vec<Vec<u8>>,
    /// Whether there is a `.*` before the literal.
    pub(super) open_start: bool,
    /// Whether there is a `.*` behind the literal.
    pub(super) open_end: bool,
    /// Whether the `.*` match newlines.
    pub(super) newlines: bool,
}

impl Shape {
    fn closed(literals: Vec<Vec<u8>>) -> Self {
        Self { literals, open_start: false, open_end: false, newlines: true }
    }

    /// `None` if the regex needs the engine.
    pub(super) fn of(ast: &Ast) -> Option<Self> {
        match ast.bare() {
            Ast::Empty => Some(Self::closed(vec![Vec::new()])),
            Ast::Literal(literal) => of_literal(literal),
            Ast::Alternate(branches) => of_branches(branches),
            Ast::Concat(parts) => of_parts(parts),
            other => {
                let newlines = other.dot_star()?;
                Some(Self { literals: vec![Vec::new()], open_start: true, open_end: true, newlines })
            }
        }
    }
}

/// U+FFFD also matches any invalid byte, so it cannot be compared.
fn of_literal(literal: &Literal) -> Option<Shape> {
    if literal.fold || literal.text.contains(char::REPLACEMENT_CHARACTER) {
        return None;
    }
    Some(Shape::closed(vec![literal.text.as_bytes().to_vec()]))
}

fn of_branches(branches: &[Ast]) -> Option<Shape> {
    let (first, rest) = branches.split_first()?;
    let mut shape = Shape::of(first)?;
    for branch in rest {
        let mut next = Shape::of(branch)?;
        let alike = (next.open_start, next.open_end) == (shape.open_start, shape.open_end);
        let is_open = shape.open_start || shape.open_end;
        if !alike || (is_open && next.newlines != shape.newlines) {
            return None;
        }
        shape.literals.append(&mut next.literals);
    }
    (shape.literals.len() <= MAX_LITERALS).then_some(shape)
}

/// A sequence of literals and alternations of literals, with `.*` only at the start and the end.
fn of_parts(parts: &[Ast]) -> Option<Shape> {
    let mut parts = parts;
    let mut shape = Shape::closed(vec![Vec::new()]);
    let mut seen_newlines = None;
    if let Some((first, rest)) = parts.split_first()
        && let Some(newlines) = first.dot_star()
    {
        shape.open_start = true;
        seen_newlines = Some(newlines);
        parts = rest;
    }
    if let Some((last, rest)) = parts.split_last()
        && let Some(newlines) = last.dot_star()
    {
        shape.open_end = true;
        if seen_newlines.is_some_and(|seen| seen != newlines) {
            return None;
        }
        seen_newlines = Some(newlines);
        parts = rest;
    }
    for part in parts {
        let next = Shape::of(part)?;
        if next.open_start || next.open_end || shape.literals.len() * next.literals.len() > MAX_LITERALS {
            return None;
        }
        shape.literals = products(shape.literals, &next.literals);
    }
    shape.newlines = seen_newlines.unwrap_or(true);
    Some(shape)
}

/// `a`, `b` and `x`, `y` give `ax`, `ay`, `bx`, `by`.
fn products(mut heads: Vec<Vec<u8>>, tails: &[Vec<u8>]) -> Vec<Vec<u8>> {
    // Copying the heads for each part of `(a|b)(c)(d)…` would take quadratic time.
    if let [tail] = tails {
        for head in &mut heads {
            head.extend_from_slice(tail);
        }
        return heads;
    }
    let mut all = Vec::with_capacity(heads.len() * tails.len());
    for head in &heads {
        for tail in tails {
            all.push([head.as_slice(), tail].concat());
        }
    }
    all
}
