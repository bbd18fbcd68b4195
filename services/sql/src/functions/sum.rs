//! `sum` of integers and of computed numbers. That of DataFusion wraps around.
//!
//! Its input, its state and its result are all numbers of the type [`COMPUTED`].

use std::sync::Arc;

use datafusion::arrow::array::{Array, ArrayRef, BooleanArray};
use datafusion::arrow::datatypes::DataType;
use datafusion::common::ScalarValue;
use datafusion::error::Result;
use datafusion::logical_expr::function::AccumulatorArgs;
use datafusion::logical_expr::utils::AggregateOrderSensitivity;
use datafusion::logical_expr::{
    Accumulator, AggregateUDF, AggregateUDFImpl, EmitTo, GroupsAccumulator, Signature, Volatility,
};
use larch_values::{Number, Sum, Value};

use super::values::{Values, encode_numbers};
use crate::columns::COMPUTED;

#[derive(Debug, PartialEq, Eq, Hash)]
struct ExactSum(Signature);

/// For a window, or a statement without groups.
#[derive(Debug, Default)]
struct OneSum(Sum);

#[derive(Debug, Default)]
struct GroupSums(Vec<Sum>);

pub(crate) fn exact_sum() -> Arc<AggregateUDF> {
    Arc::new(ExactSum(Signature::exact(vec![COMPUTED], Volatility::Immutable)).into())
}

impl AggregateUDFImpl for ExactSum {
    fn name(&self) -> &str {
        "exact_sum"
    }

    fn signature(&self) -> &Signature {
        &self.0
    }

    fn return_type(&self, _: &[DataType]) -> Result<DataType> {
        Ok(COMPUTED)
    }

    fn accumulator(&self, _: AccumulatorArgs<'_>) -> Result<Box<dyn Accumulator>> {
        Ok(Box::<OneSum>::default())
    }

    fn groups_accumulator_supported(&self, _: AccumulatorArgs<'_>) -> bool {
        true
    }

    fn create_groups_accumulator(&self, _: AccumulatorArgs<'_>) -> Result<Box<dyn GroupsAccumulator>> {
        Ok(Box::<GroupSums>::default())
    }

    fn order_sensitivity(&self) -> AggregateOrderSensitivity {
        AggregateOrderSensitivity::Insensitive
    }
}

impl Accumulator for OneSum {
    fn update_batch(&mut self, arguments: &[ArrayRef]) -> Result<()> {
        for number in numbers(&arguments[0], None)?.into_iter().flatten() {
            self.0.add(number);
        }
        Ok(())
    }

    fn retract_batch(&mut self, arguments: &[ArrayRef]) -> Result<()> {
        for number in numbers(&arguments[0], None)?.into_iter().flatten() {
            self.0.remove(number);
        }
        Ok(())
    }

    fn supports_retract_batch(&self) -> bool {
        true
    }

    fn merge_batch(&mut self, states: &[ArrayRef]) -> Result<()> {
        self.update_batch(states)
    }

    fn state(&mut self) -> Result<Vec<ScalarValue>> {
        Ok(vec![self.evaluate()?])
    }

    fn evaluate(&mut self) -> Result<ScalarValue> {
        Ok(ScalarValue::LargeBinary(self.0.total().map(|total| Value::Number(total).to_bytes())))
    }

    fn size(&self) -> usize {
        size_of::<Self>()
    }
}

impl GroupsAccumulator for GroupSums {
    fn update_batch(
        &mut self,
        arguments: &[ArrayRef],
        groups: &[usize],
        filter: Option<&BooleanArray>,
        count: usize,
    ) -> Result<()> {
        self.0.resize(count, Sum::default());
        for (number, group) in numbers(&arguments[0], filter)?.into_iter().zip(groups) {
            if let Some(number) = number {
                self.0[*group].add(number);
            }
        }
        Ok(())
    }

    fn merge_batch(&mut self, states: &[ArrayRef], groups: &[usize], count: usize) -> Result<()> {
        self.update_batch(states, groups, None, count)
    }

    fn convert_to_state(
        &self,
        arguments: &[ArrayRef],
        filter: Option<&BooleanArray>,
    ) -> Result<Vec<ArrayRef>> {
        Ok(vec![encode_numbers(numbers(&arguments[0], filter)?)])
    }

    fn state(&mut self, emitted: EmitTo) -> Result<Vec<ArrayRef>> {
        Ok(vec![self.evaluate(emitted)?])
    }

    fn evaluate(&mut self, emitted: EmitTo) -> Result<ArrayRef> {
        Ok(encode_numbers(emitted.take_needed(&mut self.0).iter().map(Sum::total)))
    }

    fn size(&self) -> usize {
        self.0.capacity() * size_of::<Sum>()
    }
}

/// By row. `None` if the row does not pass the filter.
fn numbers(array: &ArrayRef, filter: Option<&BooleanArray>) -> Result<Vec<Option<Number>>> {
    let values = Values::of_array(array)?;
    let passes = |row| filter.is_none_or(|filter| filter.is_valid(row) && filter.value(row));
    Ok((0..array.len()).map(|row| values.get(row).filter(|_| passes(row))?.to_number()).collect())
}
