//! The progress line of a run: phase, operations by outcome, rate, how far the history is valid, current fault.

use std::sync::atomic::{AtomicU64, Ordering};
use std::sync::{Arc, Mutex, PoisonError};
use std::time::Duration;

use crate::clients::WorkloadRun;
use indicatif::{ProgressBar, ProgressStyle};
use rashomon_core::Time;
use tokio::task::JoinHandle;

const REFRESH: Duration = Duration::from_millis(100);

/// The progress line on a terminal. Without a terminal, one line per phase is printed.
#[derive(Clone)]
pub struct Progress {
    bar: ProgressBar,
    is_quiet: bool,
    fault: Arc<Mutex<String>>,
    /// The minute in which the valid time was printed last, without a terminal.
    printed_minute: Arc<AtomicU64>,
    phase: Arc<Mutex<String>>,
}

impl Progress {
    /// Shows the progress on standard error.
    pub fn visible() -> Self {
        Self::with(ProgressBar::new_spinner(), false)
    }

    /// Shows nothing.
    pub fn quiet() -> Self {
        Self::with(ProgressBar::hidden(), true)
    }

    fn with(bar: ProgressBar, is_quiet: bool) -> Self {
        if let Ok(style) = ProgressStyle::with_template("{spinner} {elapsed:>4} {prefix:.bold} {wide_msg}") {
            bar.set_style(style);
        }
        if !is_quiet {
            bar.enable_steady_tick(REFRESH);
        }
        Self { bar, is_quiet, fault: Arc::default(), printed_minute: Arc::default(), phase: Arc::default() }
    }

    /// Starts a new phase.
    pub(crate) fn phase(&self, name: &str) {
        if self.bar.is_hidden() && !self.is_quiet {
            errln!("{name}");
        }
        name.clone_into(&mut self.phase.lock().unwrap_or_else(PoisonError::into_inner));
        self.bar.set_prefix(name.to_owned());
        self.bar.set_message("");
    }

    /// Shows how far the history is known to be valid; without a terminal, once a minute.
    pub fn valid_until(&self, time: Time) {
        let text = format!("valid up to {:.0} s", time.as_secs_f64().floor());
        let minute = self.bar.elapsed().as_secs() / 60;
        if time == Time::ZERO {
            return;
        } else if self.bar.is_hidden() && self.printed_minute.swap(minute, Ordering::Relaxed) != minute {
            self.notice(&text);
        }
        self.bar.set_prefix(format!("{}  {text} ", self.phase.lock().unwrap_or_else(PoisonError::into_inner)));
    }

    /// Prints a line above the progress line: something that the user should know before the run ends.
    pub fn notice(&self, text: &str) {
        if !self.is_quiet {
            self.bar.suspend(|| errln!("{text}"));
        }
    }

    /// Removes the progress line, so that further output begins on its own line.
    pub fn finish(&self) {
        self.bar.finish_and_clear();
    }

    /// Sets the current fault for [`Progress::follow`]; empty if there is none.
    pub(crate) fn fault(&self, text: &str) {
        text.clone_into(&mut self.fault.lock().unwrap_or_else(PoisonError::into_inner));
    }

    /// Shows the numbers of operations until the returned guard is dropped.
    pub(crate) fn follow(&self, workload: &Arc<WorkloadRun>) -> Following {
        let progress = self.clone();
        let workload = Arc::clone(workload);
        Following(tokio::spawn(async move {
            let per_second =
                f64::from(u32::try_from(Duration::from_secs(1).as_millis() / REFRESH.as_millis()).unwrap_or(1));
            let mut rate = 0.0;
            let mut before = workload.counts.read()[0];
            loop {
                tokio::time::sleep(REFRESH).await;
                let [ok, fail, info] = workload.counts.read();
                let now_rate = f64::from(u32::try_from(ok - before).unwrap_or(u32::MAX)) * per_second;
                rate = 0.8 * rate + 0.2 * now_rate;
                before = ok;
                let fault = progress.fault.lock().unwrap_or_else(PoisonError::into_inner).clone();
                progress.bar.set_message(format!("ok {ok}  fail {fail}  info {info}  {rate:.0}/s  {fault}"));
            }
        }))
    }
}

/// Ends the updates when dropped.
pub(crate) struct Following(JoinHandle<()>);

impl Drop for Following {
    fn drop(&mut self) {
        self.0.abort();
    }
}
