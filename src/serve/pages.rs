//! Reports about several runs: searches with their results, and comparisons.

use std::path::Path;
use std::sync::Arc;

use jiff::Timestamp;
use maud::{Markup, html};
use rashomon_campaign::{Stopped, Summary};
use rashomon_report::verdict_class;
use rashomon_search::FindingId;
use rashomon_store::results::no_links;
use rashomon_verdict::describe::clip;

use super::findings::ListedFinding;
use super::links::link;

/// Older reports are shown after a click.
const SHOWN: usize = 5;

/// A report about several runs.
#[derive(Debug)]
pub(super) struct ListedPage {
    /// The path relative to the results, with slashes.
    pub(super) path: String,
    /// `None` for a comparison.
    pub(super) search: Option<ListedSearch>,
    /// Why the findings of a search are missing.
    error: Option<String>,
}

/// What the list shows of a search or a campaign. Its summary may have megabytes.
#[derive(Debug)]
pub(super) struct ListedSearch {
    pub(super) name: String,
    /// UTC, RFC 3339.
    pub(super) started_at: String,
    /// Relative to the results, with slashes.
    pub(super) folder: String,
    pub(super) findings: Vec<ListedFinding>,
    /// The findings of earlier versions that it has not found, each with the number of runs that could have shown it.
    pub(super) gone: Vec<(FindingId, u64)>,
    title: String,
    class: &'static str,
    outcome: &'static str,
    totals: String,
    is_interrupted: bool,
}

impl ListedPage {
    pub(super) fn read(results: &Path, path: String) -> Self {
        let summary = no_links::read(&results.join(&path).with_file_name("summary.json")).ok();
        let (search, error) = match summary.map(|json| Summary::read(&json)) {
            Some(Ok(summary)) => (Some(ListedSearch::of(&summary, folder_of(&path))), None),
            Some(Err(error)) => (None, Some(format!("summary.json can't be read: {error}"))),
            None => (None, None),
        };
        Self { path, search, error }
    }

    /// Whether it is the report of a campaign that can't be continued.
    pub(super) fn is_final(&self) -> bool {
        self.search.as_ref().is_some_and(|search| !search.is_interrupted)
    }

    fn markup(&self) -> Markup {
        let address = link("results", &self.path);
        html! {
            li {
                @if let Some(ListedSearch { title, class, outcome, totals, .. }) = &self.search {
                    strong class=(class) { (outcome) } " " a href=(address) { (clip(title, 100)) } " " span.note { (totals) }
                } @else {
                    a href=(address) { (folder_of(&self.path)) }
                    @if let Some(error) = &self.error { " " span.note { (clip(error, 300)) } }
                }
            }
        }
    }
}

fn folder_of(path: &str) -> &str {
    path.rsplit_once('/').map_or(path, |(folder, _)| folder)
}

impl ListedSearch {
    fn of(summary: &Summary, folder: &str) -> Self {
        let started_at = summary.started_at.parse::<Timestamp>();
        let started_at =
            started_at.map_or(String::new(), |started_at| started_at.strftime(", %Y-%m-%d %H:%M UTC").to_string());
        let shard = summary.shard.map_or(String::new(), |shard| format!(", {shard}"));
        let only = summary.combinations.first().filter(|_| summary.is_single_system);
        let title = only.map_or_else(|| summary.name.clone(), |only| only.combination.title());
        let gone = summary.past_findings.iter().filter(|past| !past.is_in_this_version);
        Self {
            name: summary.name.clone(),
            started_at: summary.started_at.clone(),
            folder: folder.into(),
            findings: ListedFinding::all(summary),
            gone: gone.map(|past| (past.id.clone(), past.runs)).collect(),
            title: format!("{title}{shard}{started_at}"),
            class: verdict_class(summary.outcome.verdict()),
            outcome: summary.outcome.title(),
            totals: only.map_or_else(|| summary.totals(), |only| only.runs.to_string()),
            is_interrupted: summary.stopped.is_some_and(Stopped::is_resumable),
        }
    }
}

/// Links to the reports, the newest first.
pub(super) fn pages(pages: &[Arc<ListedPage>]) -> Markup {
    let (new, old) = pages.split_at(pages.len().min(SHOWN));
    let list = |pages: &[Arc<ListedPage>]| html! { ul { @for page in pages { (page.markup()) } } };
    html! {
        @if !new.is_empty() {
            section.pages aria-labelledby="pages-title" {
                h2 id="pages-title" { "Searches and comparisons" }
                (list(new))
                @if !old.is_empty() { details { summary { "Older (" (old.len()) ")" } (list(old)) } }
            }
        }
    }
}
