//! `/proc/net/tcp` and `/proc/net/tcp6`, with only the listeners. Scripts wait for a server with `ss` or `netstat`.

use std::net::{IpAddr, Ipv6Addr};

use rashomon_control::HostId;

use super::Network;

const HEADER: &str = "  sl  local_address rem_address   st tx_queue rx_queue tr tm->when retrnsmt   uid  timeout inode";
/// The state `LISTEN`, empty queues, no timers, and the user root.
const BEFORE_INODE: &str = "0A 00000000:00000000 00:00000000 00000000     0        0";
const AFTER_INODE: &str = "1 0000000000000000 100 0 0 10 0";

impl Network {
    pub(in crate::engine) fn listener_table(&self, host: HostId, is_ipv6: bool) -> String {
        let is_listed =
            |socket: &&super::Socket| socket.host == host && socket.is_ipv6 == is_ipv6 && socket.is_listening();
        let mut table = format!("{HEADER}\n");
        for (index, socket) in self.sockets.values().filter(is_listed).enumerate() {
            let (Some(local), Some(doorbell)) = (socket.local, &socket.doorbell) else { continue };
            let ip = hexadecimal(local.ip(), is_ipv6);
            let port = local.port();
            let peer = "0".repeat(ip.len());
            // With it, tools find the process. It differs between runs, but the length of the file must not.
            let inode = doorbell.inode;
            table += &format!("{index:4}: {ip}:{port:04X} {peer}:0000 {BEFORE_INODE} {inode:<10} {AFTER_INODE}\n");
        }
        table
    }
}

fn hexadecimal(ip: IpAddr, is_ipv6: bool) -> String {
    let bytes = match ip {
        IpAddr::V4(ip) if !is_ipv6 => ip.octets().to_vec(),
        IpAddr::V4(ip) if ip.is_unspecified() => Ipv6Addr::UNSPECIFIED.octets().to_vec(),
        IpAddr::V4(ip) => ip.to_ipv6_mapped().octets().to_vec(),
        IpAddr::V6(ip) => ip.octets().to_vec(),
    };
    let (words, _) = bytes.as_chunks();
    String::from_iter(words.iter().map(|word| format!("{:08X}", u32::from_ne_bytes(*word))))
}
