//! The network interfaces of a host. They are real, so that all ways to list them work, but no packet reaches them.
//!
//! The requests are those of rtnetlink(7): virtual time does not need the program `ip`.

use std::fs::{self, File};
use std::io;
use std::net::Ipv4Addr;
use std::os::fd::{AsFd, AsRawFd, BorrowedFd, OwnedFd};
use std::path::Path;
use std::time::Duration;

use nix::libc;
use nix::mount::{MsFlags, mount};
use nix::sys::socket::{AddressFamily, SockFlag, SockProtocol, SockType, socket};
use rashomon_control::subnet::{Subnet, mac_address, mac_bytes};
use rashomon_node_files::mounts::NOTHING;
use rustix::net::netdevice::name_to_index;

use crate::sys::{self, InterfaceRequest, Plain};

const ETHERNET: &str = "eth0";
const SYSFS_FOLDER: &str = "/sys/class/net";
/// From `linux/veth.h`.
const VETH_INFO_PEER: u16 = 1;
/// A `struct ifinfomsg` that leaves all choices to the kernel.
const ANY_LINK: [u8; 16] = [0; 16];
const HEADER_BYTES: usize = size_of::<libc::nlmsghdr>();
const ATTRIBUTE_HEADER_BYTES: usize = size_of::<libc::nlattr>();
const CARRIER_POLL: Duration = Duration::from_micros(200);
const MAX_CARRIER_POLLS: u32 = 100_000;

pub(super) struct Interfaces {
    /// A real IPv4 socket, for the requests of netdevice(7).
    socket: OwnedFd,
    netlink: OwnedFd,
}

impl AsFd for Interfaces {
    fn as_fd(&self) -> BorrowedFd<'_> {
        self.socket.as_fd()
    }
}

impl Interfaces {
    /// For the new network namespace of this thread. It only has loopback.
    pub(super) fn new() -> io::Result<Self> {
        // IPv6 would send packets and change addresses in real time. The kernel may not have it.
        let _ = fs::write("/proc/sys/net/ipv6/conf/default/disable_ipv6", "1");
        let interfaces = Self {
            socket: socket(AddressFamily::Inet, SockType::Datagram, SockFlag::SOCK_CLOEXEC, None)?,
            netlink: socket(AddressFamily::Netlink, SockType::Raw, SockFlag::SOCK_CLOEXEC, SockProtocol::NetlinkRoute)?,
        };
        interfaces.set_flags("lo", libc::IFF_UP)?;
        Ok(interfaces)
    }

    /// Adds `eth0` and the default route. The other end of the link goes to `switch`, which is in `switch_namespace`.
    pub(super) fn add_ethernet(
        &self,
        address: Ipv4Addr,
        subnet: Subnet,
        switch: &Self,
        switch_namespace: &File,
    ) -> io::Result<()> {
        let port = format!("veth{:x}", address.to_bits());
        self.add_link(address, &port, switch_namespace).map_err(|error| {
            io::Error::other(format!("creating a network interface failed: {error}; run `sudo modprobe veth`"))
        })?;
        switch.set_flags(&port, libc::IFF_UP | libc::IFF_MULTICAST)?;
        self.set_flags(ETHERNET, libc::IFF_UP | libc::IFF_MULTICAST)?;
        self.add_address(address, subnet)?;
        if address != subnet.gateway {
            self.add_default_route(subnet.gateway)?;
        }
        self.wait_for_carrier(ETHERNET)?;
        switch.wait_for_carrier(&port)
    }

    /// Replaces `/sys/class/net` in the mount namespace of this thread. A real sysfs has another order in each run.
    pub(super) fn show_in_sysfs(&self, address: Ipv4Addr) -> io::Result<()> {
        if !Path::new(SYSFS_FOLDER).is_dir() {
            return Ok(());
        }
        let index = name_to_index(self, ETHERNET)?.to_string();
        let mac = mac_address(address);
        let files = [
            ("address", ["00:00:00:00:00:00", &mac]),
            ("addr_len", ["6", "6"]),
            ("broadcast", ["00:00:00:00:00:00", "ff:ff:ff:ff:ff:ff"]),
            ("carrier", ["1", "1"]),
            ("flags", ["0x9", "0x1003"]),
            ("ifindex", ["1", &index]),
            ("mtu", ["65536", "1500"]),
            ("operstate", ["unknown", "up"]),
            ("type", ["772", "1"]),
        ];
        mount(Some("tmpfs"), SYSFS_FOLDER, Some("tmpfs"), MsFlags::empty(), NOTHING)?;
        for (column, interface) in ["lo", ETHERNET].into_iter().enumerate() {
            let folder = Path::new(SYSFS_FOLDER).join(interface);
            fs::create_dir(&folder)?;
            for (name, values) in files {
                fs::write(folder.join(name), format!("{}\n", values[column]))?;
            }
        }
        Ok(())
    }

    fn add_link(&self, address: Ipv4Addr, peer_name: &str, peer_namespace: &File) -> io::Result<()> {
        // Any address that no host has gives the peer a MAC address of its own.
        let mut peer = link(peer_name, !address);
        peer.extend(attribute(libc::IFLA_NET_NS_FD, &peer_namespace.as_raw_fd().to_ne_bytes()));
        let mut info = attribute(libc::IFLA_INFO_KIND, b"veth");
        info.extend(attribute(libc::IFLA_INFO_DATA, &attribute(VETH_INFO_PEER, &peer)));
        let mut message = link(ETHERNET, address);
        message.extend(attribute(libc::IFLA_LINKINFO, &info));
        self.create(libc::RTM_NEWLINK, &message)
    }

    fn add_address(&self, address: Ipv4Addr, subnet: Subnet) -> io::Result<()> {
        // `struct ifaddrmsg`
        let mut message = vec![libc::AF_INET as u8, subnet.prefix_len, 0, libc::RT_SCOPE_UNIVERSE];
        message.extend(name_to_index(self, ETHERNET)?.to_ne_bytes());
        message.extend(attribute(libc::IFA_LOCAL, &address.octets()));
        message.extend(attribute(libc::IFA_BROADCAST, &subnet.broadcast().octets()));
        self.create(libc::RTM_NEWADDR, &message)
    }

    fn add_default_route(&self, gateway: Ipv4Addr) -> io::Result<()> {
        // `struct rtmsg`, with empty prefixes and without flags.
        let mut message = vec![libc::AF_INET as u8, 0, 0, 0];
        message.extend([libc::RT_TABLE_MAIN, libc::RTPROT_BOOT, libc::RT_SCOPE_UNIVERSE, libc::RTN_UNICAST]);
        message.extend(0u32.to_ne_bytes());
        message.extend(attribute(libc::RTA_GATEWAY, &gateway.octets()));
        self.create(libc::RTM_NEWROUTE, &message)
    }

    fn create(&self, kind: u16, message: &[u8]) -> io::Result<()> {
        let flags = (libc::NLM_F_REQUEST | libc::NLM_F_ACK | libc::NLM_F_CREATE) as u16;
        let len = (HEADER_BYTES + message.len()) as u32;
        let mut request = [len.to_ne_bytes().as_slice(), &kind.to_ne_bytes(), &flags.to_ne_bytes()].concat();
        request.resize(HEADER_BYTES, 0);
        request.extend(message);
        nix::unistd::write(&self.netlink, &request)?;

        let mut response = [0; HEADER_BYTES + size_of::<i32>()];
        nix::unistd::read(&self.netlink, &mut response)?;
        match response.last_chunk().copied().map_or(0, i32::from_ne_bytes) {
            0 => Ok(()),
            error => Err(io::Error::from_raw_os_error(-error)),
        }
    }

    /// The kernel reports it in the background. No program may see the time before.
    fn wait_for_carrier(&self, interface: &str) -> io::Result<()> {
        for _ in 0..MAX_CARRIER_POLLS {
            if self.request_flags(interface, libc::SIOCGIFFLAGS, 0)? & libc::IFF_RUNNING != 0 {
                return Ok(());
            }
            std::thread::sleep(CARRIER_POLL);
        }
        Err(io::Error::other(format!("the network interface {interface} has no carrier")))
    }

    fn set_flags(&self, interface: &str, flags: i32) -> nix::Result<()> {
        self.request_flags(interface, libc::SIOCSIFFLAGS, flags).map(drop)
    }

    fn request_flags(&self, interface: &str, request: libc::Ioctl, flags: i32) -> nix::Result<i32> {
        let mut data = InterfaceRequest::zeroed();
        data[..interface.len()].copy_from_slice(interface.as_bytes());
        data[libc::IFNAMSIZ..][..size_of::<i32>()].copy_from_slice(&flags.to_le_bytes());
        sys::interface_request(self.as_fd(), request, &mut data)?;
        Ok(data[libc::IFNAMSIZ..].first_chunk().copied().map_or(0, i32::from_le_bytes))
    }
}

fn link(name: &str, address: Ipv4Addr) -> Vec<u8> {
    let mut message = ANY_LINK.to_vec();
    message.extend(attribute(libc::IFLA_IFNAME, name.as_bytes()));
    message.extend(attribute(libc::IFLA_ADDRESS, &mac_bytes(address)));
    // The default is the number of cores.
    message.extend(attribute(libc::IFLA_NUM_TX_QUEUES, &1u32.to_ne_bytes()));
    message.extend(attribute(libc::IFLA_NUM_RX_QUEUES, &1u32.to_ne_bytes()));
    message
}

fn attribute(kind: u16, value: &[u8]) -> Vec<u8> {
    let len = ATTRIBUTE_HEADER_BYTES + value.len();
    let mut bytes = [&(len as u16).to_ne_bytes(), &kind.to_ne_bytes(), value].concat();
    bytes.resize(len.next_multiple_of(libc::NLA_ALIGNTO as usize), 0);
    bytes
}
