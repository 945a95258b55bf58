//! The process of the browser, and its messages: JSON that ends with a zero byte.

use std::io::{BufRead, BufReader, Write};
use std::os::unix::process::CommandExt;
use std::process::{Child, ChildStdin, ChildStdout, Command, Stdio};
use std::sync::mpsc::{Receiver, Sender, channel};
use std::time::{Duration, Instant};

use nix::sys::signal::{Signal, killpg};
use nix::unistd::Pid;
use rashomon_testing::not_run;
use serde_json::{Value, json};
use tempfile::TempDir;

use super::TIMEOUT;

/// Programs that understand the options below, the lightest first.
const PROGRAMS: [&str; 4] = ["chromium-headless-shell", "chromium", "google-chrome", "chromium-browser"];
const OPTIONS: [&str; 10] = [
    "--headless",
    "--remote-debugging-pipe",
    // Only pages of the tests are opened, often as root and in containers, where the sandbox of Chromium can't start.
    "--no-sandbox",
    "--disable-dev-shm-usage",
    "--disable-gpu",
    "--hide-scrollbars",
    "--force-prefers-reduced-motion",
    "--disable-background-networking",
    "--no-first-run",
    "about:blank",
];

pub(super) struct Connection {
    process: Child,
    input: ChildStdin,
    messages: Receiver<Value>,
    events: Vec<Value>,
    /// The tab, once the browser is attached to it.
    session: Option<Value>,
    last_id: u64,
    _profile: TempDir,
}

impl Connection {
    /// `None` if no browser is installed.
    pub(super) fn start() -> Option<Self> {
        let is_installed = |name: &&&str| {
            let command = Command::new("sh").args(["-c", "command -v \"$0\"", name]).stdout(Stdio::null()).status();
            command.is_ok_and(|status| status.success())
        };
        let Some(program) = PROGRAMS.iter().find(is_installed) else {
            not_run(format!("there is no browser; install one with: tools/scripts/packages {}", PROGRAMS[0]));
            return None;
        };
        let profile = tempfile::tempdir().expect("room on the disk");
        // The browser reads its file 3 and writes to its file 4.
        let mut process = Command::new("sh")
            .args(["-c", "exec \"$0\" \"$@\" 3<&0 4>&1 </dev/null >/dev/null 2>&1", program])
            .arg(format!("--user-data-dir={}", profile.path().display()))
            .args(OPTIONS)
            .stdin(Stdio::piped())
            .stdout(Stdio::piped())
            .process_group(0)
            .spawn()
            .expect("sh starts");
        let input = process.stdin.take().expect("a pipe");
        let output = process.stdout.take().expect("a pipe");
        let (sender, messages) = channel();
        std::thread::spawn(move || forward(output, &sender));
        let events = Vec::new();
        let session = None;
        let last_id = 0;
        let _profile = profile;
        let mut connection = Self { process, input, messages, events, session, last_id, _profile };
        connection.attach();
        Some(connection)
    }

    /// Opens a tab and requests its events.
    fn attach(&mut self) {
        let tab = self.call("Target.createTarget", &json!({ "url": "about:blank" }));
        let attached = self.call("Target.attachToTarget", &json!({ "targetId": tab["targetId"], "flatten": true }));
        self.session = Some(attached["sessionId"].clone());
        for domain in ["Page", "Runtime", "Log", "Network"] {
            self.call(&format!("{domain}.enable"), &json!({}));
        }
    }

    /// Sends a command and returns its result.
    pub(super) fn call(&mut self, method: &str, parameters: &Value) -> Value {
        self.try_call(method, parameters).unwrap_or_else(|error| panic!("{method}: {error}"))
    }

    /// Sends a command and returns its result, or the error of the browser.
    pub(super) fn try_call(&mut self, method: &str, parameters: &Value) -> Result<Value, Value> {
        self.last_id += 1;
        let mut message = json!({ "id": self.last_id, "method": method, "params": parameters });
        if let Some(session) = &self.session {
            message["sessionId"] = session.clone();
        }
        self.input.write_all(format!("{message}\0").as_bytes()).expect("the browser runs");
        let id = self.last_id;
        let mut output = self.receive(method, TIMEOUT, |message| message["id"] == id);
        if output["error"].is_null() { Ok(output["result"].take()) } else { Err(output["error"].take()) }
    }

    pub(super) fn wait_for_event(&mut self, method: &str, timeout: Duration) {
        if !self.events.iter().any(|event| event["method"] == method) {
            self.receive(method, timeout, |message| message["method"] == method);
        }
    }

    /// The events since they were last forgotten.
    pub(super) fn events(&mut self) -> &[Value] {
        self.events.extend(self.messages.try_iter());
        &self.events
    }

    pub(super) fn forget_events(&mut self) {
        self.events();
        self.events.clear();
    }

    /// The next message that fits. All events before it, and itself if it is one, are kept.
    fn receive(&mut self, what: &str, timeout: Duration, fits: impl Fn(&Value) -> bool) -> Value {
        let deadline = Instant::now() + timeout;
        loop {
            let rest = deadline.saturating_duration_since(Instant::now());
            let message = self.messages.recv_timeout(rest).unwrap_or_else(|error| panic!("{what}: {error}"));
            let is_wanted = fits(&message);
            if message["id"].is_null() {
                self.events.push(message.clone());
            }
            if is_wanted {
                return message;
            }
        }
    }
}

/// Passes messages on until the browser ends.
fn forward(output: ChildStdout, sender: &Sender<Value>) {
    for message in BufReader::new(output).split(0) {
        let Ok(message) = message else { return };
        let message = serde_json::from_slice(&message).expect("the browser writes JSON");
        if sender.send(message).is_err() {
            return;
        }
    }
}

impl Drop for Connection {
    fn drop(&mut self) {
        let _ = killpg(Pid::from_raw(self.process.id().cast_signed()), Signal::SIGKILL);
        let _ = self.process.wait();
    }
}
