//! The test commands. `commands drive` adds values and notes the acknowledged ones, and `commands check` looks for them.

mod http;

use std::fs::{self, File};
use std::io::{self, BufReader, Write};
use std::net::TcpStream;
use std::time::{Duration, SystemTime};
use std::{env, process};

const VALUES_PER_DRIVER: usize = 5;
const TIMEOUT: Duration = Duration::from_secs(3);

fn main() -> io::Result<()> {
    let notes = env::var("RASHOMON_SCRATCH").unwrap() + "/acknowledged";
    let connection = TcpStream::connect(env::var("RASHOMON_ADDRESS").unwrap())?;
    connection.set_read_timeout(Some(TIMEOUT))?;
    let mut file = File::options().append(true).create(true).open(&notes)?;
    for _ in 0..VALUES_PER_DRIVER {
        let value = format!("{}{}", process::id(), SystemTime::UNIX_EPOCH.elapsed().unwrap().as_nanos());
        request(&connection, "/add/k", &value)?;
        file.write_all(format!("{value}\n").as_bytes())?;
    }
    if env::args().any(|argument| argument == "check") {
        let stored = request(&connection, "/list/k", "")?;
        println!("1..2");
        report("a minor test", !fs::exists("minor-test-fails")?);
        report("nothing is lost", fs::read_to_string(notes)?.lines().all(|value| stored.contains(value)));
    }
    Ok(())
}

fn request(connection: &TcpStream, path: &str, body: &str) -> io::Result<String> {
    http::send_request(connection, path, body)?;
    let (status, text) = http::read_message(&mut BufReader::new(connection))?;
    if status == "200" { Ok(text) } else { Err(io::Error::other(format!("status {status}"))) }
}

/// Prints a line of TAP.
fn report(test: &str, has_passed: bool) {
    println!("{} - {test}", if has_passed { "ok" } else { "not ok" });
}
