//! The check of layouts against a file.

use std::fs;
use std::panic::{AssertUnwindSafe, catch_unwind};
use std::path::Path;

use roost::prelude::*;
use simulator::sim::check_layouts;

macro_rules! shelves {
    ($($fields:tt)*) => {{
        #[data]
        #[derive(Default)]
        struct Shelf { count: u32, $($fields)* }
        #[actor("shelf", key = String)]
        impl Shelf {}
        [Service::new("shelves").entity::<Shelf>()]
    }};
}

#[test]
fn a_changed_layout_is_named_and_not_recorded() {
    let file =
        Path::new(env!("CARGO_TARGET_TMPDIR")).join(format!("layouts-{}.json", std::process::id()));
    let failure = |services: &[Service], release| {
        let panic = catch_unwind(AssertUnwindSafe(|| check_layouts(services, &file, release)));
        *panic.expect_err("it fails").downcast::<String>().expect("it has a message")
    };
    check_layouts(&shelves!(), &file, 1);
    let recorded = fs::read(&file).expect("a missing file is written");
    check_layouts(&shelves!(), &file, 1);

    for (message, advice) in [
        (failure(&shelves!(price: u64), 1), "#[since(2)]"),
        (failure(&shelves!(#[since(2)] price: u64), 1), ".release(2)"),
        (failure(&shelves!(#[since(2)] price: u64), 2), "ROOST_UPDATE_LAYOUTS=1"),
    ] {
        assert!(message.contains("`shelf state` (Shelf)") && message.contains(advice), "{message}");
    }
    assert_eq!(fs::read(&file).ok(), Some(recorded));
    fs::remove_file(&file).expect("it is ours");
}
