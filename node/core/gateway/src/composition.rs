//! Composition of plugins: each counts once, after those that it depends on.

use std::collections::BTreeSet;
use std::mem::take;

use crate::plugin::{Contents, Plugin};

/// Why plugins make no application.
#[derive(Clone, Debug, Eq, PartialEq, thiserror::Error)]
pub enum CompositionError {
    /// A name is taken twice.
    #[error(
        "name_in_use: the application has the {what} `{name}` twice. Remove or rename one of them."
    )]
    NameInUse {
        /// The sort of thing, such as `plugin` or `command`.
        what: &'static str,
        /// Its name.
        name: String,
    },
    /// These plugins wait for each other.
    #[error("plugin_cycle: the plugins {} each open after the next. Remove an `after`.", .0.join(", "))]
    Cycle(Vec<&'static str>),
}

/// Joins the contents of plugins and of those that they bring.
///
/// # Errors
///
/// [`CompositionError`]
pub fn compose(mut plugins: Vec<Plugin>) -> Result<Contents, CompositionError> {
    let mut at = 0;
    while at < plugins.len() {
        for brought in take(&mut plugins[at].brought) {
            if !plugins.iter().any(|it| (it.name, it.origin) == (brought.name, brought.origin)) {
                plugins.push(brought);
            }
        }
        at += 1;
    }
    check_unique("plugin", plugins.iter().map(|it| it.name))?;

    let mut all = Contents::default();
    while let Some(first) = plugins.first() {
        append(first.name, &mut plugins, &[], &mut all)?;
    }
    check_unique("worker process", all.processes.iter().map(|it| it.0))?;
    Ok(all)
}

/// Checks that no two things of one sort have the same name.
///
/// # Errors
///
/// [`CompositionError::NameInUse`]
pub fn check_unique<'a>(
    what: &'static str,
    mut names: impl Iterator<Item = &'a str>,
) -> Result<(), CompositionError> {
    let mut seen = BTreeSet::new();
    let repeated = names.find(|it| !seen.insert(*it));
    repeated.map_or(Ok(()), |name| Err(CompositionError::NameInUse { what, name: name.to_owned() }))
}

/// Moves a plugin from `left` to `all`, behind its dependencies. `waiting` has the plugins that have led to it.
fn append(
    name: &'static str,
    left: &mut Vec<Plugin>,
    waiting: &[&'static str],
    all: &mut Contents,
) -> Result<(), CompositionError> {
    let path = [waiting, &[name]].concat();
    if waiting.contains(&name) {
        return Err(CompositionError::Cycle(path));
    }
    let Some(at) = left.iter().position(|it| it.name == name) else { return Ok(()) };
    let plugin = left.remove(at);
    for earlier in plugin.after {
        append(earlier, left, &path, all)?;
    }
    all.append(plugin.contents);
    Ok(())
}

#[cfg(test)]
mod tests {
    use std::process::ExitCode;

    use super::*;

    /// A plugin whose worker process shows its place.
    fn named(name: &'static str) -> Plugin {
        Plugin::new(name).process(name, || ExitCode::SUCCESS)
    }

    #[test]
    fn plugins_count_once_and_follow_their_dependencies() {
        let cases = [
            (vec![named("b"), named("a")], "b a"),
            (vec![named("a").after("c"), named("b"), named("c")], "c a b"),
            (vec![named("a").after("absent")], "a"),
            (vec![named("a").with(named("b").with(named("c"))), named("d")], "c b a d"),
            (vec![named("a").with(named("c")), named("b").with(named("c")), named("c")], "c a b"),
        ];
        for (plugins, expected) in cases {
            let order: Vec<_> = compose(plugins).unwrap().processes.iter().map(|it| it.0).collect();
            assert_eq!(order.join(" "), expected);
        }
    }

    #[test]
    fn conflicts_are_named() {
        let cases = [
            (vec![named("a"), named("a")], "the plugin `a` twice"),
            (vec![named("a"), named("b").with(Plugin::new("a"))], "the plugin `a` twice"),
            (vec![named("a"), named("b").process("a", || ExitCode::FAILURE)], "process `a` twice"),
            (vec![named("a").after("b"), named("b").after("a")], "the plugins a, b, a each"),
        ];
        for (plugins, expected) in cases {
            let error = compose(plugins).err().expect(expected).to_string();
            assert!(error.contains(expected), "{error}");
        }
    }
}
