//! A kind and operations made for tests: behaviour that no real service has.

use std::time::Duration;

use entity::builtin::prelude::*;

/// How often it was counted.
#[data]
#[derive(Default)]
pub struct Probe {
    count: u64,
}

/// Counts once more.
#[data(json)]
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

    /// Panics in the handler.
    #[command(2, json)]
    fn r#break(&mut self) {
        panic!("canary: a secret of the handler")
    }

    /// Asks how often it was counted.
    #[query(1, json)]
    fn counted(&self) -> u64 {
        self.count
    }
}

/// Says what it was told.
#[json]
struct Echo {
    /// A part of the path.
    number: u64,
    /// A parameter.
    #[serde(default)]
    is_loud: Option<bool>,
    /// A parameter.
    #[serde(default)]
    text: Option<String>,
    /// A parameter.
    #[serde(default)]
    offset: Option<Offset>,
}

#[operation]
async fn echo(request: Echo) -> Result<Echo, Problem> {
    Ok(request)
}

/// Panics outside of any entity.
#[operation]
async fn crash() -> Result<(), Problem> {
    panic!("canary: a secret of the operation")
}

/// Never comes to an end.
#[operation]
async fn spin(cx: &RequestContext) -> Result<(), Problem> {
    loop {
        cx.pause(Duration::ZERO).await?;
    }
}

/// Takes longer than any request may.
#[operation]
async fn sleep(
    cx: &RequestContext,
    /// Counts first.
    counts: bool,
) -> Result<(), Problem> {
    if counts {
        cx.call(&cx.account()?, &Count { what: "sheep".into(), is_loud: None }).await?;
    }
    cx.pause(Duration::from_hours(1)).await
}

/// Counts as two commands.
#[operation]
async fn count_twice(
    cx: &RequestContext,
    /// What is counted.
    what: String,
) -> Result<[u64; 2], Problem> {
    let (account, count) = (cx.account()?, Count { what, is_loud: None });
    Ok([cx.call(&account, &count).await?, cx.call(&account, &count).await?])
}

/// Two secrets and an id.
#[operation]
async fn secrets(cx: &RequestContext) -> Result<(Id, [u8; 32], [u8; 32]), Problem> {
    Ok((cx.request().await?, cx.secret().await?, cx.secret().await?))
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
