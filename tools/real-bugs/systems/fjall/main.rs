//! A key-value store on fjall, with serializable, synced transactions. It exits after an error of the database.

mod http;
mod program;
mod steps;

use std::net::TcpListener;
use std::sync::Arc;
use std::{io, thread};

use fjall::compaction::Leveled;
use fjall::{
    CompressionType, Database, Keyspace, KeyspaceCreateOptions, KvSeparationOptions, OptimisticTxDatabase, PersistMode,
    SingleWriterTxDatabase,
};
use http::Request;
use program::{or_exit, setting};
use steps::{Step, Table, is_read};

/// Opens the database and its table. The two types of databases have no common trait.
macro_rules! open {
    ($database:ty) => {{
        let compression = if setting("COMPRESS_JOURNAL")? { CompressionType::Lz4 } else { CompressionType::None };
        let builder = <$database>::builder("kv").journal_compression(compression);
        let database = or_exit(builder.cache_size(setting("CACHE_BYTES")?).worker_threads(setting("WORKERS")?).open());
        let options = keyspace_options()?;
        let keyspace = |number: u8| or_exit(database.keyspace(&format!("values{number}"), || options.clone()));
        let keyspaces = (0..setting("KEYSPACES")?).map(keyspace).collect();
        (database, Table { keyspaces, padding: " ".repeat(setting("PADDING")?) })
    }};
}

fn keyspace_options() -> io::Result<KeyspaceCreateOptions> {
    let file_bytes = setting("FILE_BYTES")?;
    let strategy = Leveled::default().with_l0_threshold(setting("LEVEL_ZERO_TABLES")?);
    let blob_bytes = setting("BLOB_BYTES")?;
    let separation = KvSeparationOptions::default().separation_threshold(blob_bytes).file_target_size(file_bytes);
    Ok(KeyspaceCreateOptions::default()
        .max_memtable_size(setting("MEMTABLE_BYTES")?)
        .compaction_strategy(Arc::new(strategy.with_table_target_size(file_bytes)))
        .with_kv_separation((blob_bytes > 0).then_some(separation)))
}

fn maintain(keyspace: &Keyspace, path: &str) {
    or_exit(if path == "/compact" { keyspace.major_compact() } else { keyspace.rotate_memtable().map(drop) });
    eprintln!("{path}: done");
}

/// `update` runs a transaction with writes, and returns whether it has committed.
fn serve<K: AsRef<Keyspace> + Sync>(
    database: &Database,
    table: &Table<K>,
    update: impl Fn(&mut [Step]) -> bool + Sync,
) -> io::Result<()> {
    let handle = |request: Request| {
        if request.method == "GET" {
            for keyspace in &table.keyspaces {
                let keyspace = keyspace.as_ref().clone();
                let path = request.path.clone();
                thread::spawn(move || maintain(&keyspace, &path));
            }
            return (202, String::new());
        }
        let Ok(mut steps) = serde_json::from_str::<Vec<Step>>(&request.body) else {
            return (400, "expected a list of steps".to_owned());
        };
        let committed = if steps.iter().all(is_read) {
            table.run(&mut database.snapshot(), &mut steps, |_, _, _, _| unreachable!("all steps are reads"))
        } else {
            update(&mut steps)
        };
        if committed { (200, or_exit(serde_json::to_string(&steps))) } else { (409, "rolled back".to_owned()) }
    };
    let listener = TcpListener::bind(setting::<String>("ADDRESS")?)?;
    thread::scope(|scope| {
        for stream in listener.incoming().flatten() {
            scope.spawn(move || http::serve(&stream, handle));
        }
    });
    Ok(())
}

fn main() -> io::Result<()> {
    env_logger::init();
    let durability = Some(if setting("SYNC_METADATA")? { PersistMode::SyncAll } else { PersistMode::SyncData });
    if setting("OPTIMISTIC")? {
        let (database, table) = open!(OptimisticTxDatabase);
        serve(database.inner(), &table, |steps| {
            let mut transaction = or_exit(database.write_tx()).durability(durability);
            let complete = table.run(&mut transaction, steps, |transaction, keyspace, key, value| match value {
                Some(value) => transaction.insert(keyspace, key, value),
                None => transaction.remove(keyspace, key),
            });
            complete && or_exit(transaction.commit()).is_ok()
        })
    } else {
        let (database, table) = open!(SingleWriterTxDatabase);
        serve(database.inner(), &table, |steps| {
            let mut transaction = database.write_tx().durability(durability);
            let complete = table.run(&mut transaction, steps, |transaction, keyspace, key, value| match value {
                Some(value) => transaction.insert(keyspace, key, value),
                None => transaction.remove(keyspace, key),
            });
            if complete {
                or_exit(transaction.commit());
            }
            complete
        })
    }
}
