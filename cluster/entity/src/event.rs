//! Events: facts that a service publishes, and subscriptions to them.
//!
//! A handler publishes an event as part of its record ([`Context::publish`](crate::Context::publish)). Receivers subscribe
//! on their side, so the publishing service names none of them:
//!
//! - Entities subscribe with a pure function from the event to commands ([`Service::on`](crate::Service::on)). The
//!   commands are messages of the publishing record: handled exactly once, in order for each receiver.
//! - Consumers outside handlers read the event log of each shard from a position of their own, at least once.

use std::any::Any;
use std::collections::BTreeMap;
use std::fmt;
use std::iter::once;
use std::sync::Arc;

use crate::kind::{JsonType, Kind, application_tag_of, tag_of};
#[cfg(feature = "simulated")]
use crate::layout::TypeLayout;
use crate::registry::{ToJsonFn, show};
use crate::transaction::Transaction;
use crate::{Command, Data, Key, MaybeNew};

/// A fact that a service publishes. Declared with [`event!`](crate::event!).
pub trait Event: Data + JsonType {
    /// Its name for operators and consumers: `service.event`. Never changes once released.
    const NAME: &'static str;
    /// Its id in storage, derived from the name. Unique among events.
    const TAG: u16 =
        if Self::IS_APPLICATION { application_tag_of(Self::NAME) } else { tag_of(Self::NAME) };
}

/// Declares a data type as an event, with a name.
///
/// ```
/// # use entity::{data, event, event::Event};
/// /// A door was opened.
/// #[data]
/// pub struct DoorOpened {
///     /// Which one.
///     pub door: u64,
/// }
///
/// event! { DoorOpened "house.door_opened" }
///
/// assert_eq!(DoorOpened::NAME, "house.door_opened");
/// ```
#[macro_export]
macro_rules! event {
    ($($event:ident $name:literal)+) => { $(
        impl $crate::event::Event for $event {
            const NAME: &'static str = $name;
        }
    )+ };
    ($($other:tt)*) => { compile_error!("write event! { OrderPaid \"shop.order_paid\" }"); };
}

/// The events that a node knows, and the subscriptions of entities to them.
#[derive(Debug, Default)]
pub struct EventRegistry {
    types: BTreeMap<u16, EventType>,
    /// By the event's tag, in the order in which the services were added.
    subscriptions: BTreeMap<u16, Vec<Subscription>>,
}

/// An event with its type erased.
#[derive(Clone, Copy, Debug)]
pub struct EventType {
    /// [`Event::NAME`]
    pub name: &'static str,
    /// [`Event::TAG`]
    pub tag: u16,
    /// Converts an encoded event to JSON.
    pub show: ToJsonFn,
    /// Its stored layout.
    #[cfg(feature = "simulated")]
    pub layout: TypeLayout,
}

impl EventType {
    /// The descriptor of an event.
    pub fn of<V: Event>() -> Self {
        Self {
            name: V::NAME,
            tag: V::TAG,
            show: show::<V>,
            #[cfg(feature = "simulated")]
            layout: TypeLayout::of::<V>(),
        }
    }
}

/// Commands to entities, by the key of each.
pub type AddressedCommands<C> = Vec<(<<C as Command>::Kind as Kind>::Key, C)>;

type DeliverEventFn = dyn Fn(&dyn Any, &mut Transaction<'_>) + Send + Sync;

/// Subscription of a kind of entities to an event.
#[derive(Clone)]
pub struct Subscription {
    pub(crate) event: EventType,
    /// Whether its command is [new](MaybeNew).
    is_new: bool,
    deliver: Arc<DeliverEventFn>,
}

impl Subscription {
    /// Sends the commands that `receivers` makes of each event `V`.
    pub fn of<V: Event, C: Command>(receivers: fn(&V) -> AddressedCommands<C>) -> Self {
        let deliver = move |event: &dyn Any, transaction: &mut Transaction<'_>| {
            let event = event.downcast_ref().expect("subscriptions are found by the event's tag");
            for (key, command) in receivers(event) {
                let body = command.encoded(transaction.release());
                transaction.send(C::Kind::TAG, C::TAG, body, &mut once(key.to_bytes()), None);
            }
        };
        Self { event: EventType::of::<V>(), is_new: C::IS_NEW, deliver: Arc::new(deliver) }
    }

    /// Sends the commands of one event, as part of the record that publishes it.
    pub(crate) fn deliver(&self, event: &dyn Any, transaction: &mut Transaction<'_>) {
        if transaction.release().supports(self.is_new) {
            (self.deliver)(event, transaction);
        }
    }
}

impl fmt::Debug for Subscription {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "Subscription({})", self.event.name)
    }
}

impl EventRegistry {
    /// Adds an event. Adding it again changes nothing.
    ///
    /// # Panics
    ///
    /// If another event has its tag. This programming error shows at every start.
    pub fn add(&mut self, event: EventType) {
        let before = self.types.insert(event.tag, event);
        let is_same = before.is_none_or(|it| it.name == event.name);
        assert!(is_same, "{}: its tag is used twice", event.name);
    }

    /// Adds a subscription.
    pub fn subscribe(&mut self, subscription: Subscription) {
        self.add(subscription.event);
        self.subscriptions.entry(subscription.event.tag).or_default().push(subscription);
    }

    /// Finds an event by its tag.
    pub fn get(&self, tag: u16) -> Option<&EventType> {
        self.types.get(&tag)
    }

    /// All events in the order of their tags.
    pub fn types(&self) -> impl Iterator<Item = &EventType> {
        self.types.values()
    }

    /// The subscriptions to an event.
    pub(crate) fn subscriptions(&self, tag: u16) -> &[Subscription] {
        self.subscriptions.get(&tag).map_or(&[], Vec::as_slice)
    }
}
