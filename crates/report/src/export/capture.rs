//! The messages as a capture for Wireshark (pcapng), as their senders would see them.

use std::collections::BTreeMap;
use std::io::{self, Write};
use std::net::{SocketAddr, SocketAddrV4};
use std::time::Duration;

use etherparse::PacketBuilder;
use pcap_file::DataLink;
use pcap_file::pcapng::PcapNgWriter;
use pcap_file::pcapng::blocks::enhanced_packet::{EnhancedPacketBlock, EnhancedPacketOption};
use pcap_file::pcapng::blocks::interface_description::InterfaceDescriptionBlock;
use pcap_file::pcapng::blocks::opt_common::CommonOption;
use rashomon_events::{Action, Events, Message};

/// The simulated network has no segments. This size fits into a packet of IPv4.
const SEGMENT_BYTES: usize = 60_000;
const TIME_TO_LIVE: u8 = 64;
const NO_LENGTH_LIMIT: u32 = 0;

/// By source and destination: the next sequence number of TCP.
type SequenceNumbers = BTreeMap<(SocketAddrV4, SocketAddrV4), u32>;

/// Writes one packet for each message, or several for a large one. Its comment says what became of the message. The headers are made
/// up, and there are no handshakes, pure acknowledgements or retransmissions.
///
/// # Errors
/// Writing failed.
pub fn capture(events: &Events, file: &mut dyn Write) -> io::Result<()> {
    let mut writer = PcapNgWriter::new(file).map_err(io::Error::other)?;
    writer
        .write_pcapng_block(InterfaceDescriptionBlock::new(DataLink::RAW, NO_LENGTH_LIMIT))
        .map_err(io::Error::other)?;
    let mut sequence_numbers = SequenceNumbers::new();
    for event in &events.list {
        let Action::Message(message) = &event.action else { continue };
        let comment = format!("{} {}", event.origin(&events.roles), event.headline(&events.roles));
        for packet in packets(message, &mut sequence_numbers)? {
            let block = EnhancedPacketBlock {
                interface_id: 0,
                timestamp: Duration::from_micros(event.time.as_micros()),
                original_len: packet.len() as u32,
                data: packet.into(),
                options: vec![EnhancedPacketOption::Common(CommonOption::Comment(comment.as_str().into()))],
            };
            writer.write_pcapng_block(block).map_err(io::Error::other)?;
        }
    }
    Ok(())
}

fn packets(message: &Message, sequence_numbers: &mut SequenceNumbers) -> io::Result<Vec<Vec<u8>>> {
    let (SocketAddr::V4(from), SocketAddr::V4(to)) = (message.source, message.destination) else {
        return Err(io::Error::other("a message has an address of IPv6, which nodes don't have"));
    };
    let ip = || PacketBuilder::ipv4(from.ip().octets(), to.ip().octets(), TIME_TO_LIVE);
    let bytes = &message.content.start;
    if message.is_datagram {
        let mut packet = Vec::new();
        ip().udp(from.port(), to.port()).write(&mut packet, bytes).map_err(io::Error::other)?;
        return Ok(vec![packet]);
    }

    let acknowledged = *sequence_numbers.entry((to, from)).or_insert(1);
    let next = sequence_numbers.entry((from, to)).or_insert(1);
    let mut number = *next;
    // Bytes that were not recorded leave a gap, which Wireshark reports.
    *next = next.wrapping_add(message.content.len as u32);
    let mut packets = Vec::new();
    for segment in bytes.chunks(SEGMENT_BYTES) {
        let mut packet = Vec::new();
        let header = ip().tcp(from.port(), to.port(), number, u16::MAX).ack(acknowledged).psh();
        header.write(&mut packet, segment).map_err(io::Error::other)?;
        number = number.wrapping_add(segment.len() as u32);
        packets.push(packet);
    }
    Ok(packets)
}
