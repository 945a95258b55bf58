use rashomon_verdict::describe::clip;
use rashomon_verdict::printable;

use super::{Compared, Figures, time};

/// A table for a terminal with one row per run, followed by the anomalies. Ends with a line break.
#[must_use]
pub fn comparison_table(runs: &[Compared<'_>]) -> String {
    const HEADER: [&str; 9] =
        ["run", "verdict", "ok/s", "p50", "p99", "ok during faults", "ok otherwise", "unavailable", "recovery"];
    let mut rows = vec![HEADER.map(str::to_owned)];
    let figures: Vec<Figures> = runs.iter().map(Figures::of).collect();
    for (run, figures) in runs.iter().zip(&figures) {
        rows.push([
            short(&run.name),
            run.verdict.verdict.to_string(),
            format!("{:.0}", figures.per_second),
            time(figures.p50_ns),
            time(figures.p99_ns),
            figures.during_faults.text(),
            figures.without_faults.text(),
            time(figures.longest_without_ok_ns),
            figures.recovery_text(),
        ]);
    }
    let mut text = super::cap::text(runs);
    if !text.is_empty() {
        text.push('\n');
    }
    text += &table(&rows);
    text.push('\n');
    for (run, figures) in runs.iter().zip(&figures) {
        text += &format!("{}: {}; anomalies: {}\n", short(&run.name), short(&run.what), figures.anomalies_text());
    }
    text
}

/// Names and descriptions may come from an untrusted plan.
pub(super) fn short(text: &str) -> String {
    printable(&clip(text, 200))
}

/// The first two columns are left-aligned, the numbers are right-aligned.
pub(super) fn table<const N: usize>(rows: &[[String; N]]) -> String {
    const TEXT_COLUMNS: usize = 2;
    let width = |column: usize| rows.iter().map(|row| row[column].chars().count()).max().unwrap_or(0);
    let mut text = String::new();
    for row in rows {
        let cells: Vec<String> = row
            .iter()
            .enumerate()
            .map(|(column, cell)| {
                let width = width(column);
                if column < TEXT_COLUMNS { format!("{cell:<width$}") } else { format!("{cell:>width$}") }
            })
            .collect();
        text.push_str(cells.join("  ").trim_end());
        text.push('\n');
    }
    text
}
