//! Settings and fatal errors of a server.

use std::fmt::Display;
use std::str::FromStr;
use std::{env, io, process};

pub fn or_exit<T>(result: Result<T, impl Display>) -> T {
    result.unwrap_or_else(|error| {
        eprintln!("database error: {error}");
        process::exit(1)
    })
}

pub fn setting<T: FromStr>(name: &str) -> io::Result<T> {
    let value = env::var(name).ok().and_then(|text| text.parse().ok());
    value.ok_or_else(|| io::Error::other(format!("the environment variable {name} is missing or invalid")))
}
