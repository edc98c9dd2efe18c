//! Splits Rust into tokens and comments. The checks read comments and the bodies of macros, which `syn` does not parse.

use rustc_lexer::TokenKind as Lexed;

#[derive(Clone, Copy, Debug, Eq, PartialEq)]
pub enum TokenKind {
    /// An identifier or keyword.
    Word,
    /// A string, character or number.
    Literal,
    /// A lifetime or label.
    Lifetime,
    /// `::`, `->`, `=>`, or any other single character.
    Mark,
}

/// A piece of code.
#[derive(Clone, Debug, Eq, PartialEq)]
pub struct SourceToken {
    pub kind: TokenKind,
    /// Its source text.
    pub text: String,
    /// Line on which it begins, from 1.
    pub line: usize,
}

impl SourceToken {
    /// Whether this is the keyword, name or mark `text`. A literal never is.
    pub fn is(&self, text: &str) -> bool {
        self.kind != TokenKind::Literal && self.text == text
    }

    /// Whether this is an identifier or keyword.
    pub fn is_word(&self) -> bool {
        self.kind == TokenKind::Word
    }
}

/// A comment, with its slashes.
#[derive(Clone, Debug, Eq, PartialEq)]
pub struct SourceComment {
    /// Its source text; a block comment may have several lines.
    pub text: String,
    /// Line on which it begins, from 1.
    pub line: usize,
    /// Whether no code precedes it on its line.
    pub is_alone: bool,
}

impl SourceComment {
    /// Whether this is documentation.
    pub fn is_doc(&self) -> bool {
        let is_rule = self.text.starts_with("////");
        !is_rule && ["///", "//!", "/**", "/*!"].iter().any(|it| self.text.starts_with(it))
    }
}

/// Splits `text`. Text that is no Rust gives tokens too, but not meaningful ones.
#[expect(clippy::wildcard_enum_match_arm, reason = "each mark has a variant")]
pub fn lex(mut text: &str) -> (Vec<SourceToken>, Vec<SourceComment>) {
    let (mut tokens, mut comments, mut line) = (Vec::<SourceToken>::new(), Vec::new(), 1);
    while !text.is_empty() {
        let first = rustc_lexer::first_token(text);
        let is_pair = matches!(text.as_bytes(), [b':', b':', ..] | [b'-' | b'=', b'>', ..]);
        let (piece, rest) = text.split_at(if is_pair { 2 } else { first.len });
        let token = |kind| SourceToken { kind, text: piece.to_owned(), line };
        match first.kind {
            Lexed::Whitespace => {}
            Lexed::LineComment | Lexed::BlockComment { .. } => {
                let is_alone = tokens.last().is_none_or(|it| it.line != line);
                comments.push(SourceComment { text: piece.to_owned(), line, is_alone });
            }
            Lexed::Ident | Lexed::RawIdent => tokens.push(token(TokenKind::Word)),
            Lexed::Literal { .. } => tokens.push(token(TokenKind::Literal)),
            Lexed::Lifetime { .. } => tokens.push(token(TokenKind::Lifetime)),
            _ => tokens.push(token(TokenKind::Mark)),
        }
        (text, line) = (rest, line + piece.matches('\n').count());
    }
    (tokens, comments)
}

/// Index of the bracket that closes the one at `open`; the last index when nothing does.
pub fn closing(tokens: &[SourceToken], open: usize) -> usize {
    let mut depth = 0_usize;
    for (index, token) in tokens.iter().enumerate().skip(open) {
        if ["(", "[", "{"].iter().any(|it| token.is(it)) {
            depth += 1;
        } else if [")", "]", "}"].iter().any(|it| token.is(it)) {
            depth = depth.saturating_sub(1);
        }
        if depth == 0 {
            return index;
        }
    }
    tokens.len().saturating_sub(1)
}

/// Index after the attributes and the visibility that begin at `at`.
pub fn after_prefix(tokens: &[SourceToken], mut at: usize) -> usize {
    let is = |at: usize, text: &str| tokens.get(at).is_some_and(|it| it.is(text));
    while is(at, "#") {
        at = closing(tokens, if is(at + 1, "!") { at + 2 } else { at + 1 }) + 1;
    }
    if is(at, "pub") {
        at = if is(at + 1, "(") { closing(tokens, at + 1) + 1 } else { at + 1 };
    }
    at
}

#[cfg(test)]
mod tests {
    use super::*;

    #[track_caller]
    fn check(text: &str, expected: &[&str]) {
        let (tokens, _) = lex(text);
        let found: Vec<&str> = tokens.iter().map(|it| it.text.as_str()).collect();
        assert_eq!(found, expected);
    }

    #[test]
    fn code_becomes_tokens() {
        check("let a = b::c;", &["let", "a", "=", "b", "::", "c", ";"]);
        check(
            "fn f<'a>(x: &'a u8)",
            &["fn", "f", "<", "'a", ">", "(", "x", ":", "&", "'a", "u8", ")"],
        );
        check("0..1.5e3", &["0", ".", ".", "1.5e3"]);
        check(r"'\'' 'x' b'\\'", &[r"'\''", "'x'", r"b'\\'"]);
        check("r#\"a\"b\"# r#fn", &["r#\"a\"b\"#", "r#fn"]);
        check(r#""\"" b"z" c"#, &[r#""\"""#, "b\"z\"", "c"]);
    }

    #[test]
    fn comments_are_apart_and_lines_counted() {
        let (tokens, comments) = lex("a // one\n/* two\n/* three */ */ b\n/// four\n\"\n\" c");
        let lines: Vec<usize> = tokens.iter().map(|it| it.line).collect();
        assert_eq!(lines, [1, 3, 5, 6]);
        let found: Vec<_> = comments.iter().map(|it| (it.line, it.is_alone, it.is_doc())).collect();
        assert_eq!(found, [(1, false, false), (2, true, false), (4, true, true)]);
    }

    #[test]
    fn brackets_close() {
        let (tokens, _) = lex("f(a[0], { \")\" }) + g()");
        assert_eq!(tokens[closing(&tokens, 1)].line, 1);
        assert!(tokens[closing(&tokens, 1) + 1].is("+"));
        let (tokens, _) = lex("#![a] #[b(c)] pub(crate) mod d;");
        assert!(tokens[after_prefix(&tokens, 0)].is("mod"));
    }
}
