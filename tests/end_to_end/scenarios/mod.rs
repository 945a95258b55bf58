//! Scenarios, and the rounds that react to the cluster.

mod aimed_crashes;
mod calls;
mod drawn;
mod kept_rounds;
mod majority;
mod pacing;
mod plans;
mod redelivery;
mod relay;
mod sites;
