//! The pages of lines and texts in version 1. They are decoded whole.
//!
//! Writers use only the plain codecs, and only while a cluster has members that cannot read version 2.

pub(crate) mod lines;
mod templates;
pub(crate) mod texts;
