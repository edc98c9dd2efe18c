//! Name, rules and contact of the site.
//!
//! Covers: `gateway`.

use std::path::Path;

use gateway::site::Site;
use rig::{Rig, ask, quick};
use serde_json::json;
use testkit::ROOT;

#[tokio::test]
async fn site_is_described_without_an_account() {
    let config = quick()
        .with("site", "name", "까치")
        .with("site", "rules", vec!["Be kind.", "No spam."])
        .with("site", "contact", "admin@example.org");
    let answer = Rig::start(&config).await.send(ask("GET /v2/site")).await;
    let expected = json!({
        "name": "까치",
        "rules": ["Be kind.", "No spam."],
        "contact": "admin@example.org",
        "registration": "open",
        "takes_plain_passwords": false,
    });
    assert_eq!((answer.status, answer.json()), (200, expected));
}

#[test]
fn sample_file_has_the_default_site() {
    let file = &Path::new(ROOT).join("config/roost.toml");
    let config = node::app().program().unwrap().load(Some(file)).expect("it is valid");
    assert_eq!(Site::read(&config), Ok(Site::default()));
}

#[test]
fn invalid_site_settings_are_refused() {
    let cases = [
        (quick().with("site", "name", " "), "name: use 1 to 60"),
        (quick().with("site", "name", "a".repeat(61)), "name: use 1 to 60"),
        (quick().with("site", "rules", vec![""]), "rules: give at most 50"),
        (quick().with("site", "rules", vec!["a"; 51]), "rules: give at most 50"),
        (quick().with("site", "rules", "Be kind."), "rules: invalid type"),
        (quick().with("site", "contact", "a".repeat(1_001)), "contact: use at most 1000"),
        (quick().with("site", "registration", "shut"), "registration: unknown variant"),
        (quick().with("site", "title", "a"), "unknown field `title`"),
    ];
    for (config, expected) in cases {
        let error = Site::read(&config).expect_err(expected).to_string();
        assert!(error.contains(expected), "{error}");
    }
}
