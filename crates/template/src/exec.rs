//! Executes parsed Go templates.
//!
//! `dot` is the value of `.` in a template. Each operation is charged to a [`Budget`] in *steps*, because users
//! write the templates.

use crate::alert::AlertInput;
use crate::ast::{Branch, Command, ErrorSource, Node, Number, Operand, OperandKind, Pipe};
use crate::budget::{Budget, OverBudget, append};
use crate::functions::{Digests, Regexes};
use crate::go::quote_bytes;
use crate::input::Input;
use crate::parse::{MAX_DEPTH, Trees};
use crate::print::{print_result, print_value};
use crate::value::{Text, Value};

/// Maximum depth of nested bodies, parentheses and template calls: the limit of the parser, and the same
/// again for templates that call templates.
const MAX_EXEC_DEPTH: usize = 2 * MAX_DEPTH;

/// Variables are searched one by one. Comparing this many names takes as long as a step.
const VARIABLES_PER_STEP: usize = 16;

/// Go's error text, with the position in the template.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
#[error("{text}")]
pub struct ExecError {
    text: String,
    is_limit: bool,
}

impl ExecError {
    /// Whether a limit or a stop ended the execution. The template might have succeeded otherwise.
    pub fn is_limit(&self) -> bool {
        self.is_limit
    }
}

/// Control flow after a node.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Flow {
    Next,
    Break,
    Continue,
}

/// State of one execution of a template.
pub(crate) struct Exec<'a, 'o> {
    pub(crate) source: &'a str,
    pub(crate) trees: &'a Trees,
    pub(crate) regexes: &'a Regexes,
    pub(crate) digests: Option<&'a Digests>,
    pub(crate) input: &'o Input<'a>,
    /// Only for templates of alerts.
    pub(crate) alert: Option<&'o AlertInput<'a>>,
    pub(crate) budget: Budget<'a>,
    out: &'o mut Vec<u8>,
    /// Node that an error message mentions.
    error_source: Option<ErrorSource<'a>>,
    /// Name of the template or definition being executed.
    running: &'a [u8],
    pub(crate) variables: Vec<(&'a str, Value<'a>)>,
    depth: usize,
}

/// Appends the output to `out`. After an error, `out` contains the output up to the error.
pub(crate) fn execute<'a>(
    source: &'a str,
    trees: &'a Trees,
    regexes: &'a Regexes,
    digests: Option<&'a Digests>,
    input: &Input<'a>,
    alert: Option<&AlertInput<'a>>,
    out: &mut Vec<u8>,
) -> Result<(), ExecError> {
    let root = alert.map_or(Value::Fields, AlertInput::root);
    let mut exec = Exec {
        source,
        trees,
        regexes,
        digests,
        input,
        alert,
        budget: Budget::new(input.is_stopped),
        out,
        error_source: None,
        running: trees.name.as_bytes(),
        variables: vec![("$", root.clone())],
        depth: 0,
    };
    let result = exec.walk(&root, &trees.root);
    if let Some(alert) = alert {
        alert.work.add_steps(exec.budget.spent_steps());
    }
    result.map(|_| ())
}

impl<'a> Exec<'a, '_> {
    pub(crate) fn error<T>(&self, message: impl AsRef<str>) -> Result<T, ExecError> {
        let message = message.as_ref();
        let name = &self.trees.name;
        let Some(source) = self.error_source else {
            return Err(ExecError { text: format!("template: {name}: {message}"), is_limit: false });
        };
        let before = &self.source[..source.pos()];
        let line = 1 + before.matches('\n').count();
        let column = before.len() - before.rfind('\n').map_or(0, |newline| newline + 1);
        let running = quote_bytes(self.running);
        let text = source.text();
        let text = format!("template: {name}:{line}:{column}: executing {running} at <{text}>: {message}");
        Err(ExecError { text, is_limit: false })
    }

    pub(crate) fn limit_error<T>(&self, message: String) -> Result<T, ExecError> {
        self.error(message).map_err(|error| ExecError { is_limit: true, ..error })
    }

    pub(crate) fn set_error_source(&mut self, source: ErrorSource<'a>) {
        self.error_source = Some(source);
    }

    pub(crate) fn check_budget<T>(&self, result: Result<T, OverBudget>) -> Result<T, ExecError> {
        result.or_else(|over| self.limit_error(over.message()))
    }

    /// Clones a value and charges the budget for the clone.
    pub(crate) fn copy(&mut self, value: &Value<'a>) -> Result<Value<'a>, ExecError> {
        self.charge_copy(value)?;
        Ok(value.clone())
    }

    /// Charges the budget for a clone. Only owned text costs: clones share lists, maps and texts of the input.
    pub(crate) fn charge_copy(&mut self, value: &Value<'a>) -> Result<(), ExecError> {
        let Value::Text(Text::Owned(text)) = value.inside() else { return Ok(()) };
        let charged = self.budget.bytes(text.len());
        self.check_budget(charged)
    }

    /// Pays for an operation that may search the variables.
    pub(crate) fn step(&mut self) -> Result<(), ExecError> {
        let charged = self.budget.steps(1 + self.variables.len() / VARIABLES_PER_STEP);
        self.check_budget(charged)
    }

    fn enter(&mut self) -> Result<(), ExecError> {
        self.depth += 1;
        if self.depth > MAX_EXEC_DEPTH {
            return self.limit_error(format!("exceeded maximum template depth ({MAX_EXEC_DEPTH})"));
        }
        Ok(())
    }

    fn walk(&mut self, dot: &Value<'a>, nodes: &'a [Node]) -> Result<Flow, ExecError> {
        self.enter()?;
        for node in nodes {
            let flow = self.node(dot, node)?;
            if flow != Flow::Next {
                self.depth -= 1;
                return Ok(flow);
            }
        }
        self.depth -= 1;
        Ok(Flow::Next)
    }

    fn node(&mut self, dot: &Value<'a>, node: &'a Node) -> Result<Flow, ExecError> {
        self.step()?;
        match node {
            Node::Text(text) => self.write(text.as_bytes())?,
            Node::Action(pipe) => {
                let value = self.pipeline(dot, pipe)?;
                if pipe.variables.is_empty() {
                    self.print(&value)?;
                }
            }
            Node::If(branch) => return self.if_or_with(dot, branch, false),
            Node::With(branch) => return self.if_or_with(dot, branch, true),
            Node::Range(branch) => return self.range(dot, branch),
            Node::Template { pos, name, pipe } => self.template(dot, *pos, name, pipe.as_ref())?,
            Node::Break => return Ok(Flow::Break),
            Node::Continue => return Ok(Flow::Continue),
        }
        Ok(Flow::Next)
    }

    fn write(&mut self, text: &[u8]) -> Result<(), ExecError> {
        let written = append(self.out, text);
        self.check_budget(written)
    }

    fn print(&mut self, value: &Value<'a>) -> Result<(), ExecError> {
        let before = self.out.len();
        let printed = print_result(self.out, value, self.input);
        self.check_budget(printed)?;
        let charged = self.budget.bytes(self.out.len() - before);
        self.check_budget(charged)
    }

    fn if_or_with(&mut self, dot: &Value<'a>, branch: &'a Branch, with: bool) -> Result<Flow, ExecError> {
        let known = self.variables.len();
        let value = self.pipeline(dot, &branch.pipe)?;
        let flow = if self.is_true(&value)? {
            self.walk(if with { &value } else { dot }, &branch.body)?
        } else if let Some(otherwise) = &branch.otherwise {
            self.walk(dot, otherwise)?
        } else {
            Flow::Next
        };
        self.variables.truncate(known);
        Ok(flow)
    }

    pub(crate) fn is_true(&mut self, value: &Value<'a>) -> Result<bool, ExecError> {
        let is_true = self.input.is_true(value, &mut self.budget);
        self.check_budget(is_true)
    }

    fn range(&mut self, dot: &Value<'a>, branch: &'a Branch) -> Result<Flow, ExecError> {
        let known = self.variables.len();
        let value = self.pipeline(dot, &branch.pipe)?.into_inside();
        let has_items = match &value {
            Value::Int(count, _) if branch.pipe.variables.len() > 1 => {
                return self.error(format!("can't use {count} to iterate over more than one variable"));
            }
            Value::Int(count, kind) => {
                self.iterate(branch, (0..*count).map(|number| (Value::Nil, Value::Int(number, *kind))))?
            }
            Value::List(items) => self.iterate(branch, (0..).map(Value::int).zip(items.iter().cloned()))?,
            Value::Map(entries) | Value::TextMap(entries) => {
                self.iterate(branch, entries.iter().map(|(k, v)| (Value::Text(k.clone()), v.clone())))?
            }
            Value::Fields => {
                let fields = self.input.sorted_fields().into_iter();
                let charged = self.budget.steps(fields.len());
                self.check_budget(charged)?;
                let entries = fields.map(|(k, v)| (Value::Text(k.as_bytes().into()), Value::Text(v.into())));
                self.iterate(branch, entries)?
            }
            Value::Nil => false,
            other => {
                let mut shown = Vec::new();
                let printed = print_value(&mut shown, other, self.input);
                self.check_budget(printed)?;
                return self.error(format!("range can't iterate over {}", String::from_utf8_lossy(&shown)));
            }
        };
        self.variables.truncate(known);
        match &branch.otherwise {
            Some(otherwise) if !has_items => self.walk(dot, otherwise),
            _ => Ok(Flow::Next),
        }
    }

    /// Runs the body of a `range` for each index and item, up to a `break`. Returns whether there was an item.
    fn iterate(
        &mut self,
        branch: &'a Branch,
        entries: impl Iterator<Item = (Value<'a>, Value<'a>)>,
    ) -> Result<bool, ExecError> {
        let mut has_items = false;
        for (index, item) in entries {
            has_items = true;
            if self.iteration(branch, index, item)? == Flow::Break {
                break;
            }
        }
        Ok(has_items)
    }

    fn iteration(
        &mut self,
        branch: &'a Branch,
        index: Value<'a>,
        item: Value<'a>,
    ) -> Result<Flow, ExecError> {
        self.step()?;
        self.charge_copy(&index)?;
        self.charge_copy(&item)?;
        let names = &branch.pipe.variables;
        match names.len() {
            0 => {}
            1 => {
                let item = self.copy(&item)?;
                self.set_variable(&names[0], item)?;
            }
            _ => {
                let item = self.copy(&item)?;
                self.set_variable(&names[0], index)?;
                self.set_variable(&names[1], item)?;
            }
        }
        let known = self.variables.len();
        let flow = self.walk(&item, &branch.body)?;
        self.variables.truncate(known);
        Ok(flow)
    }

    fn template(
        &mut self,
        dot: &Value<'a>,
        pos: usize,
        name: &'a [u8],
        pipe: Option<&'a Pipe>,
    ) -> Result<(), ExecError> {
        self.set_error_source(ErrorSource::Template { pos, name, pipe });
        let Some(nodes) = self.trees.find(name) else {
            return self.error(format!("template {} not defined", quote_bytes(name)));
        };
        let dot = match pipe {
            Some(pipe) => self.pipeline(dot, pipe)?,
            None => Value::Nil,
        };
        let variables = vec![("$", self.copy(&dot)?)];
        let variables = std::mem::replace(&mut self.variables, variables);
        let running = std::mem::replace(&mut self.running, name);
        self.walk(&dot, nodes)?;
        self.running = running;
        self.variables = variables;
        Ok(())
    }

    fn set_variable(&mut self, name: &str, value: Value<'a>) -> Result<(), ExecError> {
        match self.variables.iter_mut().rev().find(|(known, _)| *known == name) {
            Some((_, slot)) => {
                *slot = value;
                Ok(())
            }
            None => self.error(format!("undefined variable: {name}")),
        }
    }

    pub(crate) fn pipeline(&mut self, dot: &Value<'a>, pipe: &'a Pipe) -> Result<Value<'a>, ExecError> {
        self.enter()?;
        self.set_error_source(ErrorSource::Pipe(pipe));
        let mut value = None;
        for command in &pipe.commands {
            let result = self.command(dot, command, value)?;
            value = Some(match result {
                Value::Element(inner) => *inner,
                other => other,
            });
        }
        let value = value.unwrap_or(Value::Nil);
        for name in &pipe.variables {
            let value = self.copy(&value)?;
            if pipe.assigns {
                self.set_variable(name, value)?;
            } else {
                self.variables.push((name, value));
            }
        }
        self.depth -= 1;
        Ok(value)
    }

    /// Executes a command. `piped`, the result of the previous command, becomes its last argument.
    fn command(
        &mut self,
        dot: &Value<'a>,
        command: &'a Command,
        piped: Option<Value<'a>>,
    ) -> Result<Value<'a>, ExecError> {
        self.step()?;
        let first = &command.args[0];
        let args = &command.args[1..];
        match &first.kind {
            OperandKind::Field(_) | OperandKind::Chain { .. } | OperandKind::Variable(_) => {
                return self.fields(dot, first, args, piped);
            }
            OperandKind::Function(function) => {
                self.set_error_source(ErrorSource::Operand(first));
                return self.call(dot, function, None, ErrorSource::Command(command), args, piped);
            }
            OperandKind::Pipe(pipe) => {
                self.not_a_function(first, args, &piped)?;
                return self.pipeline(dot, pipe);
            }
            _ => {}
        }
        self.set_error_source(ErrorSource::Operand(first));
        self.not_a_function(first, args, &piped)?;
        match &first.kind {
            OperandKind::Dot => self.copy(dot),
            OperandKind::Nil => self.error("nil is not a command"),
            _ => self.literal(first),
        }
    }

    /// Fails if `first`, which is not a function, is given arguments or a piped value.
    pub(crate) fn not_a_function(
        &self,
        first: &Operand,
        args: &[Operand],
        piped: &Option<Value<'a>>,
    ) -> Result<(), ExecError> {
        if args.is_empty() && piped.is_none() {
            return Ok(());
        }
        let text = crate::ast::operand_text(first);
        self.error(format!("can't give argument to non-function {text}"))
    }

    /// Evaluates a literal whose type is not determined by a parameter.
    pub(crate) fn literal(&mut self, operand: &'a Operand) -> Result<Value<'a>, ExecError> {
        self.set_error_source(ErrorSource::Operand(operand));
        match &operand.kind {
            OperandKind::Bool(value) => Ok(Value::Bool(*value)),
            OperandKind::Text { value, .. } => Ok(Value::Text(Text::Borrowed(value))),
            OperandKind::Number(number) => self.ideal_number(number),
            _ => self.error("can't evaluate command"),
        }
    }

    /// Evaluates an untyped number as Go does: its spelling decides the type. `1` is an int, `1.0` a float.
    fn ideal_number(&mut self, number: &Number) -> Result<Value<'a>, ExecError> {
        let charged = self.budget.bytes(number.text.len());
        self.check_budget(charged)?;
        if number.is_complex {
            return self.error(format!("complex number {} is not supported", number.text));
        }
        if let Some(float) = number.float
            && looks_like_float(&number.text)
        {
            return Ok(Value::Float(float));
        }
        match number.int {
            Some(int) => Ok(Value::int(int)),
            None => self.error(format!("{} overflows int", number.text)),
        }
    }
}

/// Whether a number literal is a float: it has a point or an exponent, and is neither a character nor a
/// hexadecimal integer.
fn looks_like_float(text: &str) -> bool {
    let is_hexadecimal = text.starts_with("0x") || text.starts_with("0X");
    if text.starts_with('\'') || (is_hexadecimal && !text.contains(['p', 'P'])) {
        return false;
    }
    text.contains(['.', 'e', 'E', 'p', 'P'])
}
