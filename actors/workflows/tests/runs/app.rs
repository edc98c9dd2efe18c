//! The application under test. Each test supplies the code of its workflow and of one handler.
//!
//! That code is thread-local, so replacing it plays a deployment.

use std::cell::{Cell, RefCell};
use std::fmt::Debug;
use std::rc::Rc;
use std::time::Duration;

use base::jobs::api::JobLocation;
use roost::export::future::LocalBoxFuture;
use roost::prelude::*;
use roost::sim::TestCluster;
use roost::workflows::RunError;
use roost::workflows::view::RunView;

pub const SECOND: Duration = Duration::from_secs(1);
pub const HOUR: Duration = Duration::from_hours(1);

type WorkflowCode = dyn for<'a> Fn(&'a Flow<Script>, u64) -> LocalBoxFuture<'a, Ended<Script>>;
type HandlerCode = dyn Fn(&mut Diary, &mut Context<'_, Diary>);

thread_local! {
    static WORKFLOW: RefCell<Option<Rc<WorkflowCode>>> = const { RefCell::new(None) };
    static HANDLER: RefCell<Option<Rc<HandlerCode>>> = const { RefCell::new(None) };
    /// Whether [`Note`] panics.
    pub static IS_BROKEN: Cell<bool> = const { Cell::new(false) };
}

pub fn service() -> Service {
    let service = Service::new("test").entity::<Diary>().entity::<Session>().workflow::<Script>();
    service.activity::<Charge>().activity::<Mail>().activity::<Render>()
}

/// Replaces the function of [`Script`].
pub fn deploy(code: impl AsyncFn(&Flow<Script>, u64) -> Ended<Script> + Copy + 'static) {
    WORKFLOW.set(Some(Rc::new(move |wf, number| Box::pin(async move { code(wf, number).await }))));
}

/// Replaces the handler of [`Act`].
pub fn handler(code: impl Fn(&mut Diary, &mut Context<'_, Diary>) + 'static) -> Act {
    HANDLER.set(Some(Rc::new(code)));
    Act {}
}

/// A cluster with run 1 of this code, whose input is 0.
pub fn started(
    code: impl AsyncFn(&Flow<Script>, u64) -> Ended<Script> + Copy + 'static,
) -> TestCluster {
    deploy(code);
    let mut cluster = TestCluster::new(service);
    assert_eq!(cluster.call(&1, &input(0)), Ok(()));
    cluster
}

/// Runs code as a handler of diary 1.
pub fn act(
    cluster: &mut TestCluster,
    code: impl Fn(&mut Diary, &mut Context<'_, Diary>) + 'static,
) {
    let Ok(()) = cluster.call(&1, &handler(code));
}

pub fn log(cluster: &mut TestCluster, diary: u64) -> Vec<String> {
    let Ok(log) = cluster.ask(&diary, &Log {});
    log
}

pub fn view(cluster: &mut TestCluster, run: u64) -> RunView {
    cluster.ask(&run, &Script::show()).expect("it exists")
}

/// The result of a run, or the code of its problem.
pub fn result(cluster: &mut TestCluster, run: u64) -> String {
    result_or_code(cluster.ask(&run, &Script::result()))
}

pub fn result_or_code(result: Result<String, RunError>) -> String {
    result.unwrap_or_else(|it| it.problem().class.code.to_owned())
}

/// Ends the next attempt at a [`Charge`].
#[track_caller]
pub fn answer(cluster: &mut TestCluster, result: Result<&str, Failure>) {
    let attempt = cluster.take_activity::<Charge>().expect("one is ready");
    cluster.finish_activity(&attempt, result.map(str::to_owned));
}

/// The value of an outcome, or the code of its problem.
pub fn shown(outcome: Result<impl ToString, impl Into<Problem>>) -> String {
    outcome.map_or_else(|it| it.into().class.code.to_owned(), |it| it.to_string())
}

/// The result of a run that shows a value.
pub fn done(value: impl Debug) -> Ended<Script> {
    Ok(format!("{value:?}"))
}

pub fn input(number: u64) -> Script {
    Script { number, padding: String::new() }
}

pub fn note(text: &str) -> Note {
    Note { text: text.to_owned() }
}

#[data]
pub struct Go(pub u64);

#[data]
pub struct Text(pub String);

#[workflow("script", key = u64, signals(1: Go, 2: Text), keep = "30d", errors(NoteError))]
async fn script(wf: &Flow, number: u64, padding: String) -> Result<String, Problem> {
    drop(padding);
    WORKFLOW.with_borrow(Clone::clone).expect("the test has deployed it")(wf, number).await
}

#[activity("bank.charge", timeout = "5s", attempts = 3)]
async fn charge(attempt: &Attempt, cents: u64) -> Result<String, Failure>;

#[activity("mail", per_second = 5)]
async fn mail(attempt: &Attempt) -> Result<(), Failure>;

#[activity("render", at_once = 3)]
async fn render(attempt: &Attempt) -> Result<(), Failure>;

/// An actor that writes down what happens to it.
#[data]
#[derive(Default)]
pub struct Diary {
    pub log: Vec<String>,
    pub job: Option<JobLocation>,
}

tables! { 1: pub Pages "pages": u64 => String; }

streams! { 2: pub Changes "changes": [u64; 10_000]; }

refusals! { pub NoteError { Empty => 422 "note_empty" "A note has a text." } }

#[actor("diary", key = u64, tables(Pages), streams(Changes))]
impl Diary {
    #[command(1)]
    fn act(&mut self, cx: &mut Context) {
        HANDLER.with_borrow(Clone::clone).expect("the test has set it")(self, cx);
    }

    /// Returns the length of the log.
    #[command(2)]
    fn note(&mut self, _: &mut Context, text: String) -> Result<u64, NoteError> {
        assert!(!IS_BROKEN.get(), "the diary is broken");
        let is_empty = text.is_empty();
        self.log.push(text);
        if is_empty { Err(NoteError::Empty) } else { Ok(self.log.len() as u64) }
    }

    /// Writes a row and returns a reply, of these sizes.
    #[command(3)]
    fn fill(&mut self, cx: &mut Context, row: u32, reply: u32) -> String {
        self.log.push("filled".to_owned());
        cx.put::<Pages>(&0, &"x".repeat(row as usize));
        cx.send(&3, &note("sent"));
        "x".repeat(reply as usize)
    }

    #[command(4)]
    fn disarm(&mut self, cx: &mut Context, name: String) {
        self.log.push(format!("disarmed {}", cx.cancel_timer(&name)));
    }

    /// Has diary 0 count this call.
    #[command(5)]
    fn relay(&mut self, cx: &mut Context) {
        cx.call_then(&0, &note(&cx.key().to_string()), &Noted {});
    }

    #[reply(6)]
    fn noted(&mut self, _: &mut Context, outcome: Replied<Note>) {
        self.log.push(match outcome {
            Err(CallError::Refused(refusal)) => format!("{refusal:?}"),
            Ok(_) | Err(CallError::Failed(_)) => shown(outcome),
        });
    }

    #[reply(7)]
    fn filled(&mut self, _: &mut Context, outcome: Replied<Fill>) {
        self.log.push(shown(outcome.map(|it| it.len())));
    }

    #[reply(8)]
    fn read(&mut self, _: &mut Context, outcome: Answered<Log>, prefix: String) {
        self.log.push(format!("{prefix} {}", shown(outcome.map(|it| it.join(" ")))));
    }

    #[reply(9)]
    fn charged(&mut self, _: &mut Context, outcome: Finished<Charge>) {
        let show =
            |it: ActivityError| format!("{:?} {} {}", it.cause, it.may_have_effect, it.error);
        self.log.push(outcome.unwrap_or_else(|it| show(it).trim_end().to_owned()));
    }

    #[reply(10)]
    fn run_ended(&mut self, _: &mut Context, outcome: Ended<Script>) {
        self.log.push(shown(outcome));
    }

    #[query(1)]
    fn log(&self) -> Vec<String> {
        self.log.clone()
    }
}

/// An actor that expires.
#[data]
#[derive(Default)]
pub struct Session {
    visits: u64,
}

#[actor("session", key = u64, expire_after = "1h")]
impl Session {
    #[command(1)]
    fn visit(&mut self, _: &mut Context, is_valid: bool) -> Result<(), NoteError> {
        self.visits += 1;
        if is_valid { Ok(()) } else { Err(NoteError::Empty) }
    }

    #[query(1)]
    fn visits(&self) -> u64 {
        self.visits
    }
}
