//! The catalog of the tests.

use crate::{Catalog, NativeProtocol};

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
