//! Finds the shard of this job in the variables of its scheduler or CI server.

use crate::Shard;

/// A service that starts the same job several times, and numbers the copies.
struct Scheduler {
    /// The variable with the number of this job.
    number: &'static str,
    /// The number of the first job.
    first: u64,
    /// The variable with the number of jobs.
    count: &'static str,
}

const SCHEDULERS: [Scheduler; 6] = [
    // GitLab
    Scheduler { number: "CI_NODE_INDEX", first: 1, count: "CI_NODE_TOTAL" },
    // CircleCI
    Scheduler { number: "CIRCLE_NODE_INDEX", first: 0, count: "CIRCLE_NODE_TOTAL" },
    // Buildkite
    Scheduler { number: "BUILDKITE_PARALLEL_JOB", first: 0, count: "BUILDKITE_PARALLEL_JOB_COUNT" },
    // AWS Batch
    Scheduler { number: "AWS_BATCH_JOB_ARRAY_INDEX", first: 0, count: "AWS_BATCH_JOB_ARRAY_SIZE" },
    // Google Cloud Run
    Scheduler { number: "CLOUD_RUN_TASK_INDEX", first: 0, count: "CLOUD_RUN_TASK_COUNT" },
    // Kubernetes. It does not pass on the number of completions, so the manifest has to.
    Scheduler { number: "JOB_COMPLETION_INDEX", first: 0, count: "JOB_COMPLETIONS" },
];

/// Variables with the same value in all jobs of a group, and another one in the next group.
const GROUPS: [&str; 6] = [
    "SLURM_ARRAY_JOB_ID",
    "GITHUB_RUN_ID",
    "CI_PIPELINE_ID",
    "CIRCLE_WORKFLOW_ID",
    "BUILDKITE_BUILD_ID",
    "CLOUD_RUN_EXECUTION",
];

/// The shard of this job can't be determined.
#[derive(Debug, thiserror::Error)]
pub enum SchedulerError {
    /// A variable is missing.
    #[error("{number} is set, but {count} is not")]
    Missing {
        /// The variable with the number of this job.
        number: &'static str,
        /// The missing variable.
        count: &'static str,
    },
    /// The variables contradict each other.
    #[error("{0} is not the number of a shard")]
    Wrong(String),
    /// The tasks of a Slurm array are not numbered evenly.
    #[error("the task ids of this Slurm array have gaps")]
    Gaps,
}

/// The shard of this job, and the variables that say so. `None` if this is a single job.
///
/// # Errors
/// The variables are incomplete or wrong.
pub fn detect_shard(variable: impl Fn(&str) -> Option<String>) -> Result<Option<(Shard, String)>, SchedulerError> {
    if variable("SLURM_ARRAY_TASK_ID").is_some() {
        return in_slurm(variable).map(Some);
    }
    for Scheduler { number, first, count } in SCHEDULERS {
        let Some(own) = variable(number) else { continue };
        let all = variable(count).ok_or(SchedulerError::Missing { number, count })?;
        // GitLab also numbers the jobs of a matrix, which differ in their variables. Only copies have their number in their name.
        let is_copy = |name: String| name.ends_with(&format!(" {own}/{all}"));
        if number == "CI_NODE_INDEX" && !variable("CI_JOB_NAME").is_some_and(is_copy) {
            continue;
        }
        let shard = own.parse().ok().zip(all.parse().ok());
        let shard = shard.and_then(|(own, all): (u64, u64)| Shard::new((own + 1).checked_sub(first)?, all));
        let source = format!("{number}={own}, {count}={all}");
        return match shard {
            Some(shard) => Ok(Some((shard, source))),
            None => Err(SchedulerError::Wrong(source)),
        };
    }
    Ok(None)
}

fn in_slurm(variable: impl Fn(&str) -> Option<String>) -> Result<(Shard, String), SchedulerError> {
    let read = |count: &'static str| {
        let value = variable(count).ok_or(SchedulerError::Missing { number: "SLURM_ARRAY_TASK_ID", count })?;
        value.parse::<u64>().map_err(|_| SchedulerError::Wrong(format!("{count}={value}")))
    };
    let id = read("SLURM_ARRAY_TASK_ID")?;
    let count = read("SLURM_ARRAY_TASK_COUNT")?;
    let first = read("SLURM_ARRAY_TASK_MIN")?;
    let last = read("SLURM_ARRAY_TASK_MAX")?;
    let step = read("SLURM_ARRAY_TASK_STEP")?.max(1);
    let index = id.checked_sub(first).filter(|distance| distance % step == 0).map(|distance| distance / step + 1);
    let is_even = last.checked_sub(first).is_some_and(|distance| distance / step + 1 == count);
    let shard = index.filter(|_| is_even).and_then(|index| Shard::new(index, count)).ok_or(SchedulerError::Gaps)?;
    Ok((shard, format!("SLURM_ARRAY_TASK_ID={id} of {first} to {last}")))
}

/// A seed that is the same in all jobs of a group, and another one in the next group. `None` if the group has no name.
pub fn group_seed(variable: impl Fn(&str) -> Option<String>) -> Option<u64> {
    let group = GROUPS.into_iter().find_map(variable).filter(|group| !group.is_empty())?;
    Some(group.parse().unwrap_or_else(|_| crc32fast::hash(group.as_bytes()).into()))
}
