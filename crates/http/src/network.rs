//! Ranges of IP addresses.

use std::net::IpAddr;
use std::str::FromStr;

use larch_types::quoted;

/// A range of addresses, such as `10.0.0.0/8`, or a single address.
#[derive(Debug, Clone, Copy)]
pub struct Network {
    /// IPv4 addresses are mapped into IPv6.
    bits: u128,
    /// Low bits that may differ.
    free: u32,
    is_v4: bool,
}

#[derive(Debug, thiserror::Error)]
#[error("{} is neither an address nor a network such as 10.0.0.0/8", quoted(.0))]
pub struct InvalidNetwork(String);

impl Network {
    pub fn contains(self, address: IpAddr) -> bool {
        address.is_ipv4() == self.is_v4
            && (bits_of(address) ^ self.bits).checked_shr(self.free).unwrap_or(0) == 0
    }
}

impl FromStr for Network {
    type Err = InvalidNetwork;

    fn from_str(text: &str) -> Result<Self, InvalidNetwork> {
        let invalid = || InvalidNetwork(text.to_owned());
        let (address, length) =
            text.split_once('/').map_or((text, None), |(address, length)| (address, Some(length)));
        let address: IpAddr = address.parse().map_err(|_| invalid())?;
        let all: u32 = if address.is_ipv4() { 32 } else { 128 };
        let length = length.map_or(Ok(all), str::parse).map_err(|_| invalid())?;
        let free = all.checked_sub(length).ok_or_else(invalid)?;
        Ok(Self { bits: bits_of(address), free, is_v4: address.is_ipv4() })
    }
}

fn bits_of(address: IpAddr) -> u128 {
    match address {
        IpAddr::V4(address) => address.to_ipv6_mapped().to_bits(),
        IpAddr::V6(address) => address.to_bits(),
    }
}
