//! SQL databases that use the protocol of PostgreSQL or of MySQL.
//!
//! Each call is one transaction on the table `rashomon`, which the client creates. The client never retries.
//! README.md lists its settings, and says which errors mean `fail`.

mod client;
mod connection;
mod health;
mod mysql;
mod outcome;
mod postgres;
mod settings;
mod statements;
#[cfg(test)]
mod tests;
mod wire;

use rashomon_description::NativeProtocol;

use client::SqlClient;
use connection::Dialect;
use health::SqlProbe;

/// The protocol `postgres`.
pub const POSTGRES: NativeProtocol = NativeProtocol {
    name: "postgres",
    client: |config| Ok(Box::new(SqlClient::new(Dialect::Postgres, config)?)),
    health_probe: |config| Ok(Box::new(SqlProbe::new(Dialect::Postgres, config)?)),
    reads_setting: |name, _| settings::NAMES.contains(&name),
    stores_strings: false,
    descriptions: &[],
    client_library: None,
};

/// The protocol `mysql`.
pub const MYSQL: NativeProtocol = NativeProtocol {
    name: "mysql",
    client: |config| Ok(Box::new(SqlClient::new(Dialect::Mysql, config)?)),
    health_probe: |config| Ok(Box::new(SqlProbe::new(Dialect::Mysql, config)?)),
    reads_setting: |name, _| settings::NAMES.contains(&name),
    stores_strings: false,
    descriptions: &[],
    client_library: None,
};
