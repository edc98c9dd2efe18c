//! Indexes of actors and of tables, and the iterator over a table.

use std::collections::{BTreeMap, VecDeque};
use std::time::Duration;

use bytes::Bytes;
use roost::application::{Application, ApplicationCatalog};
use roost::index::{Backfill, Index};
use roost::limits::{INDEX_KEY_BYTES_MAX, SUMMARY_BYTES_MAX};
use roost::operation::{OperationStep, StepRequest, StepResponse};
use roost::prelude::*;
use roost::registry::{EncodedOutcome, HandlerResult, Registry};
use roost::reply::Reply;
use roost::route::{Access, RouteInput};
use roost::service::try_registry;
use roost::sim::TestCluster;
use roost::transaction::{
    HandlerEffects, Range, RowReadResult, RowSource, ScanOrder, TransactionScope,
};
use roost::{Command, Data, Durability, EntityAddress, Execution, Key, Kind, Query, Release};
use serde_json::{Value, json};

#[data(key)]
#[derive(Default)]
pub enum Status {
    #[default]
    Open,
    Paid,
}

#[data]
#[derive(Default)]
pub struct Order {
    customer: Option<Id>,
    day: u32,
    status: Status,
    label: Option<(String, String)>,
}

tables! { 1: pub Lines "lines": u32 => String; }

indexes! {
    pub ByCustomer "by_customer": Order => Id, Status = |order| Some((order.customer?, order.status));
    pub ByDay "by_day": Order => (u32, Status), () = |order| Some(((order.day, order.status), ()));
    pub ByLabel "by_label": Order => String, String = |order| order.label.clone();
}

table_indexes! { 2: pub BySku "by_sku": Lines => String = |sku| (!sku.is_empty()).then(|| sku.clone()); }

#[actor("order", key = u64, tables(Lines), indexes(ByCustomer, ByDay, ByLabel, BySku), expire_after = "1d")]
impl Order {
    #[command(1)]
    fn place(&mut self, _: &mut Context, order: Order) {
        *self = order;
    }

    #[command(2)]
    fn erase(&mut self, cx: &mut Context) {
        cx.delete();
    }

    #[command(3)]
    fn set_lines(&mut self, cx: &mut Context, lines: Vec<(u32, Option<String>)>) {
        for (number, sku) in lines {
            match sku {
                Some(sku) => cx.put::<Lines>(&number, &sku),
                None => cx.remove::<Lines>(&number),
            }
        }
    }

    #[query(1)]
    fn find_lines(&self, cx: &Context, sku: String) -> Vec<u32> {
        cx.rows_by::<BySku>(KeyRange::of(&sku)).map(|it| it.0).collect()
    }

    #[query(2)]
    fn page_lines(&self, cx: &Context, after: Option<(String, u32)>) -> Page<u32, (String, u32)> {
        cx.page_by::<BySku>(KeyRange::all().descending(), after.as_ref(), 2).map(|it| it.0)
    }

    #[query(3)]
    fn lines_back(&self, cx: &Context, first: u32, last: u32) -> Vec<u32> {
        cx.rows::<Lines>(KeyRange::within(first..=last).descending()).map(|it| it.0).collect()
    }
}

#[operation(errors(IndexError))]
async fn list_days(
    cx: &RequestContext,
    first: u32,
    end: u32,
    cursor: Option<String>,
) -> Result<IndexPage<ByDay>, Problem> {
    cx.list::<ByDay>(KeyRange::within(first..end), cursor.as_deref(), 7).await
}

#[operation(errors(IndexError))]
async fn list_day(cx: &RequestContext, day: u32, status: Status) -> Result<Vec<u64>, Problem> {
    let page = cx.list::<ByDay>(KeyRange::of(&(day, status)).descending(), None, 100).await?;
    Ok(page.map(|it| it.actor).items)
}

fn service() -> Service {
    Service::new("shop").entity::<Order>()
}

fn order(day: u32, status: Status) -> Place {
    Place { order: Order { day, status, ..Order::default() } }
}

fn lines(lines: &[(u32, Option<&str>)]) -> SetLines {
    SetLines { lines: lines.iter().map(|it| (it.0, it.1.map(str::to_owned))).collect() }
}

#[test]
fn an_entry_follows_its_actor_until_that_is_deleted_or_expires() {
    let mut cluster = TestCluster::new(service);
    let list = |cluster: &mut TestCluster| {
        [Status::Open, Status::Paid]
            .map(|status| cluster.perform(&ListDay { day: 5, status }).unwrap())
    };
    for key in 1..=3 {
        cluster.call(&key, &order(5, Status::Open)).unwrap();
    }
    assert_eq!(list(&mut cluster), [vec![3, 2, 1], vec![]]);

    cluster.restart();
    cluster.advance(Duration::from_hours(12));
    cluster.call(&2, &order(5, Status::Paid)).unwrap();
    cluster.call(&3, &Erase {}).unwrap();
    assert_eq!(list(&mut cluster), [vec![1], vec![2]]);

    cluster.advance(Duration::from_hours(13));
    assert_eq!(list(&mut cluster), [vec![], vec![2]]);
    assert_eq!(cluster.dead_letters(), Vec::<String>::new());
}

#[test]
fn pages_have_each_of_many_equal_keys_once() {
    let mut cluster = TestCluster::new(service);
    for key in 0..80 {
        cluster.call(&u64::from(key), &order(1 + key / 20, Status::Open)).unwrap();
    }
    let (mut actors, mut cursor) = (Vec::new(), None);
    loop {
        let page = cluster.perform(&ListDays { first: 2, end: 4, cursor }).unwrap();
        actors.extend(page.items.iter().map(|it| it.actor));
        cursor = page.next;
        if cursor.is_none() {
            break;
        }
    }
    assert_eq!(actors, Vec::from_iter(20..60));

    assert_eq!(cluster.perform(&ListDays { first: 4, end: 2, cursor: None }), Ok(Page::default()));
    for cursor in ["?".to_owned(), "A".repeat(100_000)] {
        let refused = cluster.perform(&ListDays { first: 2, end: 4, cursor: Some(cursor) });
        assert_eq!(refused.unwrap_err().class.code, "index_cursor_invalid");
    }
}

#[test]
fn the_index_of_a_table_follows_its_rows() {
    let mut cluster = TestCluster::new(service);
    let first = [(1, Some("b")), (2, Some("a")), (3, Some("b")), (4, Some("b")), (5, Some("b"))];
    cluster.call(&1, &lines(&first)).unwrap();
    cluster.call(&1, &lines(&[(3, Some("a")), (4, None), (5, Some(""))])).unwrap();
    assert_eq!(cluster.ask(&1, &FindLines { sku: "a".into() }), Ok(vec![2, 3]));
    assert_eq!(cluster.ask(&1, &FindLines { sku: "b".into() }), Ok(vec![1]));

    let page = cluster.ask(&1, &PageLines { after: None }).unwrap();
    assert_eq!(page.items, [1, 3]);
    let last = cluster.ask(&1, &PageLines { after: page.next });
    assert_eq!(last, Ok(Page { items: vec![2], next: None }));
}

#[test]
fn an_iterator_reads_beyond_the_limit_of_a_scan() {
    let mut cluster = TestCluster::new(service);
    let lines = (0..2_500).map(|it| (it, Some(String::new()))).collect();
    cluster.call(&1, &SetLines { lines }).unwrap();
    let read = cluster.ask(&1, &LinesBack { first: 3, last: 2_400 });
    assert_eq!(read, Ok((3..=2_400).rev().collect()));
    assert_eq!(cluster.ask(&1, &LinesBack { first: 2_499, last: u32::MAX }), Ok(vec![2_499]));
}

#[test]
fn an_enum_is_a_key_with_its_json_name_as_text() {
    assert_eq!(Status::from_bytes(&Status::Paid.to_bytes()), Some(Status::Paid));
    assert_eq!(Status::from_bytes(&[2]), None);
    assert_eq!((Status::Paid.to_string(), "open".parse()), ("paid".to_owned(), Ok(Status::Open)));
    assert!("Open".parse::<Status>().is_err());
}

#[test]
fn a_route_lists_only_the_entries_of_its_caller() {
    let mut world = World::filled(service());
    for (key, customer) in [(1, 7), (2, 7), (3, 8), (4, 9)] {
        let order = Order { customer: Some(Id(customer)), day: 5, ..Order::default() };
        world.call(key, &Place { order }).unwrap();
    }
    let mine = Route::own_index::<ByCustomer>("/orders");
    let first = world.get(&mine, 7, json!({ "limit": 1 })).unwrap();
    assert_eq!(first["items"], json!([{ "actor": 1, "key": Id(7), "summary": "open" }]));
    let with_other_cursor = world.get(&mine, 8, json!({ "cursor": first["next"] })).unwrap();
    assert_eq!(
        with_other_cursor["items"],
        json!([{ "actor": 3, "key": Id(8), "summary": "open" }])
    );
    assert_eq!(world.get(&mine, 8, json!({ "key": Id(7) })), Err("invalid_input"));
    assert_eq!(world.get(&mine, 8, json!({ "limit": 101 })), Err("invalid_input"));

    let of_day = Route::index::<ByDay, u32>("/days/{key}/orders");
    assert_eq!(of_day.access, Access::Operator);
    let page = world.get(&of_day, 0, json!({ "key": "5", "descending": true })).unwrap();
    assert_eq!(page["items"][0], json!({ "actor": 4, "key": [5, "open"], "summary": null }));
    assert_eq!(world.get(&of_day, 0, json!({ "key": "today" })), Err("not_found"));
}

#[test]
fn an_entry_beyond_a_limit_refuses_its_command() {
    let mut world = World::filled(service());
    let mut label = |key: u64, key_bytes: usize, summary_bytes: usize| {
        // A key ends with two bytes. A stored text has a version, a length and an offset.
        let label = Some(("k".repeat(key_bytes - 2), "s".repeat(summary_bytes - 10)));
        world.call(key, &Place { order: Order { label, ..Order::default() } })
    };
    assert_eq!(label(200, INDEX_KEY_BYTES_MAX + 1, 100), Err("row_key_too_large"));
    assert_eq!(label(200, 100, SUMMARY_BYTES_MAX + 1), Err("row_too_large"));
    for key in 0..101 {
        label(key, INDEX_KEY_BYTES_MAX, SUMMARY_BYTES_MAX).unwrap();
    }
    assert_eq!(world.list::<ByLabel>(), Ok((0..100).collect()));
    let long = "k".repeat(2_000);
    assert_eq!(world.call(1, &lines(&[(1, Some(&long))])), Err("row_key_too_large"));
}

/// The next release of the application, with the same kind.
pub mod later {
    use super::{Lines, Order, Status};
    use roost::prelude::*;

    #[data]
    #[derive(Default)]
    pub struct LaterOrder {
        customer: Option<Id>,
        day: u32,
        status: Status,
        label: Option<(String, String)>,
    }

    indexes! {
        pub ByDay "by_day", release = 2: LaterOrder => (u32, Status), () =
            |order| (order.status == Status::Paid).then_some(((order.day, order.status), ()));
        pub ByStatus "by_status", release = 2: LaterOrder => Status, () = |order| Some((order.status, ()));
    }

    table_indexes! { 3: pub IsLong "is_long", release = 2: Lines => bool = |sku| Some(sku.len() > 1); }

    #[actor("order", key = u64, tables(Lines), indexes(ByDay, ByStatus, IsLong), expire_after = "1d")]
    impl LaterOrder {
        #[command(1)]
        fn place(&mut self, _: &mut Context, order: Order) {
            (self.day, self.status) = (order.day, order.status);
        }

        #[query(4)]
        fn long_lines(&self, cx: &Context) -> Vec<u32> {
            cx.rows_by::<IsLong>(KeyRange::of(&true)).map(|it| it.0).collect()
        }
    }

    pub fn service() -> Service {
        Service::new("shop").entity::<LaterOrder>()
    }
}

#[test]
fn a_new_or_changed_index_is_read_only_when_all_shards_have_filled_it() {
    let mut world = World::filled(service());
    world.call(1, &order(5, Status::Open)).unwrap();
    world.call(2, &order(5, Status::Paid)).unwrap();

    world.registry = try_registry(&[later::service()]).unwrap();
    let before = world.entities.len();
    world.call(3, &order(6, Status::Paid)).unwrap();
    assert_eq!(world.entities.len(), before + 1, "no part is written before the finalization");

    world.release = Release::NEWEST.with_application(2);
    world.scan(0, &[1, 2]);
    assert_eq!(world.list::<later::ByStatus>(), Err("index_filling"));
    assert_eq!(world.list::<later::ByDay>(), Err("index_filling"));
    world.scan(1, &[3]);
    assert_eq!(world.list::<later::ByStatus>(), Ok(vec![1, 2, 3]));
    assert_eq!(world.list::<later::ByDay>(), Ok(vec![2, 3]));
}

#[test]
fn a_new_index_of_a_table_is_complete_before_and_after_it_is_filled() {
    let mut world = World::filled(service());
    let sku = |number: u32| if number.is_multiple_of(50) { "long" } else { "s" };
    let lines = (0..450).map(|it| (it, Some(sku(it).to_owned()))).collect();
    world.call(1, &SetLines { lines }).unwrap();
    let expected: Vec<u32> = (0..450).step_by(50).collect();

    world.registry = try_registry(&[later::service()]).unwrap();
    world.release = Release::NEWEST.with_application(2);
    assert_eq!(world.ask(1, &later::LongLines {}), expected);
    world.scan(0, &[1]);
    let rows = &world.entities[&address(1)].rows;
    assert_eq!(rows.keys().filter(|it| it.starts_with(&[1, 3])).count(), 450);
    assert_eq!(world.ask(1, &later::LongLines {}), expected);
}

#[test]
fn a_refresh_sets_a_missing_expiry_and_creates_nothing() {
    let mut world = World::filled(service());
    world.call(1, &order(5, Status::Open)).unwrap();
    world.release = Release::OLDEST.with_application(1);
    world.call(2, &order(5, Status::Open)).unwrap();
    world.call(3, &lines(&[(1, Some("a"))])).unwrap();
    assert_eq!(world.woken, [address(1)]);

    world.release = Release::NEWEST.with_application(1);
    world.scan(0, &[1, 2, 3, 4]);
    assert_eq!(world.woken, [1, 2, 3].map(address));
    assert_eq!(world.list::<ByDay>(), Ok(vec![1, 2]));
    assert!(!world.entities.contains_key(&address(4)));
}

#[test]
fn a_new_index_of_a_stored_kind_needs_a_new_release() {
    let registry = |service: Service, release: u16| {
        let mut registry = try_registry(&[service]).unwrap();
        registry.declare(Application { name: "shop", release, retired: Vec::new() }).unwrap();
        registry
    };
    let program = registry(later::service(), 2);
    let check = |stored: Registry| {
        ApplicationCatalog::check(program.catalog(), stored.catalog())
            .map_err(|it| it.problem().class.code)
    };
    assert_eq!(check(registry(service(), 1)), Ok(()));
    assert_eq!(check(registry(service(), 2)), Err("release_not_raised"));
    assert_eq!(check(registry(Service::new("shop"), 2)), Ok(()));
    let mut development = registry(later::service(), 2);
    development.omit_transient_layouts();
    assert_eq!(check(development), Ok(()), "a node takes the data and the backups of `dev`");

    let releases = [(Release::NEWEST, 1), (Release::OLDEST, 2), (Release::NEWEST, 2)];
    let can_run = releases.map(|(it, own)| Backfill::can_run(&program, it.with_application(own)));
    assert_eq!(can_run, [false, false, true]);
}

fn address(key: u64) -> EntityAddress {
    EntityAddress { kind: Order::TAG, key: key.to_bytes() }
}

/// Entities whose program and release can change, which those of a test cluster cannot.
struct World {
    registry: Registry,
    release: Release,
    entities: BTreeMap<EntityAddress, StoredEntity>,
    /// The entity of each wake-up that was set.
    woken: Vec<EntityAddress>,
}

#[derive(Default)]
struct StoredEntity {
    head: Option<Bytes>,
    rows: BTreeMap<Vec<u8>, Bytes>,
}

impl RowSource for StoredEntity {
    fn get(&self, key: &[u8]) -> RowReadResult<Option<Bytes>> {
        RowReadResult::Ready(self.rows.get(key).cloned())
    }

    fn scan(&self, range: &Range) -> RowReadResult<Vec<(Bytes, Bytes)>> {
        let rows = self.rows.range(range.from.clone()..range.to.clone());
        let rows = rows.map(|(key, row)| (Bytes::from(key.clone()), row.clone()));
        RowReadResult::Ready(match range.order {
            ScanOrder::Up => rows.take(range.limit).collect(),
            ScanOrder::Down => rows.rev().take(range.limit).collect(),
        })
    }
}

impl World {
    const SHARDS: u32 = 2;

    fn filled(service: Service) -> Self {
        let (registry, release) = (
            try_registry(&[service]).expect("the service is valid"),
            Release::NEWEST.with_application(1),
        );
        let mut world = Self { registry, release, entities: BTreeMap::new(), woken: Vec::new() };
        (0..Self::SHARDS).for_each(|shard| world.scan(shard, &[]));
        world
    }

    /// Does what the leader of a shard with these orders does.
    fn scan(&mut self, shard: u32, orders: &[u64]) {
        let backfills = self.registry.backfills.clone();
        let last = orders.last().map_or_default(Key::to_bytes);
        let scanned = self.perform(&Caller::Operator, async move |cx| {
            for key in orders {
                Backfill::refresh(&cx, address(*key)).await?;
            }
            for backfill in &backfills {
                backfill.note_scan(&cx, &last, shard, Self::SHARDS).await?;
                assert!(!backfill.unscanned_shards(&cx, Self::SHARDS).await?.contains(&shard));
            }
            Ok(())
        });
        scanned.expect("all orders accept a refresh");
    }

    fn list<I: Index<Kind: Kind<Key = u64>>>(&mut self) -> Result<Vec<u64>, &'static str> {
        self.perform(&Caller::Operator, async |cx| {
            Ok(cx.list::<I>(KeyRange::all(), None, usize::MAX).await?.map(|it| it.actor).items)
        })
    }

    fn get(&mut self, route: &Route, account: u128, fields: Value) -> Result<Value, &'static str> {
        let input = RouteInput {
            path: BTreeMap::new(),
            fields: serde_json::from_value(fields).expect("the fields are an object"),
        };
        let reply =
            self.perform(&Caller::Account(Id(account)), async |cx| route.run(&input, &cx).await)?;
        let Reply::Json(text) = reply else { panic!("a list is JSON") };
        Ok(text.parse().expect("a list is JSON"))
    }

    fn call<C: Command>(&mut self, key: u64, command: &C) -> Result<(), &'static str> {
        let request =
            StepRequest { to: address(key), tag: C::TAG, body: command.encoded(self.release) };
        self.run(&request, false).map(drop)
    }

    fn ask<Q: Query>(&mut self, key: u64, query: &Q) -> Q::Reply {
        let request =
            StepRequest { to: address(key), tag: Q::TAG, body: query.encoded(self.release) };
        Data::decode(self.run(&request, true).expect("the query is within the limits").bytes())
            .expect("the reply has its type")
    }

    fn perform<T, F: Future<Output = Result<T, Problem>> + Send>(
        &mut self,
        caller: &Caller,
        operation: impl FnOnce(RequestContext) -> F,
    ) -> Result<T, &'static str> {
        let ran = Execution::new(caller, self.release, operation).run(|step| {
            if let OperationStep::Call(request) = &step {
                return self.run(request, false).map(StepResponse::Outcome);
            }
            let answers = step.queries().iter().map(|it| self.run(it, true));
            answers.collect::<Result<_, _>>().map(StepResponse::Answers)
        });
        ran?.map_err(|it| it.class.code)
    }

    /// Runs a request, and then all messages. The error is the code of a limit.
    fn run(
        &mut self,
        request: &StepRequest,
        is_query: bool,
    ) -> Result<EncodedOutcome, &'static str> {
        let mut messages = VecDeque::new();
        let outcome = self.handle(request, is_query, &mut messages)?;
        while let Some(message) = messages.pop_front() {
            self.handle(&message, false, &mut messages).expect("messages are within the limits");
        }
        Ok(outcome)
    }

    fn handle(
        &mut self,
        StepRequest { to, tag, body }: &StepRequest,
        is_query: bool,
        messages: &mut VecDeque<StepRequest>,
    ) -> Result<EncodedOutcome, &'static str> {
        let (absent, mut effects) = (StoredEntity::default(), HandlerEffects::default());
        let stored = self.entities.get(to).unwrap_or(&absent);
        let scope = TransactionScope {
            key: &to.key,
            durability: Durability::Durable,
            caller: &Caller::Operator,
            now: Time(1),
            shard: 0,
            release: self.release,
            settings: &self.registry.settings,
            events: &self.registry.events,
            state: stored,
        };
        let live = (self.registry.kind(to.kind).expect("the kind is registered").load)(
            stored.head.as_deref(),
        )
        .expect("the head is readable");
        let ran = if is_query {
            live.ask(&scope, *tag, body)
        } else {
            live.run(&scope, &mut effects, *tag, body)
        };
        if let HandlerResult::Limit(limit) = ran {
            return Err(limit.class().code);
        }
        let HandlerResult::Done { outcome, changed } = ran else {
            panic!("the handler has failed")
        };

        if let Some(changed) = changed {
            self.entities.entry(to.clone()).or_default().head = changed.head;
        }
        for (key, row) in effects.rows {
            let rows = &mut self.entities.entry(to.clone()).or_default().rows;
            match row {
                Some(row) => rows.insert(key, row),
                None => rows.remove(&key),
            };
        }
        self.woken.extend(effects.wake_ups.iter().map(|_| to.clone()));
        for it in effects.messages {
            messages.extend(it.targets.into_iter().map(|key| StepRequest {
                to: EntityAddress { kind: it.kind, key },
                tag: it.command,
                body: it.body.clone(),
            }));
        }
        Ok(outcome)
    }
}
