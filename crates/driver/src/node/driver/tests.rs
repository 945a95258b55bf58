use std::cell::RefCell;
use std::rc::Rc;

use bytes::Bytes;

use super::*;

/// Returns the outputs that its requests list, in order.
#[derive(Default)]
struct ScriptedServer {
    inputs: Rc<RefCell<Vec<String>>>,
    writes: u64,
    deadline: Time,
    ticks: u64,
}

/// Each letter is one output: `p` persist, `s` send, `S` send now, `r` reply, `R` reply now.
type Script = &'static str;

impl Server for ScriptedServer {
    type Message = String;
    type Request = Script;
    type Response = u64;

    fn step(&mut self, now: Time, input: Input<String, Script>, outputs: &mut Vec<Output<String, u64>>) {
        match input {
            Input::Tick => {
                self.ticks += 1;
                self.deadline = now.plus_micros(2_000);
            }
            Input::Message { from, message } => self.inputs.borrow_mut().push(format!("{from} says {message}")),
            Input::Abandon { id } => self.inputs.borrow_mut().push(format!("abandon {}", id.0)),
            Input::Persisted(id) => self.inputs.borrow_mut().push(format!("persisted {}", id.0)),
            Input::Request { id, request } => outputs.extend(request.chars().map(|letter| match letter {
                'p' => {
                    self.writes += 1;
                    Output::Persist { id: WriteId(self.writes), write: Write::Append(vec![Bytes::new()]) }
                }
                'S' => Output::SendNow { to: NodeId(2), message: format!("{} of {} now", self.writes, id.0) },
                'R' => Output::ReplyNow { id, response: self.writes },
                's' => Output::Send { to: NodeId(2), message: format!("{} of {}", self.writes, id.0) },
                _ => Output::Reply { id, response: self.writes },
            })),
        }
    }

    fn flush(&mut self, _now: Time, _outputs: &mut Vec<Output<String, u64>>) {}

    fn deadline(&self) -> Time {
        self.deadline
    }

    fn status(&self) -> Status {
        Status { applied_index: self.ticks, ..Status::default() }
    }
}

/// Records what the driver does.
#[derive(Clone, Default)]
struct Notes(Rc<RefCell<Vec<String>>>);

impl Sink<String> for Notes {
    fn send(&self, _to: NodeId, message: &String) {
        self.0.borrow_mut().push(format!("send {message}"));
    }

    fn submit(&self, id: WriteId, _write: Write) {
        self.0.borrow_mut().push(format!("write {}", id.0));
    }
}

struct Rig {
    driver: Driver<ScriptedServer, Notes>,
    sender: RequestSender<ScriptedServer>,
    notes: Notes,
    inputs: Rc<RefCell<Vec<String>>>,
}

fn rig() -> Rig {
    let (sender, receiver) = mpsc::unbounded_channel();
    let notes = Notes::default();
    let inputs = Rc::default();
    let scripted_server = ScriptedServer { inputs: Rc::clone(&inputs), ..ScriptedServer::default() };
    let driver = Driver::new(scripted_server, notes.clone(), receiver, Instant::now());
    Rig { driver, sender: RequestSender::new(sender), notes, inputs }
}

impl Rig {
    /// Processes these events as one batch.
    fn batch(&mut self, events: Vec<Event<ScriptedServer>>) {
        for event in events {
            self.driver.take(Time::from_micros(1), event).unwrap();
        }
        self.driver.finish_batch(Time::from_micros(1));
    }

    fn request(&mut self, id: u64, request: Script) -> (Event<ScriptedServer>, oneshot::Receiver<u64>) {
        let (reply, response) = oneshot::channel();
        (Event::Request { id: RequestId(id), request, reply }, response)
    }

    fn notes(&self) -> Vec<String> {
        self.notes.0.borrow_mut().drain(..).collect()
    }
}

#[test]
fn outputs_after_a_write_wait_until_it_is_durable() {
    let mut rig = rig();
    let (first, mut first_response) = rig.request(1, "sprs");
    let (second, mut second_response) = rig.request(2, "spr");
    rig.batch(vec![first, second]);
    assert_eq!(rig.notes(), ["send 0 of 1", "write 1", "write 2"]);
    assert!(first_response.try_recv().is_err());

    rig.batch(vec![Event::Durable(Ok(WriteId(1)))]);
    assert_eq!(rig.notes(), ["send 1 of 1", "send 1 of 2"]);
    assert_eq!(first_response.try_recv(), Ok(1));
    assert!(second_response.try_recv().is_err());
    assert_eq!(*rig.inputs.borrow(), ["persisted 1"]);

    rig.batch(vec![Event::Durable(Ok(WriteId(2)))]);
    assert_eq!(second_response.try_recv(), Ok(2));
    let (third, mut third_response) = rig.request(3, "sr");
    rig.batch(vec![third]);
    assert_eq!(rig.notes(), ["send 2 of 3"]);
    assert_eq!(third_response.try_recv(), Ok(2));
}

#[test]
fn outputs_without_a_write_overtake_others() {
    let mut rig = rig();
    let (first, mut first_response) = rig.request(1, "psr");
    let (second, mut second_response) = rig.request(2, "SR");
    rig.batch(vec![first, second]);
    assert_eq!(rig.notes(), ["write 1", "send 1 of 2 now"]);
    assert_eq!(second_response.try_recv(), Ok(1));
    assert!(first_response.try_recv().is_err());
}

#[test]
fn one_report_covers_all_writes_before_it() {
    let mut rig = rig();
    let (first, _first_response) = rig.request(1, "psps");
    rig.batch(vec![first]);
    rig.notes();
    rig.batch(vec![Event::Durable(Ok(WriteId(2)))]);
    assert_eq!(rig.notes(), ["send 1 of 1", "send 2 of 1"]);
    assert_eq!(*rig.inputs.borrow(), ["persisted 2"]);
}

#[test]
fn a_failing_disk_ends_the_driver() {
    let mut rig = rig();
    let cause = std::io::Error::other("broken");
    let error = WalError::Io { doing: "syncing", path: "log".into(), cause };
    assert!(rig.driver.take(Time::from_micros(1), Event::Durable(Err(error))).is_err());
}

#[tokio::test]
async fn a_request_is_abandoned_if_its_client_disconnects_before_the_response() {
    let Rig { driver, sender, inputs, .. } = rig();
    let client = async {
        assert_eq!(sender.send("r").await, Ok(0));
        let lost = tokio::time::timeout(Duration::from_millis(20), sender.send("p")).await;
        assert!(lost.is_err(), "the write is never durable here");
        while sender.status().await.unwrap().applied_index < 3 {
            tokio::task::yield_now().await;
        }
        sender.events.send(Event::Stop).unwrap();
    };
    let (result, ()) = tokio::join!(driver.run(), client);
    assert!(result.is_ok());
    assert_eq!(*inputs.borrow(), ["abandon 2"]);
    assert_eq!(sender.send("r").await, Err(Stopped));
}
