//! Saves a checked run: its verdict, its report and its events.

mod event_list;
pub(crate) mod files;
