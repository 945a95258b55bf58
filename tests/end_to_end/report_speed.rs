//! Measures reports of long histories: their size, and how fast a browser shows them.

use std::fmt::Write;
use std::fs;
use std::path::Path;
use std::time::{Duration, Instant};

use crate::browser::Browser;
use crate::events::Shop;
use crate::rashomon::run_rashomon;

const CLIENTS: u64 = 50;
/// The time of one paint after a click, in milliseconds.
const CLICK: &str = "(async (name) => { const start = performance.now(); document.querySelector(`[data-view=${name}]`).click(); \
                     await new Promise((painted) => requestAnimationFrame(() => setTimeout(painted))); \
                     return Math.round(performance.now() - start); })";

/// Clients write to their own keys and read them back, each operation in a few milliseconds.
fn history(operations: u64) -> String {
    let mut text = String::new();
    for turn in 0..operations / CLIENTS {
        let (f, value) = if turn % 2 == 0 { ("write", turn) } else { ("read", turn - 1) };
        for (kind, shift) in [("invoke", 0), ("ok", 2_000_000)] {
            for process in 0..CLIENTS {
                let time = turn * 5_000_000 + shift + process * 7919 * (1 + turn % 3);
                let value = if kind == "invoke" && f == "read" { "null".into() } else { value.to_string() };
                let node = process % 5 + 1;
                // Writing to a String can't fail.
                let _ = writeln!(
                    text,
                    r#"{{"time":{time},"process":{process},"type":"{kind}","f":"{f}","key":"r{process}","value":{value},"node":"n{node}"}}"#
                );
            }
        }
    }
    text
}

fn check(arguments: &[&str]) -> Duration {
    let started_at = Instant::now();
    run_rashomon(&[&["check"], arguments].concat()).expect_code(0);
    started_at.elapsed()
}

fn measure(operations: u64, folder: &Path) {
    let file = folder.join("history.jsonl");
    let page = folder.join("report.html");
    fs::write(&file, history(operations)).unwrap();
    let file = file.to_str().unwrap();
    let without = check(&[file]);
    let rendering = check(&["--force", "--report", page.to_str().unwrap(), file]).saturating_sub(without);
    let megabytes = fs::metadata(&page).unwrap().len() as f64 / 1e6;
    println!("{operations} operations: {megabytes:.1} MB, rendered in {rendering:.1?}");
    assert!(megabytes < 20.0);

    let Some(mut browser) = Browser::start() else { return };
    browser.open_file(&page);
    browser.wait_until("timeline");
    let ready = browser.evaluate("Math.round(performance.now())");
    let painted = browser.evaluate("Math.round(performance.getEntriesByName('first-contentful-paint')[0].startTime)");
    let zoom = ["all", "in", "in", "in"].map(|name| browser.evaluate(&format!("{CLICK}('{name}')")).to_string());
    println!("  first paint after {painted} ms, timeline after {ready} ms, zoom steps in {} ms", zoom.join(", "));
}

#[test]
#[ignore = "a benchmark: run make bench"]
fn report_speed() {
    let folder = tempfile::tempdir().unwrap();
    for operations in [10_000, 100_000, 1_000_000] {
        measure(operations, folder.path());
    }
}

#[test]
#[ignore = "a benchmark, see above"]
fn report_speed_with_events() {
    let Some(shop) = Shop::with_faults(&["partition"], "--rate 750 --time-limit 51s --clients 4") else { return };
    let Some(mut browser) = Browser::start() else { return };
    browser.open_file(&shop.run.folder().join("report.html"));
    browser.wait_until("Boolean(eventList)");
    let ready = browser.evaluate("Math.round(performance.now())");
    let search = browser.evaluate(
        "(() => { const start = performance.now(); eventList.form.elements.text.value = 'o77'; eventList.update(); \
         return Math.round(performance.now() - start); })()",
    );
    println!(
        "{} events: usable after {ready} ms, a search takes {search} ms",
        browser.evaluate("eventList.events.length")
    );
}
