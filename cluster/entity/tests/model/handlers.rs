//! Handlers: their blocks, the requests that their parameters declare, and pages of rows.

use roost::prelude::*;
use roost::registry::{EncodedOutcome, HandlerResult};
use roost::service::registry;
use roost::transaction::{HandlerEffects, Transaction};
use roost::{Command, Data, Kind, Query, Release};
use serde_json::{from_value, json};

use crate::scope::{NoRows, scope};

#[data]
#[derive(Default)]
pub struct Shelf {
    title: String,
    book_count: u64,
}

tables! {
    1: pub Books "books": (u16, u8) => u64;
    2: pub Titles "titles": (String, u8) => u64;
}

#[actor("library.shelf", key = u64, tables(Books, Titles), handlers(stock))]
impl Shelf {
    #[command(1)]
    fn retitle(&mut self, _: &mut Context, title: String) {
        self.title = title;
    }
}

#[handlers(stock)]
impl Shelf {
    #[command(2)]
    fn restock(&mut self, _: &mut Context, added: u64, #[serde(default)] removed: u64) -> u64 {
        self.book_count += added - removed;
        self.book_count
    }

    #[query(1)]
    fn count_books(&self) -> u64 {
        self.book_count
    }
}

fn service() -> Service {
    Service::new("library").entity::<Shelf>()
}

fn reply(ran: HandlerResult) -> bytes::Bytes {
    let HandlerResult::Done { outcome: EncodedOutcome::Reply(reply), .. } = ran else {
        panic!("it has no reply")
    };
    reply
}

/// Runs a command on an empty shelf, through the registry.
fn run<C: Command>(command: &C) -> C::Reply {
    let registry = registry(&[service()]);
    let scope = scope(&registry, Release::NEWEST, &NoRows);
    let shelf = (registry.kind(Shelf::TAG).unwrap().load)(None).unwrap();
    let ran = shelf.run(
        &scope,
        &mut HandlerEffects::default(),
        C::TAG,
        &command.encoded(Release::NEWEST),
    );
    C::Reply::decode(&reply(ran)).unwrap()
}

fn in_transaction(handler: impl FnOnce(&mut Context<'_, Shelf>)) {
    let (registry, mut effects) = (registry(&[service()]), HandlerEffects::default());
    let scope = scope(&registry, Release::NEWEST, &NoRows);
    handler(&mut Context::new(Transaction::new(&scope, &mut effects)));
}

#[test]
fn the_handlers_of_all_blocks_are_registered() {
    run(&Retitle { title: "Poems".to_owned() });
    assert_eq!(run(&Restock { added: 5, removed: 2 }), 3);

    let registry = registry(&[service()]);
    let head = Shelf { book_count: 7, ..Shelf::default() }.encoded(Release::NEWEST);
    let shelf = (registry.kind(Shelf::TAG).unwrap().load)(Some(&head)).unwrap();
    let scope = scope(&registry, Release::NEWEST, &NoRows);
    let ran = shelf.ask(&scope, CountBooks::TAG, &CountBooks {}.encoded(Release::NEWEST));
    assert_eq!(u64::decode(&reply(ran)), Ok(7));
}

#[test]
fn parameters_are_the_fields_of_a_command() {
    #[data]
    struct Declared {
        added: u64,
        removed: u64,
    }
    assert_eq!(
        Restock { added: 5, removed: 2 }.encoded(Release::NEWEST),
        Declared { added: 5, removed: 2 }.encoded(Release::NEWEST)
    );
    let read = from_value::<Restock>(json!({ "added": 5 })).unwrap();
    assert_eq!(read, Restock { added: 5, removed: 0 }, "a parameter keeps its attributes");
}

#[test]
fn a_page_has_a_cursor_only_if_more_rows_follow() {
    in_transaction(|cx| {
        assert_eq!(cx.page::<Books>(None, 2), Page::default());
        for number in [0, 2, 4] {
            cx.put::<Books>(&(0, number), &0);
        }
        cx.put::<Titles>(&(String::new(), 0), &0);
        let cases = [
            (None, 2, vec![0, 2], Some(2)),
            (None, 3, vec![0, 2, 4], None),
            (Some(0), 1, vec![2], Some(2)),
            (Some(1), 2, vec![2, 4], None),
            (Some(4), 2, vec![], None),
        ];
        for (after, limit, items, next) in cases {
            let page = cx.page::<Books>(after.map(|it| (0, it)).as_ref(), limit);
            let page = page.map(|(key, _)| key.1).map_next(|key| key.1);
            assert_eq!(page, Page { items, next }, "{limit} after {after:?}");
        }
    });
}

#[test]
fn a_page_under_a_prefix_has_only_its_rows() {
    // Some end in the byte 0xFF, which has no successor.
    let prefixes = [0, 0x00FE, 0x00FF, 0x0100, 0xFFFF];
    in_transaction(|cx| {
        for prefix in prefixes {
            for number in [0, 1, u8::MAX] {
                cx.put::<Books>(&(prefix, number), &prefix.into());
            }
        }
        cx.put::<Titles>(&(String::new(), 0), &0);
        let cases = [
            (None, 3, vec![0, 1, u8::MAX], None),
            (None, 2, vec![0, 1], Some(1)),
            (Some(1), 2, vec![u8::MAX], None),
            (Some(u8::MAX), 2, vec![], None),
        ];
        for prefix in prefixes {
            for (after, limit, numbers, next) in cases.clone() {
                let items = numbers.into_iter().map(|it| (it, u64::from(prefix))).collect();
                let page = cx.page_under::<Books, _, _>(&prefix, after, limit);
                assert_eq!(page, Page { items, next }, "{limit} after {after:?} under {prefix:x}");
            }
        }
        assert_eq!(cx.page_under::<Books, _, _>(&7, None, 2), Page::default());
    });
}

#[test]
fn a_string_is_no_prefix_of_a_longer_one() {
    in_transaction(|cx| {
        for (title, number) in [("", 0), ("a", 1), ("a\0", 2), ("ab", 3)] {
            cx.put::<Titles>(&(title.to_owned(), number), &0);
        }
        assert_eq!(cx.page_under::<Titles, _, _>(&"a".to_owned(), None, 9).items, [(1, 0)]);
    });
}

/// Nodes of the previous release send such structs where this one reads a page.
#[test]
fn a_page_has_the_bytes_of_a_struct_with_its_fields() {
    #[entity::data]
    struct Names {
        names: Vec<String>,
        next: Option<Id>,
    }
    let names = vec!["Ann".to_owned(), "a name that is not stored inline".to_owned()];
    for (names, next) in [(Vec::new(), None), (names, Some(Id(7)))] {
        let page = Page { items: names.clone(), next };
        assert_eq!(page.encoded(Release::NEWEST), Names { names, next }.encoded(Release::NEWEST));
    }
}
