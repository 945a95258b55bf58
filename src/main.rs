//! The binary: a controller that runs tests, and the servers that it starts.

use std::process::ExitCode;

fn main() -> ExitCode {
    rashomon::cli::main()
}
