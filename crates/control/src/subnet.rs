//! The network that nodes see, the same in real and in virtual time.

use std::net::{IpAddr, Ipv4Addr, SocketAddr};

use serde::{Deserialize, Serialize};

/// Where each host finds the name server of the sandbox. Configurations that were written for Docker name this address.
pub const NAME_SERVER: SocketAddr = SocketAddr::new(IpAddr::V4(Ipv4Addr::new(127, 0, 0, 11)), 53);

/// The network of all hosts.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Serialize, Deserialize)]
pub struct Subnet {
    /// The target of the default route. It forwards nothing.
    pub gateway: Ipv4Addr,
    /// The length of the netmask, in bits.
    pub prefix_len: u8,
}

impl Default for Subnet {
    fn default() -> Self {
        Self { gateway: Ipv4Addr::new(10, 77, 0, 1), prefix_len: 23 }
    }
}

impl Subnet {
    /// The last address of the network.
    #[must_use]
    pub fn broadcast(self) -> Ipv4Addr {
        let host_bits = u32::MAX.checked_shr(self.prefix_len.into()).unwrap_or(0);
        Ipv4Addr::from_bits(self.gateway.to_bits() | host_bits)
    }
}

/// The MAC address of the host with this address, such as `02:00:0a:4d:00:0b`. Servers derive ids from it.
#[must_use]
pub fn mac_address(address: Ipv4Addr) -> String {
    mac_bytes(address).map(|byte| format!("{byte:02x}")).join(":")
}

/// The bytes of [`mac_address`].
#[must_use]
pub fn mac_bytes(address: Ipv4Addr) -> [u8; 6] {
    const LOCALLY_ADMINISTERED: u8 = 2;
    let [first, second, third, fourth] = address.octets();
    [LOCALLY_ADMINISTERED, 0, first, second, third, fourth]
}
