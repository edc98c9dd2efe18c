//! Repeats of requests that were refused or interrupted.

use entity::builtin::prelude::*;
use rig::{Rig, TestRequest, User, ask, quick};
use serde_json::json;
use testkit::until;

use super::count_under;
use super::replays::{reply, stored_replies};

const PATH: &str = "/v2/test/jar";
const LOCKED: ProblemClass = ProblemClass { status: 403, code: "jar_locked" };
const PARTLY_DONE: ProblemClass = ProblemClass { status: 409, code: "partly_done" };

/// A jar that is not at the home of any key.
const FAR: Id = Id(7);

/// Takes coins.
#[data]
#[derive(Default)]
#[expect(unnameable_types, reason = "the requests that its handlers declare are public")]
pub struct Jar {
    mode: Mode,
    coins: Vec<u8>,
}

/// How a coin is handled.
#[data]
#[derive(Copy, Default)]
pub(crate) enum Mode {
    /// The coin is accepted.
    #[default]
    Open,
    /// The caller has no right to add it.
    Locked,
    /// The handler panics.
    Broken,
    /// It exceeds the limit of the entity's state.
    Full,
    /// The coin is accepted, and the request is then refused.
    Leaking,
}

#[actor("test.jar", key = Id, id = 65_001)]
impl Jar {
    #[command(1)]
    fn mode(&mut self, mode: Mode) {
        self.mode = mode;
    }

    /// Adds a coin.
    #[command(2)]
    fn add_coin(&mut self, cx: &mut Context) -> Id {
        assert!(self.mode != Mode::Broken, "the jar is broken");
        let bytes = if self.mode == Mode::Full { entity::limits::HEAD_BYTES_MAX } else { 1 };
        self.coins.extend(vec![1; bytes]);
        cx.id()
    }

    #[query(1)]
    fn read_jar(&self) -> Self {
        self.clone()
    }
}

/// Adds a coin, and asks before and after that.
#[operation(errors(LOCKED, PARTLY_DONE))]
async fn save(cx: &RequestContext, jar: Id) -> Result<Id, Problem> {
    if cx.ask(&jar, &ReadJar {}).await?.mode == Mode::Locked {
        return Err(LOCKED.because("The jar is locked."));
    }
    let coin = cx.call(&jar, &AddCoin {}).await?;
    if cx.ask(&jar, &ReadJar {}).await?.mode == Mode::Leaking {
        return Err(PARTLY_DONE.because("The jar leaks."));
    }
    Ok(coin)
}

struct Site {
    rig: Rig,
    ann: User,
}

impl Site {
    async fn start() -> Self {
        let route = Route::operation::<Save>(Method::Post, PATH);
        let service = Service::new("jars").entity::<Jar>().route(route);
        let rig = Rig::serving(&quick(), vec![service]).await;
        Self { ann: rig.register("ann").await, rig }
    }

    fn request(&self, jar: Id, key: &str) -> TestRequest {
        let body = json!({ "jar": jar }).to_string();
        ask(&format!("POST {PATH}")).token(&self.ann.token).key(key).json(body)
    }

    /// Sets the mode of a jar, and then sends the request.
    async fn save(&self, jar: Id, mode: Mode, key: &str) -> rig::TestResponse {
        self.rig.client.context().call(&jar, &mode).await.expect("it answers");
        self.rig.send(self.request(jar, key)).await
    }

    async fn coins(&self, jar: Id) -> usize {
        let jar = self.rig.client.context().ask(&jar, &ReadJar {}).await.expect("it answers");
        jar.coins.len()
    }
}

#[tokio::test]
async fn an_exceeded_limit_and_a_refusal_after_a_change_stay() {
    let site = Site::start().await;
    for jar in [site.ann.id.parse().unwrap(), FAR] {
        for (mode, code) in [(Mode::Full, "head_too_large"), (Mode::Leaking, "partly_done")] {
            let key = format!("{jar}-{code}");
            let first = site.save(jar, mode, &key).await;
            assert_eq!(first.code(), code);
            assert_eq!(reply(&site.save(jar, Mode::Open, &key).await), reply(&first));
        }
        assert_eq!(site.coins(jar).await, 1);
    }
}

#[tokio::test]
async fn a_repeat_completes_an_interrupted_request_only_while_its_caller_has_the_right() {
    let site = Site::start().await;
    assert_eq!(site.save(FAR, Mode::Broken, "one").await.code(), "handler_panicked");
    assert_eq!(site.save(FAR, Mode::Locked, "one").await.code(), "request_expired");
    assert_eq!(site.coins(FAR).await, 0);

    let completed = site.save(FAR, Mode::Open, "one").await;
    assert_eq!(completed.status, 200, "{completed:?}");
    assert_eq!(reply(&site.save(FAR, Mode::Locked, "one").await), reply(&completed));
    assert_eq!(site.coins(FAR).await, 1);
}

#[tokio::test]
async fn a_reply_of_release_4_to_another_command_is_not_decoded() {
    let site = Site::start().await;
    let jar: Id = site.ann.id.parse().unwrap();
    let body = json!({ "jar": jar }).to_string();
    count_under(&site.rig, &site.ann, "one", ["POST", "/v1/test/jar", "", &body]).await;
    assert_eq!(site.save(jar, Mode::Open, "one").await.code(), "request_expired");
    assert_eq!(site.coins(jar).await, 0);
}

#[tokio::test]
async fn a_full_disk_replays_and_deletes_and_stores_no_new_refusal() {
    let site = Site::start().await;
    let (rig, token) = (&site.rig, &site.ann.token);
    let refused = site.save(FAR, Mode::Locked, "old").await;
    assert_eq!(refused.code(), "jar_locked");
    let post = rig.send(ask("POST /v2/posts").token(token).json(r#"{"body": "Hello"}"#)).await;
    assert_eq!(rig.send(ask("PUT /dav/a").token(token).bytes("one")).await.status, 201);
    rig.client.node().disk().set_reserve(u64::MAX);
    let is_refused = async |jar| rig.client.context().call(&jar, &Mode::Locked).await.is_err();
    for jar in (0..32).map(Id) {
        until("every shard refuses commands", async || is_refused(jar).await).await;
    }

    let stored = stored_replies(rig).await;
    assert_eq!(reply(&rig.send(site.request(FAR, "old")).await), reply(&refused));
    for jar in [FAR, Id(100)] {
        assert_eq!(rig.send(site.request(jar, "new")).await.code(), "storage_full");
    }
    assert_eq!(stored_replies(rig).await, stored);

    for line in [&format!("DELETE /v2/posts/{}", post.field("post")), "DELETE /dav/a"] {
        let deleted = rig.send(ask(line).token(token).key("delete")).await;
        assert_eq!(deleted.status, 204, "{line}: {deleted:?}");
    }
    let action = |name| {
        let line = format!("DELETE /v2/operator/alert-receivers/{name}");
        rig.send(ask(&line).token(&rig.operator).key("action"))
    };
    action("one").await;
    assert_eq!(action("other").await.code(), "idempotency_key_reused");
}
