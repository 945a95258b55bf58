//! Handles Ctrl-C, also outside of an asynchronous runtime.

use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::{Duration, Instant};

use crate::clients::Stop;
use anyhow::{Context, Result};
use tokio::signal::unix::{Signal, SignalKind, signal};

/// Signals within this time count as one: `timeout` sends its signal to its child and to the group of its child, and a run gets it
/// from the terminal and through the outer process of the sandbox.
const SAME_SIGNAL: Duration = Duration::from_millis(500);
/// How long the process may take to write its results after the second signal. GitHub Actions kills it 2.5 s after that signal.
const WRITE_RESULTS: Duration = Duration::from_secs(2);

/// Receives SIGINT and SIGTERM.
struct Signals([Signal; 2]);

impl Signals {
    /// Must be called inside of a runtime.
    fn listen() -> Result<Self> {
        let listen = |kind| signal(kind).context("listening for Ctrl-C");
        Ok(Self([listen(SignalKind::interrupt())?, listen(SignalKind::terminate())?]))
    }

    async fn next(&mut self) {
        let [interrupt, terminate] = &mut self.0;
        tokio::select! {
            _ = interrupt.recv() => {}
            _ = terminate.recv() => {}
        }
    }

    /// Waits for a signal that is not a copy of the one that has just arrived.
    async fn another(&mut self) {
        let first_at = Instant::now();
        self.next().await;
        while first_at.elapsed() < SAME_SIGNAL {
            self.next().await;
        }
    }
}

/// Listens for SIGINT and SIGTERM inside of a runtime. The first signal ends the run early, but all faults are healed and the history
/// is checked. The second one ends this process, and with it the sandbox.
pub(crate) fn stop_on_interrupt() -> Result<Stop> {
    let mut signals = Signals::listen()?;
    let stop = Stop::default();
    let raised = stop.clone();
    tokio::spawn(async move {
        signals.next().await;
        errln!("stopping: healing faults and checking the history; press Ctrl-C again to stop immediately");
        raised.request();
        signals.another().await;
        std::process::exit(255);
    });
    Ok(stop)
}

/// Returns a flag that the first SIGINT or SIGTERM sets. The second signal ends the process within two seconds.
/// The first signal also calls `act`.
///
/// # Errors
/// As [`on_interrupts_do`].
pub fn on_interrupt_do(act: impl Fn() + Send + 'static) -> Result<Arc<AtomicBool>> {
    on_interrupts_do(act, || {})
}

/// Like [`on_interrupt_do`], but the first signal calls `stop`, and the second one `abort`.
///
/// # Errors
/// The system can't start a thread or install a signal handler.
pub fn on_interrupts_do(
    stop: impl Fn() + Send + 'static,
    abort: impl Fn() + Send + 'static,
) -> Result<Arc<AtomicBool>> {
    let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build().context("listening for Ctrl-C")?;
    let mut signals = {
        let _inside = runtime.enter();
        Signals::listen()?
    };
    let flag = Arc::new(AtomicBool::new(false));
    let raised = Arc::clone(&flag);
    let listen = async move {
        signals.next().await;
        raised.store(true, Ordering::Relaxed);
        stop();
        errln!("stopping: results so far are kept; press Ctrl-C again to stop immediately");
        signals.another().await;
        abort();
        tokio::time::sleep(WRITE_RESULTS).await;
        std::process::exit(255);
    };
    let thread = std::thread::Builder::new().name("signals".into());
    thread.spawn(move || runtime.block_on(listen)).context("listening for Ctrl-C")?;
    Ok(flag)
}
