//! The clients of a run with real servers: they send the operations of a workload, and record them in the history.
//!
//! A [`RunClient`] wraps a client of the system under test. A [`WorkloadRun`] lets all of them send requests until the time is up or a
//! [`Stop`] is requested.

mod acknowledged;
mod burst;
mod client;
mod dispatcher;
mod final_results;
mod last_values;
mod old_reads;
mod ordered_call;
mod pacer;
mod padded_values;
mod rejections;
mod renamed_keys;
mod retries;
mod stop;
mod throttle;
mod traffic;
mod workload_run;
mod written_keys;

pub(crate) use acknowledged::Acknowledged;
pub use client::system_error;
pub(crate) use client::{
    ClientPauses, Nodes, RunClient, config_of_test, health_probe, health_probes, invariants, is_invalid, node_name,
};
pub(crate) use dispatcher::{Completion, Order};
pub(crate) use final_results::hash_of_data;
pub(crate) use rejections::rejection;
pub use renamed_keys::{new_key_suffix, with_new_keys};
pub(crate) use stop::Stop;
pub(crate) use traffic::{Traffic, may_be_local};
pub(crate) use workload_run::{WorkloadRun, next_timeout};
pub(crate) use written_keys::WrittenKey;
