//! Saves a checked run: its verdict, its report and its events.

pub(crate) mod event_list;
pub(crate) mod files;
