//! The macros, releases and catalog of an application.

use std::collections::BTreeMap;

use bytes::Bytes;
use roost::application::{Application, ApplicationCatalog, ApplicationError};
use roost::operation::{NOT_FINALIZED, StepResponse};
use roost::prelude::*;
use roost::registry::{EncodedOutcome, HandlerResult};
use roost::service::try_registry;
use roost::storable::Storable;
use roost::transaction::{HandlerEffects, Range, RowReadResult, RowSource, TransactionLimit};
use roost::{Command, Data, DataError, Execution, Kind, Release};

use crate::scope::{NoRows, scope};

#[data]
#[derive(Clone, Debug, Eq, Ord, PartialEq, PartialOrd)]
struct Sku(String);

#[data]
#[derive(Default)]
struct CartV1 {
    prices: BTreeMap<Sku, f64>,
}

#[data(version = 2, release = 2, previous = CartV1)]
#[derive(Default)]
struct Cart {
    prices: BTreeMap<Sku, f64>,
    note: String,
}

impl Upgrade<CartV1> for Cart {
    fn up(old: CartV1) -> Self {
        assert!(!old.prices.contains_key(&Sku("poison".into())), "a defect");
        Self { prices: old.prices, note: String::new() }
    }

    fn down(&self) -> CartV1 {
        CartV1 { prices: self.prices.clone() }
    }
}

#[data]
struct Add(Sku, f64);

#[data]
struct Note(String);

#[data]
struct Scribble {}

#[data]
struct Recount {}

#[data]
struct Skus {}

refusals! {
    AddError { Price { price: f64 } => 422 "price" "{price} is negative." }
    LaterAddError {
        Closed { why: String } => 409 "closed" "{why}",
        Price { price: f64 } => 422 "price" "{price} is negative.",
    }
}

tables! {
    1: Lines "lines": i64 => BTreeMap<Id, Option<i32>>;
}

#[actor("cart", key = String)]
impl CartV1 {}

#[actor("cart", key = String)]
impl Cart {
    #[command(1)]
    fn add(&mut self, Add(sku, price): Add) -> Result<f64, AddError> {
        if price < 0.0 {
            return Err(AddError::Price { price });
        }
        self.prices.insert(sku, price);
        Ok(self.prices.values().sum())
    }

    #[command(2)]
    fn note(&mut self, note: Note) -> Self {
        self.note = note.0;
        self.clone()
    }

    #[command(3)]
    fn scribble(&mut self, _: Scribble, cx: &mut Context<'_, Self>) {
        cx.put::<Lines>(&-1, &BTreeMap::new());
    }

    #[command(4)]
    fn recount(&mut self, _: Recount, cx: &mut Context<'_, Self>) {
        self.note = cx.scan_all::<Lines>(usize::MAX).len().to_string();
    }

    #[query(1)]
    fn skus(&self, _: Skus) -> Vec<Sku> {
        self.prices.keys().cloned().collect()
    }
}

/// A service of one actor without handlers.
macro_rules! service {
    ([$($arguments:tt)*] $($fields:tt)*) => {{
        #[data]
        #[derive(Default)]
        struct Other { $($fields)* }
        #[actor($($arguments)*)]
        impl Other {}
        Service::new("other").entity::<Other>()
    }};
}

fn first() -> Service {
    Service::new("carts").entity::<CartV1>()
}

fn second() -> Service {
    Service::new("carts").entity::<Cart>()
}

pub(crate) fn catalog(
    release: u16,
    services: &[Service],
) -> Result<ApplicationCatalog, ApplicationError> {
    let mut registry = try_registry(services)?;
    registry.declare(Application { name: "shop", release, retired: vec!["old"] })?;
    Ok(registry.catalog().unwrap().clone())
}

pub(crate) fn code<T>(result: Result<T, ApplicationError>) -> &'static str {
    result.map_or_else(|it| it.problem().class.code, |_| "ok")
}

/// Runs a command on an empty cart, in a cluster that is finalized for a release of the application.
fn run<C: Command>(release: u16, command: &C) -> HandlerResult {
    run_on(second(), &NoRows, release, command)
}

pub(crate) fn run_on<C: Command>(
    service: Service,
    state: &dyn RowSource,
    release: u16,
    command: &C,
) -> HandlerResult {
    let registry = try_registry(&[service]).unwrap();
    let scope = scope(&registry, Release::NEWEST.with_application(release), state);
    let entity = (registry.kind(C::Kind::TAG).unwrap().load)(None).unwrap();
    entity.run(&scope, &mut HandlerEffects::default(), C::TAG, &command.encoded(Release::NEWEST))
}

/// The reply and the new head.
pub(crate) fn committed(ran: HandlerResult) -> (Bytes, Bytes) {
    let HandlerResult::Done { outcome: EncodedOutcome::Reply(reply), changed: Some(changed) } = ran
    else {
        panic!("the command has changed nothing")
    };
    (reply, changed.head.unwrap())
}

fn add(sku: &str, price: f64) -> Add {
    Add(Sku(sku.into()), price)
}

#[test]
fn a_new_field_is_refused_until_it_can_be_kept() {
    let (reply, head) = committed(run(1, &add("tea", 1.5)));
    assert_eq!(serde_json::to_string(&AddReply::decode(&reply).unwrap()).unwrap(), "1.5");
    assert_eq!(CartV1::decode(&head), Ok(CartV1 { prices: [(Sku("tea".into()), 1.5)].into() }));
    assert!(CartV1::decode(&committed(run(1, &add("tea", f64::NAN))).1).is_ok());

    assert!(matches!(run(1, &Note("gift".into())), HandlerResult::Malformed));
    assert_eq!(Cart::decode(&committed(run(2, &Note("gift".into()))).1).unwrap().note, "gift");
}

#[test]
fn a_request_has_the_oldest_layout_that_holds_it() {
    let version =
        |note: &str| Cart { note: note.into(), ..Cart::default() }.encoded(Release::NEWEST)[0];
    assert_eq!([version(""), version("gift")], [1, 2]);
}

#[test]
fn the_release_of_an_application_does_not_raise_that_of_roost() {
    let both = Release(4).with_application(1_000);
    assert!(Release(4) < both && both < Release(5));
    assert_eq!((both.runtime(), both.application()), (Release(4), 1_000));
}

#[test]
fn a_refusal_gains_cases_without_a_version() {
    let bytes = AddError::Price { price: -1.0 }.encoded(Release::NEWEST);
    assert_eq!(LaterAddError::decode(&bytes), Ok(LaterAddError::Price { price: -1.0 }));
}

#[test]
fn an_unknown_case_of_a_refusal_is_no_panic() {
    let bytes = LaterAddError::Closed { why: "late".into() }.encoded(Release::NEWEST);
    let mut execution = Execution::new(&Caller::Anyone, Release::NEWEST, async |cx| {
        cx.try_call(&"ann".to_owned(), &add("tea", 1.0)).await
    });
    let Ok(result) = execution
        .run(|_| Ok::<_, Never>(StepResponse::Outcome(EncodedOutcome::Refusal(bytes.clone()))));
    assert_eq!(result.unwrap_err().class, NOT_FINALIZED);
}

#[test]
fn discriminants_are_part_of_a_layout() {
    #[data]
    enum Before {
        Open = 1,
        Paid = 2,
    }
    #[data]
    enum After {
        Open = 2,
        Paid = 1,
    }
    assert_ne!(Before::FINGERPRINT, After::FINGERPRINT);
}

#[test]
fn defects_of_an_actor_do_not_reach_the_executor() {
    assert!(matches!(run(1, &add("poison", 1.0)), HandlerResult::Panicked(it) if it == "a defect"));
    assert!(
        matches!(run(2, &add("tea", f64::NEG_INFINITY)), HandlerResult::Panicked(it) if it.contains("JSON"))
    );
    assert!(
        matches!(run(2, &Scribble {}), HandlerResult::Panicked(it) if it.contains("list lines in"))
    );
    assert!(
        matches!(run(2, &Recount {}), HandlerResult::Panicked(it) if it.contains("at most 1000 rows"))
    );
    assert!(matches!(
        run(2, &add(&"a".repeat(70_000), 1.0)),
        HandlerResult::Limit(TransactionLimit::HeadBytes)
    ));

    let head = CartV1 { prices: [(Sku("poison".into()), 1.0)].into() }.encoded(Release::NEWEST);
    let registry = try_registry(&[second()]).unwrap();
    let descriptor = registry.kind(Cart::TAG).unwrap();
    assert_eq!((descriptor.load)(Some(&head)).err(), Some(DataError::Invalid));
    assert_eq!((descriptor.format.as_ref().unwrap().head)(&head), Err(DataError::Invalid));
}

/// The rows of a run that has used up its time.
struct OverdueRows;

impl RowSource for OverdueRows {
    fn get(&self, key: &[u8]) -> RowReadResult<Option<Bytes>> {
        NoRows.get(key)
    }

    fn scan(&self, range: &Range) -> RowReadResult<Vec<(Bytes, Bytes)>> {
        NoRows.scan(range)
    }

    fn should_yield(&self) -> bool {
        true
    }
}

#[data]
#[derive(Default)]
struct Importer {}

#[data]
struct Fill {}

#[actor("importer", key = String, tables(Lines))]
impl Importer {
    #[command(1)]
    fn fill(&mut self, _: Fill, cx: &mut Context<'_, Self>) {
        cx.allow_bulk();
        cx.put::<Lines>(&-1, &BTreeMap::new());
    }
}

#[test]
fn a_bulk_write_is_a_yield_point() {
    let service = || Service::new("imports").entity::<Importer>();
    assert!(matches!(run_on(service(), &NoRows, 1, &Fill {}), HandlerResult::Done { .. }));
    assert!(matches!(run_on(service(), &OverdueRows, 1, &Fill {}), HandlerResult::Miss(_)));
}

#[test]
fn mistakes_in_a_program_are_refused() {
    let route = |path| Route::query::<Skus>(path, Of::Path("cart"));
    let cases = [
        (2, vec![second().route(route("/{cart}"))], "ok"),
        (2, vec![second().route(route("/{id}"))], "route_key_missing"),
        (2, vec![second(), first()], "kind_name_used_twice"),
        (
            1,
            vec![service!(["a", key = u8, id = 61007]), service!(["b", key = u8, id = 61007])],
            "kind_id_reused",
        ),
        (
            1,
            vec![service!(["a", key = u8, id = 7, ephemeral, inspection = Hidden])],
            "kind_id_reserved",
        ),
        (1, vec![service!(["a", key = u8, tables(Lines, Lines)])], "tag_used_twice"),
        (1, vec![first().needs("accounts")], "service_missing"),
        (1, vec![Service::new("web").route(route("/{cart}"))], "service_missing"),
        (1, vec![second()], "release_not_raised"),
        (0, vec![first()], "release_invalid"),
    ];
    for (at, (release, services, expected)) in cases.into_iter().enumerate() {
        assert_eq!(code(catalog(release, &services)), expected, "case {at}");
    }
}

#[test]
fn a_program_that_would_misread_the_data_is_refused() {
    let stored = catalog(1, &[first(), service!(["old", key = u8, id = 61007])]).unwrap();
    let cases = [
        (vec![second()], "ok"),
        (vec![service!(["cart", key = String] prices: BTreeMap<Sku, f64>)], "ok"),
        (vec![service!(["cart", key = String] prices: BTreeMap<Sku, u64>)], "layout_changed"),
        (vec![service!(["cart", key = String] costs: BTreeMap<Sku, f64>)], "layout_changed"),
        (vec![service!(["cart", key = u64] prices: BTreeMap<Sku, f64>)], "layout_changed"),
        (vec![], "kind_missing"),
        (vec![second(), service!(["new", key = u8, id = 61007])], "kind_id_reused"),
    ];
    let check = |program: &ApplicationCatalog, stored: &ApplicationCatalog| {
        code(ApplicationCatalog::check(Some(program), Some(stored)))
    };
    let inherited = catalog(1, &[first()]).unwrap().inheriting(stored.clone());
    for (at, (services, expected)) in cases.into_iter().enumerate() {
        assert_eq!(check(&catalog(2, &services).unwrap(), &inherited), expected, "case {at}");
    }
    let finalized = catalog(2, &[first()]).unwrap();
    assert_eq!(check(&stored, &finalized), "release_too_old");
    assert_eq!(check(&catalog(2, &[second()]).unwrap(), &finalized), "release_not_raised");
    assert_eq!(code(ApplicationCatalog::check(None, Some(&stored))), "application_differs");
    assert_eq!(code(ApplicationCatalog::check(Some(&stored), None)), "application_differs");
}

#[test]
fn in_development_only_stored_types_need_a_new_version() {
    macro_rules! lamp {
        ($state:ident, $sent:ident) => {{
            #[data]
            #[derive(Default)]
            struct Lamp($state);
            #[data]
            struct Dim($sent);
            #[data]
            struct Look($sent);
            #[actor("lamp", key = String)]
            impl Lamp {
                #[command(1)]
                fn dim(&mut self, dim: Dim) -> Dim {
                    self.0 += 1;
                    dim
                }
                #[query(1)]
                fn look(&self, look: Look) -> Option<Look> {
                    (self.0 > 0).then_some(look)
                }
            }
            Service::new("lamps").entity::<Lamp>()
        }};
    }
    let stored = catalog(1, &[lamp!(u32, u32)]).unwrap();
    for (service, expected) in [(lamp!(u32, String), "ok"), (lamp!(u64, u32), "layout_changed")] {
        let mut registry = try_registry(&[service]).unwrap();
        registry.declare(Application { name: "shop", release: 1, retired: Vec::new() }).unwrap();
        assert_eq!(
            code(ApplicationCatalog::check(registry.catalog(), Some(&stored))),
            "layout_changed"
        );
        registry.omit_transient_layouts();
        assert_eq!(code(ApplicationCatalog::check(registry.catalog(), Some(&stored))), expected);
    }
}

/// Clusters and backups store them.
#[test]
fn ids_and_fingerprints_do_not_change() {
    assert_eq!((Cart::TAG, CartV1::FINGERPRINT), (63_063, 1_605_260_388));
    let json = serde_json::to_value(catalog(1, &[first()]).unwrap()).unwrap();
    assert_eq!(
        json["layouts"].to_string(),
        r#"{"cart key":[[1,1615808600]],"cart state":[[1,1605260388]]}"#
    );
}
