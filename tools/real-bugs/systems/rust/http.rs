//! As much of HTTP as the clients need.

use std::io::{self, BufRead, BufReader, ErrorKind, Write};
use std::net::TcpStream;

pub struct Request {
    pub method: String,
    pub path: String,
    pub body: String,
}

/// The status and the body.
pub type Response = (u16, String);

/// Responds to requests until the connection ends, which is an error.
pub fn serve(mut stream: &TcpStream, handle: impl Fn(Request) -> Response) -> io::Result<()> {
    let mut input = BufReader::new(stream);
    loop {
        let (status, body) = handle(read_request(&mut input)?);
        let response = format!("HTTP/1.1 {status} -\r\nContent-Length: {}\r\n\r\n{body}", body.len());
        stream.write_all(response.as_bytes())?;
    }
}

fn read_request(input: &mut impl BufRead) -> io::Result<Request> {
    let mut head = String::new();
    while !head.ends_with("\r\n\r\n") {
        if input.read_line(&mut head)? == 0 {
            return Err(ErrorKind::UnexpectedEof.into());
        }
    }
    let mut words = head.split(' ').map(str::to_owned);
    let (method, path) = words.next().zip(words.next()).ok_or(ErrorKind::InvalidData)?;
    let length = head.to_lowercase().lines().find_map(|line| line.strip_prefix("content-length: ")?.parse().ok());
    let mut body = vec![0; length.unwrap_or(0)];
    input.read_exact(&mut body)?;
    let body = String::from_utf8(body).map_err(io::Error::other)?;
    Ok(Request { method, path, body })
}
