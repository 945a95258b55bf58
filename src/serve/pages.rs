//! Reports about several runs: campaigns with their results, and comparisons.

use std::path::Path;
use std::sync::Arc;

use jiff::Timestamp;
use maud::{Markup, html};
use rashomon_campaign::{Stopped, Summary};
use rashomon_report::describe::clip;
use rashomon_report::verdict_class;

use super::links::link;
use rashomon_run::results::no_links;

/// Older reports are shown after a click.
const SHOWN: usize = 5;

/// A report about several runs.
#[derive(Debug)]
pub(super) struct ListedPage {
    /// The path relative to the results, with slashes.
    pub(super) path: String,
    campaign: Option<Campaign>,
}

/// What the list shows of a campaign. Its summary may have megabytes.
#[derive(Debug)]
struct Campaign {
    title: String,
    class: &'static str,
    outcome: &'static str,
    totals: String,
    is_interrupted: bool,
}

impl ListedPage {
    pub(super) fn read(results: &Path, path: String) -> Self {
        let summary = no_links::read(&results.join(&path).with_file_name("summary.json")).ok();
        let summary: Option<Summary> = summary.and_then(|text| serde_json::from_slice(&text).ok());
        Self { path, campaign: summary.as_ref().map(Campaign::of) }
    }

    /// Whether it is the report of a campaign that can't be continued.
    pub(super) fn is_final(&self) -> bool {
        self.campaign.as_ref().is_some_and(|campaign| !campaign.is_interrupted)
    }

    fn markup(&self) -> Markup {
        let address = link("results", &self.path);
        html! {
            li {
                @if let Some(Campaign { title, class, outcome, totals, .. }) = &self.campaign {
                    strong class=(class) { (outcome) } " " a href=(address) { (clip(title, 100)) } " " span.note { (totals) }
                } @else {
                    a href=(address) { (self.path.rsplit_once('/').map_or(self.path.as_str(), |(folder, _)| folder)) }
                }
            }
        }
    }
}

impl Campaign {
    fn of(summary: &Summary) -> Self {
        let started_at = summary.started_at.parse::<Timestamp>();
        let started_at =
            started_at.map_or(String::new(), |started_at| started_at.strftime(", %Y-%m-%d %H:%M UTC").to_string());
        let shard = summary.shard.map_or(String::new(), |shard| format!(", {shard}"));
        Self {
            title: format!("{}{shard}{started_at}", summary.name),
            class: verdict_class(summary.outcome.verdict()),
            outcome: summary.outcome.title(),
            totals: summary.totals(),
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
                h2 id="pages-title" { "Campaigns and comparisons" }
                (list(new))
                @if !old.is_empty() { details { summary { "Older (" (old.len()) ")" } (list(old)) } }
            }
        }
    }
}
