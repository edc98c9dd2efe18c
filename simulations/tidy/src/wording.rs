//! Wording of module docs and messages: nouns that a reader can search for.
//!
//! "Who answers nothing holds nothing" has to be decoded, "Unresponsive nodes are assigned no replicas" is found.

use crate::fault::Fault;
use crate::file::File;
use crate::lex::{Token, TokenKind};

/// Subjects that name nothing.
const PRONOUNS: [&str; 4] = ["anybody", "nobody", "somebody", "whoever"];

/// First words of module docs that ask instead of naming the module.
const QUESTIONS: [&str; 8] = ["how", "what", "where", "whether", "which", "who", "whose", "why"];

/// Banned first words of doc comments, each with what to write instead.
const OPENINGS: [(&str, &str); 2] =
    [("Between two", "\"Poll interval\" or \"Pause\""), ("The same", "a whole sentence")];

/// Banned words of names and comments, each with its replacement. Names in camel case are not
/// checked: those of knobs and oracles are keys in scenario files.
const WORDS: [(&str, &str); 1] = [("patience", "timeout")];

/// Allowed messages of the product with a vague subject. This number may only fall.
const MESSAGES_MAX: usize = 1;

/// Finds doc comments that open with a banned phrase.
pub fn banned_openings(file: &File) -> Vec<Fault> {
    let (mut faults, mut next_line) = (Vec::new(), 0);
    for comment in &file.comments {
        let Some(text) = comment.text.strip_prefix("///") else { continue };
        let is_first = comment.line != next_line;
        next_line = comment.line + 1;
        let found = OPENINGS.iter().find(|(phrase, _)| text.trim_start().starts_with(phrase));
        if let Some((phrase, better)) = found.filter(|_| is_first) {
            let message = format!("a doc comment opens with \"{phrase}\"; write {better}");
            faults.push(Fault::new(&file.path, comment.line, "wording", message));
        }
    }
    faults
}

/// Finds banned words in names and comments.
pub fn banned_words(file: &File) -> Vec<Fault> {
    let code = file.tokens.iter().filter(|it| it.kind != TokenKind::Literal);
    let comments = file.comments.iter().map(|it| (it.line, &it.text));
    let mut faults = Vec::new();
    for (line, text) in code.map(|it| (it.line, &it.text)).chain(comments) {
        for (word, better) in WORDS {
            let mut parts = text.split(|it: char| !it.is_alphanumeric());
            if parts.any(|it| it == word || it == word.to_uppercase()) {
                let message = format!("`{word}`; say `{better}`");
                faults.push(Fault::new(&file.path, line, "wording", message));
            }
        }
    }
    faults
}

/// Finds module docs with a vague subject.
pub fn module_pronouns(file: &File) -> Vec<Fault> {
    let found = module_docs(file).filter_map(|(line, text)| Some((line, pronoun(text)?)));
    found.map(|(line, word)| fault(file, line, &format!("`{word}` in module docs"))).collect()
}

/// Finds module docs of the product that open with a question.
pub fn module_questions(file: &File) -> Vec<Fault> {
    let opening = module_docs(file).next().filter(|_| is_product(file));
    let asked = opening.and_then(|(line, text)| {
        let first = words(text).next()?.to_lowercase();
        let message = format!("module docs open with `{first}`");
        QUESTIONS.contains(&first.as_str()).then(|| fault(file, line, &message))
    });
    asked.into_iter().collect()
}

/// Finds messages of the product with a vague subject, if there are more than allowed.
pub fn messages(files: &[File]) -> Vec<Fault> {
    above(MESSAGES_MAX, files.iter().flat_map(message_pronouns).collect())
}

fn message_pronouns(file: &File) -> Vec<Fault> {
    let said = said(file).filter(|_| is_product(file));
    let found = said.filter_map(|it| Some((it.line, pronoun(&it.text)?)));
    found.map(|(line, word)| fault(file, line, &format!("`{word}` in a message"))).collect()
}

fn fault(file: &File, line: usize, what: &str) -> Fault {
    let message = format!("{what}; say it with a noun that people search for");
    Fault::new(&file.path, line, "wording", message)
}

/// All that was found, if it is more than `max`.
fn above(max: usize, found: Vec<Fault>) -> Vec<Fault> {
    if found.len() > max { found } else { Vec::new() }
}

/// Whether a file ships, or is a part of what ships.
fn is_product(file: &File) -> bool {
    let is_there = ["actors/", "cluster/", "config/", "node/"];
    is_there.iter().any(|it| file.path.starts_with(it)) && !file.is_test()
}

/// The lines of a module's documentation, without their slashes.
fn module_docs(file: &File) -> impl Iterator<Item = (usize, &str)> {
    file.comments.iter().filter_map(|it| Some((it.line, it.text.strip_prefix("//!")?)))
}

/// Strings of several words that people may get to read: those above the tests, without reasons of lints and
/// invariants that `expect` states.
fn said(file: &File) -> impl Iterator<Item = &Token> {
    let tokens = &file.tokens;
    let tests = tokens.windows(2).position(|it| it[0].is("mod") && it[1].is("tests"));
    let shown = &tokens[..tests.unwrap_or(tokens.len())];
    shown.iter().enumerate().filter_map(|(at, token)| {
        let before = |distance: usize| at.checked_sub(distance).map(|it| &tokens[it]);
        let is_reason = before(2).is_some_and(|it| it.is("reason") || it.is("expect"));
        let is_text = token.kind == TokenKind::Literal && token.text.contains(' ');
        (is_text && !is_reason).then_some(token)
    })
}

fn pronoun(text: &str) -> Option<&'static str> {
    let is_in = |pronoun: &&&str| words(text).any(|it| it.eq_ignore_ascii_case(pronoun));
    PRONOUNS.iter().find(is_in).copied()
}

fn words(text: &str) -> impl Iterator<Item = &str> {
    text.split(|it: char| !it.is_alphanumeric() && it != '_').filter(|it| !it.is_empty())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[track_caller]
    fn check(of: impl Fn(&File) -> Vec<Fault>, path: &str, text: &str, expected: &[usize]) {
        let lines: Vec<usize> = of(&File::new(path, text)).iter().map(|it| it.line).collect();
        assert_eq!(lines, expected, "{path}: {text}");
    }

    #[test]
    fn pronouns_in_module_docs_are_found() {
        check(module_pronouns, "a.rs", "//! Locks.\n//!\n//! Whoever waits is told.\n", &[3]);
        check(module_pronouns, "a.rs", "//! A `nobody_waits` lock.\n/// Nobody.\nstruct A;\n", &[]);
    }

    #[test]
    fn banned_openings_are_found() {
        let check = |text: &str, expected: &[usize]| check(banned_openings, "a.rs", text, expected);
        check("/// Between two looks.\nstruct A;\n/// The same, later.\nstruct B;\n", &[1, 3]);
        check("/// Poll interval.\n/// The same value is used twice.\nstruct A;\n", &[]);
        check("// The same key.\nstruct A;\n", &[]);
    }

    #[test]
    fn banned_words_are_found() {
        let check = |text: &str, expected: &[usize]| check(banned_words, "a.rs", text, expected);
        check("const READ_PATIENCE: u8 = 1;\nfn f(patience: u8) {}\n// No patience.\n", &[1, 2, 3]);
        check("const A: (Knob, &str) = (Knob::HeirPatience, \"patience\");\n", &[]);
    }

    #[test]
    fn questions_are_found() {
        let check = |path: &str, text: &str, expected: &[usize]| {
            check(module_questions, path, text, expected);
        };
        check("cluster/a.rs", "//! What waits.\n", &[1]);
        check("cluster/a.rs", "//! Send queue: what waits.\n//! What is sent is gone.\n", &[]);
        check("cluster/tests/a.rs", "//! What waits.\n", &[]);
        check("simulations/a.rs", "//! What waits.\n", &[]);
    }

    #[test]
    fn pronouns_in_messages_are_found() {
        let check = |text: &str, expected: &[usize]| {
            check(message_pronouns, "node/a.rs", text, expected);
        };
        check("fn f() {\n    warn!(\"nobody answers\");\n}", &[2]);
        check("fn f() { warn!(\"node unresponsive\"); g(\"nobody\"); }", &[]);
        check("fn f() { a.expect(\"nobody else has it\"); }", &[]);
        check("#[expect(a, reason = \"nobody reads it\")]\nfn f() {}", &[]);
        check("mod tests { fn f() { g(\"nobody answers\"); } }", &[]);
    }

    #[test]
    fn a_ratchet_lets_pass_what_there_was() {
        let found = || vec![Fault::new("a.rs", 1, "wording", "x"); 2];
        assert_eq!((above(2, found()).len(), above(1, found()).len()), (0, 2));
    }
}
