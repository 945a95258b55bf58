//! The events of a run in the formats of other tools.

mod capture;
mod perfetto;

pub use capture::capture;
pub use perfetto::perfetto;
