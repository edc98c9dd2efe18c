//! A service as one value: its entities, routes, channels and settings.

use crate::event::{Commands, Event, EventType, Subscription};
use crate::kind::{Entity, Kind};
use crate::registry::{CommandSet, QuerySet, Registry};
use crate::search::Searchable;
use crate::setting::SettingType;
use crate::{Channel, ChannelType, Command, Route, Setting};

/// All that a service brings to a node, which needs nothing else of it.
#[derive(Debug)]
pub struct Service {
    /// What it is called: the folder that it is in.
    pub name: &'static str,
    /// Adds its entities.
    entities: Vec<fn(&mut Registry)>,
    /// Events that it publishes.
    pub events: Vec<EventType>,
    /// Events of any service that its entities receive.
    subscriptions: Vec<Subscription>,
    /// Rows that search finds.
    searchables: Vec<Searchable>,
    /// Requests that lead to it.
    pub routes: Vec<Route>,
    /// Streams that clients follow.
    pub channels: Vec<ChannelType>,
    /// Numbers that an operator may change.
    pub settings: Vec<SettingType>,
}

impl Service {
    /// A service that has nothing yet.
    pub fn new(name: &'static str) -> Self {
        let (entities, events, subscriptions, searchables) = Default::default();
        let (routes, channels, settings) = Default::default();
        Self { name, entities, events, subscriptions, searchables, routes, channels, settings }
    }

    /// Adds an entity. Does not compile unless `E` fulfils its whole contract.
    #[must_use]
    pub fn entity<E>(mut self) -> Self
    where
        E: Entity,
        <E::Kind as Kind>::Commands: CommandSet<E>,
        <E::Kind as Kind>::Queries: QuerySet<E>,
    {
        self.entities.push(Registry::add::<E>);
        self
    }

    /// Adds an event that its entities publish.
    #[must_use]
    pub fn publishes<V: Event>(mut self) -> Self {
        self.events.push(EventType::of::<V>());
        self
    }

    /// Subscribes to an event: `receivers` turns each one into commands, sent as messages of the record that publishes
    /// it. Must be a pure function: it runs as often as the publishing handler.
    #[must_use]
    pub fn on<V: Event, C: Command>(mut self, receivers: fn(&V) -> Commands<C>) -> Self {
        self.subscriptions.push(Subscription::of::<V, C>(receivers));
        self
    }

    /// Makes rows searchable.
    #[must_use]
    pub fn searchable(mut self, searchable: Searchable) -> Self {
        self.searchables.push(searchable);
        self
    }

    /// Adds a route.
    #[must_use]
    pub fn route(mut self, route: Route) -> Self {
        self.routes.push(route);
        self
    }

    /// Adds a channel.
    #[must_use]
    pub fn channel<C: Channel>(mut self) -> Self {
        self.channels.push(ChannelType::of::<C>());
        self
    }

    /// Adds a setting.
    #[must_use]
    pub fn setting<S: Setting>(mut self) -> Self {
        self.settings.push(SettingType::of::<S>());
        self
    }

    /// Adds its entities, events, subscriptions and searchable rows to those of a node.
    ///
    /// # Panics
    ///
    /// When a tag is used twice: an error of the programmer, found at every start.
    pub fn register(&self, registry: &mut Registry) {
        for add in &self.entities {
            add(registry);
        }
        for event in &self.events {
            registry.events.add(*event);
        }
        for subscription in &self.subscriptions {
            registry.events.subscribe(subscription.clone());
        }
        registry.searchables.extend(self.searchables.iter().cloned());
    }
}

/// The entities of services.
///
/// # Panics
///
/// As [`Service::register`].
pub fn registry(services: &[Service]) -> Registry {
    let mut registry = Registry::default();
    for service in services {
        service.register(&mut registry);
    }
    registry
}
