//! Configs of clients in tests.

use std::net::SocketAddr;

use rashomon_plan::ClientConfig;

use crate::{Catalog, Description, NativeProtocol};

/// A catalog with the protocol `native`, which has no clients, and its built-in system `store`.
pub(crate) fn catalog() -> Catalog {
    Catalog::new(&[NativeProtocol {
        name: "native",
        client_library: None,
        client: |_| Err("no client".into()),
        health_probe: |_| Err("no probe".into()),
        reads_setting: |_, _| false,
        stores_strings: false,
        descriptions: &["name = 'store'\nprotocol = 'native'\nworkloads = ['set']\nport = 1\ncommand = ['x']"],
    }])
}

/// Client 3, which talks to the first of these nodes.
pub(crate) fn config(nodes: &[SocketAddr]) -> ClientConfig {
    ClientConfig { number: 3, ..ClientConfig::new(nodes, 0) }
}

/// A description with these lines.
pub(crate) fn description(lines: &str) -> Description {
    let text = format!("name = \"x\"\nworkloads = [\"register\"]\nport = 80\ncommand = [\"x\"]\n{lines}");
    Catalog::default().parse(&text, "x.toml").unwrap_or_else(|error| panic!("{error}"))
}
