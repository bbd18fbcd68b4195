//! Makes `larch`, `larchctl` and `larch-agent` choose the same features of the dependencies that they share.
//!
//! Cargo compiles a crate again if one feature differs anywhere below it. All three programs depend on this crate, and its
//! manifest lists each feature that only some of them need. So the second program reuses the crates of the first.
//! `cargo xtask ci features` names a missing feature.
//!
//! This crate never contains code.
