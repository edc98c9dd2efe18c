//! Channels that send to a service on this machine.

use std::fmt::Debug;
use std::path::PathBuf;
use std::pin::pin;
use std::process::Stdio;
use std::sync::Arc;
use std::sync::atomic::{AtomicU32, Ordering};
use std::time::{Duration, SystemTime, UNIX_EPOCH};

use entity::Time;
use senders::sink::{MockProvider, MockProviderReply, MockProviderRequest};
use senders::{SendFailure, SendReceipt, SenderDependencies, SenderSettings, Senders, UserMessage};
use serde_json::Value;
use social::notifications::api::{Address, Urgency};
use tasks::{ClockDrift, NodeContext, Shared};
use testkit::TIMEOUT;
use tokio::io::AsyncWriteExt;
use tokio::process::Command;
use tokio::time::{pause, resume};

/// Number of files written so far, which makes their names unique.
static WRITTEN: AtomicU32 = AtomicU32::new(0);

/// Channels, and a service that notes what it gets.
pub(crate) struct Rig {
    pub(crate) senders: Senders,
    pub(crate) sink: MockProvider,
    received: Arc<Shared<Vec<MockProviderRequest>>>,
}

pub(crate) fn ports() -> SenderDependencies {
    let ports = SenderDependencies::machine(NodeContext::new(1, ClockDrift::default()), now);
    SenderDependencies { deadline: TIMEOUT, ..ports }
}

/// Awaits something that a service never answers. Once it has `arrived` there, the clock jumps to the deadline.
pub(crate) async fn unanswered<T: Debug>(
    sending: impl Future<Output = T>,
    arrived: impl Future,
) -> T {
    let mut sending = pin!(sending);
    let _held = tokio::select! {
        early = &mut sending => panic!("it ends before it has arrived: {early:?}"),
        held = arrived => held,
    };
    pause();
    let sent = sending.await;
    resume();
    sent
}

/// Services compare what they get with their own clocks.
#[expect(clippy::disallowed_methods, reason = "others read the same clock")]
pub(crate) fn now() -> Time {
    let since = SystemTime::now().duration_since(UNIX_EPOCH).expect("the clock is after 1970");
    Time(u64::try_from(since.as_micros()).expect("the clock is right"))
}

pub(crate) fn message() -> UserMessage {
    UserMessage {
        title: "Ann follows you".to_owned(),
        body: "Say hello – or not".to_owned(),
        html: "<p>Say hello – or not</p>".to_owned(),
        link: "https://roost.example/u/ann".to_owned(),
        notification: Some("01J".to_owned()),
        collapse: "follow".to_owned(),
        urgency: Urgency::Urgent,
        expires_at: now() + Duration::from_hours(1),
        unsubscribe: Some("https://roost.example/unsubscribe/abc".to_owned()),
    }
}

/// Writes a file for a setting that names one.
pub(crate) fn file(text: &str) -> String {
    let number = WRITTEN.fetch_add(1, Ordering::Relaxed);
    let name = format!("senders-{}-{number}", std::process::id());
    let path = PathBuf::from(env!("CARGO_TARGET_TMPDIR")).join(name);
    std::fs::write(&path, text).expect("the folder for tests can be written");
    path.display().to_string()
}

/// Settings with which channels trust a service on this machine.
pub(crate) fn trusting(sink: &MockProvider) -> SenderSettings {
    SenderSettings {
        public_url: "https://roost.example".to_owned(),
        allowed_networks: "127.0.0.1/32".to_owned(),
        root_cert_file: file(&sink.certificate),
        ..SenderSettings::default()
    }
}

impl Rig {
    /// Channels with the settings that `set` makes of those with which they trust the service.
    pub(crate) async fn start(
        answer: impl Fn(&MockProviderRequest) -> Option<MockProviderReply> + Send + Sync + 'static,
        set: impl FnOnce(&MockProvider, SenderSettings) -> SenderSettings,
    ) -> Self {
        let received = Arc::new(Shared::new(Vec::new()));
        let (ports, noted) = (ports(), Arc::clone(&received));
        let answer = move |request: MockProviderRequest| {
            let reply = answer(&request);
            noted.with(|it| it.push(request));
            reply
        };
        let sink = MockProvider::start(&ports.context, answer).await.expect("there are ports");
        let settings = set(&sink, trusting(&sink));
        let senders = Senders::open(&settings, b"a secret", &ports).expect("sound settings");
        Self { senders, sink, received }
    }

    pub(crate) async fn send(&self, to: &Address) -> Result<SendReceipt, SendFailure> {
        self.senders.send(to, &message(), "job-1").await
    }

    /// The requests received since the last call.
    pub(crate) fn received(&self) -> Vec<MockProviderRequest> {
        self.received.with(std::mem::take)
    }
}

/// The name of an outcome, and how long to wait.
pub(crate) fn outcome(sent: &Result<SendReceipt, SendFailure>) -> (&'static str, Option<u64>) {
    match sent {
        Ok(SendReceipt) => ("sent", None),
        Err(SendFailure::Gone(_)) => ("gone", None),
        Err(SendFailure::Later { after, .. }) => {
            ("later", after.map(|it| it.as_secs() + u64::from(it.subsec_nanos() > 0)))
        }
        Err(SendFailure::Held(left)) => {
            ("later", Some(left.as_secs() + u64::from(left.subsec_nanos() > 0)))
        }
        Err(SendFailure::Refused(_)) => ("refused", None),
        Err(SendFailure::Misconfigured(_)) => ("misconfigured", None),
        Err(SendFailure::Unknown(_)) => ("unknown", None),
    }
}

/// A command that runs one of our programs with libraries of others; none, with a reason, where there are none.
pub(crate) fn python(script: &str) -> Option<Command> {
    let python = testkit::tool("ROOST_TEST_SENDERS_PYTHON")?;
    let mut command = Command::new(python);
    command.arg(format!("{}/tests/channels/clients/{script}", env!("CARGO_MANIFEST_DIR")));
    command.kill_on_drop(true).stdin(Stdio::piped()).stdout(Stdio::piped());
    Some(command)
}

/// A request as an independent library decodes it; `None` if that is not installed.
pub(crate) async fn read_by_others(
    script: &str,
    request: &MockProviderRequest,
    more: Value,
) -> Option<Value> {
    let command = python(script)?;
    let headers = request.headers.iter().map(|(name, value)| {
        (name.to_string(), Value::from(value.to_str().expect("headers are ASCII")))
    });
    let headers = Value::Object(headers.collect());
    let input = serde_json::json!({ "headers": headers, "body": &request.body[..], "more": more });
    Some(answer_of(command, &input).await)
}

/// The output of a program.
pub(crate) async fn answer_of(mut command: Command, input: &Value) -> Value {
    let mut child = command.spawn().expect("it can be started");
    let mut stdin = child.stdin.take().expect("it is piped");
    stdin.write_all(input.to_string().as_bytes()).await.expect("it reads");
    drop(stdin);
    let output = child.wait_with_output().await.expect("it runs");
    assert!(output.status.success(), "{command:?} refuses {input}");
    serde_json::from_slice(&output.stdout).expect("it answers in JSON")
}
