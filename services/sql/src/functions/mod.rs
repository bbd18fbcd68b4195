//! The functions that Larch adds to those of DataFusion.

mod percentile;
mod scalar;

pub(crate) use percentile::percentile;
pub(crate) use scalar::{Scalar, is_text, to_seconds};
