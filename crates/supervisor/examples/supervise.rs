//! Runs any program in virtual time, and prints the hash of the run:
//!
//! ```text
//! unshare -Urpfmi --mount-proc target/debug/examples/supervise SEED PROGRAM ARGUMENT...
//! ```
//!
//! The variable `KERNEL_BEHAVIOR` may have a value of `--kernel-behavior`, and `SPIN_LOOPS` sites with spaces between
//! them.

use std::error::Error;
use std::process::Command;

use rashomon_supervisor::{Core, Options, PrivateFiles, supervise};

fn main() -> Result<(), Box<dyn Error>> {
    let words = Vec::from_iter(std::env::args().skip(1));
    let [seed, program, arguments @ ..] = words.as_slice() else { return Err("give a seed and a program".into()) };
    let _core = Core::claim();
    let mut files = PrivateFiles::default();
    files.keep_named_in(&words.join(" "));
    files.mount()?;
    let mut options = Options::new(seed.parse()?);
    if let Ok(names) = std::env::var("KERNEL_BEHAVIOR") {
        options.kernel = names.parse()?;
    }
    for site in std::env::var("SPIN_LOOPS").unwrap_or_default().split_whitespace() {
        options.spin_loops.push(site.parse()?);
    }
    let report = supervise(Command::new(program).args(arguments), &options)?;
    println!("{} after {}; hash {}", report.ending, report.ended_at, report.hash);
    Ok(())
}
