//! Chat messages that reach the sockets of all members.

use std::collections::BTreeMap;
use std::time::Duration;

use boot::world;
use clap::Args;
use client::api::{Api, ApiError, Call};
use futures::{StreamExt, TryStreamExt, stream};
use hyper::Method;
use serde_json::{Value, json};

use super::audience::SubscriberPool;
use super::publishing::{BenchPublisher, PublishingOptions, people};
use super::target::{ServedError, Target};
use crate::figure::Figure;
use crate::import::{Account, Graph};
use crate::progress::BenchProgress;

/// Requests under way: enough for messages to be sent when they are due.
const CHAT_IN_FLIGHT: u8 = 128;

/// Gives each member of some conversations a socket, and has members send messages at fixed times.
#[derive(Args, Clone, Debug)]
pub(crate) struct Chat {
    #[command(flatten)]
    target: Target,
    /// Number of conversations.
    #[arg(long, value_name = "NUMBER", default_value_t = 50,
          value_parser = clap::value_parser!(u16).range(1..=1_000))]
    conversations: u16,
    /// Members of each, with a WebSocket connection each.
    #[arg(long, value_name = "NUMBER", default_value_t = 10,
          value_parser = clap::value_parser!(u16).range(2..=15_000))]
    members: u16,
    /// Messages per second, in all conversations together.
    #[arg(long, value_name = "NUMBER", default_value_t = 500,
          value_parser = clap::value_parser!(u64).range(1..=100_000))]
    rate: u64,
    /// Duration of the measurement.
    #[arg(long, value_name = "SECONDS", default_value_t = 15,
          value_parser = clap::value_parser!(u64).range(1..=86_400))]
    seconds: u64,
}

/// A conversation with all its members.
#[derive(Clone, serde::Deserialize)]
pub(super) struct BenchConversation {
    pub(super) conversation: String,
    is_large: bool,
}

impl Chat {
    /// Measures.
    pub(crate) async fn run(&self, progress: &BenchProgress) -> Result<Vec<Figure>, ServedError> {
        world::raise_files();
        let cluster = self.target.open(progress).await?;
        let reach = u64::from(self.members);
        let numbers = (0..reach * u64::from(self.conversations)).collect();
        let people =
            people(&Graph { people: numbers, follows: Vec::new() }, &cluster, progress).await?;
        progress.begin("joining conversations");
        let urls: Vec<_> = cluster.map.urls.values().cloned().collect();
        let mut rooms = BTreeMap::new();
        for members in people.chunks(self.members.into()) {
            let room =
                gather(&urls, members).await.map_err(|it| ServedError::Other(it.to_string()))?;
            rooms.extend(members.iter().map(|it| (&it.user, room.clone())));
        }
        let channel = |of: &Account| match &rooms[&of.user] {
            BenchConversation { conversation, is_large: true } => {
                format!("conversation:{conversation}")
            }
            BenchConversation { is_large: false, .. } => format!("chat:{}", of.user),
        };
        let audience = SubscriberPool::open(&cluster, &people, channel, progress).await?;
        let voices = audience.voices().iter().zip(&people);
        let voices = voices.map(|(voice, of)| voice.in_conversation(&rooms[&of.user].conversation));
        let authors = voices.map(|voice| BenchPublisher { voice, reach }).collect();
        let publishing = PublishingOptions {
            bench: "chat",
            case: "",
            rate: Some(self.rate),
            in_flight: CHAT_IN_FLIGHT.into(),
            duration: Duration::from_secs(self.seconds),
        };
        publishing.measure(&cluster, authors, audience, progress).await
    }
}

/// Creates a conversation, and has all members join it.
pub(super) async fn gather(
    urls: &[String],
    members: &[Account],
) -> Result<BenchConversation, Box<dyn std::error::Error>> {
    let api = Api::any(urls)?;
    let send = async |by: &Account, method, path: &str, body| -> Result<Value, ApiError> {
        let (token, key) = (Some(by.token.clone()), format!("bench-{}", world::chance()));
        api.send(&Call { method, path: path.to_owned(), token, key, body }).await
    };
    let (owner, new) = (&members[0], json!({ "kind": "channel", "name": "Benchmark" }));
    let created = send(owner, Method::POST, "/v2/conversations", Some(new)).await?;
    let id = created["conversation"].as_str().ok_or("the new conversation has no id")?;
    let (path, join) =
        (format!("/v2/conversations/{id}"), format!("/v2/conversations/{id}/members"));
    let joined = async |it| send(it, Method::POST, &join, Some(json!({}))).await.map(drop);
    stream::iter(members)
        .map(Ok)
        .try_for_each_concurrent(usize::from(CHAT_IN_FLIGHT), joined)
        .await?;
    Ok(serde_json::from_value(send(owner, Method::GET, &path, None).await?)?)
}
