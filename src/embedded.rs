//! Runs tests from other programs, especially from `#[test]` functions.

use std::cell::RefCell;
use std::path::{Path, PathBuf};
use std::process::{Command, Stdio};
use std::{env, fs};

use anyhow::{Context, Result, anyhow, bail};
use nix::sys::signal::Signal;
use rashomon_plan::{Environment, Plan, TestOptions};
use rashomon_report::VerdictFile;
use rashomon_run::system_error;
use rashomon_sandbox::{Inside, already_inside};
use rashomon_search::old_swarm::{random_plan, simulate};

use rashomon_run::process::end_with_this_process;
use rashomon_run::results::RunFolder;
use rashomon_run::{Progress, check_and_save_simulated, run_in};

/// An environment variable of the process inside the sandbox. It names the file with the verdicts of this thread, to
/// which the process adds its own.
const VERDICT_FILE: &str = "RASHOMON_VERDICT_FILE";

/// The results of the sandboxed runs of one thread, in order. Failed runs have no verdict.
type Verdicts = Vec<Option<VerdictFile>>;

thread_local! {
    static VERDICTS: RefCell<Verdicts> = const { RefCell::new(Vec::new()) };
}

/// Runs a test of your own [`System`](crate::System) and returns its verdict. The files of the run go to `out`.
///
/// Call it from a `#[test]` function, or from `main`. The sandbox needs new namespaces, which a program with several threads can't
/// enter. So this function starts the program again in a sandbox (with `unshare` of util-linux): a `#[test]` function runs once more
/// there, up to this call, and earlier calls return what they returned before. Do nothing before the call that must not happen twice.
///
/// # Errors
/// The options can't be combined, this machine can't create a sandbox, or the cluster did not become ready. Real servers in
/// [virtual time](Environment::VirtualTime) need the program `rashomon`.
pub fn run(options: &TestOptions, seed: u64, out: &Path) -> Result<VerdictFile> {
    if options.environment == Environment::Simulation {
        let plan = random_plan(options, seed)?;
        let (verdict, folder) = check_and_save_simulated(&simulate(&plan)?, || RunFolder::create(out, &plan))?;
        return folder.map(|_| verdict);
    }
    if options.environment == Environment::VirtualTime {
        bail!("only the program rashomon can run real servers in virtual time: use `{}`", options.command(seed));
    }
    let plan = options.plan(seed)?;
    if plan.hosts.is_some() {
        return run_here(&plan, out, None);
    }
    let earlier = VERDICTS.take();
    let verdict = match env::var_os(VERDICT_FILE) {
        Some(file) => {
            let known = read_verdicts(file.as_ref())?;
            match known.get(earlier.len()) {
                Some(verdict) => verdict.clone().context("the run failed"),
                None => run_inside(&plan, out, &file.into(), known),
            }
        }
        None => run_in_sandbox(out, &earlier),
    };
    VERDICTS.set(earlier.into_iter().chain([verdict.as_ref().ok().cloned()]).collect());
    verdict
}

fn read_verdicts(file: &Path) -> Result<Verdicts> {
    let bytes = fs::read(file).with_context(|| format!("reading {}", file.display()))?;
    serde_json::from_slice(&bytes).context("reading the verdict")
}

fn run_here(plan: &Plan, out: &Path, inside: Option<&Inside>) -> Result<VerdictFile> {
    plan.prepare().map_err(|error| system_error(&error))?;
    let folder = RunFolder::create(out, plan)?;
    let runtime = tokio::runtime::Runtime::new().context("starting the controller's threads")?;
    let (verdict, files) = runtime.block_on(run_in(plan, &folder, inside, Progress::quiet()))?;
    files.map(|()| verdict.verdict)
}

/// Runs the plan in the sandbox, and ends this process. The process outside of the sandbox continues.
fn run_inside(plan: &Plan, out: &Path, file: &PathBuf, mut verdicts: Verdicts) -> ! {
    let user = env::var_os("RASHOMON_USER_NAMESPACE").is_some();
    let inside = already_inside(user).context("creating a sandbox");
    let verdict = inside.and_then(|inside| run_here(plan, out, Some(&inside)));
    let written = verdict.and_then(|verdict| {
        verdicts.push(Some(verdict));
        Ok(fs::write(file, serde_json::to_vec(&verdicts)?)?)
    });
    if let Err(error) = &written {
        errln!("{error:#}");
    }
    std::process::exit(i32::from(written.is_err()));
}

fn run_in_sandbox(out: &Path, earlier: &Verdicts) -> Result<VerdictFile> {
    fs::create_dir_all(out).with_context(|| format!("creating {}", out.display()))?;
    let file = out.canonicalize()?.join(format!(".verdict-{}-{:?}", std::process::id(), std::thread::current().id()));
    fs::write(&file, serde_json::to_vec(earlier)?).with_context(|| format!("writing {}", file.display()))?;
    let mut command = Command::new("unshare");
    command.args(["--net", "--mount", "--pid", "--uts", "--ipc", "--fork", "--kill-child", "--mount-proc"]);
    if !nix::unistd::geteuid().is_root() {
        command.args(["--user", "--map-root-user"]).env("RASHOMON_USER_NAMESPACE", "1");
    }
    command.arg("--").arg(env::current_exe().context("finding this program")?);
    match std::thread::current().name() {
        // The test harness names the thread of a test after the test.
        Some(test) if test != "main" => command.args([test, "--exact", "--nocapture", "--include-ignored"]),
        _ => command.args(env::args_os().skip(1)),
    };
    command.env(VERDICT_FILE, &file).stdin(Stdio::null()).stdout(Stdio::null()).stderr(Stdio::piped());
    end_with_this_process(&mut command, Signal::SIGKILL);
    let output = command.output().map_err(|error| match error.kind() {
        std::io::ErrorKind::NotFound => anyhow!("`unshare` is not installed; install util-linux"),
        _ => anyhow!("starting `unshare`: {error}"),
    })?;
    let mut verdicts = read_verdicts(&file)?;
    // If the file remains, it does no harm.
    let _ = fs::remove_file(&file);
    match verdicts.pop().flatten() {
        Some(verdict) if verdicts.len() == earlier.len() => Ok(verdict),
        _ => bail!("the run has no verdict: {}", String::from_utf8_lossy(&output.stderr).trim()),
    }
}
