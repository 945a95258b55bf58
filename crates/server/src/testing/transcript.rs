//! Scripted transcripts in the style of etcd's raft.

use std::collections::BTreeMap;
use std::fs;

use rashomon_core::NodeId;

use super::{Cluster, Envelope, Protocol, Request, Response, n};
use crate::{Change, Input, Output, RequestId, Write};

/// How a protocol appears in transcripts.
pub trait Transcribed: Protocol {
    /// Applies a setting of the command `cluster`. `value` is empty for a switch.
    fn set(config: &mut Self::Config, name: &str, value: &str);
    /// The state of a member, which is shown whenever it changes.
    fn show_state(&self) -> String;
    /// What follows `n1 -> n2`.
    fn show_message(message: &Self::Message) -> String;
    /// What follows the name of the member that writes.
    fn show_write(write: &Write) -> String;
    /// What follows `n1 answers request 3:`.
    fn show_response(response: &Response) -> String;
    /// The lines of the command `log`.
    fn show_log(&self) -> Vec<String> {
        panic!("this protocol can't show its log")
    }
}

/// Replays the at least `min_files` files in `folder`, which contain commands (`> ` starts one) and their expected results.
/// If the environment variable `rewrite` is set, writes the actual results instead; review the difference before you keep it.
///
/// Commands: `cluster N [setting=value...]`, `timeout ID` (its timer expires), `elect ID`, `pass MS`, `deliver [A->B]`
/// (what is in flight now, not what follows), `stabilize [without ID]`, `lose [A->B]`, `write ID VALUE...` (one batch),
/// `read ID`, `transfer ID TO`, `change ID add|promote|remove MEMBER`, `abandon ID REQUEST`, `disk ID slow|fast|sync`,
/// `crash ID [SURVIVING]`, `restart ID`, `log ID`.
#[allow(clippy::disallowed_methods, reason = "whether to rewrite a transcript is not part of it")]
pub fn assert_transcripts_match<S: Transcribed>(folder: &str, min_files: usize, rewrite: &str) {
    let files = fs::read_dir(folder).unwrap().map(|file| file.unwrap().path()).collect::<Vec<_>>();
    assert!(files.len() >= min_files, "transcripts are missing from {folder}");
    for file in files {
        let expected = fs::read_to_string(&file).unwrap();
        let actual = replay::<S>(&expected);
        if std::env::var_os(rewrite).is_some() {
            fs::write(&file, actual).unwrap();
        } else {
            let differs = expected.lines().zip(actual.lines()).position(|(expected, actual)| expected != actual);
            assert_eq!(actual, expected, "{} differs from line {:?} on", file.display(), differs.map(|line| line + 1));
        }
    }
}

/// Runs the commands of a script, and writes the results of each below it.
fn replay<S: Transcribed>(script: &str) -> String {
    let mut cluster = None;
    let mut shown = BTreeMap::new();
    let mut text = String::new();
    for line in script.lines() {
        if line.starts_with('#') {
            text += &format!("{line}\n");
        } else if let Some(command) = line.strip_prefix("> ") {
            let results = run::<S>(&mut cluster, &mut shown, &command.split_whitespace().collect::<Vec<_>>());
            let results: String = results.iter().map(|result| format!("  {result}\n")).collect();
            text += &format!("{line}\n{results}\n");
        }
    }
    text
}

/// Runs a command, and returns its outputs and the states that it has changed.
fn run<S: Transcribed>(
    cluster: &mut Option<Cluster<S>>,
    shown: &mut BTreeMap<NodeId, String>,
    arguments: &[&str],
) -> Vec<String> {
    if let ["cluster", nodes, settings @ ..] = arguments {
        let settings = || settings.iter().map(|setting| setting.split_once('=').unwrap_or((setting, "")));
        let configure = |config: &mut S::Config| settings().for_each(|(name, value)| S::set(config, name, value));
        *cluster = Some(Cluster::new(number(nodes), configure));
    }
    let cluster = cluster.as_mut().expect("a script begins with a cluster");
    cluster.trace = Some(Vec::new());
    let mut lines = act(cluster, arguments);
    lines.extend(cluster.trace.take().iter().flatten().map(|(id, output)| show::<S>(*id, output)));
    for (id, host) in cluster.ids().into_iter().zip(&cluster.hosts) {
        let state = host.server.as_ref().map_or("down".to_owned(), S::show_state);
        if shown.insert(id, state.clone()).as_ref() != Some(&state) {
            lines.push(format!("{id}: {state}"));
        }
    }
    cluster.check();
    lines
}

/// Parses an argument of a command.
pub fn number<T: std::str::FromStr>(word: &str) -> T {
    word.parse().unwrap_or_else(|_| panic!("{word} is not a number"))
}

/// Whether a message is on the link `A->B`; on any link if none is given.
fn is_on_link<M>(envelope: &Envelope<M>, link: &[&str]) -> bool {
    link.first().is_none_or(|link| {
        let (from, to) = link.split_once("->").unwrap_or_else(|| panic!("{link} is not a link"));
        envelope.from == n(number(from)) && envelope.to == n(number(to))
    })
}

/// Runs a command, and returns what it shows besides the outputs of the members.
fn act<S: Transcribed>(cluster: &mut Cluster<S>, arguments: &[&str]) -> Vec<String> {
    match *arguments {
        ["cluster", ..] => {}
        ["timeout", id] => cluster.timeout(number(id)),
        ["elect", id] => cluster.elect(number(id)),
        ["pass", ms] => cluster.pass(number::<u64>(ms) * 1_000),
        ["deliver", ref link @ ..] => {
            let (now, later) = cluster.network.drain(..).partition(|envelope| is_on_link(envelope, link));
            cluster.network = now;
            (0..cluster.network.len()).for_each(|_| cluster.deliver(0));
            cluster.network.splice(0..0, later);
        }
        ["stabilize"] => cluster.stabilize(),
        ["stabilize", "without", id] => cluster.stabilize_without(number(id)),
        ["lose", ref link @ ..] => cluster.network.retain(|envelope| !is_on_link(envelope, link)),
        ["write", id, ref values @ ..] => cluster.write_batch(number(id), values.iter().map(|value| number(value))),
        ["read", id] => _ = cluster.read(number(id)),
        ["transfer", id, to] => _ = cluster.request(number(id), Request::TransferLeadership { to: n(number(to)) }),
        ["change", id, how, member] => {
            let change = match how {
                "add" => Change::AddLearner,
                "promote" => Change::Promote,
                "remove" => Change::Remove,
                _ => panic!("no change is called {how}"),
            };
            cluster.request(number(id), Request::ChangeMembership(change(n(number(member)))));
        }
        ["abandon", id, request] => cluster.step(number(id), Input::Abandon { id: RequestId(number(request)) }),
        ["disk", id, "slow"] => cluster.host(number(id)).syncs = false,
        ["disk", id, "sync"] => cluster.sync(number(id), 1),
        ["disk", id, "fast"] => {
            cluster.host(number(id)).syncs = true;
            cluster.sync(number(id), 0);
        }
        ["crash", id] => cluster.crash(number(id)),
        ["crash", id, surviving] => cluster.crash_after(number(id), number(surviving)),
        ["restart", id] => cluster.restart(number(id)),
        ["log", id] => return cluster.node(number(id)).show_log(),
        _ => panic!("no command is written {arguments:?}"),
    }
    Vec::new()
}

fn show<S: Transcribed>(id: NodeId, output: &Output<S::Message, Response>) -> String {
    match output {
        Output::Send { to, message } | Output::SendNow { to, message } => {
            format!("{id} -> {to} {}", S::show_message(message))
        }
        Output::Persist { write, .. } => format!("{id} {}", S::show_write(write)),
        Output::Reply { id: request, response } | Output::ReplyNow { id: request, response } => {
            format!("{id} answers request {}: {}", request.0, S::show_response(response))
        }
    }
}
