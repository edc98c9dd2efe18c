//! Channels: streams that clients subscribe to, and the form in which they get the items.
//!
//! Services declare channels, and the gateway serves them. An item is rendered like an operation, and may query
//! entities: see [`mod@crate::operation`].

use std::fmt;
use std::future::ready;

use futures::future::BoxFuture;
use schemars::{JsonSchema, Schema, SchemaGenerator};
use serde_json::value::{RawValue, to_raw_value};

use crate::kind::{Kind, Stream};
use crate::names::folder_name;
use crate::{Caller, Data, EntityAddress, Id, Key, Problem, RequestContext};

/// A stream that clients subscribe to.
pub trait Channel: 'static {
    /// Its name for clients, in lowercase letters. `NAME:KEY` is the channel of one entity.
    const NAME: &'static str;
    /// The name of the key, for its description: one word, such as `user`.
    const KEY: &'static str;
    /// Its description: a sentence or two.
    const ABOUT: &'static str;
    /// The callers that may subscribe.
    const AUDIENCE: Audience;
    /// Whether all subscribers get the same items, or each its own rendering.
    const VIEW: View;
    /// The name of its only channel, and the key of its entity; none if every entity has one.
    const ONLY: Option<(&'static str, &'static str)> = None;
    /// The kind that owns the stream.
    type Kind: Kind<Key: JsonSchema>;
    /// The stream whose items subscribers get.
    type Stream: Stream;
    /// The message that clients get for an item.
    type Shown: JsonSchema + Send + serde::Serialize;

    /// Renders items for clients, exactly one message for each, in order. It never refuses: a deleted item is rendered
    /// as deleted.
    fn show(
        items: &[<Self::Stream as Stream>::Item],
        cx: &RequestContext,
    ) -> impl Future<Output = Result<Vec<Self::Shown>, Problem>> + Send;

    /// Whether the calling account may subscribe to the channel of an entity, with [`Audience::Authorized`]. It runs when a
    /// client subscribes or reads the history, and every second while it follows: use cached answers.
    fn authorizes(
        _key: &<Self::Kind as Kind>::Key,
        _cx: &RequestContext,
    ) -> impl Future<Output = Result<bool, Problem>> + Send {
        ready(Ok(false))
    }

    /// The subscribers whose live items differ from those of an anonymous caller, with [`View::PerReader`]. Items are
    /// rendered separately for each of them; the others share one rendering. There are at most [`READERS_MAX`].
    fn differing(
        _items: &[<Self::Stream as Stream>::Item],
        readers: &[Id],
        _cx: &RequestContext,
    ) -> impl Future<Output = Result<Vec<Id>, Problem>> + Send {
        ready(Ok(readers.to_vec()))
    }
}

/// The channel of [`Service::stream`](crate::Service::stream), which gives it a name and an audience.
pub(crate) struct VerbatimChannel<K, S>(std::marker::PhantomData<(K, S)>);

impl<K: Kind<Key: JsonSchema>, S: Stream<Item: JsonSchema>> Channel for VerbatimChannel<K, S> {
    const NAME: &'static str = S::NAME;
    const KEY: &'static str = "key";
    const ABOUT: &'static str = "The items of the stream, as they are appended.";
    const AUDIENCE: Audience = Audience::Owner;
    const VIEW: View = View::Shared;
    type Kind = K;
    type Stream = S;
    type Shown = S::Item;

    async fn show(items: &[S::Item], _: &RequestContext) -> Result<Vec<S::Item>, Problem> {
        Ok(items.to_vec())
    }
}

/// The caller for whom [`Channel::show`] runs.
#[derive(Clone, Copy, Debug, Eq, PartialEq)]
pub enum View {
    /// The operator, once for all subscribers: each of them may see every item as it is now.
    Shared,
    /// The subscriber, live and in history and recovery; with [`Audience::Owner`] always the owner. It also runs for a
    /// caller without an account: see [`Channel::differing`].
    PerReader,
}

/// The callers that may subscribe to a channel.
#[derive(Clone, Copy, Debug, Eq, PartialEq)]
pub enum Audience {
    /// The account that has the same key, and operators.
    Owner,
    /// Clients with an account, and operators.
    Accounts,
    /// Everyone, without an account.
    Everyone,
    /// Accounts for as long as [`Channel::authorizes`] allows them, and operators.
    Authorized,
}

/// Most items that are shown at once.
pub const SHOWN_MAX: usize = 100;

/// Most subscribers in one call of [`Channel::differing`].
pub const READERS_MAX: usize = 1_000;

type ChannelFuture<'a, T> = BoxFuture<'a, Result<T, Problem>>;

type DifferingReadersFn =
    for<'a> fn(&[EncodedItem<'_>], &'a [Id], &'a RequestContext) -> ChannelFuture<'a, Vec<Id>>;

type RenderItemsFn =
    for<'a> fn(&[EncodedItem<'_>], &'a RequestContext) -> ChannelFuture<'a, Vec<Box<RawValue>>>;

/// An encoded item.
pub type EncodedItem<'a> = &'a [u8];

/// The type-erased descriptor of a channel, for the gateway.
pub struct ChannelType {
    /// Its name for clients.
    pub name: &'static str,
    /// The service that it belongs to: the folder that it is declared in.
    pub service: &'static str,
    /// The name of its key.
    pub key: &'static str,
    /// Its description.
    pub about: &'static str,
    /// The callers that may subscribe.
    pub audience: Audience,
    /// Whether they get the same items.
    pub view: View,
    /// The tag of the entity's stream.
    pub stream: u8,
    /// Most items of its history.
    pub items_max: u64,
    /// Schema of the key in its name.
    pub keyed: fn(&mut SchemaGenerator) -> Schema,
    /// Schema of the messages that clients get.
    pub shown: fn(&mut SchemaGenerator) -> Schema,
    /// Schema of the messages that clients send, if their subscriptions are [sessions](crate::session).
    pub incoming: Option<fn(&mut SchemaGenerator) -> Schema>,
    find: fn(&str) -> Option<EntityAddress>,
    authorizes: for<'a> fn(&EntityAddress, &'a RequestContext) -> ChannelFuture<'a, bool>,
    differing: DifferingReadersFn,
    show: RenderItemsFn,
}

impl ChannelType {
    /// The descriptor of a channel.
    pub fn of<C: Channel>() -> Self {
        Self {
            name: C::NAME,
            service: folder_name::<C>(),
            key: C::KEY,
            about: C::ABOUT,
            audience: C::AUDIENCE,
            view: C::VIEW,
            stream: C::Stream::TAG,
            items_max: C::Stream::ITEMS_MAX,
            keyed: <<C::Kind as Kind>::Key as JsonSchema>::json_schema,
            shown: C::Shown::json_schema,
            incoming: None,
            find: find::<C>,
            authorizes: authorizes::<C>,
            differing: differing::<C>,
            show: show::<C>,
        }
    }

    /// The entity that a client names by its key; none if the key is invalid.
    pub fn find(&self, key: &str) -> Option<EntityAddress> {
        (self.find)(key)
    }

    /// Whether a client may subscribe to the stream of an entity without calling [`ChannelType::authorizes`].
    pub fn admits(&self, caller: &Caller, entity: &EntityAddress) -> bool {
        match (self.audience, caller) {
            (Audience::Everyone, _)
            | (_, Caller::Operator)
            | (Audience::Accounts, Caller::Account(_)) => true,
            (Audience::Owner, Caller::Account(account)) => {
                self.find(&account.to_string()).as_ref() == Some(entity)
            }
            (Audience::Authorized, Caller::Account(_))
            | (_, Caller::Anyone | Caller::Entity(_) | Caller::Itself) => false,
        }
    }

    /// Whether the service lets the calling account follow the stream of an entity.
    pub async fn authorizes(
        &self,
        entity: &EntityAddress,
        cx: &RequestContext,
    ) -> Result<bool, Problem> {
        (self.authorizes)(entity, cx).await
    }

    /// The subscribers for whom live items have to be shown separately.
    pub async fn differing(
        &self,
        items: &[EncodedItem<'_>],
        readers: &[Id],
        cx: &RequestContext,
    ) -> Result<Vec<Id>, Problem> {
        (self.differing)(items, readers, cx).await
    }

    /// Renders items as JSON, at most [`SHOWN_MAX`]. An unreadable item becomes `null`.
    pub async fn show(
        &self,
        items: &[EncodedItem<'_>],
        cx: &RequestContext,
    ) -> Result<Vec<Box<RawValue>>, Problem> {
        (self.show)(items, cx).await
    }
}

impl fmt::Debug for ChannelType {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{} ({:?})", self.name, self.audience)
    }
}

fn find<C: Channel>(text: &str) -> Option<EntityAddress> {
    let text = match C::ONLY {
        None => text,
        Some((name, key)) => (text == name).then_some(key)?,
    };
    let key: <C::Kind as Kind>::Key = text.parse().ok()?;
    Some(EntityAddress { kind: C::Kind::TAG, key: key.to_bytes() })
}

fn authorizes<'a, C: Channel>(
    entity: &EntityAddress,
    cx: &'a RequestContext,
) -> ChannelFuture<'a, bool> {
    let key = <C::Kind as Kind>::Key::from_bytes(&entity.key).expect("encoded by `find`");
    Box::pin(async move { C::authorizes(&key, cx).await })
}

fn differing<'a, C: Channel>(
    items: &[EncodedItem<'_>],
    readers: &'a [Id],
    cx: &'a RequestContext,
) -> ChannelFuture<'a, Vec<Id>> {
    let items = items.iter().filter_map(|it| <C::Stream as Stream>::Item::decode(it).ok());
    let items: Vec<_> = items.collect();
    Box::pin(async move { C::differing(&items, readers, cx).await })
}

fn show<'a, C: Channel>(
    items: &[EncodedItem<'_>],
    cx: &'a RequestContext,
) -> ChannelFuture<'a, Vec<Box<RawValue>>> {
    let read: Vec<_> =
        items.iter().map(|it| <C::Stream as Stream>::Item::decode(it).ok()).collect();
    let is_sound: Vec<_> = read.iter().map(Option::is_some).collect();
    let sound: Vec<_> = read.into_iter().flatten().collect();
    Box::pin(async move {
        let mut shown = C::show(&sound, cx).await?.into_iter();
        let shown = is_sound.iter().map(|it| it.then(|| shown.next()).flatten());
        let json = |it: Option<C::Shown>| to_raw_value(&it).expect("it is plain data");
        Ok(shown.map(json).collect())
    })
}
