//! What an installation reports while it runs.

/// What an installation is doing.
#[derive(Clone, Copy, Debug)]
pub enum Progress<'a> {
    /// It starts to get the packages of one package manager.
    Step {
        /// The number of finished steps.
        done: usize,
        /// The number of all steps.
        total: usize,
        /// The packages, without their dependencies.
        packages: &'a [String],
    },
    /// The package manager printed this line.
    Output(&'a str),
    /// It waits for another installation.
    Waiting,
}
