//! Several runs with the same options, each in a separate process, and so in a separate sandbox.

use std::process::ExitStatus;

use rashomon_run::process::ChildRuns;

/// Whether a run ended without a result because it was interrupted. Such a run counts as missing.
pub(super) fn is_cut_short(runs: &ChildRuns, status: ExitStatus) -> bool {
    runs.is_stopped() && !matches!(status.code(), Some(0 | 1))
}

/// The results of several runs. Each has a number: its seed, or the number of the try.
#[derive(Default)]
pub(super) struct Tally {
    valid: u64,
    unknown: u64,
    invalid: Vec<u64>,
    /// Runs without a verdict, with their exit status.
    failed: Vec<(u64, ExitStatus)>,
}

impl Tally {
    pub(super) fn add(&mut self, number: u64, status: ExitStatus) {
        match status.code() {
            Some(0) => self.valid += 1,
            Some(1) => self.invalid.push(number),
            Some(2) => self.unknown += 1,
            Some(_) | None => self.failed.push((number, status)),
        }
    }

    fn runs(&self) -> u64 {
        self.valid + self.unknown + (self.invalid.len() + self.failed.len()) as u64
    }

    fn summary(&self, count: u64) -> String {
        let mut summary =
            format!("{} valid, {} invalid, {} unknown of {count} runs", self.valid, self.invalid.len(), self.unknown);
        if self.runs() < count {
            summary += &format!("; stopped: {} did not finish", count - self.runs());
        }
        if !self.invalid.is_empty() {
            let seeds: Vec<String> = self.invalid.iter().map(ToString::to_string).collect();
            summary += &format!("\ninvalid: seed {}", seeds.join(", "));
        }
        for (seed, status) in &self.failed {
            summary += &format!("\nno verdict: seed {seed} ({status})");
        }
        summary
    }

    /// Invalid runs take precedence over failed ones, and those over unknown ones. Missing runs never give 0.
    pub(super) fn exit_code(&self, count: u64, fail_on_unknown: bool) -> u8 {
        match self {
            Self { invalid, .. } if !invalid.is_empty() => 1,
            Self { failed, .. } if !failed.is_empty() => 255,
            Self { unknown, .. } if self.runs() < count || (fail_on_unknown && *unknown > 0) => 2,
            _ => 0,
        }
    }
}

#[cfg(test)]
mod tests {
    use std::os::unix::process::ExitStatusExt;

    use super::*;

    #[test]
    fn a_violation_is_reported_regardless_of_the_other_runs() {
        let tally = |codes: &[i32]| {
            let mut tally = Tally::default();
            (7..).zip(codes).for_each(|(seed, code)| tally.add(seed, ExitStatus::from_raw(code << 8)));
            tally
        };
        let code = |codes: &[i32], count, fail_on_unknown| tally(codes).exit_code(count, fail_on_unknown);
        assert_eq!(code(&[0, 1, 255, 2], 4, true), 1);
        assert_eq!(code(&[0, 255, 2], 3, true), 255);
        assert_eq!(code(&[0, 2], 2, true), 2);
        assert_eq!(code(&[0, 2], 2, false), 0);
        assert_eq!(code(&[0, 0], 2, true), 0);
        assert_eq!(code(&[0, 0], 3, false), 2, "a run is missing");
        let summary = tally(&[0, 1, 255]).summary(5);
        assert!(summary.contains("1 invalid") && summary.contains("invalid: seed 8"), "{summary}");
        assert!(summary.contains("2 did not finish") && summary.contains("no verdict: seed 9"), "{summary}");
    }
}
