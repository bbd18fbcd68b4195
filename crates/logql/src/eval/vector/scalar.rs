//! Binary operators on a vector and a number.

use super::Vector;
use crate::ast::{BinaryOp, Side};

/// Applies an operator to each series and a literal on the given side. A comparison keeps the value of the
/// series, whichever side it is on.
pub(crate) fn with_literal(
    op: BinaryOp,
    return_bool: bool,
    literal: f64,
    side: Side,
    mut vector: Vector,
) -> Vector {
    vector.retain_mut(|sample| {
        let found = match side {
            Side::Left => op.apply(literal, sample.value),
            Side::Right => op.apply(sample.value, literal),
        };
        if !op.is_comparison() {
            sample.value = found.unwrap_or(f64::NAN);
            return true;
        }
        if return_bool {
            sample.value = if found.is_some() { 1.0 } else { 0.0 };
        }
        return_bool || found.is_some()
    });
    vector
}
