//! The line that explains an exit without a stack trace.

use std::sync::LazyLock;

use regex_lite::Regex;

use crate::exit::Exit;
use crate::normalize::{normalize, regex};

/// An error that is further from the end of the log is not the reason for the exit.
const MAX_DISTANCE: usize = 8;
/// The init of a node with several processes logs such a line after the last output of the one that has ended.
pub(crate) const INIT_NOTICE: &str = "rashomon: `";

static FATAL: LazyLock<Regex> = LazyLock::new(|| regex(r"(?i)\b(fatal|panic|assert|critical|bug\b)"));
static ERROR: LazyLock<Regex> = LazyLock::new(|| regex(r"(?i)error|exception|fail|corrupt|cannot|can't"));
/// The level of a line decides, whatever its message says.
static ERROR_LEVEL: LazyLock<Regex> = LazyLock::new(|| regex(r#"\bERROR\b|level"?[=:] ?"?error|^error:"#));
static ROUTINE: LazyLock<Regex> = LazyLock::new(|| {
    regex(r"(?i)\b(info|debug|trace|notice|warn|warning|listening|serving|starting|started|ready)\b|HTTP/1|^---")
});
static EXIT_NOTICE: LazyLock<Regex> = LazyLock::new(|| {
    regex(concat!(
        r"(?i)^[\d\W]*((info|error|fatal)\W+)?(exiting|shutting down|aborting|aborted|exit status \d+)\W*$",
        r"|\(core dumped\)|^Node\.js v|^\(Use `node ",
    ))
});
/// It has the prefix of a logger, and is often the only error after the trace that explains it.
static LOGGED_EXIT: LazyLock<Regex> =
    LazyLock::new(|| regex(r"(?i)\bexiting( \w+)? with (exit )?(code|status):? \d+\W*$"));
/// The message and the error of a line in JSON or logfmt.
static MESSAGE_FIELD: LazyLock<Regex> =
    LazyLock::new(|| regex(r#"\b(?:msg|message|err|error)(?:": ?|=)"((?:[^"\\]|\\.)*)""#));
/// Any string value in JSON.
static STRING_FIELD: LazyLock<Regex> = LazyLock::new(|| regex(r#"": ?"((?:[^"\\]|\\.)*)""#));
/// Loggers put the level or a component in brackets, as in `[wal]`. Other brackets contain values.
static LOGGER_TAG: LazyLock<Regex> = LazyLock::new(|| regex(r"(^|\s)\[([A-Za-z][A-Za-z_.-]*)\]"));

/// Whether a line says at most that the process ends, and not why.
pub(crate) fn is_exit_notice(line: &str) -> bool {
    line.is_empty() || EXIT_NOTICE.is_match(line)
}

/// Whether these last lines of a log announce an exit, and give no reason for it.
pub(crate) fn only_announce_exit(lines: &[String]) -> bool {
    let is_announcement = |line: &String| LOGGED_EXIT.is_match(line);
    let gives_no_reason = |line: &String| is_announcement(line) || is_exit_notice(line) || is_routine(line);
    lines.len() <= MAX_DISTANCE && lines.iter().any(is_announcement) && lines.iter().all(gives_no_reason)
}

/// The index of the line from `start` on that most likely explains the exit.
pub(crate) fn last_error(lines: &[String], start: usize, exit: Exit) -> Option<usize> {
    let from_end = (start..lines.len()).rev().filter(|index| !is_exit_notice(&lines[*index]));
    let candidates: Vec<usize> = from_end.take(MAX_DISTANCE).collect();
    let fatal = candidates.iter().copied().find(|index| FATAL.is_match(&lines[*index]));
    if fatal.is_some() || !exit.is_deliberate() {
        return fatal;
    }
    let last = *candidates.first()?;
    candidates.into_iter().find(|&index| {
        let line = &lines[index];
        // Functions such as `log.Fatal` and `sys.exit` print their message without any mark.
        let may_be_error = index == last || ERROR.is_match(line);
        let was_survived = || lines.iter().filter(|other| letters(other).eq(letters(line))).count() > 1;
        may_be_error && !is_routine(line) && letters(line).next().is_some() && !was_survived()
    })
}

/// How serious an error in a log is. The most serious one is the largest.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug)]
pub enum Severity {
    /// The line has the level `error`, or no level and a word such as `failed`.
    Error,
    /// It has a word such as `fatal` or `panic`.
    Fatal,
}

impl Severity {
    /// `None` if the line reports no error.
    #[must_use]
    pub fn of(line: &str) -> Option<Self> {
        if FATAL.is_match(line) {
            return Some(Self::Fatal);
        }
        (ERROR.is_match(line) && !is_routine(line)).then_some(Self::Error)
    }
}

pub(crate) fn is_routine(line: &str) -> bool {
    ROUTINE.is_match(line) && !ERROR_LEVEL.is_match(line)
}

fn letters(line: &str) -> impl Iterator<Item = char> {
    line.chars().filter(|letter| letter.is_alphabetic())
}

/// The normalized line, without the time and the ids that loggers put before the message.
pub(crate) fn message_of(line: &str) -> String {
    // The folder of the program differs between machines, but its name tells the processes of a node apart.
    if let Some(command) = line.strip_prefix(INIT_NOTICE) {
        let program = command.split(' ').next().unwrap_or_default();
        let name_start = program.rfind('/').map_or(0, |slash| slash + 1);
        return normalize(&format!("{INIT_NOTICE}{}", &command[name_start..]));
    }
    // Loggers differ in the names of their fields.
    let has_other_fields = line.starts_with('{') && !MESSAGE_FIELD.is_match(line);
    let pattern = if has_other_fields { &STRING_FIELD } else { &MESSAGE_FIELD };
    let fields: Vec<String> = pattern.captures_iter(line).map(|field| field[1].replace("\\\"", "\"")).collect();
    let text = if fields.is_empty() { line.into() } else { fields.join(": ") };
    let message = normalize(&LOGGER_TAG.replace_all(&text, "${1}${2}"));
    message.trim_start_matches(|letter: char| !letter.is_alphabetic()).into()
}
