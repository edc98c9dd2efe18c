//! Checks all services against their reviewed golden files.
//!
//! `UPDATE_GOLDEN=1 cargo golden` rewrites the transcripts, and adds the bytes of new types.
#![expect(clippy::disallowed_methods, reason = "whoever runs it says whether to rewrite")]

use std::env;

use entity::Service;
use entity::registry::Registry;
use entity::service::registry;
use simulations::golden::script::perform;
use simulations::golden::service::{check, folder_of};

fn services() -> Registry {
    registry(&actors::services())
}

#[test]
fn services_are_as_reviewed() {
    let is_update = env::var("UPDATE_GOLDEN").is_ok_and(|it| it == "1");
    let check = |it: &Service| check(it, &folder_of(it).unwrap(), services, is_update).unwrap();
    let faults: Vec<String> = actors::services().iter().flat_map(check).collect();
    assert!(
        faults.is_empty(),
        "{}\nIf this is what you want: UPDATE_GOLDEN=1 cargo golden",
        faults.join("\n")
    );
}

#[test]
fn a_script_is_performed() {
    let script = "\
# Somebody publishes.
user ann
call posts.author $ann Publish {\"body\": \"Hi\"} -> $post .post
  something old
ask posts.author $ann ReadPost {\"post\": \"$post\"}
";
    let performed = perform(script, services()).unwrap();
    let lines: Vec<_> = performed.lines().collect();
    assert_eq!(lines[3], "  = ok {\"post\":\"$post\"}");
    assert!(lines[4].starts_with("  record 1.1 "), "{performed}");
    assert!(performed.contains("put posts.author $ann archive"), "{performed}");
    assert!(performed.contains("posts.author $ann tells feeds.feed $ann: Deliver"), "{performed}");
    assert!(performed.contains("put feeds.feed $ann pushed ends at 1"), "{performed}");
    assert!(performed.contains("= ok {\"post\":\"$post\",\"body\":\"Hi\""), "{performed}");
    assert_eq!(perform(&performed, services()).unwrap(), performed, "nothing changes again");
}
