//! A volatile store of another roost cluster is the shared cache.

use serde_json::json;

use super::site::Site;
use crate::stores::site::Site as Stores;

#[test]
fn a_volatile_store_can_be_the_shared_cache() {
    let stores = Stores::new("shared-store", 1);
    let store = stores.create_with("cache", json!({ "durability": "volatile" }));
    let site = Site::start("shared-in-store", &stores.url(&store, 1), |_| {});
    let fetched = site.fetch("n1", "/aged/a");
    let found = site.get("n2", "/aged/a");
    assert_eq!((found.source(), found.body), ("shared", fetched.body));
}
