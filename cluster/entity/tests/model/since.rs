//! Three releases of an application that differ only by `#[since]` read each other's bytes.

use std::collections::BTreeMap;
use std::panic::catch_unwind;

use bytes::Bytes;
use roost::application::ApplicationCatalog;
use roost::prelude::*;
use roost::registry::{HandlerResult, UndecodableRequest};
use roost::{Data, DataError, Release};
use serde_json::{Value, from_value, json, to_value};

use crate::application::{catalog, code, committed, run_on};
use crate::scope::NoRows;

/// A program with more variants of `Status`, more fields of `Line`, and more parameters of `put`.
macro_rules! program {
    ($name:ident [$($variants:tt)*] [$($fields:tt)*] [$($(#[$($mark:tt)*])? $flag:ident: bool)?]) => {
        pub mod $name {
            use super::{BTreeMap, Context, Page, Service, Upgrade, actor, data, tables};

            #[data]
            pub enum Status { Open, Paid(u16), $($variants)* }

            #[data]
            pub struct Line { pub count: u32, $($fields)* pub status: Status }

            #[data]
            #[derive(Default)]
            pub struct Order {
                pub lines: Vec<Line>,
                pub by_name: BTreeMap<String, (u8, Option<Box<Line>>)>,
                pub page: Page<Line, u32>,
            }

            #[data]
            pub struct NoteV1 { pub line: Line }

            #[data(version = 2, release = 3, previous = NoteV1)]
            pub struct Note { pub line: Line, pub text: String }

            impl Upgrade<NoteV1> for Note {
                fn up(old: NoteV1) -> Self { Self { line: old.line, text: String::new() } }
                fn down(&self) -> NoteV1 { NoteV1 { line: self.line.clone() } }
            }

            tables! { 1: pub Lines "lines": u32 => Vec<Line>; }

            #[actor("order", key = String, tables(Lines))]
            impl Order {
                #[command(1)]
                fn put(&mut self, _: &mut Context, is_kept: bool, line: Line, $($(#[$($mark)*])? $flag: bool)?) -> Vec<Line> {
                    $(assert!(!$flag || is_kept, "a gift is kept");)?
                    self.page.next = Some(1);
                    self.lines.extend(is_kept.then(|| line.clone()));
                    vec![line]
                }
            }

            pub(super) fn service() -> Service {
                Service::new("orders").entity::<Order>()
            }
        }
    };
}

program!(one [] [] []);
program!(two
    [#[since(2)] Held, #[since(2)] Sent { by: String, at: u64 }]
    [#[since(2, default = 7)] pub size: u64,]
    [#[since(2)] is_gift: bool]
);
program!(three
    [#[since(2)] Held, #[since(2)] Sent { by: String, #[since(3)] fee: f64, at: u64 }, #[since(3)] Lost(String)]
    [#[since(3)] pub before: Vec<Status>, #[since(2, default = 7)] pub size: u64,]
    [#[since(2)] is_gift: bool]
);
program!(unmarked [Held, Sent { by: String, at: u64 }] [pub size: u64,] [is_gift: bool]);

fn at(release: u16) -> Release {
    Release::NEWEST.with_application(release)
}

/// An order with lines in each container, and enough of them for a map with inner nodes.
fn order<D: serde::de::DeserializeOwned>(line: impl Fn(u32) -> Value) -> D {
    let by_name: BTreeMap<_, _> = (0..40).map(|it| (it.to_string(), (1, line(it)))).collect();
    let page = json!({"items": [line(43)], "next": 1});
    from_value(json!({"lines": [line(41), line(42)], "by_name": by_name, "page": page})).unwrap()
}

fn of_one(count: u32) -> Value {
    json!({"count": count, "status": {"paid": count}})
}

fn of_two(count: u32) -> Value {
    let sent = json!({"sent": {"by": format!("the courier {count}"), "at": count}});
    let statuses = [json!("open"), json!("held"), sent];
    json!({"count": count, "size": count, "status": statuses[count as usize % 3]})
}

fn of_three(count: u32) -> Value {
    let before = json!([{"sent": {"by": "ann", "fee": 1.5, "at": count}}, {"lost": "at sea"}]);
    json!({"count": count, "before": before, "size": count, "status": of_two(count)["status"]})
}

fn is_refused<D: Data + std::panic::RefUnwindSafe>(value: &D, release: u16) -> bool {
    catch_unwind(|| value.encoded(at(release))).is_err_and(|it| it.is::<UndecodableRequest>())
}

#[test]
fn later_programs_read_old_bytes_and_write_the_same() {
    let first = order::<one::Order>(of_one).encoded(at(1));
    let (second, third) = (two::Order::decode(&first), three::Order::decode(&first).unwrap());
    assert_eq!((&second, &third), (&Ok(order(of_one)), &order(of_one)));
    assert_eq!(third.lines[0].size, 7);
    assert_eq!([second.unwrap().encoded(at(1)), third.encoded(at(1))], [first.clone(), first]);

    let second = order::<two::Order>(of_two).encoded(at(2));
    assert_eq!(two::Order::decode(&second), Ok(order(of_two)));
    assert_eq!(three::Order::decode(&second), Ok(order(of_two)));
    assert_eq!(order::<three::Order>(of_two).encoded(at(2)), second);

    let third: three::Order = order(of_three);
    assert_eq!(three::Order::decode(&third.encoded(at(3))), Ok(third));
}

#[test]
fn earlier_programs_do_not_misread_additions() {
    let bytes = order::<three::Order>(of_three).encoded(at(3));
    assert!(matches!(one::Order::decode(&bytes), Err(DataError::TooNew { .. })));
    assert_eq!(two::Order::decode(&bytes), Err(DataError::TooNew { version: 3, known: 2 }));
}

#[test]
fn a_value_is_refused_until_its_release_is_finalized() {
    let cases = [
        (json!({"count": 1, "status": "open"}), 1),
        (json!({"count": 1, "status": "open", "size": 0}), 2),
        (json!({"count": 1, "status": "held"}), 2),
        (json!({"count": 1, "status": {"sent": {"by": "", "at": 0, "fee": 1.0}}}), 3),
        (json!({"count": 1, "status": {"lost": ""}}), 3),
        (json!({"count": 1, "status": "open", "before": ["open"]}), 3),
    ];
    for (line, needed) in cases {
        let row: Vec<three::Line> = from_value(json!([line])).unwrap();
        assert_eq!((1..=3).find(|it| !is_refused(&row, *it)), Some(needed), "{line}");
        // A request has the oldest layout that holds it.
        assert_eq!(row.encoded(Release::NEWEST), row.encoded(at(needed)), "{line}");
    }
}

#[test]
fn a_reply_drops_a_new_field_and_no_variant() {
    let run = |release, is_kept, status| {
        let put = json!({"is_kept": is_kept, "line": {"count": 1, "size": 2, "status": status}});
        run_on(two::service(), &NoRows, release, &from_value::<two::Put>(put).unwrap())
    };
    let (reply, head) = committed(run(1, false, "open"));
    assert_eq!(Vec::decode(&reply), Ok(vec![one::Line { count: 1, status: one::Status::Open }]));
    assert_eq!(one::Order::decode(&head).unwrap().page.next, Some(1));
    assert!(matches!(run(1, true, "open"), HandlerResult::Malformed));
    assert!(matches!(run(1, false, "held"), HandlerResult::Malformed));
    let (reply, head) = committed(run(2, true, "held"));
    assert_eq!(Vec::decode(&reply), Ok(two::Order::decode(&head).unwrap().lines));
}

#[test]
fn a_parameter_is_added_like_a_field() {
    let old = one::Put { is_kept: true, line: from_value(of_one(1)).unwrap() };
    let new = two::Put::decode(&old.encoded(Release::NEWEST)).unwrap();
    assert_eq!(new, from_value(to_value(&old).unwrap()).unwrap());
    assert_eq!(one::Put::decode(&new.encoded(Release::NEWEST)), Ok(old));
}

#[test]
fn additions_go_with_versions() {
    let old = two::NoteV1 { line: from_value(of_two(2)).unwrap() }.encoded(at(2));
    let mut note = three::Note::decode(&old).unwrap();
    assert_eq!(note.line, from_value(of_two(2)).unwrap());
    assert_eq!([note.encoded(at(2)), note.encoded(Release::NEWEST)], [old.clone(), old]);

    note.line.status = three::Status::Lost("at sea".into());
    assert!(is_refused(&note, 2));
    assert_eq!(note.encoded(Release::NEWEST)[0], 2);
    assert_eq!(three::Note::decode(&note.encoded(at(3))), Ok(note));
}

#[test]
fn plain_and_empty_structs_gain_fields() {
    #[data]
    #[derive(Default)]
    struct Point {
        x: u32,
        #[since(2, default = f32::NAN)]
        y: f32,
    }
    #[data]
    struct Mark {
        #[since(2)]
        weight: u8,
    }
    let marks = vec![Mark { weight: 1 }, Mark { weight: 2 }];
    assert_eq!(Vec::decode(&marks.encoded(at(2))), Ok(marks));
    let points = vec![Point { x: 1, y: 2.0 }, Point { x: 3, y: 4.0 }];
    assert_eq!(Vec::decode(&points.encoded(at(2))), Ok(points));
    assert_eq!(vec![Point { x: 1, y: f32::NAN }].encoded(at(1)), vec![1_u32].encoded(at(1)));
    // A new entity starts from `Default`, and has to fit the old layout.
    assert_eq!(Point::default().encoded(at(1)), 0_u32.encoded(at(1)));
}

#[test]
fn a_recursive_type_gains_fields() {
    #[data]
    #[rkyv(serialize_bounds(__S: rkyv::ser::Writer + rkyv::ser::Allocator))]
    #[rkyv(deserialize_bounds(__D::Error: rkyv::rancor::Source))]
    #[rkyv(bytecheck(bounds(__C: rkyv::validation::ArchiveContext, __C::Error: rkyv::rancor::Source)))]
    struct Folder {
        #[rkyv(omit_bounds)]
        children: Vec<Folder>,
        #[since(2)]
        size: u32,
    }
    let folder = |size, children| Folder { children, size };
    let tree = folder(1, vec![folder(2, vec![folder(3, Vec::new())]), folder(4, Vec::new())]);
    assert_eq!(Folder::decode(&tree.encoded(at(2))), Ok(tree));
}

#[test]
fn an_addition_within_a_custom_field_is_not_lost_silently() {
    #[data]
    struct Custom(#[rkyv(with = rkyv::with::AsBox)] two::Line);
    let row = vec![Custom(from_value(of_two(3)).unwrap())];
    let panic = catch_unwind(|| row.encoded(at(2))).unwrap_err();
    assert!(panic.downcast_ref::<String>().unwrap().contains("#[rkyv] attribute"));
}

/// Clusters and backups store them.
#[test]
fn the_bytes_of_additions_do_not_change_and_are_validated() {
    let whole = two::Line { count: 1, size: 2, status: two::Status::Held }.encoded(at(2));
    assert_eq!(
        whole,
        &b"\x01\x80\x02\0\x07\0\0\0\x01\0\0\0\x02\0\0\x08\0\0\0\x02\0\0\0\0\0\0\0"[..]
    );
    let longer = Bytes::from([&whole[..], &[0]].concat());
    for damaged in (0..whole.len()).map(|it| whole.slice(..it)).chain([longer]) {
        assert_eq!(two::Line::decode(&damaged), Err(DataError::Invalid), "{damaged:?}");
    }
    let layouts = to_value(catalog(3, &[three::service()]).unwrap()).unwrap();
    assert_eq!(
        layouts["layouts"]["order state"].to_string(),
        "[[1,890477743],[2,491696344],[3,650214177]]"
    );
}

#[test]
fn the_catalog_follows_additions() {
    type Program = (u16, fn() -> Service);
    let check = |program: Program, stored: Program| {
        let stored = catalog(stored.0, &[stored.1()]).unwrap();
        ApplicationCatalog::check(Some(&catalog(program.0, &[program.1()])?), Some(&stored))
    };
    let cases: [(Program, Program, &str); 7] = [
        ((2, two::service), (1, one::service), "ok"),
        ((3, three::service), (1, one::service), "ok"),
        ((3, three::service), (2, two::service), "ok"),
        ((2, three::service), (2, two::service), "release_not_raised"),
        ((2, two::service), (2, one::service), "release_not_raised"),
        ((3, unmarked::service), (2, two::service), "layout_changed"),
        ((3, one::service), (2, two::service), "layout_changed"),
    ];
    for (at, (program, stored, expected)) in cases.into_iter().enumerate() {
        assert_eq!(code(check(program, stored)), expected, "case {at}");
    }
    let error = check((1, unmarked::service), (1, one::service)).unwrap_err().to_string();
    let places = "`order command 1` (Put), `order command 1 reply` (Vec<Line>), `order state` (Order), \
        `order table 1` (Vec<Line>).";
    assert!(error.contains(places) && error.contains("#[since(2)]"), "{error}");
}

#[test]
fn a_type_that_two_versions_share_gains_fields() {
    macro_rules! notes {
        ($release:literal, $row:ty) => {{
            tables! { 1: Notes "notes": u32 => $row; }
            #[data]
            #[derive(Default)]
            struct Desk {}
            #[actor("desk", key = String, tables(Notes))]
            impl Desk {}
            catalog($release, &[Service::new("desks").entity::<Desk>()]).unwrap()
        }};
    }
    let newest = notes!(3, three::Note);
    for stored in [notes!(1, one::NoteV1), notes!(2, two::NoteV1)] {
        assert_eq!(code(ApplicationCatalog::check(Some(&newest), Some(&stored))), "ok");
    }
    assert_eq!(
        code(ApplicationCatalog::check(Some(&newest), Some(&notes!(3, two::Note)))),
        "release_not_raised"
    );
}

#[test]
fn a_recorded_catalog_is_updated_only_by_compatible_changes() {
    let first = catalog(1, &[one::service()]).unwrap();
    let recorded = from_value(to_value(&first).unwrap()).unwrap();
    assert_eq!(first.updated_record(&recorded), Ok(None));

    let second = catalog(2, &[two::service()]).unwrap();
    let (updated, news) = second.updated_record(&recorded).unwrap().unwrap();
    assert!(news.contains("`order state` (Order)") && !news.contains("key"), "{news}");
    assert_eq!(second.updated_record(&updated), Ok(None));
    assert_eq!(
        code(catalog(2, &[unmarked::service()]).unwrap().updated_record(&updated)),
        "layout_changed"
    );
}
