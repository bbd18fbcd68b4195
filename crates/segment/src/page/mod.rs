//! Pages: each holds one column of one chunk. The first byte names the codec, and each codec has its own
//! module.

pub(crate) mod lengths;
pub(crate) mod optional;
pub(crate) mod runs;
pub(crate) mod shapes;
pub(crate) mod stamps;
pub(crate) mod times;
pub(crate) mod values;

/// Codec bytes. They are stored in files.
pub(crate) mod codec {
    pub(crate) const TIMES: u8 = 1;
    pub(crate) const RUNS: u8 = 2;
    pub(crate) const STAMPS: u8 = 3;
    pub(crate) const OPTIONAL: u8 = 4;
    pub(crate) const SHAPES: u8 = 5;
    pub(crate) const LENGTHS: u8 = 6;
    pub(crate) const COLUMN: u8 = 7;
}
