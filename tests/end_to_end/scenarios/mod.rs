//! Scenarios, and the rounds that react to the cluster.

mod plans;
mod redelivery;
mod relay;
