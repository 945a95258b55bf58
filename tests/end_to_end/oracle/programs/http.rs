//! As much of HTTP as the server and the test commands need.

use std::io::{self, BufRead, BufReader, Read, Write};
use std::net::TcpStream;

pub fn send_request(mut connection: &TcpStream, path: &str, body: &str) -> io::Result<()> {
    let request = format!("POST {path} HTTP/1.1\r\nContent-Length: {}\r\n\r\n{body}", body.len());
    connection.write_all(request.as_bytes())
}

/// Reads the path of a request or the status of a response, and the body.
pub fn read_message(reader: &mut BufReader<&TcpStream>) -> io::Result<(String, String)> {
    let mut lines = reader.lines();
    let mut next_line = || lines.next().ok_or(io::ErrorKind::UnexpectedEof)?;
    let path_or_status = next_line()?.split(' ').nth(1).ok_or(io::ErrorKind::InvalidData)?.to_owned();
    let mut body = Vec::new();
    loop {
        let header = next_line()?.to_lowercase();
        if header.is_empty() {
            break;
        }
        if let Some(length) = header.strip_prefix("content-length: ") {
            body.resize(length.parse().map_err(io::Error::other)?, 0);
        }
    }
    reader.read_exact(&mut body)?;
    Ok((path_or_status, String::from_utf8_lossy(&body).into_owned()))
}
