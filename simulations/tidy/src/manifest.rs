//! Reader of a crate's `Cargo.toml`. Cargo reports errors of syntax.

use toml::de::{DeTable, DeValue};

/// A dependency of a crate.
#[derive(Clone, Debug, Eq, PartialEq)]
pub struct Dependency {
    /// Name of the package.
    pub name: String,
    /// Line, from 1.
    pub line: usize,
}

/// Finds the name of the package; a workspace root has none.
pub fn package(text: &str) -> Option<&str> {
    let name = parse(text).get("package")?.get_ref().get("name")?.span();
    Some(text[name].trim_matches(['"', '\'']))
}

/// Finds the dependencies of the crate, for any target. Those of its tests are exempt.
pub fn dependencies(text: &str) -> Vec<Dependency> {
    let (root, mut found) = (parse(text), Vec::new());
    let targets = table(&root, "target").into_iter().flatten().map(|it| it.1.get_ref());
    for target in targets.chain([&root]) {
        let tables = ["dependencies", "build-dependencies"].map(|it| table(target, it));
        for (key, value) in tables.into_iter().flatten().flatten() {
            let renamed = value.get_ref().get("package").and_then(|it| it.get_ref().as_str());
            let name = renamed.unwrap_or(key.get_ref()).to_owned();
            found.push(Dependency { name, line: text[..key.span().end].lines().count() });
        }
    }
    found.sort_by_key(|it| it.line);
    found
}

fn parse(text: &str) -> DeValue<'_> {
    DeValue::Table(DeTable::parse_recoverable(text).0.into_inner())
}

fn table<'a>(within: &'a DeValue<'a>, name: &str) -> Option<&'a DeTable<'a>> {
    within.get(name)?.get_ref().as_table()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn dependencies_are_read() {
        let text = "[package]\nname = \"a\"\n[dependencies]\n# no\nb.workspace = true\nc = \"1\"\n\
                    d = { package = \"e\", version = \"1\" }\n[dev-dependencies]\nf = \"1\"\n\
                    [target.'cfg(unix)'.dependencies]\ng = \"1\"\n\
                    [dependencies.h]\nversion = \"1\"\n\
                    [build-dependencies]\ni = \"1\"\n";
        assert_eq!(package(text), Some("a"));
        let found: Vec<_> = dependencies(text).into_iter().map(|it| (it.name, it.line)).collect();
        let expected = [("b", 5), ("c", 6), ("e", 7), ("g", 11), ("h", 12), ("i", 15)];
        assert_eq!(found, expected.map(|(name, line)| (name.to_owned(), line)));
    }

    #[test]
    fn workspace_root_is_no_crate() {
        let text = "[workspace]\nmembers = []\n[workspace.dependencies]\na = \"1\"\n";
        assert_eq!(package(text), None);
        assert_eq!(dependencies(text), []);
    }
}
