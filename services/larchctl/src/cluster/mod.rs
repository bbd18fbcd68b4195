//! Commands that check a running server or change the members of its cluster.

mod check;
mod ring;
mod scale;
mod zone;

pub(crate) use check::CheckArgs;
pub(crate) use ring::RingCommand;
pub(crate) use scale::ScaleArgs;
pub(crate) use zone::ZoneArgs;
