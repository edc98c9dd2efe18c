//! Registry of entity kinds, type-erased for the executor.

use std::any::TypeId;
use std::collections::BTreeMap;
use std::sync::LazyLock;

use bytes::Bytes;

use crate::application::{ApplicationCatalog, ApplicationError, VersionFingerprints, versions};
use crate::event::EventRegistry;
use crate::index::Backfill;
use crate::inspection::{self, Inspection, RequestJsonCodec, StateFormat, TableFormat};
use crate::kind::{
    APPLICATION_TAGS, Answer, Command, Durability, Entity, Handle, JsonOutput, Query,
};
#[cfg(feature = "simulated")]
use crate::layout::{RequestLayouts, TypeLayout};
use crate::names::request_name;
use crate::release::encoded_reply;
use crate::search::Searchable;
use crate::session::{SessionCommand, SessionRefusal, Sessions};
use crate::setting::SettingValues;
use crate::system::SystemCommand;
pub use crate::tables::{Items, Rows, TableEntry, TableLike, TableSet};
use crate::transaction::{HandlerEffects, RowRequest, TransactionLimit, TransactionScope};
use crate::{Context, Data, DataError, Key, MaybeNew, Problem, Refusal, Release};

/// Every kind that a node can run, by [`Kind::TAG`](crate::Kind::TAG).
#[derive(Debug, Default)]
pub struct Registry {
    kinds: BTreeMap<u16, KindDescriptor>,
    pub(crate) catalog: Option<ApplicationCatalog>,
    /// The layouts of events and activities, by their place.
    pub(crate) other_layouts: Vec<(String, VersionFingerprints)>,
    /// The event types and their subscriptions.
    pub events: EventRegistry,
    /// The sources of the search index.
    pub searchables: Vec<Searchable>,
    /// The indexes and expiries of all kinds.
    pub backfills: Vec<Backfill>,
    /// The configured values of settings.
    pub settings: SettingValues,
    /// Set only by tests.
    pub interceptor: Option<Box<dyn Interceptor>>,
}

impl Registry {
    /// Adds a kind.
    ///
    /// # Panics
    ///
    /// If a name or a tag is used twice. This programming error shows at every start.
    pub fn add<E>(&mut self)
    where
        E: Entity,
    {
        self.insert(KindDescriptor::of::<E>()).unwrap_or_else(|error| panic!("{error}"));
    }

    pub(crate) fn insert(&mut self, family: KindDescriptor) -> Result<(), ApplicationError> {
        let (kind, id) = (family.name.to_owned(), family.tag);
        if id == 0 || family.is_application && !APPLICATION_TAGS.contains(&id) {
            return Err(ApplicationError::IdReserved { kind, id });
        }
        if self.kinds().any(|it| it.name == kind) {
            return Err(ApplicationError::NameTwice { kind });
        }
        if let Some(owner) = self.kind(id) {
            return Err(ApplicationError::IdReused { kind, id, owner: owner.name.into() });
        }
        let tags =
            |entries: &[RequestDescriptor]| entries.iter().map(|it| (it.tag, it.name)).collect();
        let tables: Vec<_> = family.tables.iter().map(|it| (u16::from(it.tag), it.name)).collect();
        for tags in [tables, tags(&family.commands), tags(&family.queries)] {
            let mut names = BTreeMap::new();
            for (tag, other) in tags {
                if let Some(one) = names.insert(tag, other) {
                    return Err(ApplicationError::TagTwice {
                        kind,
                        one: one.into(),
                        other: other.into(),
                    });
                }
            }
        }
        self.kinds.insert(id, family);
        Ok(())
    }

    /// Finds a kind by its tag.
    pub fn kind(&self, tag: u16) -> Option<&KindDescriptor> {
        self.kinds.get(&tag)
    }

    /// The name of a command or a query, as `kind.Name`.
    pub fn operation(&self, kind: u16, tag: u16, is_query: bool) -> String {
        let Some(family) = self.kind(kind) else { return format!("{kind}.{tag}") };
        format!("{}.{}", family.name, family.entry(tag, is_query).map_or("unknown", |it| it.name))
    }

    /// Whether a command or query is [new](MaybeNew), and `release` is not finalized. It costs no lookup once the
    /// release is finalized.
    pub fn is_unsupported(&self, release: Release, kind: u16, tag: u16, is_query: bool) -> bool {
        let entry = || self.kind(kind)?.entry(tag, is_query);
        !release.supports(true) && entry().is_some_and(|it| it.is_new)
    }

    /// All kinds in the order of their tags.
    pub fn kinds(&self) -> impl Iterator<Item = &KindDescriptor> {
        self.kinds.values()
    }
}

/// The type-erased descriptor of a kind.
#[derive(Debug)]
pub struct KindDescriptor {
    /// [`Kind::NAME`](crate::Kind::NAME)
    pub name: &'static str,
    /// [`Kind::TAG`](crate::Kind::TAG)
    pub tag: u16,
    /// [`Kind::DURABILITY`](crate::Kind::DURABILITY)
    durability: Durability,
    /// [`Entity::is_volatile`]
    pub is_volatile: fn(&[u8]) -> bool,
    /// The commands of the contract.
    pub commands: Vec<RequestDescriptor>,
    /// The queries of the contract.
    pub queries: Vec<RequestDescriptor>,
    /// Tables and streams.
    pub tables: Vec<TableEntry>,
    is_application: bool,
    pub(crate) key_fingerprint: u32,
    pub(crate) key_type: &'static str,
    pub(crate) versions: fn() -> VersionFingerprints,
    /// Whether bytes are a key of this kind.
    pub is_key: fn(&[u8]) -> bool,
    /// Formats an encoded key as text.
    pub show_key: fn(&[u8]) -> String,
    /// Parses the text of a key, and encodes it.
    pub key_of: fn(&str) -> Option<Vec<u8>>,
    /// Loads an entity from its committed head, or from `Default` if it has none.
    pub load: LoadEntityFn,
    /// [`Entity::INSPECTION`]
    pub inspection: Inspection,
    /// How operators see its state, unless it is hidden.
    pub format: Option<StateFormat>,
    /// The stored layout of the state.
    #[cfg(feature = "simulated")]
    pub head: TypeLayout,
}

/// Brings an entity into memory.
pub type LoadEntityFn = fn(Option<&[u8]>) -> Result<Box<dyn EntityActivation>, DataError>;

/// The type-erased descriptor of a command or query.
#[derive(Debug)]
pub struct RequestDescriptor {
    /// Its tag.
    pub tag: u16,
    /// Name of its type.
    pub name: &'static str,
    /// Whether it frees space or needs none, so that it is accepted on a full disk.
    pub frees_space: bool,
    is_new: bool,
    /// Its JSON forms, unless its kind is hidden.
    pub callable: Option<RequestJsonCodec>,
    /// Converts an encoded refusal to an error response.
    pub problem: fn(&[u8]) -> Result<Problem, DataError>,
    /// The layouts of the request, its reply and its refusal.
    #[cfg(feature = "simulated")]
    pub layouts: RequestLayouts,
    show: ToJsonFn,
    /// The versions of the request and of the reply.
    pub(crate) versions: [fn() -> VersionFingerprints; 2],
}

impl RequestDescriptor {
    /// The JSON of an encoded request, as [`inspection::redacted`] gives it.
    pub fn redacted(&self, body: &[u8]) -> serde_json::Value {
        inspection::redacted(self.show, body)
    }

    /// As [`RequestDescriptor::show`], without credentials. A request that has none keeps its exact text.
    pub fn show_redacted(&self, body: &[u8]) -> String {
        let (text, redacted) = (self.show(body), self.redacted(body));
        let is_whole = text.parse::<serde_json::Value>().is_ok_and(|it| it == redacted);
        if is_whole { text } else { redacted.to_string() }
    }

    /// The JSON of an encoded request, or the decoding error.
    pub fn show(&self, body: &[u8]) -> String {
        (self.show)(body).unwrap_or_else(|error| error.to_string())
    }
}

/// Turns an encoded value into its JSON.
pub type ToJsonFn = fn(&[u8]) -> Result<String, DataError>;

/// The result of a command or query, encoded.
#[derive(Clone, Debug, Eq, PartialEq)]
pub enum EncodedOutcome {
    /// The reply.
    Reply(Bytes),
    /// The refusal.
    Refusal(Bytes),
}

impl EncodedOutcome {
    /// The reply or the refusal.
    pub fn bytes(&self) -> &Bytes {
        match self {
            Self::Reply(bytes) | Self::Refusal(bytes) => bytes,
        }
    }
}

/// An activation: one entity in memory.
pub trait EntityActivation: Send {
    /// Runs the handler of `command`. It does not modify `self`: the changes are in `effects` and in the result.
    fn run(
        &self,
        scope: &TransactionScope<'_>,
        effects: &mut HandlerEffects,
        command: u16,
        body: &[u8],
    ) -> HandlerResult;

    /// Runs the handler of `query`.
    fn ask(&self, scope: &TransactionScope<'_>, query: u16, body: &[u8]) -> HandlerResult;

    /// The head, encoded.
    fn head(&self, release: Release) -> Bytes;
}

/// Lets a test observe the handlers of all entities.
pub trait Interceptor: std::fmt::Debug + Send + Sync {
    /// Wraps an entity that was brought into memory.
    fn wrap(&self, kind: u16, entity: Box<dyn EntityActivation>) -> Box<dyn EntityActivation>;
}

/// The result of running a handler.
pub enum HandlerResult {
    /// The handler returned.
    Done {
        /// Its return value.
        outcome: EncodedOutcome,
        /// The new state of the entity, if its encoded head has changed.
        changed: Option<ChangedState>,
    },
    /// It needs rows that are not in memory.
    Miss(RowRequest),
    /// It reached a limit.
    Limit(TransactionLimit),
    /// It panicked with this message.
    Panicked(String),
    /// The body does not match its tag, the tag is unknown, the key of a row is invalid, or a value needs a release
    /// that is not finalized.
    Malformed,
}

/// A head that a command changed.
pub struct ChangedState {
    /// The encoded head; none if the entity is deleted.
    pub head: Option<Bytes>,
    /// The entity with the new head.
    pub live: Box<dyn EntityActivation>,
}

/// The tag is unknown, or the body is not a value of the type that has it.
#[derive(Clone, Copy, Debug, Eq, PartialEq)]
pub struct UndecodableRequest;

/// The handler of one command or query of `E`. The macros list them in [`Entity::HANDLERS`].
pub struct Handler<E> {
    tag: u16,
    entry: fn() -> RequestDescriptor,
    run: RunHandler<E>,
}

type DispatchResult = Result<EncodedOutcome, UndecodableRequest>;

enum RunHandler<E> {
    Command(fn(&mut E, &mut Context<'_, E>, &[u8]) -> DispatchResult),
    Query(fn(&E, &Context<'_, E>, &[u8]) -> DispatchResult),
}

impl<E: Entity> Handler<E> {
    /// The handler of a command.
    pub const fn command<C: Command<Kind = E>>() -> Self
    where
        E: Handle<C>,
    {
        Self {
            tag: C::TAG,
            entry: || entry::<E, C, C::Reply, C::Error>(C::TAG, C::FREES_SPACE),
            run: RunHandler::Command(|state, cx, body| {
                let Ok(command) = C::decode(body) else { return Err(UndecodableRequest) };
                Ok(encoded(state.handle(command, cx), cx.release()))
            }),
        }
    }

    /// The handler behind those of [`Sessions`].
    pub const fn sessions() -> Self
    where
        E: Sessions,
    {
        Self {
            tag: SessionCommand::TAG,
            entry: || entry::<E, SessionCommand, (), SessionRefusal>(SessionCommand::TAG, false),
            run: RunHandler::Command(|state, cx, body| {
                let Ok(command) = SessionCommand::decode(body) else {
                    return Err(UndecodableRequest);
                };
                let handled = command.handle(state, cx).map_err(|it| SessionRefusal(it.into()));
                Ok(encoded(handled, cx.release()))
            }),
        }
    }

    /// The handler of a query.
    pub const fn query<Q: Query<Kind = E>>() -> Self
    where
        E: Answer<Q>,
    {
        Self {
            tag: Q::TAG,
            entry: || entry::<E, Q, Q::Reply, Q::Error>(Q::TAG, true),
            run: RunHandler::Query(|state, cx, body| {
                let Ok(query) = Q::decode(body) else { return Err(UndecodableRequest) };
                Ok(encoded(state.answer(query, cx), cx.release()))
            }),
        }
    }

    pub(crate) fn handle(
        state: &mut E,
        cx: &mut Context<'_, E>,
        tag: u16,
        body: &[u8],
    ) -> DispatchResult {
        for block in E::HANDLERS {
            for handler in *block {
                if let (true, RunHandler::Command(run)) = (handler.tag == tag, &handler.run) {
                    return run(state, cx, body);
                }
            }
        }
        Err(UndecodableRequest)
    }

    pub(crate) fn answer(state: &E, cx: &Context<'_, E>, tag: u16, body: &[u8]) -> DispatchResult {
        for block in E::HANDLERS {
            for handler in *block {
                if let (true, RunHandler::Query(run)) = (handler.tag == tag, &handler.run) {
                    return run(state, cx, body);
                }
            }
        }
        Err(UndecodableRequest)
    }

    /// Describes one command or query.
    pub fn describe(tag: u16, is_query: bool) -> Option<RequestDescriptor> {
        for block in E::HANDLERS {
            for handler in *block {
                if handler.tag == tag && matches!(handler.run, RunHandler::Query(_)) == is_query {
                    return Some((handler.entry)());
                }
            }
        }
        None
    }

    /// Describes the commands or the queries, in the order of their tags.
    fn entries(of_queries: bool) -> Vec<RequestDescriptor> {
        let mut entries = Vec::new();
        for block in E::HANDLERS {
            for handler in *block {
                if matches!(handler.run, RunHandler::Query(_)) == of_queries {
                    entries.push((handler.entry)());
                }
            }
        }
        by_tag(entries)
    }
}

fn by_tag(mut entries: Vec<RequestDescriptor>) -> Vec<RequestDescriptor> {
    entries.sort_by_key(|it| it.tag);
    entries
}

macro_rules! sets {
    ($($name:ident)*) => {
        impl<$($name: TableLike,)*> TableSet for ($($name,)*) {
            fn formats() -> Vec<TableFormat> {
                vec![$($name::format(),)*]
            }

            fn entries() -> Vec<TableEntry> {
                vec![$($name::entry(),)*]
            }

            fn includes(element: TypeId) -> bool {
                let elements: &[TypeId] = &[$($name::entry().element,)*];
                elements.contains(&element)
            }
        }
    };
}

/// Implements [`TableSet`] for tuples of all lengths, up to that of the given list.
macro_rules! all_sets {
    ([$($name:ident)*]) => { sets!($($name)*); };
    ([$($name:ident)*] $next:ident $($rest:ident)*) => {
        sets!($($name)*);
        all_sets!([$($name)* $next] $($rest)*);
    };
}
all_sets!([] A B C D F G H I J K L M N O P Q R S T U V W X Y Z A2 B2 C2 D2 F2 G2 H2 I2 J2 K2 L2 M2 N2 O2 P2 Q2 R2 S2 T2 U2 V2 W2 X2);

fn encoded<R: Data, F: Data>(result: Result<R, F>, release: Release) -> EncodedOutcome {
    match result {
        Ok(reply) => EncodedOutcome::Reply(encoded_reply(&reply, release)),
        Err(refusal) => EncodedOutcome::Refusal(refusal.encoded(release)),
    }
}

impl KindDescriptor {
    pub(crate) fn of<E>() -> Self
    where
        E: Entity,
    {
        Self {
            name: E::NAME,
            tag: E::TAG,
            durability: E::DURABILITY,
            is_volatile: E::is_volatile,
            commands: Handler::<E>::entries(false),
            queries: Handler::<E>::entries(true),
            tables: E::Tables::entries(),
            inspection: E::INSPECTION,
            format: if const { E::INSPECTION.shows_values() } {
                Some(StateFormat { head: show::<E>, tables: E::Tables::formats() })
            } else {
                None
            },
            is_key: |bytes| E::Key::from_bytes(bytes).is_some(),
            show_key: |bytes| {
                let key = E::Key::from_bytes(bytes);
                key.map_or_else(|| format!("{bytes:02x?}"), |key| key.to_string())
            },
            key_of: |text| text.parse::<E::Key>().ok().map(|key| key.to_bytes()),
            load: crate::active::load::<E>,
            is_application: E::IS_APPLICATION,
            key_fingerprint: E::Key::KEY_FINGERPRINT,
            key_type: std::any::type_name::<E::Key>(),
            versions: versions::<E>,
            #[cfg(feature = "simulated")]
            head: TypeLayout::of::<E>(),
        }
    }

    /// The durability of the entity with an encoded key.
    pub fn durability(&self, key: &[u8]) -> Durability {
        if (self.is_volatile)(key) { Durability::Ephemeral } else { self.durability }
    }

    /// Whether one of its tables has credentials.
    pub fn has_credentials(&self) -> bool {
        self.tables.iter().any(|it| it.reseal.is_some())
    }

    /// Whether it is an application's kind whose inputs no operator may see.
    pub fn hides_dead_letters(&self) -> bool {
        self.is_application && (self.has_credentials() || !self.inspection.shows_values())
    }

    fn entry(&self, tag: u16, is_query: bool) -> Option<&RequestDescriptor> {
        if is_query { self.query(tag) } else { self.command(tag) }
    }

    /// Finds a command by its tag.
    pub fn command(&self, tag: u16) -> Option<&RequestDescriptor> {
        if tag == SystemCommand::TAG {
            return Some(&SYSTEM_COMMAND);
        }
        self.commands.iter().find(|it| it.tag == tag)
    }

    /// Finds the command or query that a message runs, with its body: for a [`SystemCommand`], the one that it wraps.
    pub fn wrapped(&self, tag: u16, body: &[u8]) -> Option<(&RequestDescriptor, Vec<u8>)> {
        let system = (tag == SystemCommand::TAG).then(|| SystemCommand::decode(body).ok());
        match system.flatten().and_then(SystemCommand::into_request) {
            Some((request, is_query)) => Some((self.entry(request.tag, is_query)?, request.body)),
            None => Some((self.command(tag)?, body.to_vec())),
        }
    }

    /// Finds a query by its tag.
    pub fn query(&self, tag: u16) -> Option<&RequestDescriptor> {
        self.queries.iter().find(|it| it.tag == tag)
    }
}

/// It is in no kind's list, so neither operators nor the catalog see it.
static SYSTEM_COMMAND: LazyLock<RequestDescriptor> = LazyLock::new(|| RequestDescriptor {
    tag: SystemCommand::TAG,
    name: request_name::<SystemCommand>(),
    frees_space: false,
    is_new: SystemCommand::IS_NEW,
    callable: None,
    problem: |_| Err(DataError::Invalid),
    #[cfg(feature = "simulated")]
    layouts: RequestLayouts::of::<SystemCommand, (), crate::Never>(),
    show: show::<SystemCommand>,
    versions: [VersionFingerprints::default; 2],
});

fn entry<E: Entity, R: Data + JsonOutput, Reply: Data + JsonOutput, Error: Refusal>(
    tag: u16,
    frees_space: bool,
) -> RequestDescriptor {
    RequestDescriptor {
        tag,
        name: request_name::<R>(),
        frees_space,
        is_new: R::IS_NEW,
        callable: if const { E::INSPECTION.shows_values() } {
            let encode = R::FROM_JSON
                .expect("the requests of a kind that operators can call are marked `json`");
            Some(RequestJsonCodec { encode, reply: show::<Reply> })
        } else {
            None
        },
        problem: |bytes| Error::decode(bytes).map(|error| error.problem()),
        #[cfg(feature = "simulated")]
        layouts: RequestLayouts::of::<R, Reply, Error>(),
        show: show::<R>,
        versions: if const { E::IS_APPLICATION } {
            [versions::<R>, versions::<Reply>]
        } else {
            [VersionFingerprints::default; 2]
        },
    }
}

/// The JSON of an encoded value. Executors call it, so an application's upgrade that panics makes it unreadable.
#[doc(hidden)]
pub fn show<D: Data + JsonOutput>(bytes: &[u8]) -> Result<String, DataError> {
    let show = || D::decode(bytes).map(|value| text(serde_json::to_string(&value)));
    if const { D::IS_APPLICATION } {
        std::panic::catch_unwind(show).unwrap_or(Err(DataError::Invalid))
    } else {
        show()
    }
}

fn text(json: serde_json::Result<String>) -> String {
    json.unwrap_or_else(|error| error.to_string())
}
