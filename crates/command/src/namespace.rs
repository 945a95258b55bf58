//! Lets clients start programs in a namespace without depending on the sandbox that created it.

use std::fmt::Debug;
use std::process::Command;

/// A Linux namespace in which commands can run.
pub trait Namespace: Debug + Send + Sync {
    /// Makes the command enter the namespace when it is spawned. The namespace must still exist then.
    fn apply_to(&self, command: &mut Command);
}
