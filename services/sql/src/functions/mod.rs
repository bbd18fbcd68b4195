//! The functions that Larch adds to those of DataFusion.

mod arithmetic;
mod compare;
mod convert;
mod percentile;
mod scalar;
mod sum;
mod text;
mod values;

pub(crate) use arithmetic::Arithmetic;
pub(crate) use percentile::percentile;
pub(crate) use scalar::Scalar;
pub(crate) use sum::exact_sum;
pub(crate) use values::{Class, Values, encode_values};
