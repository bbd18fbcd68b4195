//! The hash functions of a collector's templates.

use crate::functions::{Call, CallResult, Function, Type, fixed};
use crate::value::Value;

const TWO: &[Type] = &[Type::Text, Type::Text];

pub(super) static FUNCTIONS: &[Function] = &[
    fixed("Hash", TWO, |call| salted(call, |digests| digests.sha3)),
    fixed("Sha2Hash", TWO, |call| salted(call, |digests| digests.sha2)),
];

type Digest = fn(&[u8]) -> Vec<u8>;

/// SHA-256 and SHA3-256. The caller provides them, so that the server does not link them for templates.
#[derive(Debug, Clone, Copy)]
pub struct Digests {
    pub sha2: Digest,
    pub sha3: Digest,
}

/// The hash of a salt and a text, in hexadecimal digits.
fn salted<'a>(call: &mut Call<'_, 'a>, choose: fn(&Digests) -> Digest) -> CallResult<'a> {
    let digest = call.digests.map(choose).ok_or("this template has no hash functions")?;
    let hash = digest(&[call.text(0), call.text(1)].concat());
    Ok(Value::text(hash.iter().map(|byte| format!("{byte:02x}")).collect::<String>()))
}
