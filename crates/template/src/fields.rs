//! Evaluates names after a dot: input fields, map entries and methods.

use crate::ast::{ErrorSource, Operand, OperandKind, operand_text};
use crate::exec::{Exec, ExecError};
use crate::functions::{Type, find_method};
use crate::value::{Text, Value};

impl<'a> Exec<'a, '_> {
    /// Evaluates fields of the dot, a variable, or the result of a function or of parentheses.
    pub(crate) fn fields(
        &mut self,
        dot: &Value<'a>,
        operand: &'a Operand,
        args: &'a [Operand],
        piped: Option<Value<'a>>,
    ) -> Result<Value<'a>, ExecError> {
        self.set_error_source(ErrorSource::Operand(operand));
        let (mut receiver, names) = match &operand.kind {
            OperandKind::Field(names) => (self.copy(dot)?, names.as_slice()),
            OperandKind::Variable(names) => {
                let Some((_, value)) = self.variables.iter().rev().find(|(known, _)| **known == *names[0])
                else {
                    return self.error(format!("undefined variable: {}", names[0]));
                };
                let value = value.clone();
                self.charge_copy(&value)?;
                if names.len() == 1 {
                    self.not_a_function(operand, args, &piped)?;
                    return Ok(value);
                }
                (value, &names[1..])
            }
            OperandKind::Chain { of, fields } => {
                if let OperandKind::Nil = of.kind {
                    let text = operand_text(operand);
                    return self.error(format!("indirection through explicit nil in {text}"));
                }
                (self.argument(dot, Type::Any, of)?, fields.as_slice())
            }
            _ => return self.error("can't evaluate fields"),
        };
        let Some((last, path)) = names.split_last() else {
            return Ok(receiver);
        };
        for name in path {
            receiver = self.field(dot, name, operand, &[], None, receiver)?;
        }
        self.field(dot, last, operand, args, piped, receiver)
    }

    fn field(
        &mut self,
        dot: &Value<'a>,
        name: &'a str,
        operand: &'a Operand,
        args: &'a [Operand],
        piped: Option<Value<'a>>,
        receiver: Value<'a>,
    ) -> Result<Value<'a>, ExecError> {
        self.step()?;
        let type_name = receiver.type_name();
        let is_element = matches!(receiver, Value::Element(_));
        let receiver = receiver.into_inside();
        if let Value::Nil = receiver {
            if is_element {
                return self.error(format!("nil pointer evaluating {type_name}.{name}"));
            }
            return Ok(Value::Nil);
        }
        if let Some(method) = find_method(&receiver, name) {
            return self.call(dot, method, Some(receiver), ErrorSource::Operand(operand), args, piped);
        }
        if !matches!(receiver, Value::Fields | Value::Map(_) | Value::TextMap(_)) {
            return self.error(format!("can't evaluate field {name} in type {type_name}"));
        }
        if !args.is_empty() || piped.is_some() {
            return self.error(format!("{name} is not a method but has arguments"));
        }
        let value = match &receiver {
            // A missing input field is an empty string; a missing map entry is nil.
            Value::Fields => Value::Text(Text::Borrowed((self.input.get)(name).unwrap_or(b""))),
            Value::TextMap(entries) => {
                entries.get(name.as_bytes()).cloned().unwrap_or(Value::Text(Text::Borrowed(b"")))
            }
            Value::Map(entries) => {
                let found = entries.get(name.as_bytes()).map(|value| value.inside().clone());
                Value::element(found.unwrap_or(Value::Nil))
            }
            _ => Value::Nil,
        };
        self.charge_copy(&value)?;
        Ok(value)
    }
}
