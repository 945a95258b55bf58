//! Finds a finding in a results folder by its id, and reads the run that explains it.

use std::cmp::Reverse;
use std::fs;
use std::path::{Path, PathBuf};

use anyhow::{Context, Result};
use rashomon_history::{history_file, read_history};
use rashomon_report::Explanation;
use rashomon_search::FindingId;
use rashomon_store::results::{no_links, read_verdict, write_json};
use rashomon_verdict::{Failure, Signature};

use crate::running::folder::{SUMMARY, all_campaigns_folder};
use crate::{CampaignFinding, ShrunkRun, Summary};

/// A run is in `runs/COMBINATION/SEED`, below the folder of its search.
const RUN_DEPTH: usize = 3;

/// A finding of an earlier search.
pub struct SavedFinding {
    /// If the id is that of a symptom, it only has that symptom.
    pub finding: CampaignFinding,
    /// The folder of the search. The paths of its runs are relative to it.
    pub folder: PathBuf,
}

impl SavedFinding {
    /// Looks at the searches in `results`, the newest first.
    #[must_use]
    pub fn find(results: &Path, id: &FindingId) -> Option<Self> {
        let names = subfolders(&all_campaigns_folder(results));
        let mut folders = Vec::from_iter(names.iter().flat_map(|name| subfolders(name)));
        // Their names begin with the time.
        folders.sort_by_cached_key(|folder| Reverse(folder.file_name().map(ToOwned::to_owned)));
        folders.into_iter().find_map(|folder| {
            let finding = read_summary(&folder).ok()?.findings.into_iter().find(|finding| finding.has_id(id))?;
            Some(Self { finding: finding.select(id), folder })
        })
    }

    /// If the search of this run has set its main failure aside: the first of its failures that is not known.
    #[must_use]
    pub fn new_failure_behind_known(run: &Path) -> Option<Signature> {
        let run = run.canonicalize().ok()?;
        let summary = run.ancestors().nth(RUN_DEPTH).and_then(|search| read_summary(search).ok())?;
        let is_new = |identity: &&Signature| {
            summary.findings.iter().any(|finding| finding.fails() && finding.signatures().any(|own| own == *identity))
        };
        let failures = read_verdict(&run).ok()?.failures;
        let first_new = failures.iter().map(Failure::identity).find(is_new)?;
        (first_new != failures[0].identity()).then(|| first_new.clone())
    }

    /// Replaces its shrunk run and its explanation, also in `summary.json`. A symptom has no entry there.
    ///
    /// # Errors
    /// The summary can't be read or written.
    pub fn save_shrunk_run(&mut self, shrunk: ShrunkRun) -> Result<()> {
        self.finding.shrunk = Some(shrunk);
        self.finding.explanation = None;
        self.finding.explanation = Some(self.finding.explain(&self.folder));
        let mut summary = read_summary(&self.folder)?;
        let Some(saved) = summary.findings.iter_mut().find(|saved| saved.id == self.finding.id) else { return Ok(()) };
        saved.clone_from(&self.finding);
        write_json(&self.folder.canonicalize()?.join(SUMMARY), &summary)
    }
}

fn read_summary(folder: &Path) -> Result<Summary> {
    let read = || -> Result<Summary> { Ok(Summary::read(&no_links::read(&folder.canonicalize()?.join(SUMMARY))?)?) };
    read().with_context(|| format!("reading the summary in {}", folder.display()))
}

fn subfolders(folder: &Path) -> Vec<PathBuf> {
    let entries = fs::read_dir(folder).into_iter().flatten().flatten();
    entries.filter(|entry| entry.file_type().is_ok_and(|kind| kind.is_dir())).map(|entry| entry.path()).collect()
}

impl CampaignFinding {
    /// The folder of its shrunk run, or else of its smallest one, relative to the folder of the search. `None` if no files were kept.
    #[must_use]
    pub fn best_run(&self) -> Option<&Path> {
        self.shrunk.as_ref().map(|shrunk| shrunk.folder.as_path()).or(self.smallest.folder.as_deref())
    }

    /// The saved explanation, or else that of its [best run](Self::best_run). `folder` is that of the search.
    #[must_use]
    pub fn explain(&self, folder: &Path) -> Explanation {
        let from_files = || {
            let run = folder.join(self.best_run()?);
            // A server may crash before the first operation.
            let history = history_file(&run).and_then(|file| read_history(&file)).unwrap_or_default();
            Explanation::of(&read_verdict(&run).ok()?, &history, self.identity())
        };
        let without_files = || Explanation { headline: self.description.clone(), ..Explanation::default() };
        self.explanation.clone().or_else(from_files).unwrap_or_else(without_files)
    }

    /// Makes the symptom with this id a finding of its own.
    fn select(mut self, id: &FindingId) -> Self {
        let Some(symptom) = self.symptoms.extract_if(.., |symptom| symptom.id == *id).next() else { return self };
        Self { id: symptom.id, finding: symptom.finding, symptoms: Vec::new(), shrunk: None, explanation: None, ..self }
    }
}
