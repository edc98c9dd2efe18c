//! A kind and operations made for tests: what the services should never do, or not yet.
#![expect(unnameable_types, reason = "tests reach most of it by HTTP alone")]

use std::time::Duration;

use entity::route::Of;
use entity::{
    Answer, Context, Entity, Handle, Id, Method, Never, Operating, Operation, ProblemClass, Route,
    Service, Stop, contract, data,
};

contract! {
    /// The family of probes, one per account.
    pub Probes(Id) "test.probe" = 65_000 {
        commands {
            1: Count -> u64,
            2: Break -> (),
        }
        queries {
            1: Counted -> u64,
        }
    }
}

/// How often it was counted.
#[data]
#[derive(Default)]
pub struct Probe {
    count: u64,
}

impl Entity for Probe {
    type Kind = Probes;
    type Tables = ();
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

impl Handle<Count> for Probe {
    fn handle(&mut self, _: Count, _: &mut Context<'_, Self>) -> Result<u64, Never> {
        self.count += 1;
        Ok(self.count)
    }
}

/// Panics in the handler.
#[data]
pub struct Break {}

impl Handle<Break> for Probe {
    fn handle(&mut self, _: Break, _: &mut Context<'_, Self>) -> Result<(), Never> {
        panic!("canary: a secret of the handler")
    }
}

/// Asks how often it was counted.
#[data]
pub struct Counted {}

impl Answer<Counted> for Probe {
    fn answer(&self, _: Counted, _: &Context<'_, Self>) -> Result<u64, Never> {
        Ok(self.count)
    }
}

macro_rules! operations {
    ($($name:ident -> $reply:ty { $self:ident, $cx:ident => $run:expr })+) => { $(
        impl Operation for $name {
            type Reply = $reply;

            fn problems() -> Vec<ProblemClass> {
                Vec::new()
            }

            fn run(&$self, $cx: &mut Operating<'_>) -> Result<$reply, Stop> {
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
