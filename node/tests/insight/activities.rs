//! Activities and workers of an application on a real node, with a provider on loopback. The manual quotes this file.
//!
//! Covers: `gateway`, `outbound`, `roost`, `server`.

use std::sync::Arc;
use std::time::Duration;

use axum::Router;
use axum::http::{HeaderMap, StatusCode, Uri};
use axum::response::IntoResponse;
use data_encoding::BASE64;
use rig::{Rig, quick};
use ring::hmac;
use roost::jobs::api::{JobId, NewJob, QueueId};
use roost::prelude::*;
use roost::worker::{Job, JobHandle, Worker};
use roost::{App, Config, HttpClient};
use serde::Deserialize;
use tasks::Shared;
use testkit::until;
use tokio::net::TcpListener;
use tokio::task::JoinSet;

#[derive(Deserialize)]
struct Bank {
    url: String,
}

#[activity("tickets.charge", timeout = "30s", attempts = 3, per_second = 50)]
async fn charge(
    attempt: &Attempt,
    bank: &Bank,
    http: &HttpClient,
    card: String,
) -> Result<u64, Failure> {
    http.post_json(&bank.url, &card, attempt.key()).await
}

#[activity("tickets.receipt")]
async fn receipt(attempt: &Attempt, charge: u64) -> Result<String, Failure>;

#[activity("tickets.hang", timeout = "100ms", attempts = 1)]
async fn hang(_: &Attempt) -> Result<u64, Failure> {
    std::future::pending().await
}

#[workflow("checkout", key = u64)]
async fn checkout(wf: &Flow, card: String) -> Result<String, Problem> {
    let charge = wf.run(&Charge { card }).await?;
    Ok(wf.run(&Receipt { charge }).await?)
}

#[data]
#[derive(Default)]
#[expect(unnameable_types, reason = "the requests that its handlers declare are public")]
pub struct Order {
    charge: Option<u64>,
    failure: Option<ActivityError>,
}

#[actor("tickets.order", key = String)]
impl Order {
    #[command(1)]
    fn pay(&mut self, cx: &mut Context, card: String) {
        cx.run_then(&Charge { card }, &Charged {});
    }

    #[reply(2)]
    fn charged(&mut self, _: &mut Context, outcome: Finished<Charge>) {
        match outcome {
            Ok(charge) => self.charge = Some(charge),
            Err(failure) => self.failure = Some(failure),
        }
    }

    #[command(3)]
    fn pay_slowly(&mut self, cx: &mut Context) {
        cx.run_then(&Hang {}, &Charged {});
    }

    #[command(4)]
    fn pay_by_job(&mut self, cx: &mut Context, card: String) {
        let job = NewJob::new(JobId(cx.id()), &Payment { order: cx.key(), card });
        job.enqueue(cx, &QueueId::system("tickets.payments"));
    }

    #[command(5)]
    fn settle(&mut self, _: &mut Context, charge: Option<u64>) {
        self.charge = charge;
    }

    #[query(1)]
    fn read_order(&self) -> Order {
        self.clone()
    }
}

#[data]
struct Payment {
    order: String,
    card: String,
}

async fn take_payment(job: Job, handle: JobHandle) -> Result<(), Failure> {
    let Payment { order, card } = job.read()?;
    let (bank, http) = (handle.provided::<Bank>()?, handle.provided::<HttpClient>()?);
    let charge = match http.post_json(&bank.url, &card, job.key()).await {
        Ok(Some(charge)) => Some(charge),
        // The bank has accepted the payment, and its webhook will settle the order.
        Ok(None) => return Ok(()),
        Err(retry @ Failure::Retry { .. }) if !job.is_last => return Err(retry),
        Err(_) => None,
    };
    Ok(handle.client().context().call(&order, &Settle { charge }).await?)
}

fn payments() -> Worker {
    let mut worker = Worker::new(QueueId::system("tickets.payments"), take_payment);
    worker.timeout = Duration::from_secs(30);
    worker.at_once = 100;
    worker.settings.attempts_max = Some(5);
    worker
}

fn service() -> Service {
    Service::new("orders")
        .entity::<Order>()
        .workflow::<Checkout>()
        .activity::<Charge>()
        .activity::<Receipt>()
        .activity::<Hang>()
}

fn tickets() -> App {
    App::new("tickets").service(service()).settings::<Bank>("bank").worker(payments())
}

const KEY: [u8; 32] = [7; 32];

/// The secret path at which the provider takes charges.
const CHARGES: &str = "/charges/canary-0123456789";

/// The settings for a provider at this origin.
fn settings(origin: &str) -> Config {
    let receipt = format!("url = '{origin}/receipt'\nsecret = 'whsec_{}'", BASE64.encode(&KEY));
    Config { settings: [].into(), ..quick() }
        .with("bank", "url", format!("{origin}{CHARGES}"))
        .with("activities", "tickets.receipt", receipt.parse::<toml::Table>().expect("it is TOML"))
}

fn is_signed(headers: &HeaderMap, body: &str) -> bool {
    let header = |name: &str| headers[name].to_str().expect("it is text");
    let content = format!("{}.{}.{body}", header("webhook-id"), header("webhook-timestamp"));
    let tag = hmac::sign(&hmac::Key::new(hmac::HMAC_SHA256, &KEY), content.as_bytes());
    header("webhook-signature") == format!("v1,{}", BASE64.encode(tag.as_ref()))
}

/// Starts the provider and a node. The provider refuses the first request of each idempotency key.
async fn start(servers: &mut JoinSet<()>) -> Rig {
    let keys = Arc::new(Shared::<Vec<_>>::default());
    let provide = async move |url: Uri, headers: HeaderMap, body: String| {
        let key = headers["idempotency-key"].clone();
        let is_repeat = keys.with(|keys| {
            keys.push(key.clone());
            keys.iter().filter(|it| **it == key).count() > 1
        });
        let (status, text) = match (url.path(), body.as_str()) {
            (CHARGES, r#""stolen""#) => (StatusCode::PAYMENT_REQUIRED, format!("declined: {url}")),
            (CHARGES, r#""garbled""#) => (StatusCode::OK, "<html>".to_owned()),
            (CHARGES, r#""good""#) if !is_repeat => (StatusCode::CONFLICT, String::new()),
            _ if !is_repeat => (StatusCode::TOO_MANY_REQUESTS, String::new()),
            (CHARGES, _) => (StatusCode::OK, "42".to_owned()),
            _ if is_signed(&headers, &body) => {
                let attempt = headers["roost-attempt"].to_str().expect("it is text");
                (StatusCode::OK, serde_json::json!(format!("{body} in {attempt}")).to_string())
            }
            _ => (StatusCode::UNAUTHORIZED, String::new()),
        };
        (status, [("retry-after", "0")], text).into_response()
    };
    let listener = TcpListener::bind("127.0.0.1:0").await.expect("a port is free");
    let origin = format!("http://{}", listener.local_addr().expect("it is bound"));
    let router = Router::new().fallback(provide);
    servers.spawn(async { axum::serve(listener, router).await.expect("it serves") });
    Rig::of(&settings(&origin), tickets()).await
}

async fn ended(cx: &RequestContext, order: &str) -> Order {
    let has_ended = |it: &Order| *it != Order::default();
    let read = async || cx.ask(&order.to_owned(), &ReadOrder {}).await.ok().filter(has_ended);
    until("the order has an outcome", read).await
}

#[tokio::test]
async fn an_actor_gets_the_result_or_the_failure_of_an_activity() {
    let mut servers = JoinSet::new();
    let rig = start(&mut servers).await;
    let cx = rig.client.context();
    for card in ["good", "stolen", "garbled"].map(str::to_owned) {
        cx.call(&card, &Pay { card: card.clone() }).await.unwrap();
    }
    cx.call(&"slow".to_owned(), &PaySlowly {}).await.unwrap();

    assert_eq!(ended(&cx, "good").await, Order { charge: Some(42), failure: None });
    for (order, cause, may_have_effect, error) in [
        ("stolen", ActivityFailure::Permanent, false, "402 Payment Required: declined: ***"),
        ("garbled", ActivityFailure::AttemptsExhausted, true, "the request has succeeded"),
        ("slow", ActivityFailure::AttemptsExhausted, true, "not done within 100ms"),
    ] {
        let failure = ended(&cx, order).await.failure.unwrap();
        assert_eq!((failure.cause, failure.may_have_effect), (cause, may_have_effect), "{order}");
        assert!(failure.error.starts_with(error), "{failure:?}");
    }
}

#[tokio::test]
async fn a_workflow_runs_a_function_and_a_signed_url_and_a_worker_has_the_same_values() {
    let mut servers = JoinSet::new();
    let rig = start(&mut servers).await;
    let (cx, card) = (rig.client.context(), "good".to_owned());
    cx.call(&1, &Checkout { card: card.clone() }).await.unwrap();
    cx.call(&"job".to_owned(), &PayByJob { card }).await.unwrap();

    let result = until("the run has ended", async || cx.ask(&1, &Checkout::result()).await).await;
    assert_eq!(result, r#"{"charge":42} in 2"#);
    assert_eq!(ended(&cx, "job").await.charge, Some(42));
}

#[test]
fn mistakes_are_named_before_the_start() {
    let good = || settings("http://127.0.0.1");
    let receipt = |text: &str| {
        good().with("activities", "tickets.receipt", text.parse::<toml::Table>().unwrap())
    };
    let mut without_url = good();
    without_url.tables.remove("activities");
    let twice = tickets().service(Service::new("other").activity::<Hang>());
    let cases = vec![
        (App::new("tickets").service(service()), good(), "provided_value_missing", "Bank`"),
        (
            tickets().provide::<u8>(|_| Err("no file".into())),
            good(),
            "provided_value_failed",
            "file",
        ),
        (tickets().settings::<Bank>("other"), good(), "name_in_use", "provided value"),
        (tickets().settings::<u8>("data"), good(), "name_in_use", "settings `data`"),
        (twice, good(), "name_in_use", "activity `tickets.hang`"),
        (tickets(), without_url, "activity_url_missing", "tickets.receipt"),
        (tickets(), good().with("bank", "uri", "canary"), "setting_invalid", "[bank] uri"),
        (
            tickets(),
            good().with("activities", "other", "canary"),
            "setting_invalid",
            "tickets.hang",
        ),
        (tickets(), receipt("url = 'http://a:canary@127.0.0.1'"), "setting_invalid", "url:"),
        (
            tickets(),
            receipt("url = 'http://127.0.0.1'\nsecret = 'canary'"),
            "setting_invalid",
            "secret:",
        ),
    ];
    for (app, config, code, named) in cases {
        let checked = app.program().and_then(|mut it| Ok(it.configure(&config)?));
        let error = checked.err().expect(code).to_string();
        assert!(error.starts_with(code) && error.contains(named), "{code}, {named}: {error}");
        assert!(!error.contains("canary"), "{error}");
    }
}
