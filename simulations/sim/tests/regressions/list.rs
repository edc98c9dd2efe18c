//! Checks that every entry of `scenarios/regressions.toml` names a test that exists.

use std::fs;
use std::path::Path;

use serde::Deserialize;

#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
struct RegressionList {
    regression: Vec<Regression>,
}

#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
struct Regression {
    what: String,
    file: String,
    test: String,
    mutant: Option<String>,
}

#[test]
fn every_past_bug_has_its_test() {
    let root = Path::new(env!("CARGO_MANIFEST_DIR")).join("../..");
    let read = |path: &str| fs::read_to_string(root.join(path)).expect(path);
    let list: RegressionList =
        toml::from_str(&read("simulations/scenarios/regressions.toml")).unwrap();
    for Regression { what, file, test, mutant } in list.regression {
        let (source, head) = (read(&file), format!("fn {test}()"));
        let body = source.split("#[test]").find(|it| it.trim_start().starts_with(&head));
        let body = body.unwrap_or_else(|| panic!("{file} has no test {test}: {what}"));
        if let Some(mutant) = mutant {
            let call = format!("assert_kills(Mutant::{mutant},");
            assert!(body.contains(&call), "{test} does not kill {mutant}: {what}");
        }
    }
}
