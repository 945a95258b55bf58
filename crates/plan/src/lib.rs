//! The description of a run as plain data ([`Plan`]), and the interface of a system under test ([`System`],
//! [`Client`]).
//!
//! A plan contains everything that is needed to repeat a run. It does not depend on any system: each one implements
//! [`System`], in a folder of its own, and names the further traits that it implements in [`Abilities`].
//!
//! ```
//! use rashomon_plan::{Setting, Settings};
//!
//! // A system declares its settings. A plan contains a value for each one.
//! let declared = [Setting::choice("fsync", &["always", "never"], "when the log is synced")];
//! let settings = Settings::default().complete("my-store", &declared)?;
//! assert_eq!(settings.get("fsync"), Some("always"));
//! # Ok::<(), rashomon_plan::SettingError>(())
//! ```

mod abilities;
mod access;
mod client;
mod clock_start;
mod cluster;
mod earlier_data;
mod excluded_faults;
mod fault_settings;
mod fault_steps;
mod final_state;
mod finished_run;
mod host_driver;
mod hosts;
mod http_request;
mod initial_data;
mod liveness;
mod load;
mod locks;
mod long_run;
mod options;
mod plan;
mod rate;
mod regression_test;
mod rounds;
mod rules;
mod run_budget;
mod script;
mod settings;
mod simulation;
mod simulation_settings;
mod system;
mod test_commands;
mod text;
mod tls;

pub use abilities::{
    Abilities, Administration, Configuration, Definition, DynamicMembership, FinalReads, Guarantees, Health,
    HostVolume, Inspector, Installation, PlantedBugs, Setup, StoppedNode, StoredData, UnfinishedWork,
};
pub use access::{Access, AccessError, Login, http_client};
pub use client::{
    Client, ClientConfig, Future, HealthProbe, Membership, NeverPaused, NodeRole, NodeStatus, PauseGate, SharedState,
};
pub use clock_start::ClockStart;
pub use cluster::{Cluster, Host, Layout, SetupCommand, Sizes, StartAction, StartTask};
pub use earlier_data::EarlierData;
pub use excluded_faults::{ExcludedFaults, ExclusionReason, list_faults};
pub use fault_settings::{FaultSettings, FaultTarget, FaultTrigger};
pub use fault_steps::{FaultRequest, FaultStep, FaultSteps};
pub use final_state::{Divergence, FinalState};
pub use finished_run::{DamagedNode, FinishedRun, MissedFiles, Observations, ProgramResults};
pub use host_driver::{Driver, DriverKind, InvalidName, SshServer, TargetName};
pub use hosts::{HostCommands, Hosts};
pub use http_request::PreparedRequest;
pub use initial_data::{DataReuse, InitialData};
pub use liveness::{
    HungShutdown, NotRecovered, Stall, StallExcuse, StalledRequests, Symptom, UnrepeatedRequest, WaitEnd,
};
pub use load::{AFTER_LAST_FAULT_MS, Burst, VALUE_BYTES, max_value_bytes, values_per_read};
pub use locks::LockSettings;
pub use long_run::LongRun;
pub use options::{FaultInFile, PlanError, TestOptions};
pub use plan::{PLAN_VERSION, Plan, SavedPlan};
pub use rashomon_check_result::{Check, CheckResult, Streamed, Violation};
pub use rashomon_command::quote;
pub use rashomon_core::Environment;
pub use rate::Rate;
pub use regression_test::{RegressionTest, VariationKind};
pub use rounds::{PlayedRound, STATELESS_WORKLOADS, StalledMajority, StepIndex};
pub use rules::{Invariant, InvariantProbe, KeyUse, Rules};
pub use run_budget::RunBudget;
pub use script::{FinalRead, Script, ScriptedClient, ScriptedOperation};
pub use settings::{Setting, SettingError, SettingKind, Settings};
pub use simulation::{RandomContext, SimulationLimits, Simulator};
pub use simulation_settings::{ConsensusSettings, DiskOptions, NetworkOptions, Simulation, Traffic, Trigger, Tunable};
pub use system::{ClientSource, System, SystemError, SystemInfo, SystemRef};
pub use test_commands::{TEST_COMMANDS, TestCommand, TestCommands, TestPhase};
pub use text::{is_version, parse_duration, similar, split_version, version_in};
pub use tls::{TlsFiles, connection_problem};
