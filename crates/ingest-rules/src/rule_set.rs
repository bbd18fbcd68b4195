//! A set of rules, by their places in the tenant's list.

use std::ops::{BitAnd, BitOr, BitOrAssign, Sub};

use larch_limits::MAX_INGEST_RULES;

/// Some of a tenant's rules.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub struct RuleSet(u64);

const _: () = assert!(MAX_INGEST_RULES <= u64::BITS as usize);

impl RuleSet {
    pub(crate) fn of(rule: usize) -> Self {
        Self(1 << rule)
    }

    pub fn is_empty(self) -> bool {
        self.0 == 0
    }

    pub(crate) fn contains(self, rule: usize) -> bool {
        !(self & Self::of(rule)).is_empty()
    }

    pub(crate) fn first(self) -> Option<usize> {
        (!self.is_empty()).then(|| self.0.trailing_zeros() as usize)
    }

    /// The places of the rules, in ascending order.
    pub fn places(mut self) -> impl Iterator<Item = usize> {
        std::iter::from_fn(move || {
            let rule = self.first()?;
            self = self - Self::of(rule);
            Some(rule)
        })
    }
}

impl FromIterator<usize> for RuleSet {
    fn from_iter<I: IntoIterator<Item = usize>>(rules: I) -> Self {
        rules.into_iter().fold(Self::default(), |set, rule| set | Self::of(rule))
    }
}

impl BitAnd for RuleSet {
    type Output = Self;

    fn bitand(self, other: Self) -> Self {
        Self(self.0 & other.0)
    }
}

impl BitOr for RuleSet {
    type Output = Self;

    fn bitor(self, other: Self) -> Self {
        Self(self.0 | other.0)
    }
}

impl BitOrAssign for RuleSet {
    fn bitor_assign(&mut self, other: Self) {
        self.0 |= other.0;
    }
}

impl Sub for RuleSet {
    type Output = Self;

    fn sub(self, other: Self) -> Self {
        Self(self.0 & !other.0)
    }
}
