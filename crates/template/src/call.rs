//! Function calls: checks arguments, and evaluates `and` and `or`, which may skip arguments.

use crate::ast::{ErrorSource, Operand, OperandKind, operand_text};
use crate::budget::BYTES_PER_STEP;
use crate::exec::{Exec, ExecError};
use crate::functions::{Call, Function, FunctionError, Type};
use crate::value::Value;

impl<'a> Exec<'a, '_> {
    /// Calls a function or method. `receiver` is the value to which a method belongs, and its first argument.
    pub(crate) fn call(
        &mut self,
        dot: &Value<'a>,
        function: &'static Function,
        receiver: Option<Value<'a>>,
        node: ErrorSource<'a>,
        args: &'a [Operand],
        piped: Option<Value<'a>>,
    ) -> Result<Value<'a>, ExecError> {
        self.check_count(function, args.len(), piped.is_some())?;
        if matches!(function.name, "and" | "or") {
            return self.short_circuit(dot, function.name == "or", args, piped);
        }
        let mut values: Vec<Value<'a>> = Vec::with_capacity(args.len() + 2);
        if function.name == "call" {
            values.push(callee_name(args, piped.as_ref()));
        }
        values.extend(receiver);
        for (index, arg) in args.iter().enumerate() {
            values.push(self.argument(dot, param(function, index), arg)?);
        }
        if let Some(piped) = piped {
            values.push(self.check_type(piped, param(function, args.len()))?);
        }
        let charged = self.budget.bytes(values.iter().map(size_of).sum());
        self.check_budget(charged)?;
        let mut call = Call {
            args: &values,
            input: self.input,
            alert: self.alert,
            digests: self.digests,
            regexes: self.regexes,
            budget: &mut self.budget,
        };
        let result = (function.run)(&mut call);
        match result {
            Ok(value) => {
                let charged = self.budget.bytes(size_of(&value));
                self.check_budget(charged)?;
                Ok(value)
            }
            Err(error) => {
                self.set_error_source(node);
                let named = |text: String| format!("error calling {}: {text}", function.name);
                match error {
                    FunctionError::Invalid(text) => self.error(named(text)),
                    FunctionError::Limit(text) => self.limit_error(named(text)),
                }
            }
        }
    }

    fn check_count(&self, function: &Function, args: usize, piped: bool) -> Result<(), ExecError> {
        let given = args + usize::from(piped);
        let want = function.params.len();
        if function.rest.is_some() {
            if given < want {
                // Like Go, does not count the piped value here.
                let name = function.name;
                return self
                    .error(format!("wrong number of args for {name}: want at least {want} got {args}"));
            }
        } else if given != want {
            let name = function.name;
            return self.error(format!("wrong number of args for {name}: want {want} got {given}"));
        }
        Ok(())
    }

    /// Returns the first false argument for `and`, the first true one for `or`, otherwise the last argument.
    fn short_circuit(
        &mut self,
        dot: &Value<'a>,
        is_or: bool,
        args: &'a [Operand],
        piped: Option<Value<'a>>,
    ) -> Result<Value<'a>, ExecError> {
        let mut last = Value::Nil;
        for arg in args {
            last = self.argument(dot, Type::Any, arg)?;
            if self.is_true(&last)? == is_or {
                return Ok(last);
            }
        }
        Ok(piped.unwrap_or(last))
    }

    pub(crate) fn argument(
        &mut self,
        dot: &Value<'a>,
        want: Type,
        operand: &'a Operand,
    ) -> Result<Value<'a>, ExecError> {
        self.set_error_source(ErrorSource::Operand(operand));
        self.step()?;
        let value = match &operand.kind {
            OperandKind::Dot => self.copy(dot)?,
            OperandKind::Nil => {
                if want == Type::Any {
                    return Ok(Value::Nil);
                }
                return self.error(format!("cannot assign nil to {}", want.name()));
            }
            OperandKind::Field(_) | OperandKind::Variable(_) | OperandKind::Chain { .. } => {
                self.fields(dot, operand, &[], None)?
            }
            OperandKind::Pipe(pipe) => self.pipeline(dot, pipe)?,
            OperandKind::Function(function) => {
                self.call(dot, function, None, ErrorSource::Operand(operand), &[], None)?
            }
            _ => return self.literal_of_type(want, operand),
        };
        self.check_type(value, want)
    }

    fn check_type(&self, value: Value<'a>, want: Type) -> Result<Value<'a>, ExecError> {
        if want == Type::Any {
            return Ok(value);
        }
        if let Value::Nil = value {
            return self.error(format!("invalid value; expected {}", want.name()));
        }
        if want.accepts(value.inside()) {
            return Ok(value.into_inside());
        }
        let got = match value.inside() {
            Value::Nil => value.type_name(),
            inside => inside.type_name(),
        };
        self.error(format!("wrong type for value; expected {}; got {got}", want.name()))
    }

    fn literal_of_type(&mut self, want: Type, operand: &'a Operand) -> Result<Value<'a>, ExecError> {
        match (want, &operand.kind) {
            (Type::Any, _) | (Type::Text, OperandKind::Text { .. }) => self.literal(operand),
            (Type::Int, OperandKind::Number(number)) if number.int.is_some() => {
                Ok(Value::int(number.int.unwrap_or(0)))
            }
            (Type::Float, OperandKind::Number(number)) if number.float.is_some() => {
                Ok(Value::Float(number.float.unwrap_or(0.0)))
            }
            _ => {
                let found = operand_text(operand);
                match want {
                    Type::Text => self.error(format!("expected string; found {found}")),
                    Type::Int => self.error(format!("expected integer; found {found}")),
                    Type::Float => self.error(format!("expected float; found {found}")),
                    _ => self.error(format!("can't handle {found} for arg of type {}", want.name())),
                }
            }
        }
    }
}

fn param(function: &Function, index: usize) -> Type {
    function.params.get(index).copied().or(function.rest).unwrap_or(Type::Any)
}

/// Returns the name of the value that `call` should call, for its error message.
fn callee_name<'a>(args: &[Operand], piped: Option<&Value<'a>>) -> Value<'a> {
    match (args.first(), piped.map(Value::inside)) {
        (Some(operand), _) => Value::text(operand_text(operand)),
        (None, Some(Value::Text(text))) => Value::Text(text.clone()),
        (None, Some(other)) => Value::text(format!("<{} Value>", other.type_name())),
        (None, None) => Value::text(""),
    }
}

/// The bytes that a function may read or copy. An element of a list counts as a step.
fn size_of(value: &Value<'_>) -> usize {
    match value.inside() {
        Value::Text(text) => text.len(),
        Value::List(items) => items.len() * BYTES_PER_STEP,
        _ => 0,
    }
}
