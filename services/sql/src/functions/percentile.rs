//! `percentile(x, 95)`: of n sorted values, the one at index ⌊n · 95 / 100⌋.

use std::sync::Arc;

use datafusion::arrow::array::{ArrayRef, AsArray};
use datafusion::arrow::datatypes::{DataType, Float64Type};
use datafusion::common::{ScalarValue, plan_err};
use datafusion::error::Result;
use datafusion::logical_expr::function::AccumulatorArgs;
use datafusion::logical_expr::{Accumulator, AggregateUDF, Volatility, create_udaf};

#[derive(Debug, Default)]
struct Percentile {
    values: Vec<f64>,
    rank: Option<f64>,
}

pub(crate) fn percentile() -> AggregateUDF {
    let state = Arc::new(vec![DataType::new_list(DataType::Float64, true), DataType::Float64]);
    let new = Arc::new(|call: AccumulatorArgs<'_>| match call.is_distinct {
        true => plan_err!("percentile takes no DISTINCT; use a subquery with SELECT DISTINCT"),
        false => Ok(Box::<Percentile>::default() as _),
    });
    create_udaf(
        "percentile",
        vec![DataType::Float64; 2],
        Arc::new(DataType::Float64),
        Volatility::Immutable,
        new,
        state,
    )
}

impl Percentile {
    fn add(&mut self, values: &ArrayRef, ranks: &ArrayRef) {
        self.values.extend(values.as_primitive::<Float64Type>().iter().flatten());
        // The dialect allows only a literal as the rank.
        self.rank = self.rank.or(ranks.as_primitive::<Float64Type>().iter().flatten().next());
    }
}

impl Accumulator for Percentile {
    fn update_batch(&mut self, arguments: &[ArrayRef]) -> Result<()> {
        self.add(&arguments[0], &arguments[1]);
        Ok(())
    }

    fn merge_batch(&mut self, states: &[ArrayRef]) -> Result<()> {
        states[0].as_list::<i32>().iter().flatten().for_each(|values| self.add(&values, &states[1]));
        Ok(())
    }

    fn state(&mut self) -> Result<Vec<ScalarValue>> {
        let values: Vec<ScalarValue> = self.values.iter().map(|value| (*value).into()).collect();
        Ok(vec![
            ScalarValue::List(ScalarValue::new_list_nullable(&values, &DataType::Float64)),
            self.rank.into(),
        ])
    }

    fn evaluate(&mut self) -> Result<ScalarValue> {
        let Some((last, rank)) = self.values.len().checked_sub(1).zip(self.rank) else {
            return Ok(ScalarValue::Float64(None));
        };
        let index = (self.values.len() as f64 * rank / 100.0) as usize;
        Ok((*self.values.select_nth_unstable_by(index.min(last), f64::total_cmp).1).into())
    }

    fn size(&self) -> usize {
        size_of::<Self>() + self.values.capacity() * size_of::<f64>()
    }
}
