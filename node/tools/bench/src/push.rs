//! Benchmark of Web Push: messages that one process encrypts, and sends to a push service on this machine.

use std::error::Error;
use std::fs;
use std::time::Duration;

use boot::world::{self, TimeUsage};
use clap::Args;
use futures::stream::{StreamExt, iter};
use senders::sink::{MockProvider, MockProviderReply};
use senders::{Address, SenderDependencies, SenderSettings, Senders, Urgency, UserMessage};
use tasks::{ClockDrift, NodeContext};

use super::figure::{BenchFigure, as_float};
use super::progress::BenchProgress;
use super::scratch::BenchFolder;

/// The public key of a browser: that of the example in RFC 8291, 5.
const P256DH: &str =
    "BCVxsr7N_eNgVRqvHtD0zTZsEc6-VV-JvLexhqUzORcxaOzi6-AYWXvTBHm4bjyPjs7Vd8pZGH6SRpkNtoIAiw4";

/// The browser's authentication secret.
const AUTH: &str = "BTBZMqHH6r4Tts7J_aSIgg";

/// Measures how many messages are encrypted and sent to browsers. The push service is in the same process.
#[derive(Args, Clone, Debug)]
pub(super) struct PushBench {
    /// Number of messages.
    #[arg(long, value_name = "NUMBER", default_value_t = 10_000,
          value_parser = clap::value_parser!(u64).range(1..=10_000_000))]
    count: u64,
    /// Concurrent messages.
    #[arg(long, value_name = "NUMBER", default_value_t = 256,
          value_parser = clap::value_parser!(u16).range(1..=8192))]
    in_flight: u16,
}

impl PushBench {
    pub(super) async fn run(
        &self,
        progress: &BenchProgress,
    ) -> Result<Vec<BenchFigure>, Box<dyn Error>> {
        let context = NodeContext::new(world::chance(), ClockDrift::default());
        let sink = MockProvider::start(&context, |_| Some(MockProviderReply::status(201))).await?;
        let scratch = BenchFolder::new()?;
        let roots = scratch.path().join("roots.pem");
        fs::write(&roots, &sink.certificate)?;
        let settings = SenderSettings {
            allowed_networks: "127.0.0.0/8".to_owned(),
            root_cert_file: roots.display().to_string(),
            ..SenderSettings::default()
        };
        let ports = SenderDependencies::machine(context.clone(), world::now);
        let senders = Senders::open(&settings, &world::secret(), &ports)?;
        let to = Address::WebPush {
            endpoint: sink.url() + "/browser",
            p256dh: P256DH.to_owned(),
            auth: AUTH.to_owned(),
        };
        let message = message();
        progress.begin(format!("sending {} messages", self.count));
        let before = TimeUsage::by_process();
        let (senders, to, message) = (&senders, &to, &message);
        let sent = iter(0..self.count).map(|number| async move {
            senders.send(to, message, &format!("message-{number}")).await.is_ok()
        });
        let mut sent = sent.buffer_unordered(self.in_flight.into());
        let mut failed = 0;
        while let Some(is_sent) = sent.next().await {
            failed += u64::from(!is_sent);
        }
        let used = TimeUsage::by_process().since(before);
        context.end();
        let count = as_float(self.count);
        let figure = |metric, value, unit| BenchFigure::new("push", metric, value, unit);
        Ok(vec![
            figure("rate", count / used.wall.as_secs_f64(), "1/s"),
            figure("errors", as_float(failed), "1"),
            figure("cpu_us_per_op", used.cpu.as_secs_f64() * 1e6 / count, "us"),
        ])
    }
}

fn message() -> UserMessage {
    UserMessage {
        title: "ann and 11 others follow you".to_owned(),
        body: "Say hello to them".to_owned(),
        html: String::new(),
        link: "/u/ann".to_owned(),
        notification: Some(world::id().to_string()),
        collapse: "follow".to_owned(),
        urgency: Urgency::Normal,
        expires_at: world::now() + Duration::from_hours(24),
        unsubscribe: None,
    }
}
