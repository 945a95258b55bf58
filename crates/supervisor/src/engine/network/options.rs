//! Checks and stores the options of one socket.

use std::collections::{BTreeMap, BTreeSet};
use std::mem::offset_of;
use std::net::{IpAddr, Ipv4Addr};

use nix::Result;
use nix::errno::Errno;
use nix::libc::{self, SOL_IP, SOL_SOCKET, group_req, ip_mreq, ip_mreqn, linger, sockaddr_in};

use super::addresses::LOOPBACK_INDEX;
use super::option_table::{self, BUFFER_BYTES, Effect, Format, KnownOption};
use crate::sys::{Plain, Unpadded};

#[derive(Clone, Default)]
pub(in crate::engine) struct SocketOptions {
    /// Those that the program has set, by level and name, as getsockopt(2) returns them.
    values: BTreeMap<(i32, i32), Vec<u8>>,
    memberships: BTreeSet<Membership>,
}

/// A socket can join a group once on each interface.
#[derive(Clone, PartialEq, Eq, PartialOrd, Ord)]
struct Membership {
    group: Ipv4Addr,
    is_on_loopback: bool,
}

impl SocketOptions {
    /// Returns the name of the option if this value does not have the effect that it has in Linux.
    pub(in crate::engine) fn set(&mut self, level: i32, name: i32, bytes: &[u8]) -> Result<Option<&'static str>> {
        let option = option_table::find(level, name).ok_or(Errno::ENOPROTOOPT)?;
        let mut is_ignored = option.effect == Effect::Ignored;
        let value = match option.format {
            Format::Join => {
                let is_new = self.memberships.insert(membership(name, bytes)?);
                return if is_new { Ok(None) } else { Err(Errno::EADDRINUSE) };
            }
            Format::Leave => {
                let was_member = self.memberships.remove(&membership(name, bytes)?);
                return if was_member { Ok(None) } else { Err(Errno::EADDRNOTAVAIL) };
            }
            Format::Linger => {
                let linger { l_onoff, l_linger } = field(bytes, 0)?;
                // `close` never waits.
                is_ignored = l_onoff != 0 && l_linger != 0;
                linger { l_onoff: (l_onoff != 0).into(), l_linger }.as_bytes().to_vec()
            }
            Format::Interface => interface_address(bytes)?.octets().to_vec(),
            Format::Bytes(_) => bytes.to_vec(),
            _ => checked_number(option, level, bytes)?.as_bytes().to_vec(),
        };
        is_ignored &= value != default_value(option)?;
        self.values.insert((level, name), value);
        Ok(is_ignored.then_some(option.name))
    }

    pub(in crate::engine) fn get(&self, level: i32, name: i32) -> Result<Vec<u8>> {
        match self.values.get(&(level, name)) {
            Some(value) => Ok(value.clone()),
            None => default_value(option_table::find(level, name).ok_or(Errno::ENOPROTOOPT)?),
        }
    }

    /// `None` if the program has not set it.
    pub(in crate::engine) fn chosen(&self, level: i32, name: i32) -> Option<i32> {
        field(self.values.get(&(level, name))?, 0).ok()
    }

    pub(super) fn number(&self, level: i32, name: i32) -> i32 {
        self.chosen(level, name).unwrap_or_else(|| option_table::find(level, name).map_or(0, |option| option.default))
    }

    pub(in crate::engine) fn is_on(&self, level: i32, name: i32) -> bool {
        self.number(level, name) != 0
    }

    pub(super) fn has_joined(&self, group: IpAddr) -> bool {
        self.memberships.iter().any(|membership| membership.group == group)
    }

    pub(super) fn multicasts_on_loopback(&self) -> bool {
        Ipv4Addr::from(self.number(SOL_IP, libc::IP_MULTICAST_IF).to_ne_bytes()).is_loopback()
    }

    pub(super) fn aborts_on_close(&self) -> bool {
        let abort = linger { l_onoff: 1, l_linger: 0 };
        self.values.get(&(SOL_SOCKET, libc::SO_LINGER)).is_some_and(|value| value == abort.as_bytes())
    }
}

/// Reads a part of a struct that a program has passed. Fails if that is too short.
pub(in crate::engine) fn field<T: Plain>(bytes: &[u8], offset: usize) -> Result<T> {
    T::all_in(bytes.get(offset..).unwrap_or_default()).next().ok_or(Errno::EINVAL)
}

fn default_value(option: &KnownOption) -> Result<Vec<u8>> {
    match option.format {
        Format::Join | Format::Leave => Err(Errno::ENOPROTOOPT),
        Format::Linger => Ok(linger::zeroed().as_bytes().to_vec()),
        Format::Bytes(default) => Ok(default.to_vec()),
        _ => Ok(option.default.as_bytes().to_vec()),
    }
}

fn checked_number(option: &KnownOption, level: i32, bytes: &[u8]) -> Result<i32> {
    let number: i32 = match field(bytes, 0) {
        // The options of IPv4 also take a single byte.
        Err(_) if level == SOL_IP => field::<u8>(bytes, 0)?.into(),
        result => result?,
    };
    match option.format {
        Format::Flag => Ok((number != 0).into()),
        Format::RangeOrDefault(..) if number == -1 => Ok(option.default),
        Format::Range(min, max) | Format::RangeOrDefault(min, max) if (min..=max).contains(&number) => Ok(number),
        Format::Buffer(min) => {
            let limited = if number < 0 { BUFFER_BYTES } else { number.min(BUFFER_BYTES) };
            // Linux adds as much for its own data.
            Ok((2 * limited).max(min as i32))
        }
        _ => Err(Errno::EINVAL),
    }
}

/// From an `ip_mreqn`, an `ip_mreq` or an `in_addr`.
fn interface_address(bytes: &[u8]) -> Result<Ipv4Addr> {
    if field(bytes, offset_of!(ip_mreqn, imr_ifindex)) == Ok(LOOPBACK_INDEX) {
        return Ok(Ipv4Addr::LOCALHOST);
    }
    address_at(bytes, offset_of!(ip_mreq, imr_interface)).or_else(|_| address_at(bytes, 0))
}

fn address_at(bytes: &[u8], offset: usize) -> Result<Ipv4Addr> {
    field::<[u8; 4]>(bytes, offset).map(Ipv4Addr::from)
}

fn membership(name: i32, bytes: &[u8]) -> Result<Membership> {
    let membership = if matches!(name, libc::MCAST_JOIN_GROUP | libc::MCAST_LEAVE_GROUP) {
        Membership {
            group: address_at(bytes, offset_of!(group_req, gr_group) + offset_of!(sockaddr_in, sin_addr))?,
            is_on_loopback: field(bytes, offset_of!(group_req, gr_interface)) == Ok(LOOPBACK_INDEX),
        }
    } else {
        Membership { group: address_at(bytes, 0)?, is_on_loopback: interface_address(bytes)?.is_loopback() }
    };
    let is_valid = bytes.len() >= size_of::<ip_mreq>() && membership.group.is_multicast();
    if is_valid { Ok(membership) } else { Err(Errno::EINVAL) }
}
