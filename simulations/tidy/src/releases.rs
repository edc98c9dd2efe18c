//! Rolling upgrades span one release: code checks only for the newest, and older ones have left nothing but stored data.

use std::collections::BTreeSet;

use crate::fault::Fault;
use crate::file::SourceFile;
use crate::functions::test_ranges;
use crate::lex::SourceToken;
use crate::prose::prose;

/// The crate that defines `Release`, and that of its macros.
const DEFINITION: &str = "cluster/entity";

/// The files that raise the release, follow it, and refuse nodes, folders and backups of a release that does not fit.
const MECHANISM: [&str; 9] = [
    DEFINITION,
    "cluster/runtime/src/floor.rs",
    "cluster/runtime/src/leadership.rs",
    "cluster/runtime/src/node.rs",
    "cluster/core/src/meta/",
    "node/core/boot/",
    "node/plugins/backup/src/archive.rs",
    "node/plugins/backup/src/restore.rs",
    "simulations/sim/src/nodes/upgrade.rs",
];

/// Applications, which number their own releases.
const APPLICATIONS: [&str; 3] =
    ["actors/examples/", "docs/application-releases.md", "docs/first-actor.md"];

/// The files that define the checks of the release, and the simulation that waits for it.
const NO_FORKS: [&str; 2] = [DEFINITION, "simulations/"];

/// The file of a service that has its earlier stored layouts.
const OLD_LAYOUTS: &str = "old_layouts.rs";

/// The files that may mention old versions, besides [`OLD_LAYOUTS`]. Measured figures name the version that was measured.
const HISTORY: [&str; 4] = [
    "CHANGELOG.md",
    "docs/benchmarks.md",
    "docs/upgrade.md",
    "node/plugins/migrations/migrations/",
];

/// Most places that check the release. Each is a path that few tests take, and that the next release has to delete.
const FORKS_MAX: usize = 30;

/// Finds numbers of releases in code, and constants that name one.
pub fn release_constants(file: &SourceFile) -> Vec<Fault> {
    if is_in(file, &[DEFINITION]) {
        return Vec::new();
    }
    let code = shipped(file);
    let is_literal =
        |it: &[&SourceToken]| it[0].is("Release") && it[1].is("(") && number(it[2]).is_some();
    let is_constant = |at: usize| {
        let declared = code[at..].iter().take_while(|it| !it.is("=") && !it.is("("));
        let is_item = code[at].is("const") && code[at + 2].is(":");
        is_item && declared.last().is_some_and(|it| it.is("Release"))
    };
    let found = code.windows(3).enumerate().filter(|(at, it)| is_literal(it) || is_constant(*at));
    let lines: BTreeSet<usize> = found.map(|(_, it)| it[0].line).collect();
    let message = "the only releases are `Release::NEWEST` and `OLDEST`; ask `is_finalized()`";
    lines.into_iter().map(|it| Fault::new(&file.path, it, "release-constant", message)).collect()
}

/// Finds `<`, `<=`, `>` and `>=` beside a release. Spaces distinguish them from the brackets of generics.
pub fn release_comparisons(file: &SourceFile) -> Vec<Fault> {
    if is_in(file, &MECHANISM) {
        return Vec::new();
    }
    let code: BTreeSet<usize> = shipped(file).iter().map(|it| it.line).collect();
    let lines = (1..).zip(file.text.lines()).filter(|(line, _)| code.contains(line));
    let words = words(lines.map(|(line, text)| (line, text.split("//").next().unwrap_or(text))));
    let is_release = |operand: &str| {
        let names = operand.rsplit(|it: char| !it.is_alphanumeric() && it != '_');
        let mut names = names.skip_while(|it| ["", "0", "runtime"].contains(it));
        names
            .next()
            .is_some_and(|it| it == "release" || operand.contains(&format!("Release::{it}")))
    };
    let compared = words.windows(3).filter(|it| ["<", "<=", ">", ">="].contains(&it[1].1));
    let of_roost = compared.filter(|it| !it.iter().any(|it| it.1.contains(".application()")));
    let found = of_roost.filter(|it| is_release(it[0].1) || is_release(it[2].1));
    let message = "ask `is_finalized()`: only the mechanism of upgrades compares releases";
    found.map(|it| Fault::new(&file.path, it[1].0, "release-comparison", message)).collect()
}

/// Finds all places that check the release, if there are more than `FORKS_MAX`.
pub fn forks(files: &[SourceFile]) -> Vec<Fault> {
    let message = format!(
        "more than {FORKS_MAX} places ask for the release; mark what is new with `#[data(release = N)]`"
    );
    let mut faults = Vec::new();
    for file in files.iter().filter(|it| !is_in(it, &APPLICATIONS) && !is_in(it, &NO_FORKS)) {
        let code = shipped(file);
        let calls = code.windows(3).filter(|it| !it[0].is("fn") && it[2].is("("));
        let found = calls.filter(|it| it[1].is("is_finalized") || it[1].is("if_supported"));
        faults.extend(found.map(|it| Fault::new(&file.path, it[1].line, "fork", &message)));
    }
    if faults.len() > FORKS_MAX { faults } else { Vec::new() }
}

/// Finds marks of what was new in an earlier release of roost, and layouts that can still be written for one.
pub fn downgrades(files: &[SourceFile]) -> Vec<Fault> {
    let (newest, mut faults) = (newest(files), Vec::new());
    let message =
        "only the newest release is named: remove `release`, and convert a layout through `From`";
    for file in files.iter().filter(|it| !is_in(it, &APPLICATIONS)) {
        let code = shipped(file);
        let arguments = code.windows(4).filter(|it| it[0].is("(") || it[0].is(","));
        let given = arguments.filter(|it| it[1].is("release") && it[2].is("="));
        let old = given.filter(|it| number(it[3]).is_some_and(|it| it != newest));
        faults.extend(old.map(|it| Fault::new(&file.path, it[1].line, "downgrade", message)));
    }
    faults
}

/// Finds code that names an old layout, other than in an import or as `previous`.
pub fn old_layout_uses(files: &[SourceFile]) -> Vec<Fault> {
    let (old, others): (Vec<_>, Vec<_>) = files.iter().partition(|it| it.name() == OLD_LAYOUTS);
    let pairs = old.iter().flat_map(|it| it.tokens.windows(2));
    let declared = pairs.filter(|it| it[0].is("struct") || it[0].is("enum"));
    let names: BTreeSet<&str> = declared.map(|it| &*it[1].text).collect();
    let mut faults = Vec::new();
    for file in others {
        // The token that ends an import or the value of `previous`.
        let mut ends: &[&str] = &[];
        for pair in shipped(file).windows(2) {
            if pair[0].is("use") && !pair[1].is("<") {
                ends = &[";"];
            } else if pair[0].is("previous") && pair[1].is("=") {
                ends = &[",", ")", ";"];
            } else if ends.iter().any(|it| pair[0].is(it)) {
                ends = &[];
            }
            if ends.is_empty() && pair[1].is_word() && names.contains(&*pair[1].text) {
                let message = format!("`{}` is an old layout: use today's type", pair[1].text);
                faults.push(Fault::new(&file.path, pair[1].line, "old-layout", message));
            }
        }
    }
    faults
}

/// Finds documents, comments and messages that name a release or version before the previous one.
pub fn old_versions(files: &[SourceFile]) -> Vec<Fault> {
    let (previous, mut faults) = (newest(files) - 1, Vec::new());
    let is_exempt = |it: &SourceFile| {
        it.is_test() || it.name() == OLD_LAYOUTS || is_in(it, &HISTORY) || is_in(it, &APPLICATIONS)
    };
    let message = "describe today's behaviour; old versions belong into the changelog";
    for file in files.iter().filter(|it| !is_exempt(it)) {
        let mut text = texts(file);
        // An application numbers its own releases.
        text.retain(|(_, line)| !line.contains("application") && !line.contains("App::"));
        let mut words = words(text.iter().map(|(line, text)| (*line, &**text)));
        words.retain(|(_, word)| !["//", "///", "//!", "#", "*"].contains(word));
        for pair in words.windows(2) {
            let noun = pair[0].1.trim_start_matches(['(', '"']).to_lowercase();
            let value = pair[1].1.trim_end_matches(|it: char| !it.is_alphanumeric());
            let named = match noun.trim_end_matches('s') {
                "release" => Some(value),
                "version" => value.strip_prefix("0."),
                _ => None,
            };
            let number = named.and_then(|it| it.trim_end_matches("'s").parse().ok());
            if number.is_some_and(|it| (1..previous).contains(&it)) {
                faults.push(Fault::new(&file.path, pair[1].0, "old-version", message));
            }
        }
    }
    faults
}

/// The number of `Release::NEWEST`.
fn newest(files: &[SourceFile]) -> u16 {
    let tokens = files.iter().filter(|it| is_in(it, &[DEFINITION])).map(|it| &it.tokens);
    let mut declared = tokens.flat_map(|it| it.windows(8));
    let declared = declared.find(|it| it[0].is("const") && it[1].is("NEWEST"));
    declared.and_then(|it| number(&it[7])).expect("`entity` declares the newest release")
}

/// The lines of a file that people read, with their numbers.
fn texts(file: &SourceFile) -> Vec<(usize, String)> {
    let numbered = |first: usize, text: &str| -> Vec<_> {
        (first..).zip(text.lines().map(str::to_owned)).collect()
    };
    if file.is_rust() {
        let comments = file.comments.iter().map(|it| (it.line, &it.text));
        let strings = shipped(file).into_iter().filter(|it| it.text.ends_with('"'));
        let all = comments.chain(strings.map(|it| (it.line, &it.text)));
        all.flat_map(|(line, text)| numbered(line, text)).collect()
    } else if ["toml", "ts", "tsx"].iter().any(|it| file.has_extension(it)) {
        numbered(1, &file.text)
    } else {
        prose(file)
    }
}

/// The tokens of a file without those of tests.
fn shipped(file: &SourceFile) -> Vec<&SourceToken> {
    if file.is_test() {
        return Vec::new();
    }
    let tests = test_ranges(&file.tokens);
    let is_shipped = |at: &usize| !tests.iter().any(|it| it.contains(at));
    (0..file.tokens.len()).filter(is_shipped).map(|at| &file.tokens[at]).collect()
}

fn words<'a>(lines: impl Iterator<Item = (usize, &'a str)>) -> Vec<(usize, &'a str)> {
    lines.flat_map(|(line, text)| text.split_whitespace().map(move |it| (line, it))).collect()
}

fn number(token: &SourceToken) -> Option<u16> {
    token.text.parse().ok()
}

fn is_in(file: &SourceFile, paths: &[&str]) -> bool {
    paths.iter().any(|it| file.path.starts_with(it))
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Counts the faults of one file, in a workspace with a newest release and an old layout.
    fn count(check: fn(&[SourceFile]) -> Vec<Fault>, newest: u16, path: &str, text: &str) -> usize {
        let newest = format!("pub const NEWEST: Self = Self({newest});");
        let files = [
            SourceFile::new("cluster/entity/src/release.rs", &newest),
            SourceFile::new("a/old_layouts.rs", "pub struct PostV1; impl From<PostV1> for Post {}"),
            SourceFile::new(path, text),
        ];
        check(&files).len()
    }

    #[test]
    fn release_constants_are_found() {
        for (path, text, expected) in [
            ("a.rs", "f(Release(5))", 1),
            ("a.rs", "const SINCE: Release = Release(5);", 1),
            ("a.rs", "const SINCE: entity::Release = Release::NEWEST;", 1),
            ("cluster/core/src/meta/a.rs", "f(Release(3))", 1),
            ("a.rs", "const fn f() -> Release { Release(stored) }", 0),
            ("a.rs", "#[cfg(test)] mod tests { const A: Release = Release(4); }", 0),
            ("a/tests/a.rs", "f(Release(4))", 0),
            ("cluster/entity/src/a.rs", "f(Release(0))", 0),
        ] {
            assert_eq!(
                release_constants(&SourceFile::new(path, text)).len(),
                expected,
                "{path}: {text}"
            );
        }
    }

    #[test]
    fn release_comparisons_are_found() {
        for (path, text, expected) in [
            ("a.rs", "if cx.release() >= since {", 1),
            ("a.rs", "metadata.cluster.release\n    <= 3", 1),
            ("a.rs", "4 < cx.release().runtime().0;", 1),
            ("a.rs", "stored > Release::OLDEST.0", 1),
            ("a.rs", "cx.release().is_finalized() && a < b // release < 5", 0),
            ("a.rs", "it.release > cx.release().application()", 0),
            ("a.rs", "it.encoded(Release::NEWEST).len() <= MAX", 0),
            ("a.rs", "let a: Option<Release> = it.release;", 0),
            ("a.rs", "#[test] fn f() {\nrelease < 5\n}", 0),
            ("cluster/core/src/meta/a.rs", "node.release < to.release", 0),
        ] {
            let found = release_comparisons(&SourceFile::new(path, text));
            assert_eq!(found.len(), expected, "{path}: {text}");
        }
    }

    #[test]
    fn forks_are_limited() {
        let allowed = "release.is_finalized();".repeat(FORKS_MAX);
        for (path, more, expected) in [
            ("a.rs", "cx.if_supported(f)", FORKS_MAX + 1),
            ("a.rs", "fn is_finalized(is_finalized: bool) {} // cx.if_supported(f)", 0),
            ("a/tests/a.rs", "cx.if_supported(f)", 0),
            ("actors/examples/a.rs", "cx.if_supported(f)", 0),
        ] {
            assert_eq!(
                count(forks, 5, path, &format!("{allowed} {more}")),
                expected,
                "{path}: {more}"
            );
        }
    }

    #[test]
    fn downgrades_are_found() {
        let text = "#[data(version = 2, release = 5, previous = PostV1)] #[data(release = 5)]";
        for (newest, path, expected) in
            [(5, "a.rs", 0), (6, "a.rs", 2), (6, "actors/examples/a.rs", 0), (6, "a/tests/a.rs", 0)]
        {
            assert_eq!(count(downgrades, newest, path, text), expected, "{newest} {path}");
        }
    }

    #[test]
    fn uses_of_old_layouts_are_found() {
        for (path, text, expected) in [
            ("a.rs", "use a::{B, PostV1}; fn f(it: PostV1) {}", 1),
            ("a.rs", "#[data(version = 2, previous = a::PostV1)] struct Post(PostV1);", 1),
            ("a.rs", "#[data(version = 2, previous = PostV1)] struct Post;", 0),
            ("a.rs", "#[command(1)] fn post(&mut self, post: PostV1) {}", 1),
            ("a.rs", "#[cfg(test)] mod tests { fn f(it: PostV1) {} }", 0),
            ("a/tests/a.rs", "fn f(it: PostV1) {}", 0),
        ] {
            assert_eq!(count(old_layout_uses, 5, path, text), expected, "{path}: {text}");
        }
    }

    #[test]
    fn old_versions_are_found() {
        for (newest, path, text, expected) in [
            (5, "docs/a.md", "Release 3 lacks it, and so do (versions 0.2).", 2),
            (5, "a.rs", "/// As in release\n/// 2's rows.\nf(\"since version 0.1\");", 2),
            (5, "a.toml", "# Since version 0.3.\nversion = \"0.3\"", 1),
            (5, "docs/a.md", "Release 4, version 0.4, version 0.31, `entities release 3`", 0),
            (6, "docs/a.md", "Release 4, version 0.4", 2),
            (5, "a.rs", "/// An application at release 1.", 0),
            (5, "docs/upgrade.md", "version 0.3", 0),
            (5, "b/old_layouts.rs", "// release 3", 0),
        ] {
            assert_eq!(count(old_versions, newest, path, text), expected, "{path}: {text}");
        }
    }
}
