//! Releases and kinds of an application.

use cluster::meta::NodeRecord;
use cluster::meta::api::Found;
use cluster::meta::application::{
    CatalogError, FinalizeApplication, InheritCatalog, RegisterProgram,
};
use cluster::transport::NodeId;
use entity::application::{Application, ApplicationCatalog};
use entity::registry::Registry;
use entity::{Caller, Release};

use crate::rig::{MetaFixture, found, node};

fn program(release: u16, kinds: &[&str]) -> ApplicationCatalog {
    let mut registry = Registry::default();
    registry.declare(Application { name: "shop", release, retired: vec!["old"] }).unwrap();
    let mut catalog = registry.catalog().unwrap().clone();
    catalog.kinds.extend((61_000..).zip(kinds.iter().map(ToString::to_string)));
    catalog
}

fn register(
    meta: &mut MetaFixture,
    node: u32,
    catalog: ApplicationCatalog,
) -> Result<(), CatalogError> {
    meta.call(&RegisterProgram { node: NodeId(node), catalog })
}

/// Two nodes of release 1, with one kind.
fn shop() -> MetaFixture {
    let mut meta = MetaFixture::new();
    register(&mut meta, 1, program(1, &["cart"])).unwrap();
    let nodes = ["a", "b"].map(|it| NodeRecord { release: Release::NEWEST.0, ..node(it) }).into();
    meta.call(&Found { nodes, ..found(&[]) }).unwrap();
    register(&mut meta, 2, program(1, &["cart"])).unwrap();
    meta
}

fn assert_refused(meta: &mut MetaFixture, catalog: ApplicationCatalog, code: &str) {
    let why = meta.metadata().check_program(Some(&catalog)).unwrap_err();
    assert!(why.starts_with(code), "{why}");
    assert_eq!(register(meta, 1, catalog), Err(CatalogError::Incompatible { why }));
}

#[test]
fn nodes_can_go_back_until_the_application_is_finalized() {
    let (mut meta, finalize) = (shop(), FinalizeApplication { release: 2 });
    let new = || program(2, &["cart", "order"]);
    register(&mut meta, 1, new()).unwrap();
    assert_eq!(meta.call(&finalize), Err(CatalogError::Behind { node: "b".into(), release: 2 }));
    register(&mut meta, 2, program(2, &["cart"])).unwrap();
    assert_eq!(
        meta.call(&finalize),
        Err(CatalogError::Mixed { one: "a".into(), other: "b".into() })
    );
    for catalog in [new(), program(1, &["cart"]), new()] {
        register(&mut meta, 2, catalog).unwrap();
        assert_eq!(meta.metadata().releases().application(), 1);
    }
    assert_eq!([meta.call(&finalize), meta.call(&finalize)], [Ok(()), Ok(())]);
    assert_eq!(meta.metadata().releases(), Release::NEWEST.with_application(2));
    assert_refused(&mut meta, program(1, &["cart"]), "release_too_old");
    assert_refused(&mut meta, program(2, &["cart"]), "kind_missing");
    assert_eq!(meta.call(&FinalizeApplication { release: 1 }), Err(CatalogError::Lower));
    meta.caller = Caller::Anyone;
    assert_eq!(meta.call(&finalize), Err(CatalogError::Forbidden));
}

#[test]
fn a_new_kind_is_adopted_when_all_nodes_have_it() {
    let mut meta = shop();
    for (node, kinds) in [(1, 1), (2, 2)] {
        register(&mut meta, node, program(1, &["cart", "order"])).unwrap();
        assert_eq!(meta.metadata().catalog.unwrap().kinds.len(), kinds);
    }
    assert_refused(&mut meta, program(1, &["cart"]), "kind_missing");
}

#[test]
fn the_id_of_a_retired_kind_stays_taken_after_a_restore() {
    let mut meta = shop();
    meta.call(&InheritCatalog { catalog: program(1, &["cart", "old"]) }).unwrap();
    register(&mut meta, 1, program(1, &["cart"])).unwrap();
    assert_refused(&mut meta, program(1, &["cart", "order"]), "kind_id_reused");
}

#[test]
fn a_cluster_keeps_its_application() {
    assert_eq!(
        register(&mut MetaFixture::founded(), 1, program(1, &[])),
        Err(CatalogError::Builtin)
    );
    assert_eq!(MetaFixture::founded().metadata().check_program(None), Ok(()));
    assert!(shop().metadata().check_program(None).unwrap_err().starts_with("application_differs"));
}
