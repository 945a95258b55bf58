//! What the cluster of a plan is like, in whichever world it runs, and whether its system is one of ours or a real one.

mod clients;
mod nodes;
mod questions;
mod start;
