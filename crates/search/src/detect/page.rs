//! The table of the results, as Markdown.

use std::fmt::Write;

use anyhow::{Result, anyhow};

use super::{Budget, Row, Spread};

/// The generated part of a page lies between these two lines.
const BEGIN: &str = "<!-- what follows is written by `rashomon detect` -->";
const END: &str = "<!-- what stands above is written by `rashomon detect` -->";

/// The table, and the bugs that were not found or not planted, as Markdown.
pub fn markdown(rows: &[Row], budget: Budget) -> String {
    let mut text = String::from(
        "| bug | what is wrong | found | runs: median, worst | virtual s: median, worst | real s: median, worst | first \
         found by | a seed |\n|---|---|---|---|---|---|---|---|\n",
    );
    for row in rows {
        let _ = writeln!(text, "{}", line(row));
    }
    let planted: Vec<&Row> = rows.iter().filter(|row| row.bug.is_some()).collect();
    let some = planted.iter().filter(|row| row.found > 0).count();
    let always = planted.iter().filter(|row| row.found == row.trials).count();
    let quick = planted.iter().filter(|row| row.real_seconds.median.is_some_and(|median| median < 10.0)).count();
    let _ = writeln!(
        text,
        "\nOf {} planted bugs, {some} were found, {always} of them in every trial, and {quick} with a median below \
         10 s on one core. Trials were limited to {} runs and {} s.",
        planted.len(),
        budget.runs,
        budget.time.as_secs()
    );
    let missed: Vec<&&Row> = planted.iter().filter(|row| row.found == 0).collect();
    if !missed.is_empty() {
        let ids: Vec<&str> = missed.iter().filter_map(|row| row.bug).map(|bug| bug.id).collect();
        let _ = writeln!(text, "\nNot found in any trial: {}.", ids.join(", "));
    }
    text.push_str(
        "\n## Hidden by the rest of the code\n\nIf these bugs are planted, the code that would hide them is off.\n\n",
    );
    text.push_str("| bug | off |\n|---|---|\n");
    for bug in rows.iter().filter_map(|row| row.bug).filter(|bug| !bug.switched_off.is_empty()) {
        let off: Vec<String> = bug.switched_off.iter().map(ToString::to_string).collect();
        let _ = writeln!(text, "| {} | {} |", bug.id, off.join(", "));
    }
    text.push_str("\n## Not planted\n\n| bug | why |\n|---|---|\n");
    let systems = rows.iter().filter(|row| row.bug.is_none()).filter_map(|row| row.system.abilities().planted_bugs);
    for left_out in systems.flat_map(|system| system.bugs_left_out()) {
        let _ = writeln!(text, "| {} | {} |", left_out.id, left_out.reason);
    }
    text
}

fn line(row: &Row) -> String {
    let (id, wrong) = match row.bug {
        Some(bug) => (bug.id.to_owned(), bug.mistake),
        None => {
            (format!("none: {}", row.system.name()), "nothing: the correct system, with the seeds that found a bug")
        }
    };
    let checks: Vec<String> = row.checks.iter().map(|(check, count)| format!("{check} ({count})")).collect();
    let seed = row.seed.map(|seed| seed.to_string()).unwrap_or_default();
    let runs = match row.bug {
        Some(_) => spread(row.runs, u64::to_string),
        None => format!("{} in total", row.all_runs),
    };
    format!(
        "| {id} | {wrong} | {} of {} | {runs} | {} | {} | {} | {seed} |",
        row.found,
        row.trials,
        spread(row.virtual_seconds, seconds),
        spread(row.real_seconds, seconds),
        checks.join(", ")
    )
}

fn spread<T>(spread: Spread<T>, format_value: impl Fn(&T) -> String) -> String {
    let format_value = |value: &Option<T>| value.as_ref().map_or("-".to_owned(), &format_value);
    format!("{}, {}", format_value(&spread.median), format_value(&spread.worst))
}

fn seconds(seconds: &f64) -> String {
    if *seconds < 10.0 { format!("{seconds:.2}") } else { format!("{seconds:.0}") }
}

/// Inserts the text into the page.
///
/// # Errors
/// The page lacks the two lines for it.
pub fn put_into(page: &str, text: &str) -> Result<String> {
    let markers = page.find(BEGIN).zip(page.find(END)).filter(|(begin, end)| begin < end);
    let (begin, end) =
        markers.ok_or_else(|| anyhow!("the table is written between these two lines; add them:\n{BEGIN}\n{END}"))?;
    Ok(format!("{}\n\n{text}\n{}", &page[..begin + BEGIN.len()], &page[end..]))
}
