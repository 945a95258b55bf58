//! A store of lists with switches for defects. Usage: `server EVENTS DEFECT HOST PRIMARY_HOST`
//!
//! The primary has the data, and the other nodes forward requests to it. Each node writes what really happens into the named pipe
//! `EVENTS`, which no fault reaches; `../truth.rs` reads it. The server is linked statically, so that an image needs nothing else.

mod http;

use std::fs::{self, File};
use std::io::{self, BufReader, Write};
use std::net::{TcpListener, TcpStream, ToSocketAddrs};
use std::sync::Mutex;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;
use std::{env, process, thread};

use http::{read_message, send_request};

const PORT: u16 = 8000;
/// Records have a fixed size, so that none crosses a sector.
const RECORD_BYTES: usize = 64;
/// Most defects begin when the primary has stored this many values.
const WRITES_BEFORE_DEFECT: usize = 30;
/// The number of values that `loses-new` loses at each start.
const LOST_AT_START: usize = 5;
const FORWARD_TIMEOUT: Duration = Duration::from_secs(2);
const STOP_POLL_INTERVAL: Duration = Duration::from_millis(100);
const SIGTERM: i32 = 15;
const GARBAGE: &str = "\u{1}\u{7f}";

static IS_STOPPING: AtomicBool = AtomicBool::new(false);

unsafe extern "C" {
    fn signal(number: i32, handler: extern "C" fn(i32)) -> usize;
}

extern "C" fn begin_to_stop(_: i32) {
    IS_STOPPING.store(true, Ordering::SeqCst);
}

/// A status and a body.
type Response = (u16, String);

struct Node {
    events: File,
    defect: String,
    /// `None` on the primary itself.
    primary: Option<String>,
    log: Mutex<Log>,
}

struct Log {
    file: File,
    /// Each is `KEY/VALUE`, with the value as JSON.
    records: Vec<String>,
    /// How many of them were stored before this start.
    loaded: usize,
}

fn main() -> io::Result<()> {
    let [_, events, defect, host, primary] = Vec::from_iter(env::args()).try_into().expect("four arguments");
    let file = File::options().read(true).append(true).create(true).open("store.db")?;
    let node = Node {
        events: File::options().write(true).open(events)?,
        defect,
        primary: (host != primary).then_some(primary),
        log: Mutex::new(Log { file, records: Vec::new(), loaded: 0 }),
    };
    if node.primary.is_none() {
        node.load()?;
    }
    let listener = TcpListener::bind(("0.0.0.0", PORT))?;
    thread::scope(|scope| {
        if node.defect == "hangs-at-stop" && node.primary.is_none() {
            // SAFETY: the handler only sets a flag.
            unsafe { signal(SIGTERM, begin_to_stop) };
            scope.spawn(|| node.hang_at_stop());
        }
        for connection in listener.incoming().flatten() {
            scope.spawn(|| node.serve(connection));
        }
    });
    Ok(())
}

impl Node {
    fn report(&self, event: &str) {
        (&self.events).write_all(format!("{event}\n").as_bytes()).expect("the test reads the events");
    }

    fn load(&self) -> io::Result<()> {
        if File::create_new("started").is_ok() {
            self.report("new-run");
        }
        let mut log = self.log.lock().unwrap();
        let bytes = fs::read("store.db")?;
        let complete = bytes.chunks_exact(RECORD_BYTES).take_while(|record| !record.contains(&0));
        log.records = complete.map(|record| String::from_utf8_lossy(record).trim().to_owned()).collect();
        if self.defect == "loses-new" {
            let kept = log.records.len().saturating_sub(LOST_AT_START);
            log.records.truncate(kept);
        }
        log.file.set_len((log.records.len() * RECORD_BYTES) as u64)?;
        // A killed process may have left records that are not durable yet.
        log.file.sync_all()?;
        File::open(".")?.sync_all()?;
        log.loaded = log.records.len();
        self.report(&format!("loaded {}", log.loaded));
        Ok(())
    }

    /// Its shutdown takes the lock of the log twice.
    fn hang_at_stop(&self) {
        while !IS_STOPPING.load(Ordering::SeqCst) {
            thread::sleep(STOP_POLL_INTERVAL);
        }
        let _log = self.log.lock();
        self.report("hanging");
        drop(self.log.lock());
    }

    fn exit_after_disk_error(&self, error: &io::Error) -> ! {
        eprintln!("error: {error}");
        if self.defect == "traps-after-disk-error" {
            self.report("crashing");
            // SAFETY: none, this is the defect. Nothing is mapped at this address.
            unsafe { std::ptr::NonNull::<u8>::dangling().as_ptr().write_volatile(0) };
        }
        process::exit(1)
    }

    fn serve(&self, connection: TcpStream) -> io::Result<()> {
        let mut reader = BufReader::new(&connection);
        let mut acknowledged = None;
        loop {
            let (path, body) = read_message(&mut reader)?;
            // A client only sends another request on a connection after it has received the response.
            if let Some(record) = acknowledged.take() {
                self.report(&format!("received {record}"));
            }
            let (status, text) = match &self.primary {
                Some(primary) => forward(primary, &path, &body).unwrap_or((502, "null".into())),
                None => self.respond(&path, &body),
            };
            let response = format!("HTTP/1.1 {status} X\r\nContent-Length: {}\r\n\r\n{text}", text.len());
            (&connection).write_all(response.as_bytes())?;
            acknowledged = path.strip_prefix("/add/").filter(|_| status == 200).map(|key| format!("{key}/{body}"));
        }
    }

    fn respond(&self, path: &str, body: &str) -> Response {
        let is_forwarded = path.starts_with("/forwarded");
        let values = |key| self.values(key, is_forwarded);
        let found = match Vec::from_iter(path.trim_start_matches("/forwarded").split('/'))[1..] {
            ["add", key] => return self.add(key, body),
            ["list", key] => Some(format!("[{}]", values(key).join(","))),
            ["last", key] => values(key).pop(),
            ["item", key, item] => values(key).into_iter().find(|value| value == item || value == GARBAGE),
            _ => None,
        };
        if found.as_ref().is_some_and(|text| text.contains(GARBAGE)) {
            self.report("garbage");
        }
        found.map_or((404, "null".into()), |text| (200, text))
    }

    fn values(&self, key: &str, is_forwarded: bool) -> Vec<String> {
        let log = self.log.lock().unwrap();
        let hides = self.defect == "loses-old" || (self.defect == "diverges" && is_forwarded);
        let hidden = if hides && log.is_victim(key) { WRITES_BEFORE_DEFECT } else { 0 };
        if hidden > 0 {
            self.report("victim");
        }
        let prefix = format!("{key}/");
        let mut values = Vec::new();
        for (index, record) in log.records.iter().enumerate().skip(hidden) {
            let is_garbled = self.defect == "garbles" && index < log.loaded;
            values.extend(record.strip_prefix(&prefix).map(|value| if is_garbled { GARBAGE } else { value }.into()));
        }
        values
    }

    fn add(&self, key: &str, value: &str) -> Response {
        let mut log = self.log.lock().unwrap();
        if self.defect == "blocks-key" && log.is_victim(key) {
            self.report("victim");
            return (500, "null".into());
        }
        if self.defect == "hangs" && log.records.len() >= WRITES_BEFORE_DEFECT {
            drop(log);
            loop {
                thread::park();
            }
        }
        let record = format!("{key}/{value}");
        self.report(&format!("storing {record}"));
        let mut saved = log.file.write_all(format!("{record:RECORD_BYTES$}").as_bytes());
        if self.defect != "never-syncs" {
            saved = saved.and_then(|()| log.file.sync_data());
        }
        if let Err(error) = saved {
            self.exit_after_disk_error(&error);
        }
        log.records.push(record);
        if log.records.len() == WRITES_BEFORE_DEFECT && ["exits", "aborts"].contains(&self.defect.as_str()) {
            eprintln!("error: the index is full");
            self.report("crashing");
            if self.defect == "aborts" {
                process::abort();
            }
            process::exit(1);
        }
        (200, "null".into())
    }
}

impl Log {
    /// Whether a defect that only concerns one key has begun for this one. It is the key of the first write.
    fn is_victim(&self, key: &str) -> bool {
        self.records.len() >= WRITES_BEFORE_DEFECT && self.records[0].starts_with(&format!("{key}/"))
    }
}

fn forward(primary: &str, path: &str, body: &str) -> io::Result<Response> {
    let address = (primary, PORT).to_socket_addrs()?.next().ok_or(io::ErrorKind::NotFound)?;
    let connection = TcpStream::connect_timeout(&address, FORWARD_TIMEOUT)?;
    connection.set_read_timeout(Some(FORWARD_TIMEOUT))?;
    send_request(&connection, &format!("/forwarded{path}"), body)?;
    let (status, text) = read_message(&mut BufReader::new(&connection))?;
    Ok((status.parse().map_err(io::Error::other)?, text))
}
