//! Reads a campaign file.

mod block;
mod known;
mod problem;
mod value;

use std::collections::BTreeMap;
use std::path::{Path, PathBuf};
use std::time::Duration;

use rashomon_plan::parse_duration;
use rashomon_run::args::RunArgs;
use rashomon_search::KnownFindings;
use toml::de::{DeTable, DeValue};

use crate::Combination;
use block::Entries;
pub use known::parse_known;
use problem::position;
pub use problem::{FileError, Problem};
use value::{Value, check_size, text, unknown_key};

/// The maximum number of combinations. More are most likely a mistake in the matrix.
const MAX_COMBINATIONS: usize = 10_000;
const DEFAULT_RUN_TIMEOUT: Duration = Duration::from_secs(600);
const KEYS: [&str; 5] = ["time-budget", "run-timeout", "defaults", "runs", "known"];

/// What a campaign file contains.
#[derive(Clone, PartialEq, Debug)]
pub struct CampaignFile {
    /// No run starts after this time.
    pub time_budget: Option<Duration>,
    /// How long one run may take, including its start and its checks.
    pub run_timeout: Duration,
    /// The findings that don't fail the campaign.
    pub known: KnownFindings,
    /// The combinations, in the order of the file. Their options are known, but their values are not checked yet.
    pub combinations: Vec<Combination>,
}

/// What is needed to read a block.
struct Reader {
    /// The options of `rashomon test`.
    options: Vec<&'static str>,
    default_seed: u64,
    /// It contains the campaign file.
    folder: PathBuf,
}

impl CampaignFile {
    /// Reads the text of the file with this path. Blocks without a seed use `default_seed`.
    ///
    /// # Errors
    /// The mistakes, with line and column.
    pub fn parse(text: &str, path: &str, default_seed: u64) -> Result<Self, FileError> {
        let mut problems = Vec::new();
        let folder = Path::new(path).with_file_name("");
        let file = read(text, &Reader { options: RunArgs::names(), default_seed, folder }, &mut problems);
        if problems.is_empty() { Ok(file) } else { Err(FileError::new(path, text, problems)) }
    }
}

fn read(source: &str, reader: &Reader, problems: &mut Vec<Problem>) -> CampaignFile {
    let mut file = CampaignFile {
        time_budget: None,
        run_timeout: DEFAULT_RUN_TIMEOUT,
        known: KnownFindings::default(),
        combinations: Vec::new(),
    };
    let table = match DeTable::parse(source) {
        Ok(table) => table,
        Err(error) => {
            problems.push(Problem::new(error.span().map_or(0, |span| span.start), error.message()));
            return file;
        }
    };
    let mut defaults = BTreeMap::new();
    let mut runs = Vec::new();
    for (key, value) in table.get_ref() {
        let read = match &**key.get_ref() {
            "time-budget" => duration("time-budget", value).map(|budget| file.time_budget = Some(budget)),
            "run-timeout" => duration("run-timeout", value).map(|timeout| file.run_timeout = timeout),
            "defaults" => entries(value).map(|read| defaults = read),
            "runs" => blocks("runs", value).map(|read| runs = read),
            "known" => known::read_blocks(value).map(|read| file.known = read),
            _ => Err(unknown_key(key, &KEYS)),
        };
        problems.extend(read.err());
    }
    if runs.is_empty() && problems.is_empty() {
        problems.push(Problem::new(0, "there is nothing to run: add a [[runs]] block with a system"));
    }
    for (at, block) in runs {
        let entries = reader.with_defaults(block, &defaults, at);
        match entries.and_then(|entries| reader.combinations(&entries, at)) {
            Ok(combinations) => file.combinations.extend(combinations),
            Err(problem) => problems.push(problem),
        }
        if let Err(problem) = check_size(file.combinations.len(), at) {
            problems.push(problem);
            return file;
        }
    }
    problems.extend(repeated(&file.combinations, source));
    file
}

fn duration(name: &str, value: &Value<'_>) -> Result<Duration, Problem> {
    let problem = |text: String| Problem::new(value.span().start, text);
    match parse_duration(&text(name, value)?) {
        Ok(duration) if duration.is_zero() => Err(problem(format!("{name} must be above 0"))),
        duration => duration.map_err(problem),
    }
}

fn entries<'a, 'i>(value: &'a Value<'i>) -> Result<Entries<'a, 'i>, Problem> {
    match value.get_ref() {
        DeValue::Table(table) => Ok(table.iter().map(|(key, value)| (&**key.get_ref(), (key, value))).collect()),
        _ => Err(Problem::new(value.span().start, "this must be a table")),
    }
}

fn blocks<'a, 'i>(name: &str, value: &'a Value<'i>) -> Result<Vec<(usize, Entries<'a, 'i>)>, Problem> {
    let DeValue::Array(blocks) = value.get_ref() else {
        return Err(Problem::new(value.span().start, format!("write [[{name}]] with two brackets on each side")));
    };
    blocks.iter().map(|block| Ok((block.span().start, entries(block)?))).collect()
}

/// Combinations that occur more than once.
fn repeated(combinations: &[Combination], source: &str) -> Vec<Problem> {
    let mut first: BTreeMap<&str, &Combination> = BTreeMap::new();
    let repeats = combinations.iter().filter_map(|combination| {
        let Some(earlier) = first.get(combination.name.as_str()) else {
            first.insert(&combination.name, combination);
            return None;
        };
        let (name, (line, _)) = (&combination.name, position(source, earlier.at));
        let [here, there] = [combination, earlier].map(|combination| combination.expect.name());
        let problem = if here == there {
            format!("{name:?} is already in the block of line {line}: leave it out here, or use count for more runs")
        } else {
            format!("{name:?} is expected to be {here} here, but {there} in the block of line {line}")
        };
        Some(Problem::new(combination.at, problem))
    });
    repeats.collect()
}
