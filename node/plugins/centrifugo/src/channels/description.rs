//! Channel descriptions for clients: the extension `x-channels` of the `OpenAPI` document.

use entity::ChannelType;
use entity::channel::Audience;
use gateway::openapi::{OpenApiBuilder, open};
use gateway::status::StatusChannel;
use schemars::SchemaGenerator;
use serde_json::{Map, Value, json};

use crate::plugin::RECOVERED_MAX;
use crate::socket;

/// Adds the channels of services and the status channel to the document.
pub fn describe_channels(
    channels: &[ChannelType],
    status: Option<&StatusChannel>,
    description: &mut OpenApiBuilder,
) {
    let generator = &mut description.generator;
    let one = |it: &ChannelType| (it.name.to_owned(), channel(it, generator));
    let mut described: Map<String, Value> = channels.iter().map(one).collect();
    if let Some(status) = status {
        let (name, _) = status.name.split_once(':').expect("it is named as others are");
        described.insert(name.to_owned(), status_channel(status));
    }
    let mut described = Value::Object(described);
    open(&mut described);
    let extension = json!({
        "path": socket::PATH,
        "protocol": "Centrifugo's client protocol, version 2, as JSON or Protobuf, over a WebSocket",
        "channels": described,
    });
    description.extensions.insert("x-channels".to_owned(), extension);
}

fn channel(it: &ChannelType, generator: &mut SchemaGenerator) -> Value {
    let mut described = json!({
        "name": format!("{}:{{{}}}", it.name, it.key),
        "description": it.about,
        "tags": [it.service],
        "key": (it.keyed)(generator),
        "audience": audience(it.audience),
        "security": [{ "account": [] }, { "operator": [] }],
        "publication": (it.shown)(generator),
        "history_items_max": it.items_max,
        "recovered_items_max": it.items_max.min(RECOVERED_MAX as u64),
    });
    if let Some(incoming) = it.incoming {
        described["incoming"] = incoming(generator).into();
    }
    described
}

/// The status channel, which alone has no stream and no history.
fn status_channel(status: &StatusChannel) -> Value {
    json!({
        "name": status.name,
        "description": status.description,
        "tags": ["operator"],
        "audience": "Operators.",
        "security": [{ "operator": [] }],
        "publication": status.schema,
        "history_items_max": 0,
        "recovered_items_max": 0,
    })
}

/// Describes the audience of a channel in prose.
fn audience(audience: Audience) -> &'static str {
    match audience {
        Audience::Owner => "The account whose id is the key, and operators.",
        Audience::Accounts => "Every account, and operators.",
        Audience::Everyone => "Everyone, without an account.",
        Audience::Authorized => "Accounts that the service authorizes, and operators.",
    }
}
