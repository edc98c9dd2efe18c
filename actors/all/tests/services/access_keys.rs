//! Access keys of object storage.

use entity::{Caller, Id};
use serde_json::json;

use crate::world::World;

#[test]
fn a_key_with_too_long_a_label_or_bucket_is_refused() {
    let (mut world, ann) = (World::new(1), Caller::Account(Id(1)));
    for (field, chars_max) in [("label", 100), ("bucket", 63)] {
        let mut create = |text: String| {
            world.request(&ann, "POST /v2/me/access-keys", &json!({ field: text }).to_string())
        };
        create("é".repeat(chars_max)).expect("it is within the limit");
        assert_eq!(create("a".repeat(chars_max + 1)), Err((422, "invalid_input")), "{field}");
    }
    let keys = world.request(&ann, "GET /v2/me/access-keys", "{}").expect("they are her own");
    assert_eq!(keys["items"].as_array().map(Vec::len), Some(2));
}
