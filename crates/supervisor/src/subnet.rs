//! The network that nodes see, the same in real and in virtual time.

use std::net::Ipv4Addr;

/// The target of the default route. It forwards nothing.
pub const GATEWAY: Ipv4Addr = Ipv4Addr::new(10, 77, 0, 1);
/// The length of the netmask, in bits.
pub const PREFIX_LEN: u8 = 23;
/// The last address of the network.
pub const BROADCAST: Ipv4Addr = Ipv4Addr::from_bits(GATEWAY.to_bits() | (u32::MAX >> PREFIX_LEN));

/// The MAC address of the host with this address, such as `02:00:0a:4d:00:0b`. Servers derive ids from it.
#[must_use]
pub fn mac_address(address: Ipv4Addr) -> String {
    mac_bytes(address).map(|byte| format!("{byte:02x}")).join(":")
}

pub(crate) fn mac_bytes(address: Ipv4Addr) -> [u8; 6] {
    const LOCALLY_ADMINISTERED: u8 = 2;
    let [first, second, third, fourth] = address.octets();
    [LOCALLY_ADMINISTERED, 0, first, second, third, fourth]
}
