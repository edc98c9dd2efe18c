//! All entities in one thread: enough of a cluster to run services, their messages in any order that
//! links allow.

use std::collections::{BTreeMap, VecDeque};
use std::panic::{AssertUnwindSafe, catch_unwind};
use std::time::Duration;

use bytes::Bytes;
use entity::digest::sha256;
use entity::execution::INTERNAL;
use entity::operation::{NO_ACCOUNT, NOT_FINALIZED, OperationStep, StepRequest, StepResponse};
use entity::registry::{EncodedOutcome, HandlerResult, Registry};
use entity::route::{INVALID_INPUT, NOT_FOUND, RouteInput};
use entity::service::registry;
use entity::setting::Setting;
use entity::transaction::{
    EntityMessage, EntityRowType, HandlerEffects, Range, RowReadResult, RowSource, ScanOrder,
    Transaction, TransactionScope, UnwindReason,
};
use entity::{
    Caller, Command, Context, Data, Durability, Entity, EntityAddress, Execution, Id, Key, Kind,
    Problem, Query, Release, RequestContext, Service, Time,
};
use serde_json::Value;

/// The JSON of a reply, or the status and code of a problem.
pub(crate) type HttpResult = Result<Value, (u16, &'static str)>;

/// The result of a request whose node has died.
pub(crate) const DIED: (u16, &str) = (0, "died");

#[derive(Default)]
pub(crate) struct StoredEntity {
    head: Option<Bytes>,
    rows: BTreeMap<Vec<u8>, Bytes>,
}

impl StoredEntity {
    pub(crate) fn write(&mut self, rows: BTreeMap<Vec<u8>, Option<Bytes>>) {
        for (key, row) in rows {
            match row {
                Some(row) => self.rows.insert(key, row),
                None => self.rows.remove(&key),
            };
        }
    }
}

impl RowSource for StoredEntity {
    fn get(&self, key: &[u8]) -> RowReadResult<Option<Bytes>> {
        RowReadResult::Ready(self.rows.get(key).cloned())
    }

    fn scan(&self, range: &Range) -> RowReadResult<Vec<(Bytes, Bytes)>> {
        let rows = self.rows.range(range.from.clone()..range.to.clone());
        let rows = rows.map(|(key, row)| (key.clone().into(), row.clone()));
        RowReadResult::Ready(match range.order {
            ScanOrder::Up => rows.take(range.limit).collect(),
            ScanOrder::Down => rows.rev().take(range.limit).collect(),
        })
    }
}

/// A message or a timer that has not been delivered.
struct QueuedCommand {
    from: EntityAddress,
    to: EntityAddress,
    tag: u16,
    body: Bytes,
    refused: Option<(u16, Bytes)>,
}

pub(crate) struct World {
    registry: Registry,
    entities: BTreeMap<EntityAddress, StoredEntity>,
    /// One queue for each pair of keys: entities of several kinds with one key live together. Within a queue order is
    /// kept, among them it is not.
    links: BTreeMap<(Vec<u8>, Vec<u8>), VecDeque<QueuedCommand>>,
    /// Messages that [`World::hold`] has delayed.
    held: BTreeMap<(Vec<u8>, Vec<u8>), VecDeque<QueuedCommand>>,
    wake_ups: Vec<(Time, QueuedCommand)>,
    pub(crate) now: Time,
    chance: u64,
    requests: u128,
    /// The seed of the random numbers of each command.
    pub(crate) entropy: u64,
    /// The release whose layouts are written, and whose commands are supported.
    pub(crate) finalized: Release,
    /// Whether time passes without a message getting through.
    pub(crate) is_stuck: bool,
    /// How many messages get through while a request pauses.
    pub(crate) messages_per_pause: usize,
    /// How many more commands requests send before their node dies.
    pub(crate) commands_left: Option<usize>,
    /// Whether requests can send only commands that free space.
    pub(crate) is_disk_full: bool,
    /// Adapts the routes, as the configuration of a site does.
    pub(crate) configure: fn(&mut [Service]),
    /// Refused messages that had no command to send back.
    pub(crate) dead_letters: usize,
    /// Most messages sent by one command.
    pub(crate) messages_max: usize,
    /// Messages sent and rows written by all commands.
    pub(crate) work: (usize, usize),
    /// Query steps of all requests, and the queries in them.
    pub(crate) asked: (usize, usize),
}

impl World {
    pub(crate) fn new(seed: u64) -> Self {
        Self {
            registry: registry(&actors::services()),
            entities: BTreeMap::new(),
            links: BTreeMap::new(),
            held: BTreeMap::new(),
            wake_ups: Vec::new(),
            now: Time(1_000_000_000_000_000),
            chance: seed,
            requests: 0,
            entropy: 0,
            finalized: Release::NEWEST,
            is_stuck: false,
            messages_per_pause: 1,
            commands_left: None,
            is_disk_full: false,
            configure: |_| {},
            dead_letters: 0,
            messages_max: 0,
            work: (0, 0),
            asked: (0, 0),
        }
    }

    pub(crate) fn set<S: Setting>(&mut self, value: u64) {
        self.registry.settings.set::<S>(value).expect("within its range");
    }

    /// A seeded random number below `end`.
    pub(crate) fn below(&mut self, end: usize) -> usize {
        self.chance = self.chance.wrapping_mul(6_364_136_223_846_793_005).wrapping_add(1);
        usize::try_from(self.chance >> 33).expect("31 bits") % end
    }

    pub(crate) fn call<C: Command>(
        &mut self,
        to: &<C::Kind as Kind>::Key,
        command: &C,
    ) -> Result<C::Reply, C::Error> {
        self.call_as(&Caller::Operator, to, command)
    }

    pub(crate) fn call_as<C: Command>(
        &mut self,
        caller: &Caller,
        to: &<C::Kind as Kind>::Key,
        command: &C,
    ) -> Result<C::Reply, C::Error> {
        let to = EntityAddress { kind: C::Kind::TAG, key: to.to_bytes() };
        decode(&self.run(&to, caller, C::TAG, &command.encoded(Release::NEWEST)))
    }

    /// Runs an operation that has no route and is not refused, as a worker does.
    pub(crate) fn operate<T, F: Future<Output = Result<T, Problem>> + Send>(
        &mut self,
        caller: &Caller,
        operation: impl FnOnce(RequestContext) -> F,
    ) -> T {
        self.operate_within(usize::MAX, caller, operation).expect("steps are not limited")
    }

    /// As [`World::operate`], on a node that dies after `steps_max` steps. There is no reply if it needs more.
    pub(crate) fn operate_within<T, F: Future<Output = Result<T, Problem>> + Send>(
        &mut self,
        mut steps_max: usize,
        caller: &Caller,
        operation: impl FnOnce(RequestContext) -> F,
    ) -> Option<T> {
        let outcome = Execution::new(caller, self.finalized, operation).run(|step| {
            steps_max = steps_max.checked_sub(1).ok_or(DIED)?;
            self.admit(&step).expect("its commands are admitted");
            Ok::<_, (u16, &str)>(self.perform(caller, step, Id::MIN))
        });
        outcome.ok().map(|it| it.expect("it is not refused"))
    }

    pub(crate) fn ask<Q: Query>(
        &self,
        of: &<Q::Kind as Kind>::Key,
        query: &Q,
    ) -> Result<Q::Reply, Q::Error> {
        let of = EntityAddress { kind: Q::Kind::TAG, key: of.to_bytes() };
        decode(&self.answer(&of, &Caller::Operator, Q::TAG, &query.encoded(Release::NEWEST)))
    }

    /// Runs a part of a handler on an entity without rows, and returns its effects or why it was unwound.
    pub(crate) fn try_handler<E: Entity>(
        &self,
        handler: impl FnOnce(&mut Context<'_, E>),
    ) -> Result<HandlerEffects, UnwindReason> {
        let (of, nothing) =
            (EntityAddress { kind: E::TAG, key: Vec::new() }, StoredEntity::default());
        let (scope, mut effects) =
            (self.scope(&of, &Caller::Operator, &nothing), HandlerEffects::default());
        let mut cx = Context::new(Transaction::new(&scope, &mut effects));
        let ran = catch_unwind(AssertUnwindSafe(|| handler(&mut cx)));
        ran.map(|()| effects).map_err(|it| *it.downcast().expect("it is no panic"))
    }

    /// Removes rows of an entity, by the tags of their tables: an earlier release did not write them.
    pub(crate) fn remove_rows(&mut self, of: &EntityAddress, tables: &[u8]) {
        let stored = self.entities.get_mut(of).expect("it has rows");
        stored
            .rows
            .retain(|key, _| key[0] != EntityRowType::Row as u8 || !tables.contains(&key[1]));
    }

    /// How many rows the tables of an entity have.
    pub(crate) fn row_count(&self, of: &EntityAddress) -> usize {
        self.entities[of].rows.keys().filter(|it| it[0] == EntityRowType::Row as u8).count()
    }

    /// Delivers one message, on a random link. Returns whether there was one.
    pub(crate) fn deliver(&mut self) -> bool {
        if self.links.is_empty() {
            return false;
        }
        let chosen = self.below(self.links.len());
        let link = self.links.keys().nth(chosen).expect("below their number").clone();
        let queue = self.links.get_mut(&link).expect("it is one of the keys");
        let sent = queue.pop_front().expect("empty ones are removed");
        if queue.is_empty() {
            self.links.remove(&link);
        }
        self.receive(sent);
        true
    }

    /// Delays the pending messages of a sender until [`World::release`].
    pub(crate) fn hold(&mut self, from: &[u8]) {
        let links = std::mem::take(&mut self.links).into_iter();
        (self.held, self.links) = links.partition(|((sender, _), _)| sender == from);
    }

    pub(crate) fn release(&mut self) {
        self.links.append(&mut self.held);
    }

    /// Drops the messages that are in flight.
    pub(crate) fn drop_messages(&mut self) {
        self.links.clear();
    }

    pub(crate) fn settle(&mut self) {
        while self.deliver() {}
    }

    /// Advances the clock, fires the timers that fall due, and delivers all messages.
    pub(crate) fn pass(&mut self, duration: Duration) {
        let end = self.now + duration;
        self.settle();
        while let Some(next) = self.next_wake_up(end) {
            let (at, sent) = self.wake_ups.remove(next);
            self.now = self.now.max(at);
            self.run(&sent.to, &Caller::Itself, sent.tag, &sent.body);
            self.settle();
        }
        self.now = end;
    }

    /// Makes a request as the gateway does. `line` is its method and path.
    pub(crate) fn request(&mut self, caller: &Caller, line: &str, json: &str) -> HttpResult {
        self.requests += 1;
        let id = Id((1_000_000_000_000_000 << 64) + self.requests);
        self.request_again(id, caller, line, json)
    }

    /// As [`World::request`], with a given request id, as a retry has.
    pub(crate) fn request_again(
        &mut self,
        id: Id,
        caller: &Caller,
        line: &str,
        json: &str,
    ) -> HttpResult {
        let (method, path) = line.split_once(' ').expect("a method and a path");
        let mut services = actors::services();
        (self.configure)(&mut services);
        let routes = services.into_iter().flat_map(|it| it.routes).collect::<Vec<_>>();
        let mut found = routes.iter().filter(|it| it.method.name() == method);
        let (route, mut parts) = found
            .find_map(|route| Some((route, parts(route.path, path)?)))
            .unwrap_or_else(|| panic!("{line} leads nowhere"));
        let fields: Value = serde_json::from_str(json).expect("the test writes JSON");
        let mut fields = fields.as_object().expect("fields are an object").clone();
        // The gateway passes numbers of a path as fields.
        if let Some((name, number)) = parts.remove_entry("seq") {
            fields.insert(name, number.parse().expect("it is a number"));
        }
        let input = RouteInput { path: parts, fields };
        let mut execution =
            Execution::new(caller, self.finalized, async |cx| route.run(&input, &cx).await);
        let outcome =
            execution.run(|step| self.admit(&step).map(|()| self.perform(caller, step, id)))?;
        for gathered in execution.gathered() {
            let StepRequest { to, tag, body } = gathered.request();
            self.run(&to, &Caller::Anyone, tag, &body);
        }
        match outcome {
            Ok(reply) => {
                let reply = reply.into_json().expect("no route here answers with bytes");
                Ok(serde_json::from_str(&reply).expect("it is JSON"))
            }
            Err(Problem { class, detail }) => {
                assert_ne!(class, INTERNAL, "{detail}");
                let is_of_edge =
                    [INVALID_INPUT, NOT_FOUND, NO_ACCOUNT, NOT_FINALIZED].contains(&class);
                assert!(is_of_edge || route.problems.contains(&class), "{class:?} is not stated");
                Err((class.status, class.code))
            }
        }
    }

    fn admit(&mut self, step: &OperationStep) -> Result<(), (u16, &'static str)> {
        let OperationStep::Call(StepRequest { to, tag, .. }) = step else { return Ok(()) };
        if let Some(left) = &mut self.commands_left {
            *left = left.checked_sub(1).ok_or(DIED)?;
        }
        let frees_space = self.descriptor(to).command(*tag).is_some_and(|it| it.frees_space);
        if self.is_disk_full && !frees_space { Err((507, "storage_full")) } else { Ok(()) }
    }

    fn perform(&mut self, caller: &Caller, step: OperationStep, id: Id) -> StepResponse {
        let caller =
            if matches!(step, OperationStep::AskRecent(_)) { &Caller::Anyone } else { caller };
        match step {
            OperationStep::Ask(requests)
            | OperationStep::AskRecent(requests)
            | OperationStep::AskRecentAsCaller(requests) => {
                self.asked.0 += 1;
                self.asked.1 += requests.len();
                let answers =
                    requests.iter().map(|it| self.answer(&it.to, caller, it.tag, &it.body));
                StepResponse::Answers(answers.collect())
            }
            OperationStep::AskAs(account, requests) => {
                self.perform(&Caller::Account(account), OperationStep::Ask(requests), id)
            }
            OperationStep::AskReachable(requests) => {
                let answers =
                    requests.iter().map(|it| self.answer(&it.to, caller, it.tag, &it.body));
                StepResponse::Reached(answers.map(Some).collect())
            }
            OperationStep::AskView(base::outcome::DELIVERY_VIEW, _) if !self.is_stuck => {
                self.settle();
                StepResponse::Viewed(Some(true.encoded(Release::NEWEST)))
            }
            OperationStep::AskView(..) => StepResponse::Viewed(None),
            OperationStep::Call(StepRequest { to, tag, body }) => {
                StepResponse::Outcome(self.run(&to, caller, tag, &body))
            }
            OperationStep::HashPassword(password) => {
                StepResponse::Hash(hash(&password, self.below(1_000)))
            }
            OperationStep::VerifyPassword { password, hash } => {
                let salt = hash.as_ref().and_then(|it| it.split_once('#')?.1.parse().ok());
                StepResponse::Verified(
                    salt.is_some_and(|salt| hash == Some(self::hash(&password, salt))),
                )
            }
            OperationStep::Secret => {
                StepResponse::Secret([u8::try_from(self.below(256)).expect("below 256"); 32])
            }
            OperationStep::Request => StepResponse::Request(id),
            OperationStep::Sign(text) => StepResponse::Signature(format!("signed{}", text.len())),
            OperationStep::Pause(_) => {
                if !self.is_stuck {
                    for _ in 0..self.messages_per_pause {
                        self.deliver();
                    }
                }
                StepResponse::Paused
            }
        }
    }

    fn answer(&self, of: &EntityAddress, caller: &Caller, tag: u16, body: &[u8]) -> EncodedOutcome {
        let nothing = StoredEntity::default();
        let stored = self.entities.get(of).unwrap_or(&nothing);
        let live = (self.descriptor(of).load)(stored.head.as_deref()).expect("its own bytes");
        match live.ask(&self.scope(of, caller, stored), tag, body) {
            HandlerResult::Done { outcome, .. } => outcome,
            HandlerResult::Miss(_)
            | HandlerResult::Limit(_)
            | HandlerResult::Panicked(_)
            | HandlerResult::Malformed => {
                panic!("query {tag} of {} failed", self.descriptor(of).name)
            }
        }
    }

    fn run(
        &mut self,
        to: &EntityAddress,
        caller: &Caller,
        tag: u16,
        body: &[u8],
    ) -> EncodedOutcome {
        self.now = Time(self.now.0 + 1);
        let nothing = StoredEntity::default();
        let stored = self.entities.get(to).unwrap_or(&nothing);
        let live = (self.descriptor(to).load)(stored.head.as_deref()).expect("its own bytes");
        let mut effects = HandlerEffects { chance: self.entropy, ..HandlerEffects::default() };
        match live.run(&self.scope(to, caller, stored), &mut effects, tag, body) {
            HandlerResult::Done { outcome: EncodedOutcome::Refusal(refusal), .. } => {
                EncodedOutcome::Refusal(refusal)
            }
            HandlerResult::Done { outcome, changed } => {
                let stored = self.entities.entry(to.clone()).or_default();
                if let Some(changed) = changed {
                    stored.head = changed.head;
                }
                self.apply(to, effects);
                outcome
            }
            HandlerResult::Panicked(text) => {
                panic!("command {tag} of {}: {text}", self.descriptor(to).name)
            }
            HandlerResult::Limit(limit) => {
                panic!("command {tag} of {}: {limit:?}", self.descriptor(to).name)
            }
            HandlerResult::Miss(_) | HandlerResult::Malformed => {
                panic!("all rows are there, all bodies are typed")
            }
        }
    }

    fn apply(&mut self, of: &EntityAddress, effects: HandlerEffects) {
        let stored = self.entities.get_mut(of).expect("the caller made it");
        self.work.1 += effects.rows.len();
        stored.write(effects.rows);
        let count = effects.messages.iter().map(|it| it.targets.len()).sum();
        self.messages_max = self.messages_max.max(count);
        for EntityMessage { kind, command, body, targets, refused } in effects.messages {
            for key in targets {
                let to = EntityAddress { kind, key };
                let (from, refused) = (of.clone(), refused.clone());
                self.send(QueuedCommand { from, to, tag: command, body: body.clone(), refused });
            }
        }
        for it in effects.wake_ups {
            let (from, to) = (of.clone(), of.clone());
            let sent = QueuedCommand { from, to, tag: it.command, body: it.body, refused: None };
            self.wake_ups.push((it.at, sent));
        }
    }

    fn send(&mut self, sent: QueuedCommand) {
        self.work.0 += 1;
        let link = (sent.from.key.clone(), sent.to.key.clone());
        self.links.entry(link).or_default().push_back(sent);
    }

    fn receive(&mut self, sent: QueuedCommand) {
        let caller = Caller::Entity(sent.from.clone());
        if let EncodedOutcome::Refusal(_) = self.run(&sent.to, &caller, sent.tag, &sent.body) {
            let Some((tag, body)) = sent.refused else {
                self.dead_letters += 1;
                return;
            };
            self.send(QueuedCommand { from: sent.to, to: sent.from, tag, body, refused: None });
        }
    }

    fn next_wake_up(&self, end: Time) -> Option<usize> {
        let due = self.wake_ups.iter().enumerate().filter(|(_, (at, _))| *at <= end);
        due.min_by_key(|(_, (at, _))| *at).map(|(index, _)| index)
    }

    fn descriptor(&self, of: &EntityAddress) -> &entity::registry::KindDescriptor {
        self.registry.kind(of.kind).expect("registered")
    }

    fn scope<'a>(
        &'a self,
        of: &'a EntityAddress,
        caller: &'a Caller,
        state: &'a StoredEntity,
    ) -> TransactionScope<'a> {
        TransactionScope {
            key: &of.key,
            durability: Durability::Durable,
            caller,
            now: self.now,
            shard: 1,
            release: self.finalized,
            settings: &self.registry.settings,
            events: &self.registry.events,
            state,
        }
    }
}

pub(crate) fn hash(password: &str, salt: usize) -> String {
    let digest = sha256(format!("{password}{salt}").as_bytes());
    format!("{:02x?}#{salt}", &digest[..8])
}

/// The named parts of `path`, when it fits `template`.
fn parts(template: &str, path: &str) -> Option<BTreeMap<String, String>> {
    let (template, path): (Vec<_>, Vec<_>) =
        (template.split('/').collect(), path.split('/').collect());
    let pairs = || template.iter().zip(&path);
    let name = |part: &str| Some(part.strip_prefix('{')?.strip_suffix('}')?.to_owned());
    let fits = template.len() == path.len() && pairs().all(|(t, p)| name(t).is_some() || t == p);
    fits.then(|| pairs().filter_map(|(t, p)| Some((name(t)?, (*p).to_owned()))).collect())
}

fn decode<R: Data, E: Data>(outcome: &EncodedOutcome) -> Result<R, E> {
    match outcome {
        EncodedOutcome::Reply(bytes) => Ok(R::decode(bytes).expect("encoded by the entity")),
        EncodedOutcome::Refusal(bytes) => Err(E::decode(bytes).expect("encoded by the entity")),
    }
}
