//! A kind and operations made for tests: what the services should never do, or not yet.
#![expect(unnameable_types, reason = "tests reach most of it by HTTP alone")]

use std::time::Duration;

use entity::builtin::prelude::*;

/// How often it was counted.
#[data]
#[derive(Default)]
pub struct Probe {
    count: u64,
}

/// Counts once more.
#[data]
pub struct Count {
    /// What is counted.
    pub what: String,
    /// Whether it is loud.
    #[serde(default)]
    pub is_loud: Option<bool>,
}

#[actor("test.probe", key = Id, id = 65_000)]
impl Probe {
    #[command(1)]
    fn count(&mut self, _: Count) -> u64 {
        self.count += 1;
        self.count
    }

    #[command(2)]
    fn handle_break(&mut self, _: Break) {
        panic!("canary: a secret of the handler")
    }

    /// Asks how often it was counted.
    #[query(1)]
    fn counted(&self) -> u64 {
        self.count
    }
}

/// Panics in the handler.
#[data]
pub struct Break {}

macro_rules! operations {
    ($($name:ident -> $reply:ty { $self:ident, $cx:ident => $run:expr })+) => { $(
        impl Operation for $name {
            type Reply = $reply;

            fn problems() -> Vec<ProblemClass> {
                Vec::new()
            }

            fn run(&$self, $cx: &RequestContext) -> Result<$reply, Problem> {
                $run
            }
        }
    )+ };
}

/// Says what it was told.
#[data]
pub struct Echo {
    /// A part of the path.
    pub number: u64,
    /// A parameter.
    #[serde(default)]
    pub is_loud: Option<bool>,
    /// A parameter.
    #[serde(default)]
    pub text: Option<String>,
    /// A parameter.
    #[serde(default)]
    pub offset: Option<entity::Offset>,
}

/// Panics outside of any entity.
#[data]
pub struct Crash {}

/// Never comes to an end.
#[data]
pub struct Spin {}

/// Takes longer than any request may.
#[data]
pub struct Sleep {
    /// Counts first.
    pub counts: bool,
}

/// Counts as two commands.
#[data]
pub struct CountTwice {
    /// What is counted.
    pub what: String,
}

/// Two secrets and an id.
#[data]
pub struct Secrets {}

operations! {
    Echo -> Self { self, _cx => Ok(self.clone()) }
    Crash -> () { self, _cx => panic!("canary: a secret of the operation") }
    Spin -> () { self, cx => loop { cx.pause(Duration::ZERO)? } }
    Sleep -> () { self, cx => {
        if self.counts {
            let account = cx.account()?;
            cx.call(&account, &Count { what: "sheep".into(), is_loud: None })??;
        }
        cx.pause(Duration::from_hours(1))
    } }
    CountTwice -> [u64; 2] { self, cx => {
        let account = cx.account()?;
        let count = Count { what: self.what.clone(), is_loud: None };
        Ok([cx.call(&account, &count)??, cx.call(&account, &count)??])
    } }
    Secrets -> (Id, [u8; 32], [u8; 32]) { self, cx => {
        Ok((cx.request()?, cx.secret()?, cx.secret()?))
    } }
}

/// The probe, as a service.
pub(crate) fn service() -> Service {
    Service::new("test")
        .entity::<Probe>()
        .route(Route::command::<Count>(Method::Post, "/v2/test/count", Of::Caller))
        .route(Route::query::<Counted>("/v2/test/count", Of::Caller))
        .route(Route::command::<Break>(Method::Post, "/v2/test/break", Of::Caller))
        .route(Route::operation::<CountTwice>(Method::Post, "/v2/test/count-twice"))
        .route(Route::operation::<Echo>(Method::Get, "/v2/test/echo/{number}").anyone())
        .route(Route::operation::<Echo>(Method::Put, "/v2/test/echo/{number}").anyone())
        .route(Route::operation::<Crash>(Method::Post, "/v2/test/crash").anyone())
        .route(Route::operation::<Spin>(Method::Post, "/v2/test/spin").anyone())
        .route(Route::operation::<Sleep>(Method::Post, "/v2/test/sleep"))
        .route(Route::operation::<Secrets>(Method::Post, "/v2/test/secrets").anyone())
        .route(
            Route::query::<Counted>("/v2/test/operators/{account}", Of::Path("account")).operator(),
        )
}
