//! Leftovers: things that were meant to be removed before a commit.

use crate::fault::Fault;
use crate::file::SourceFile;
use crate::lex::closing;

/// Markers of unfinished work.
const MARKERS: [&str; 3] = ["FIXME", "TODO", "XXX"];

/// Folders of a particular machine. Split into parts, so that this file does not name them.
const MACHINE_FOLDERS: [&str; 2] = [concat!("/", "work", "/"), concat!("/", "root", "/")];

/// Hosts of package registries: the choice of a registry belongs to the machine's configuration.
const REGISTRY_HOSTS: [&str; 5] = [
    concat!("static.", "crates.io"),
    concat!("index.", "crates.io"),
    concat!("pypi", ".org"),
    concat!("registry.", "npmjs.org"),
    concat!("deb.", "debian.org"),
];

/// Finds markers of unfinished work in comments, and code that is not written yet.
pub fn markers(file: &SourceFile) -> Vec<Fault> {
    let fault = |line: usize, what: &str| {
        Fault::new(&file.path, line, "markers", format!("{what}: finish it or write down why not"))
    };
    let mut faults = Vec::new();
    for comment in &file.comments {
        for (text, line) in comment.text.lines().zip(comment.line..) {
            faults.extend(MARKERS.iter().filter(|it| has_word(text, it)).map(|it| fault(line, it)));
        }
    }
    for pair in file.tokens.windows(2) {
        if pair[1].is("!") && (pair[0].is("todo") || pair[0].is("unimplemented")) {
            faults.push(fault(pair[0].line, &pair[0].text));
        }
    }
    faults
}

/// Finds lints that are silenced for ever and without a reason. Generated code may allow a lint with a reason, because a
/// macro cannot know whether it will occur.
pub fn silenced_lints(file: &SourceFile) -> Vec<Fault> {
    let tokens = &file.tokens;
    let is_quote = |at: &usize| {
        tokens[*at].is("!") && matches!(&*tokens[at - 1].text, "quote" | "parse_quote")
    };
    let quoted: Vec<_> =
        (1..tokens.len()).filter(is_quote).map(|at| at..closing(tokens, at + 1)).collect();
    let is_excused = |at: &usize| {
        quoted.iter().any(|it| it.contains(at))
            && tokens[*at..closing(tokens, at + 1)].iter().any(|it| it.is("reason"))
    };
    let message = "use `#[expect(..., reason = \"...\")]`, which goes away with its cause";
    let is_allow = |at: &usize| {
        let start = *at + 1 + usize::from(tokens.get(*at + 1).is_some_and(|it| it.is("!")));
        let words = tokens.get(start..start + 3).unwrap_or_default();
        tokens[*at].is("#")
            && words.iter().zip(["[", "allow", "("]).all(|(it, word)| it.is(word))
            && !words.is_empty()
    };
    let found = (0..tokens.len()).filter(|at| is_allow(at) && !is_excused(at));
    found.map(|at| Fault::new(&file.path, tokens[at].line, "allow", message)).collect()
}

/// Finds names of this machine's folders and of package registries' hosts, in any file.
pub fn machine_paths(file: &SourceFile) -> Vec<Fault> {
    let mut faults = Vec::new();
    if file.name() == "Cargo.lock" {
        return faults;
    }
    for (line, number) in file.text.lines().zip(1..) {
        let folders = MACHINE_FOLDERS.iter().filter(|it| begins_path(line, it));
        let hosts = REGISTRY_HOSTS.iter().filter(|it| line.contains(**it));
        faults.extend(folders.chain(hosts).map(|it| {
            Fault::new(&file.path, number, "machine", format!("`{it}` holds on one machine only"))
        }));
    }
    faults
}

/// Whether `line` has `word` on its own. A word in backticks is only a mention.
fn has_word(line: &str, word: &str) -> bool {
    let is_edge =
        |it: Option<char>| it.is_none_or(|it| !it.is_alphanumeric() && it != '_' && it != '`');
    line.match_indices(word).any(|(at, _)| {
        is_edge(line[..at].chars().next_back()) && is_edge(line[at + word.len()..].chars().next())
    })
}

/// Whether a path that begins with `folder` occurs in `line`: `a/folder/b` is another one.
fn begins_path(line: &str, folder: &str) -> bool {
    let is_start = |at: usize| {
        let before = line[..at].chars().next_back();
        before.is_none_or(|it| !it.is_alphanumeric() && !"_-.}>*".contains(it))
    };
    line.match_indices(folder).any(|(at, _)| is_start(at))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn markers_are_found() {
        for text in
            ["// TODO: a", "/* a\nFIXME */", "/// XXX", "fn f() { todo!() }", "unimplemented!()"]
        {
            assert_eq!(markers(&SourceFile::new("a.rs", text)).len(), 1, "{text}");
        }
        for text in ["// TODOS, `TODO`", "const A: &str = \"TODO\";", "let todo = 1;"] {
            assert_eq!(markers(&SourceFile::new("a.rs", text)), [], "{text}");
        }
    }

    #[test]
    fn silenced_lints_are_found() {
        for text in [
            "#[allow(dead_code)]",
            "#![allow(unused)]",
            "#[ allow (a, reason = \"b\") ]",
            "quote!(#[allow(a)])",
        ] {
            assert_eq!(silenced_lints(&SourceFile::new("a.rs", text)).len(), 1, "{text}");
        }
        for text in [
            "#[expect(a, reason = \"b\")]",
            "// #[allow(a)]",
            "allow(a)",
            "#",
            "\"#[allow(a)]\"",
            "quote!(#[allow(a, reason = \"b\")])",
        ] {
            assert_eq!(silenced_lints(&SourceFile::new("a.rs", text)), [], "{text}");
        }
    }

    #[test]
    fn machine_paths_are_found() {
        for text in MACHINE_FOLDERS.iter().chain(&REGISTRY_HOSTS) {
            let text = format!("see \"{text}\"\n");
            assert_eq!(machine_paths(&SourceFile::new("dev", &text)).len(), 1, "{text}");
            assert_eq!(machine_paths(&SourceFile::new("Cargo.lock", &text)), [], "{text}");
        }
        let relative = format!("docs{}a and crates.io", MACHINE_FOLDERS[0]);
        assert_eq!(machine_paths(&SourceFile::new("dev", &relative)), []);
    }
}
