//! What the data folders contain when the clients of a run in virtual time start.

use std::fmt;
use std::str::FromStr;
use std::time::Duration;

use rashomon_workloads::{DELETE, REGISTER, WorkloadRef};
use serde::{Deserialize, Serialize};

use crate::{Plan, PlanError, Settings, Setup, TestOptions};

/// All runs that start from the same data have it from one run with this seed.
const BUILD_SEED: u64 = 0;

/// The data with which the nodes start: `empty`, `cached`, `aged` or `aged:5000`.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Default, Serialize, Deserialize)]
#[serde(try_from = "String", into = "String")]
pub enum InitialData {
    /// None. The nodes go through their first start.
    #[default]
    Empty,
    /// What a cluster has left that was stopped right after its first start.
    Cached,
    /// What a cluster has left after many writes, overwrites and deletes. The run checks it in the end.
    Aged {
        /// A slow system gets fewer.
        max_writes: u32,
    },
}

/// Which runs can start from a copy of the data folders of another run.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum DataReuse {
    /// None, for example because containers have files elsewhere.
    Never,
    /// Those with the same settings, if the nodes have written no files outside of their data folders.
    IfSelfContained,
    /// All that only differ in their workload and in safe settings. The system promises that.
    Promised,
}

impl InitialData {
    /// Aged data with the default number of writes.
    pub const AGED: Self = Self::Aged { max_writes: 30_000 };
    /// The workloads whose calls can age data, the better one first.
    pub const AGING_WORKLOADS: [WorkloadRef; 2] = [DELETE, REGISTER];
    /// The data is built this long before the clock of the run starts, so that none of its timestamps is in the future.
    pub const AGE: Duration = Duration::from_secs(30 * 60);

    /// Whether the nodes go through their first start.
    #[must_use]
    pub fn is_empty(&self) -> bool {
        *self == Self::Empty
    }

    /// `None` unless the data is aged.
    #[must_use]
    pub fn max_writes(self) -> Option<u32> {
        if let Self::Aged { max_writes } = self { Some(max_writes) } else { None }
    }
}

impl Plan {
    /// See [`Setup::data_reuse`].
    #[must_use]
    pub fn data_reuse(&self) -> DataReuse {
        self.system.abilities().setup.map_or(DataReuse::Never, Setup::data_reuse)
    }

    /// Why this run can't have its [`initial_data`](Self::initial_data); `None` if it can.
    #[must_use]
    pub fn obstacle_to_initial_data(&self) -> Option<&'static str> {
        let reuse = self.data_reuse();
        match self.initial_data {
            InitialData::Empty => None,
            _ if reuse == DataReuse::Never => Some("it needs a description without container images"),
            _ if self.starts_nodes_in_round() => Some("a round interrupts the first start"),
            _ if self.workload.has_leases() => Some("it does not work with locks"),
            InitialData::Cached if reuse == DataReuse::Promised => None,
            InitialData::Cached => Some("the description needs `cache_first_start = true`"),
            InitialData::Aged { .. } if !InitialData::AGING_WORKLOADS.contains(&self.workload) => {
                Some("it needs the workload register or delete")
            }
            InitialData::Aged { .. } if self.has_invariants() || self.compares_copies() => {
                Some("invariants and `copies` would see keys that are not in the history")
            }
            InitialData::Aged { .. } => None,
        }
    }

    fn compares_copies(&self) -> bool {
        self.system.abilities().final_reads.copy_read(self).is_some()
    }

    /// The run without faults that builds the initial data. It is the same for all plans that can share this data.
    ///
    /// # Errors
    /// The settings of this plan don't fit that run.
    pub fn builder_of_initial_data(&self) -> Result<Self, PlanError> {
        let is_aged = self.initial_data.max_writes().is_some();
        let options = TestOptions {
            environment: self.environment,
            settings: if is_aged { self.settings.clone() } else { self.settings_without_safe_changes() },
            programs: self.programs.clone(),
            workload: is_aged.then_some(self.workload),
            nemesis: Some(Vec::new()),
            nodes: Some(self.nodes),
            clock_start: self.clock_start,
            run_budget: self.run_budget,
            initial_data: Some(self.initial_data),
            ..TestOptions::new(self.system.clone())
        };
        options.plan(BUILD_SEED)
    }

    fn settings_without_safe_changes(&self) -> Settings {
        let mut settings = self.settings.clone();
        for setting in self.system.settings() {
            if setting.safe.iter().any(|safe| settings.get(&setting.name) == Some(safe)) {
                settings.set(&setting.name, &setting.default);
            }
        }
        settings
    }
}

impl FromStr for InitialData {
    type Err = String;

    fn from_str(text: &str) -> Result<Self, String> {
        let max_writes = text.strip_prefix("aged:").and_then(|number| number.parse().ok());
        match (text, max_writes) {
            ("empty", _) => Ok(Self::Empty),
            ("cached", _) => Ok(Self::Cached),
            ("aged", _) => Ok(Self::AGED),
            (_, Some(max_writes @ 1..)) => Ok(Self::Aged { max_writes }),
            _ => Err("expected empty, cached, aged, or aged with a number of writes, such as aged:5000".into()),
        }
    }
}

impl fmt::Display for InitialData {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Empty => f.write_str("empty"),
            Self::Cached => f.write_str("cached"),
            Self::Aged { max_writes } => write!(f, "aged:{max_writes}"),
        }
    }
}

impl TryFrom<String> for InitialData {
    type Error = String;

    fn try_from(text: String) -> Result<Self, String> {
        text.parse()
    }
}

impl From<InitialData> for String {
    fn from(data: InitialData) -> Self {
        data.to_string()
    }
}
