//! The start page: findings, searches and runs.

use std::sync::Arc;

use hyper::header::REFRESH;
use maud::{Markup, html};
use rashomon_report::verdict_class;
use rashomon_store::results::FoundRun;
use rashomon_verdict::Verdict;
use rashomon_verdict::describe::{clip, counted};

use super::findings::findings;
use super::index::{ListedRun, Listing, RunIndex};
use super::links::{link, link_to_run};
use super::page::page;
use super::pages::pages;
use super::query::{COLUMNS, Column, Query, verdict};
use super::response::{Response, with};

const RUNS_PER_PAGE: usize = 100;
/// The settings in a row, unless more were changed.
const SHOWN_SETTINGS: usize = 3;
/// A word with more characters may not fit into its column.
const LONG_WORD: usize = 20;
/// With any query, the list also has the runs of searches.
const ALL_RUNS: &str = "/?runs=all";
/// Seconds after which the browser loads an incomplete list again.
const RELOAD_S: &str = "1";

pub(super) async fn show(index: &Arc<RunIndex>, query: &Query) -> Response {
    let listing = index.listing().await;
    let body = html! { header { h1 { "Results" } } main { (list(&listing, query)) } };
    let response = page("Results", include_str!("list.js"), &body);
    if listing.is_complete { response } else { with(response, REFRESH, RELOAD_S) }
}

fn list(listing: &Listing, query: &Query) -> Markup {
    let runs = query.select(&listing.runs);
    let last_page = runs.len().saturating_sub(1) / RUNS_PER_PAGE + 1;
    let page = query.get("page").parse::<usize>().unwrap_or(1).clamp(1, last_page);
    let shown = runs.iter().skip((page - 1) * RUNS_PER_PAGE).take(RUNS_PER_PAGE);
    html! {
        @if !listing.is_complete { p.note role="status" { "Reading the results. This list is not complete yet." } }
        @if query.is_empty() { (findings(&listing.pages)) (pages(&listing.pages)) } @else { p { a href="/" { "Findings and searches" } } }
        h2 { "Runs" }
        (filters(listing, query))
        @if query.is_empty() && runs.len() < listing.runs.len() {
            p.note { "The runs of searches are left out. " a href=(ALL_RUNS) { "Show all " (counted(listing.runs.len(), "run")) } }
        }
        @if runs.is_empty() {
            p {
                @if !query.is_empty() { "No run matches the filter. " a href=(ALL_RUNS) { "Show all runs" } }
                @else if listing.is_complete && listing.runs.is_empty() { "There are no runs yet. " code { "rashomon test" } " creates one." }
            }
        } @else {
            div.toolbar {
                span { (counted(runs.len(), "run")) }
                form id="compare" action="/compare" { button { "Compare selected runs" } }
            }
            div.scroll tabindex="0" role="group" aria-label="Table of runs" {
                table.runs {
                    thead {
                        tr {
                            th { span.hidden { "Select" } }
                            (heading(query, "", "Started (UTC)"))
                            @for column in &COLUMNS { (heading(query, column.name, column.title)) }
                            th { "Result" }
                            th { span.hidden { "Download" } }
                        }
                    }
                    tbody { @for run in shown { (row(run)) } }
                }
            }
            @if last_page > 1 {
                nav aria-label="Pages" {
                    @if page > 1 { a rel="prev" href={ "/" (query.with("page", &(page - 1).to_string())) } { "Previous" } }
                    span { "Page " (page) " of " (last_page) }
                    @if page < last_page { a rel="next" href={ "/" (query.with("page", &(page + 1).to_string())) } { "Next" } }
                }
            }
        }
    }
}

fn filters(listing: &Listing, query: &Query) -> Markup {
    html! {
        form.filters role="search" {
            label.search { "Search" input type="search" name="q" value=(query.get("q")) placeholder="result, date, version, setting, fault, ..."; }
            @for column in COLUMNS.iter().filter(|column| column.has_filter) { (choice(column, listing, query)) }
            @if !query.get("sort").is_empty() { input type="hidden" name="sort" value=(query.get("sort")); }
            button { "Filter" }
        }
    }
}

fn choice(column: &Column, listing: &Listing, query: &Query) -> Markup {
    let selected = query.get(column.name);
    html! {
        label {
            (column.title)
            select name=(column.name) {
                option value="" { "all" }
                @for value in column.distinct_values(&listing.runs) {
                    option value=(value) selected[value == selected] { (clip(value, 60)) }
                }
            }
        }
    }
}

/// The heading of a column. Its link sorts by the column, or reverses the order. Without a name, it stands for the time,
/// which begins with the newest.
fn heading(query: &Query, name: &str, title: &str) -> Markup {
    let reversed = format!("-{name}");
    let is_sorted = query.get("sort") == name;
    let is_reversed = query.get("sort") == reversed;
    let is_descending = is_reversed != name.is_empty();
    let order = (is_sorted || is_reversed).then_some(if is_descending { "descending" } else { "ascending" });
    let next = if is_sorted { &reversed } else { name };
    html! { th aria-sort=[order] { a href={ "/" (query.with("sort", next)) } { (title) } } }
}

fn row(listed: &ListedRun) -> Markup {
    let run = &listed.run;
    let class = verdict_class(run.verdict().map_or(Verdict::Unknown, |found| found.verdict));
    let [day, time] = ["%Y-%m-%d", "%H:%M:%S"].map(|format| run.started_at.strftime(format).to_string());
    let is_finished = run.verdict().is_some();
    html! {
        tr {
            td.select { @if is_finished { input type="checkbox" form="compare" name="run" value=(listed.path) aria-label={ "Select " (listed.path) }; } }
            td.began { a href=(link_to_run(listed)) title=(listed.path) { span { (day) } " " span { (time) } } }
            td.system { (word(&run.system)) }
            td { @if let Some(version) = run.version() { (word(version)) } }
            td.settings { (settings(run)) }
            td { (word(&run.workload)) }
            td.faults { @for fault in &run.faults { (word(fault)) " " } @if run.faults.is_empty() { span.default.word { "no faults" } } }
            td { strong class=(class) { (verdict(run)) } }
            td.result {
                @if let Some(found) = run.verdict() {
                    (clip(&found.summary, 300))
                    @if !found.checked.is_empty() { div.note { "checked: " (clip(&found.checked.join(", "), 200)) } }
                } @else {
                    "in progress"
                }
            }
            td { a href=(link("archive", &listed.path)) download aria-label={ "Download " (listed.path) } { "Download" } }
        }
    }
}

/// The planted bug and the changed settings. Defaults follow while there is room.
fn settings(run: &FoundRun) -> Markup {
    let changed = run.settings.iter().filter(|setting| !setting.is_default).count();
    let (shown, hidden) = run.settings.split_at(changed.max(SHOWN_SETTINGS).min(run.settings.len()));
    let hidden: Vec<&str> = hidden.iter().map(|setting| setting.text.as_str()).collect();
    html! {
        @if let Some(bug) = &run.bug { (word(&format!("bug {bug}"))) " " }
        @for setting in shown {
            @if setting.is_default { span.default { (word(&setting.text)) } } @else { (word(&setting.text)) } " "
        }
        @if !hidden.is_empty() { span.default.word title=(clip(&hidden.join(", "), 500)) { "+" (hidden.len()) " more" } }
    }
}

/// A name that is never broken across lines. The style sheet cuts off a long one, so it also gets a tooltip.
fn word(text: &str) -> Markup {
    let text = clip(text, 200);
    html! { span.word title=[(text.len() > LONG_WORD).then_some(&text)] { (text) } }
}
