//! Finds out which input a template needs, before it is executed.

use crate::ast::{Branch, Command, Node, Operand, OperandKind, Pipe};
use crate::functions;
use crate::parse::Trees;

/// The part of its input that a template reads.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct InputUsage {
    /// Names of fields, sorted and without duplicates.
    pub fields: Vec<String>,
    /// The template may read any field, for example because it iterates over all of them.
    pub all_fields: bool,
    pub line: bool,
}

/// Whether `.` and `$` stand for the input fields here, and not for a value taken from them.
#[derive(Debug, Clone, Copy)]
struct RootBindings {
    dot_is_root: bool,
    dollar_is_root: bool,
}

const ROOT: RootBindings = RootBindings { dot_is_root: true, dollar_is_root: true };

pub(crate) fn analyze(trees: &Trees) -> InputUsage {
    let mut inspector = Inspector::default();
    inspector.run(trees);
    let mut uses = inspector.uses;
    uses.fields.sort_unstable();
    uses.fields.dedup();
    uses
}

/// Returns all regexes that are literals.
pub(crate) fn regex_literals(trees: &Trees) -> Vec<&[u8]> {
    let mut inspector = Inspector::default();
    inspector.run(trees);
    inspector.regexes
}

#[derive(Default)]
struct Inspector<'a> {
    uses: InputUsage,
    regexes: Vec<&'a [u8]>,
}

impl<'a> Inspector<'a> {
    fn run(&mut self, trees: &'a Trees) {
        self.nodes(&trees.root, ROOT);
        // Definitions may be called with any value, so assume the input fields.
        for nodes in trees.defined.values() {
            self.nodes(nodes, ROOT);
        }
    }

    fn nodes(&mut self, nodes: &'a [Node], scope: RootBindings) {
        for node in nodes {
            match node {
                Node::Text(_) | Node::Break | Node::Continue => {}
                Node::Action(pipe) => self.pipe(pipe, scope),
                Node::If(branch) => self.branch(branch, scope, scope),
                Node::With(branch) | Node::Range(branch) => {
                    self.branch(branch, scope, RootBindings { dot_is_root: false, ..scope });
                }
                Node::Template { pipe, .. } => {
                    if let Some(pipe) = pipe {
                        self.pipe(pipe, scope);
                    }
                }
            }
        }
    }

    fn branch(&mut self, branch: &'a Branch, scope: RootBindings, body: RootBindings) {
        self.pipe(&branch.pipe, scope);
        self.nodes(&branch.body, body);
        if let Some(otherwise) = &branch.otherwise {
            self.nodes(otherwise, scope);
        }
    }

    fn pipe(&mut self, pipe: &'a Pipe, scope: RootBindings) {
        for command in &pipe.commands {
            self.command(command, scope);
        }
    }

    fn command(&mut self, command: &'a Command, scope: RootBindings) {
        if let [Operand { kind: OperandKind::Function(function), .. }, first, ..] = command.args.as_slice()
            && functions::REGEX_FUNCTIONS.contains(&function.name)
            && let OperandKind::Text { value, .. } = &first.kind
        {
            self.regexes.push(value);
        }
        for operand in &command.args {
            self.operand(operand, scope);
        }
    }

    fn operand(&mut self, operand: &'a Operand, scope: RootBindings) {
        match &operand.kind {
            OperandKind::Dot => self.uses.all_fields |= scope.dot_is_root,
            OperandKind::Field(names) if scope.dot_is_root => self.uses.fields.push(names[0].to_string()),
            OperandKind::Variable(names) if &*names[0] == "$" && scope.dollar_is_root => match names.get(1) {
                Some(name) => self.uses.fields.push(name.to_string()),
                None => self.uses.all_fields = true,
            },
            OperandKind::Chain { of, .. } => self.operand(of, scope),
            OperandKind::Pipe(pipe) => self.pipe(pipe, scope),
            OperandKind::Function(function) => self.uses.line |= function.name == "__line__",
            _ => {}
        }
    }
}
