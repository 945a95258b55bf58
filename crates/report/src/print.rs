//! Prints to a terminal or a pipe. The reader may close it at any time, as `head` does. Then the rest of the output
//! is dropped, and the program continues. Secrets are masked.

pub use rashomon_command::masked;
pub use rashomon_verdict::printable_lines;

/// Like `print!`, but does not panic if the output is closed.
#[macro_export]
macro_rules! out {
    ($($text:tt)*) => {{
        use std::io::Write as _;
        let _ = write!(std::io::stdout(), "{}", $crate::print::masked(&format!($($text)*)));
    }};
}

/// Like `println!`, but does not panic if the output is closed.
#[macro_export]
macro_rules! outln {
    ($($text:tt)*) => {{
        use std::io::Write as _;
        let _ = writeln!(std::io::stdout(), "{}", $crate::print::masked(&format!($($text)*)));
    }};
}

/// Like `eprintln!`, but does not panic if the output is closed. Control characters of files and servers are escaped.
#[macro_export]
macro_rules! errln {
    ($($text:tt)*) => {{
        use std::io::Write as _;
        let _ = writeln!(std::io::stderr(), "{}", $crate::print::printable_lines(&$crate::print::masked(&format!($($text)*))));
    }};
}
