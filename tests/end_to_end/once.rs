//! Preparations that many tests need. Each test may be a process of its own, so they share the results in files.

use std::fs::{self, File};
use std::path::Path;
use std::sync::LazyLock;
use std::time::SystemTime;

use serde::Serialize;
use serde::de::DeserializeOwned;

/// Identifies this execution of the test suite. Without cargo-nextest, all tests are threads of this process.
static SUITE_ID: LazyLock<String> =
    LazyLock::new(|| std::env::var("NEXTEST_RUN_ID").unwrap_or_else(|_| format!("{:?}", SystemTime::now())));

/// The result of `prepare`. Only the first test that uses this name calls it, and the others wait for that test.
///
/// The next execution of the suite calls it again: the machine or the code may have changed.
pub(crate) fn once<T: Serialize + DeserializeOwned>(name: &str, prepare: impl FnOnce() -> T) -> T {
    let path = Path::new(env!("CARGO_TARGET_TMPDIR")).join(format!("{name}.json"));
    let lock = File::create(path.with_extension("lock")).expect("a writable target folder");
    lock.lock().expect("a file system with locks");

    let saved = fs::read(&path).unwrap_or_default();
    if let Ok((suite_id, result)) = serde_json::from_slice::<(String, T)>(&saved)
        && suite_id == *SUITE_ID
    {
        return result;
    }
    let result = prepare();
    fs::write(&path, serde_json::to_vec(&(&*SUITE_ID, &result)).unwrap()).expect("room on the disk");
    result
}
