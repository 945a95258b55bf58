//! A key-value store on redb, with its default durability. It exits after an error of the database.

mod http;
mod program;

use std::net::TcpListener;
use std::sync::{Arc, RwLock};
use std::{io, thread};

use http::{Request, Response};
use program::{or_exit, setting};
use redb::{Database, Error, ReadableDatabase, ReadableTable, TableDefinition, TableError};

/// Each key has a JSON text and padding.
const VALUES: TableDefinition<&str, (&str, &[u8])> = TableDefinition::new("values");

struct Store {
    /// Transactions share the lock. Maintenance needs the database alone.
    database: RwLock<Database>,
    commit_mode: String,
    padding: Vec<u8>,
}

impl Store {
    fn handle(self: &Arc<Self>, request: Request) -> Response {
        if !request.path.starts_with("/kv/") {
            let store = Arc::clone(self);
            thread::spawn(move || or_exit(store.maintain(&request.path)));
            return (202, String::new());
        }
        or_exit(if request.method == "GET" { self.read(&request.path) } else { self.change(&request) })
    }

    fn read(&self, key: &str) -> Result<Response, Error> {
        let database = or_exit(self.database.read());
        let transaction = database.begin_read()?;
        let value = match transaction.open_table(VALUES) {
            Err(TableError::TableDoesNotExist(_)) => None,
            table => table?.get(key)?.map(|entry| entry.value().0.to_owned()),
        };
        Ok(value.map_or((404, String::new()), |value| (200, value)))
    }

    fn change(&self, Request { method, path, body }: &Request) -> Result<Response, Error> {
        let database = or_exit(self.database.read());
        let mut transaction = database.begin_write()?;
        transaction.set_two_phase_commit(self.commit_mode == "two-phase");
        transaction.set_quick_repair(self.commit_mode == "quick-repair");
        let mut table = transaction.open_table(VALUES)?;
        let new_value = match (method.as_str(), table.get(path.as_str())?) {
            ("DELETE", _) => None,
            ("PUT", _) => Some(body.clone()),
            (_, None) => Some(format!("[{body}]")),
            (_, Some(list)) => Some(format!("{},{body}]", list.value().0.trim_end_matches(']'))),
        };
        match new_value {
            Some(value) => table.insert(path.as_str(), (value.as_str(), self.padding.as_slice()))?,
            None => table.remove(path.as_str())?,
        };
        drop(table);
        transaction.commit()?;
        Ok((200, String::new()))
    }

    fn maintain(&self, path: &str) -> Result<(), Error> {
        let mut database = or_exit(self.database.write());
        let result = if path == "/compact" { compact(&mut database)? } else { database.check_integrity()? };
        eprintln!("{path}: {result}");
        Ok(())
    }
}

#[cfg(feature = "compaction-modes")]
fn compact(database: &mut Database) -> Result<bool, redb::CompactionError> {
    use redb::CompactionMode::{Balanced, Maximum};
    let mode: String = or_exit(setting("COMPACTION"));
    database.compact(if mode == "maximum" { Maximum } else { Balanced })
}

#[cfg(not(feature = "compaction-modes"))]
fn compact(database: &mut Database) -> Result<bool, redb::CompactionError> {
    database.compact()
}

fn main() -> io::Result<()> {
    eprintln!("opening the database");
    let database = or_exit(Database::builder().set_cache_size(setting("CACHE_BYTES")?).create("kv.redb"));
    eprintln!("the database is open");
    let padding = vec![b'x'; setting("PADDING")?];
    let store = Arc::new(Store { database: RwLock::new(database), commit_mode: setting("COMMIT")?, padding });
    let listener = TcpListener::bind(setting::<String>("ADDRESS")?)?;
    for stream in listener.incoming().flatten() {
        let store = Arc::clone(&store);
        thread::spawn(move || http::serve(&stream, |request| store.handle(request)));
    }
    Ok(())
}
