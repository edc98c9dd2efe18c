//! The ids that are reserved for applications.

use entity::kind::APPLICATION_TAGS;

#[test]
fn no_service_of_roost_takes_an_id_of_applications() {
    let registry = entity::service::try_registry(&actors::services()).unwrap();
    let kinds = registry.kinds().map(|it| (it.tag, it.name));
    for (tag, name) in kinds.chain(registry.events.types().map(|it| (it.tag, it.name))) {
        assert!(!APPLICATION_TAGS.contains(&tag), "{name} has the id {tag}");
    }
}
