//! Links to removed runs in the reports of campaigns and comparisons.

use std::collections::HashSet;
use std::path::{Path, PathBuf};

use anyhow::Result;
use percent_encoding::percent_decode_str;
use rashomon_report::GENERATOR;

use super::{no_links, write_file};

/// Replaces the links to these runs by their text, followed by "(removed)". The runs must still exist, with canonical paths.
pub(super) fn mark_removed(report: &Path, runs: &HashSet<PathBuf>) -> Result<()> {
    // Foreign files may have the same name.
    let page = no_links::read(report).ok().and_then(|bytes| String::from_utf8(bytes).ok());
    let Some(page) = page.filter(|page| page.contains(GENERATOR)) else { return Ok(()) };
    let is_removed = |link: &str| {
        let target = report.with_file_name(&*percent_decode_str(link).decode_utf8_lossy());
        target.ends_with("report.html")
            && target.parent().and_then(|run| run.canonicalize().ok()).is_some_and(|run| runs.contains(&run))
    };
    let marked = without_links(&page, is_removed);
    if marked == page { Ok(()) } else { write_file(report, &marked) }
}

fn without_links(page: &str, is_removed: impl Fn(&str) -> bool) -> String {
    const LINK: &str = " href=\"";
    let mut parts = page.split(LINK);
    let mut marked = parts.next().unwrap_or_default().to_owned();
    for part in parts {
        match part.split_once("\">") {
            Some((link, rest)) if is_removed(link) => {
                marked.truncate(marked.rfind("<a").unwrap_or(marked.len()));
                marked += "<span class=\"note\">";
                marked += &rest.replacen("</a>", " (removed)</span>", 1);
            }
            _ => marked.extend([LINK, part]),
        }
    }
    marked
}
