//! Arguments of the form `--name value`.

use std::collections::BTreeMap;
use std::str::FromStr;

use crate::Result;

/// The flags that nobody has taken yet.
pub(crate) struct Flags<'a>(BTreeMap<&'a str, &'a str>);

impl<'a> Flags<'a> {
    pub(crate) fn parse(arguments: &[&'a str]) -> Result<Self> {
        let (pairs, rest) = arguments.as_chunks();
        match rest {
            [] => Ok(Self(pairs.iter().map(|[name, value]| (*name, *value)).collect())),
            [name, ..] => Err(format!("`{name}` needs a value").into()),
        }
    }

    pub(crate) fn take<T: FromStr>(&mut self, name: &str) -> Result<Option<T>> {
        let Some(value) = self.0.remove(name) else { return Ok(None) };
        Ok(Some(value.parse().map_err(|_| format!("`{value}` is not a valid value of {name}"))?))
    }

    pub(crate) fn require<T: FromStr>(&mut self, name: &str) -> Result<T> {
        Ok(self.take(name)?.ok_or_else(|| format!("`{name}` is missing"))?)
    }

    /// Fails if a flag is left.
    pub(crate) fn finish(self) -> Result<()> {
        match self.0.keys().next() {
            Some(name) => Err(format!("unknown option `{name}`").into()),
            None => Ok(()),
        }
    }
}
