//! A service as one value: its entities, routes, channels and settings.

use std::panic::Location;

use schemars::JsonSchema;

use crate::activity::{Activity, ActivityType};
use crate::application::{ApplicationError, VersionFingerprints, versions};
use crate::channel::{Audience, VerbatimChannel};
use crate::event::{AddressedCommands, Event, EventType, Subscription};
use crate::index::{self, Backfill, IndexPart};
use crate::kind::{APPLICATION_TAGS, Durability, Entity, Kind, Stream};
use crate::registry::{KindDescriptor, Registry};
use crate::route::Of;
use crate::search::Searchable;
use crate::session::lease::SessionLease;
use crate::session::{self, SessionEvents, Sessions};
use crate::setting::SettingType;
use crate::{Channel, ChannelType, Command, Route, Setting};

/// The entities, routes, channels and settings of a service: all that a node needs to run it.
#[derive(Debug)]
pub struct Service {
    /// Its name, which is unique within a program.
    pub name: &'static str,
    /// The source location that created it, which distinguishes one service that is added twice from two of the same
    /// name.
    pub origin: &'static Location<'static>,
    /// Whether it has an entity of an application.
    pub is_application: bool,
    needed_services: Vec<&'static str>,
    /// The tags and names of the kinds of its channels and subscribers.
    needed_kinds: Vec<(u16, &'static str)>,
    entities: Vec<fn() -> KindDescriptor>,
    /// Events that it publishes.
    pub events: Vec<EventType>,
    other_layouts: Vec<(String, VersionFingerprints)>,
    backfills: Vec<Backfill>,
    /// Events of any service that its entities receive.
    subscriptions: Vec<Subscription>,
    /// Rows that search finds.
    searchables: Vec<Searchable>,
    /// The activities that its handlers and workflows run.
    pub activities: Vec<ActivityType>,
    /// Its HTTP routes.
    pub routes: Vec<Route>,
    /// Its live channels.
    pub channels: Vec<ChannelType>,
    /// Its settings, which an operator may change.
    pub settings: Vec<SettingType>,
}

impl Service {
    /// An empty service.
    #[track_caller]
    pub fn new(name: &'static str) -> Self {
        Self {
            name,
            origin: Location::caller(),
            is_application: false,
            needed_services: Vec::new(),
            needed_kinds: Vec::new(),
            entities: Vec::new(),
            events: Vec::new(),
            other_layouts: Vec::new(),
            backfills: Vec::new(),
            subscriptions: Vec::new(),
            searchables: Vec::new(),
            activities: Vec::new(),
            routes: Vec::new(),
            channels: Vec::new(),
            settings: Vec::new(),
        }
    }

    /// Names a service that its handlers or operations send to, so that a program without it does not start.
    #[must_use]
    pub fn needs(mut self, service: &'static str) -> Self {
        self.needed_services.push(service);
        self
    }

    /// Adds an entity.
    #[must_use]
    pub fn entity<E>(mut self) -> Self
    where
        E: Entity,
    {
        if const { !E::INDEXES.is_empty() || E::IS_APPLICATION && E::EXPIRES_AFTER.is_some() } {
            self.entities.push(index::describe::<E>);
            self.other_layouts.extend(index::layouts::<E>());
            self.backfills.extend(Backfill::all::<E>());
        } else {
            self.entities.push(KindDescriptor::of::<E>);
        }
        self.is_application |= E::IS_APPLICATION;
        self.labelled()
    }

    /// Adds an activity. Every node runs its attempts.
    #[must_use]
    pub fn activity<A: Activity>(mut self) -> Self {
        self.activities.push(ActivityType::of::<A>());
        if const { A::IS_APPLICATION } {
            self.other_layouts.push((format!("{} activity", A::NAME), versions::<A>()));
            let result = versions::<A::Output>();
            self.other_layouts.push((format!("{} activity result", A::NAME), result));
        }
        self
    }

    /// Adds an event that its entities publish.
    #[must_use]
    pub fn publishes<V: Event>(mut self) -> Self {
        self.events.push(EventType::of::<V>());
        if const { V::IS_APPLICATION } {
            self.other_layouts.push((format!("{} event", V::NAME), versions::<V>()));
        }
        self
    }

    /// Subscribes to an event: `receivers` turns each one into commands, sent as messages of the record that publishes
    /// it. Must be a pure function: it runs as often as the publishing handler.
    #[must_use]
    pub fn on<V: Event, C: Command>(mut self, receivers: fn(&V) -> AddressedCommands<C>) -> Self {
        self.subscriptions.push(Subscription::of::<V, C>(receivers));
        self.needed_kinds.push((C::Kind::TAG, C::Kind::NAME));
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
        self.labelled()
    }

    /// Adds a channel.
    #[must_use]
    pub fn channel<C: Channel>(mut self) -> Self {
        self.channels.push(ChannelType::of::<C>());
        self.needed_kinds.push((C::Kind::TAG, C::Kind::NAME));
        self.labelled()
    }

    /// Adds the channel `NAME:KEY`, whose subscribers get the items of a stream as they are. For
    /// [`Audience::Authorized`], which admits only operators here, implement [`Channel`].
    #[must_use]
    pub fn stream<K: Kind<Key: JsonSchema>, S: Stream<Item: JsonSchema>>(
        self,
        name: &'static str,
        audience: Audience,
    ) -> Self {
        let mut service = self.channel::<VerbatimChannel<K, S>>();
        let channel = service.channels.last_mut().expect("it was just added");
        (channel.name, channel.service, channel.audience) = (name, service.name, audience);
        service
    }

    /// Adds the channel `NAME:KEY`, whose subscriptions are the [sessions](Sessions) of an actor. The actor decides which
    /// clients of the audience it admits.
    ///
    /// # Panics
    ///
    /// If the actor is ephemeral, or lacks `sessions` in its `#[actor]`.
    #[must_use]
    pub fn sessions<E: Sessions<Key: JsonSchema>>(
        self,
        name: &'static str,
        audience: Audience,
    ) -> Self {
        let is_fit = session::is_declared::<E>() && E::DURABILITY == Durability::Durable;
        assert!(is_fit, "write `sessions`, and not `ephemeral`, in the #[actor] of {}", E::NAME);
        // The actor is asked anyway.
        let audience = if audience == Audience::Authorized { Audience::Accounts } else { audience };
        let mut service = self.stream::<E, SessionEvents>(name, audience);
        let channel = service.channels.last_mut().expect("it was just added");
        channel.shown = E::Outgoing::json_schema;
        channel.incoming = Some(E::Incoming::json_schema);
        (channel.about, channel.items_max) = ("A session with the actor of this key.", 0);
        service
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
    /// If a tag is used twice. This programming error shows at every start.
    pub fn register(&self, registry: &mut Registry) {
        self.try_register(registry).unwrap_or_else(|error| panic!("{error}"));
    }

    fn try_register(&self, registry: &mut Registry) -> Result<(), ApplicationError> {
        for family in &self.entities {
            registry.insert(family())?;
        }
        if self.channels.iter().any(|it| it.incoming.is_some())
            && registry.kinds().all(|it| it.name != SessionLease::NAME)
        {
            registry.insert(KindDescriptor::of::<SessionLease>())?;
        }
        for backfill in &self.backfills {
            if registry.backfills.is_empty() {
                registry.insert(KindDescriptor::of::<IndexPart>())?;
            }
            if registry.backfills.iter().any(|it| it.name == backfill.name) {
                return Err(ApplicationError::NameTwice { kind: backfill.name.clone() });
            }
            registry.backfills.push(backfill.clone());
        }
        for event in self.events.iter().chain(self.subscriptions.iter().map(|it| &it.event)) {
            if let Some(other) = registry.events.get(event.tag).filter(|it| it.name != event.name) {
                return Err(ApplicationError::EventTwice {
                    one: event.name.into(),
                    other: other.name.into(),
                });
            }
            registry.events.add(*event);
        }
        for subscription in &self.subscriptions {
            registry.events.subscribe(subscription.clone());
        }
        registry.other_layouts.extend(self.other_layouts.iter().cloned());
        registry.searchables.extend(self.searchables.iter().cloned());
        Ok(())
    }

    /// Checks that all services and kinds that it refers to exist.
    fn check(&self, services: &[Self], registry: &Registry) -> Result<(), ApplicationError> {
        let missing =
            |needed| Err(ApplicationError::ServiceMissing { service: self.name.into(), needed });
        for name in &self.needed_services {
            if services.iter().all(|it| it.name != *name) {
                return missing(format!("the service {name}"));
            }
        }
        let mut kinds = self.needed_kinds.clone();
        for route in &self.routes {
            let Some((tag, kind, of)) = route.target else { continue };
            kinds.push((tag, kind));
            if let Of::Path(part) = of
                && route.parts().all(|it| it != part)
            {
                return Err(ApplicationError::RouteKey {
                    path: route.path.into(),
                    part: part.into(),
                });
            }
        }
        // Built-in routes may also address shards, which no registry has.
        kinds.retain(|(tag, _)| self.is_application || APPLICATION_TAGS.contains(tag));
        let absent = kinds.iter().find(|(tag, _)| registry.kind(*tag).is_none());
        absent.map_or(Ok(()), |(_, kind)| missing(format!("the kind {kind}")))
    }

    /// Lists an application's routes and channels under this service, in whichever module their types are.
    fn labelled(mut self) -> Self {
        if self.is_application {
            for route in &mut self.routes {
                route.service = self.name;
            }
            for channel in &mut self.channels {
                channel.service = self.name;
            }
        }
        self
    }
}

/// The entities of all services of a program.
///
/// # Errors
///
/// A name or a tag is used twice, or a service refers to something that is missing.
pub fn try_registry(services: &[Service]) -> Result<Registry, ApplicationError> {
    let mut registry = Registry::default();
    services.iter().try_for_each(|it| it.try_register(&mut registry))?;
    services.iter().try_for_each(|it| it.check(services, &registry))?;
    Ok(registry)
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
