//! A service states the limit of everything that can grow.

use std::collections::BTreeSet;
use std::ops::Range;

use crate::fault::Fault;
use crate::file::SourceFile;
use crate::lex::{SourceToken, after_prefix, closing};

/// Phrases that mark a doc comment as stating a limit.
const STATEMENTS: [&str; 4] = ["_MAX`]", "at most", "At most", "bytes"];

/// Finds fields that hold a `String` or `Vec` and do not say how long it may get: those of a service's `types.rs`, of its
/// requests, replies and events, and of the types within them. A field without a name is documented by the struct or variant it is in.
pub fn unstated_limits(files: &[SourceFile]) -> Vec<Fault> {
    let in_services = || files.iter().filter_map(|file| Some((file.service()?.1, file)));
    let (mut faults, mut exchanged) = (Vec::new(), BTreeSet::new());
    for (folder, file) in in_services() {
        let published = file.tokens.windows(5).filter(|it| it[0].is("publishes"));
        exchanged.extend(published.flatten().map(|it| (folder, &*it.text)));
        for handler in handlers(file) {
            faults.extend(handler.faults());
            exchanged.extend(handler.signature().map(|it| (folder, &*it.text)));
        }
    }
    let types: Vec<_> =
        in_services().flat_map(|(folder, file)| types(file).map(move |it| (folder, it))).collect();
    let is_root = |(folder, it): &(&str, BoundedItem<'_>)| {
        it.file.name() == "types.rs" || exchanged.contains(&(*folder, it.name()))
    };
    let (mut checked, mut others): (Vec<_>, Vec<_>) = types.into_iter().partition(is_root);
    while let Some((folder, item)) = checked.pop() {
        let is_nested =
            |(of, it): &mut (&str, BoundedItem<'_>)| *of == folder && item.has_field_of(it.name());
        checked.extend(others.extract_if(.., is_nested));
        faults.extend(item.faults());
    }
    faults.sort_by(|one, other| (&one.path, one.line).cmp(&(&other.path, other.line)));
    faults
}

/// The structs and enums of a file, but for the `struct Old for New` of `old_layouts!`, which takes no documentation.
fn types(file: &SourceFile) -> impl Iterator<Item = BoundedItem<'_>> {
    let is_type = |it: &[SourceToken]| (it[0].is("struct") || it[0].is("enum")) && it[1].is_word();
    let found = file.tokens.windows(3).enumerate().filter(move |(_, it)| is_type(it));
    found.filter(|(_, it)| !it[2].is("for")).map(|(at, _)| BoundedItem { file, at })
}

/// The methods with `#[command]` or `#[query]`.
fn handlers(file: &SourceFile) -> impl Iterator<Item = BoundedItem<'_>> {
    let is_marker =
        |it: &[SourceToken]| it[0].is("#") && (it[2].is("command") || it[2].is("query"));
    let markers = file.tokens.windows(3).enumerate().filter(move |(_, it)| is_marker(it));
    markers.map(|(at, _)| BoundedItem { file, at: after_prefix(&file.tokens, at) })
}

/// A struct, an enum or a handler; its keyword is at index `at`.
#[derive(Clone, Copy)]
struct BoundedItem<'a> {
    file: &'a SourceFile,
    at: usize,
}

impl<'a> BoundedItem<'a> {
    fn faults(self) -> Vec<Fault> {
        let Some(open) = self.open() else { return Vec::new() };
        let fields = parts(self.tokens(), open);
        if self.tokens()[self.at].is("enum") {
            fields.into_iter().flat_map(|it| self.variant(&it)).collect()
        } else if self.tokens()[open].is("{") || self.tokens()[self.at].is("fn") {
            fields.into_iter().filter_map(|it| self.named(&it)).collect()
        } else {
            let own = self.docs(self.first_line(), self.at);
            fields.into_iter().filter_map(|it| self.unnamed(&it, &own)).collect()
        }
    }

    fn tokens(self) -> &'a [SourceToken] {
        &self.file.tokens
    }

    fn name(self) -> &'a str {
        &self.tokens()[self.at + 1].text
    }

    fn has_field_of(self, name: &str) -> bool {
        let body = self.open().map(|open| &self.tokens()[open..closing(self.tokens(), open)]);
        body.unwrap_or_default().iter().any(|it| it.is(name))
    }

    /// The tokens of a handler up to its body.
    fn signature(self) -> impl Iterator<Item = &'a SourceToken> {
        self.tokens()[self.at..].iter().take_while(|it| !it.is("{"))
    }

    /// Index of the bracket that opens the fields; none when there are no fields.
    fn open(self) -> Option<usize> {
        let mut rest = self.tokens().iter().enumerate().skip(self.at);
        let found = rest.find(|(_, it)| it.is("{") || it.is("(") || it.is(";"))?;
        (!found.1.is(";")).then_some(found.0)
    }

    /// Line on which the item above ends.
    fn first_line(self) -> usize {
        let above = self.tokens()[..self.at].iter().rfind(|it| it.is(";") || it.is("}"));
        above.map_or(1, |it| it.line)
    }

    fn variant(self, part: &Range<usize>) -> Vec<Fault> {
        let name = after_prefix(self.tokens(), part.start);
        let open = name + 1;
        if open >= part.end {
            Vec::new()
        } else if self.tokens()[open].is("{") {
            parts(self.tokens(), open).into_iter().filter_map(|it| self.named(&it)).collect()
        } else {
            let own = self.docs(self.tokens()[part.start - 1].line, name);
            parts(self.tokens(), open)
                .into_iter()
                .filter_map(|it| self.unnamed(&it, &own))
                .collect()
        }
    }

    fn named(self, part: &Range<usize>) -> Option<Fault> {
        let name = after_prefix(self.tokens(), part.start);
        let docs = self.docs(self.tokens()[part.start - 1].line, name);
        self.check(name, name + 1..part.end, &docs)
    }

    fn unnamed(self, part: &Range<usize>, owner: &str) -> Option<Fault> {
        let start = after_prefix(self.tokens(), part.start);
        let docs = self.docs(self.tokens()[part.start - 1].line, start) + owner;
        self.check(start, start..part.end, &docs)
    }

    /// The documentation from a line on, up to the token `to`.
    fn docs(self, from_line: usize, to: usize) -> String {
        let lines = from_line..=self.tokens()[to].line;
        let docs = self.file.comments.iter().filter(|it| it.is_doc() && lines.contains(&it.line));
        // The module's own documentation describes no field.
        let docs = docs.filter(|it| !it.text.starts_with("//!"));
        docs.map(|it| it.text.as_str()).collect()
    }

    fn check(self, name: usize, of_type: Range<usize>, docs: &str) -> Option<Fault> {
        let of_type = self.tokens().get(of_type).unwrap_or_default();
        let grows = of_type.iter().any(|it| it.is("String") || it.is("Vec"));
        let is_stated = STATEMENTS.iter().any(|it| docs.contains(it));
        let SourceToken { text, line, .. } = &self.tokens()[name];
        (grows && !is_stated).then(|| {
            let message = format!("`{text}` can grow; its documentation must state a limit");
            Fault::new(&self.file.path, *line, "limits", message)
        })
    }
}

/// The comma-separated parts between the bracket at `open` and its partner.
fn parts(tokens: &[SourceToken], open: usize) -> Vec<Range<usize>> {
    let close = closing(tokens, open);
    let mut parts = Vec::new();
    let (mut start, mut at, mut angles) = (open + 1, open + 1, 0_usize);
    while at < close {
        let token = &tokens[at];
        if ["(", "[", "{"].iter().any(|it| token.is(it)) {
            at = closing(tokens, at);
        } else if token.is("<") {
            angles += 1;
        } else if token.is(">") {
            angles = angles.saturating_sub(1);
        } else if token.is(",") && angles == 0 {
            parts.push(start..at);
            start = at + 1;
        }
        at += 1;
    }
    parts.push(start..close);
    parts.retain(|it| !it.is_empty());
    parts
}

#[cfg(test)]
mod tests {
    use super::*;

    #[track_caller]
    fn check(text: &str, expected: &[usize]) {
        let faults = unstated_limits(&[SourceFile::new("actors/chat/src/chat/types.rs", text)]);
        let lines: Vec<usize> = faults.iter().map(|it| it.line).collect();
        assert_eq!(lines, expected, "{text}");
    }

    #[test]
    fn unstated_limits_are_found() {
        check("struct A {\n    /// The body.\n    pub body: String,\n}", &[3]);
        check(
            "struct A<T> {\n    /// At most 3.\n    a: Vec<T>,\n    b: Option<Vec<(u8, T)>>,\n}",
            &[4],
        );
        check(
            "/// A.\nenum E {\n    /// B.\n    B {\n        /// C.\n        c: String,\n    },\n}",
            &[6],
        );
        check("enum E {\n    A(u8),\n    /// B.\n    B(Vec<u8>),\n}", &[4]);
        check(
            "#[command(1)]\nfn a(\n    /// At most 3.\n    b: String,\n    c: String,\n) {}",
            &[5],
        );
        check("//! At most 3.\npub struct B(String);", &[2]);
        check("/// At most 3.\nstruct A;\n/// B.\npub struct B(pub String);", &[4]);
    }

    #[test]
    fn stated_limits_pass() {
        check(
            "struct A {\n    /// 1 to [`BODY_BYTES_MAX`].\n    #[a(b)]\n    pub body: String,\n}",
            &[],
        );
        check(
            "enum E {\n    /// At most 3.\n    A(Vec<u8>),\n    B { c: u8 },\n    D = 1,\n}",
            &[],
        );
        check("/// At most 64 bytes.\n#[data]\npub struct A(pub String);", &[]);
        check(
            "fn f(a: String) -> Vec<u8> {}\nstruct A { a: BTreeMap<u8, u8>, f: fn(u8) -> u8 }",
            &[],
        );
        check("old_layouts! { struct AV1 for A { a: String; b = 0 } }", &[]);
        let other = SourceFile::new("actors/chat/src/chat/room.rs", "struct A { a: String }");
        assert_eq!(unstated_limits(&[other]), []);
    }

    #[test]
    fn requests_replies_and_events_are_checked_in_any_file() {
        let types = "struct A { a: String }\nstruct B { b: Vec<u8>, d: D }\nstruct C { c: String }\n\
            struct D { d: String }\nstruct E { e: String }";
        let handler = "#[query(1)] fn a(&self, a: A) -> B { C } fn b() { s.publishes::<E>() }";
        let files = [
            SourceFile::new("actors/chat/src/chat/room.rs", types),
            SourceFile::new("actors/chat/src/chat/pins.rs", handler),
        ];
        let lines: Vec<usize> = unstated_limits(&files).iter().map(|it| it.line).collect();
        assert_eq!(lines, [1, 2, 4, 5]);
    }
}
