//! Conditions of a request: `If` (RFC 4918, 10.4), and those of RFC 9110, 13.1.

use std::time::UNIX_EPOCH;

use drive::drive::api::{DriveEntry, DriveError, Expected, Inspect};
use entity::{Id, Problem, Refusal, Time};

use super::locks::read_token;
use super::request::{DavRequest, malformed};

/// Most lists of a header `If`. Each may name another path, which takes a query.
const LISTS_MAX: usize = 32;

/// Terms that all have to hold for one resource.
#[derive(Debug, Eq, PartialEq)]
struct IfList<'a> {
    /// Its address; none for that of the request.
    resource: Option<&'a str>,
    /// Each with whether it has to be true.
    terms: Vec<(bool, IfTerm<'a>)>,
}

#[derive(Debug, Eq, PartialEq)]
enum IfTerm<'a> {
    /// A lock token; none if it is not one of ours.
    Token(Option<Id>),
    Tag(&'a str),
}

impl DavRequest {
    /// Refuses unless the conditions hold, and notes what they have seen. A read leaves `If-None-Match` to its response.
    pub(super) async fn check_conditions(&mut self, is_read: bool) -> Result<(), Problem> {
        let entry = self.found.entry.as_ref();
        let has_any = |tags: &str| {
            entry.is_some() && tags.split(',').any(|it| it.trim() == "*" || has_tag(entry, it))
        };
        let is_older = |date: &str| {
            let since = httpdate::parse_http_date(date).ok()?.duration_since(UNIX_EPOCH).ok()?;
            Some(entry?.file?.modified_at.since(Time(0)).as_secs() <= since.as_secs())
        };
        let matched = self
            .header("if-match")?
            .map(has_any)
            .or(self.header("if-unmodified-since")?.and_then(is_older));
        let unmatched = self
            .header("if-none-match")?
            .filter(|_| !is_read)
            .map(|it| !has_any(&it.replace("W/", "")));
        let mut expected =
            Vec::from_iter(matched.or(unmatched).map(|_| Expected::of(&self.path, entry)));

        let lists =
            self.header("if")?.map(|it| read(it).ok_or_else(|| malformed("If"))).transpose()?;
        let (mut holds, mut tokens) = (lists.is_none(), Vec::new());
        for IfList { resource, terms } in lists.into_iter().flatten() {
            let path = resource.map_or(Ok(Some(self.path.clone())), |it| self.path_of(it))?;
            let Some(path) = path else { continue };
            let entry = if path == self.path {
                entry.cloned()
            } else {
                self.session
                    .ask(&Inspect { share: self.session.share, path: path.clone() })
                    .await?
                    .entry
            };
            // A new name in a locked folder needs the token of the folder.
            let folder =
                path.split().filter(|_| entry.is_none()).map_or_else(|| path.clone(), |it| it.0);
            // webdavclient3 sends its token with every request, also when it looks at other paths before a write.
            let is_probe = is_read && resource.is_none();
            let mut is_true = true;
            for (wanted, term) in terms {
                is_true &= wanted
                    == match term {
                        IfTerm::Token(token) => {
                            tokens.extend(token);
                            let mut locks = self.found.locks.iter();
                            locks.any(|it| {
                                Some(it.token) == token
                                    && (is_probe || it.covers(&path) || it.covers(&folder))
                            })
                        }
                        IfTerm::Tag(tag) => {
                            expected.push(Expected::of(&path, entry.as_ref()));
                            has_tag(entry.as_ref(), tag)
                        }
                    };
            }
            holds |= is_true;
        }
        if !holds || matched == Some(false) || unmatched == Some(false) {
            return Err(DriveError::Changed.problem());
        }
        expected.dedup();
        (self.expected, self.tokens) = (expected, tokens);
        Ok(())
    }
}

fn has_tag(entry: Option<&DriveEntry>, tag: &str) -> bool {
    entry
        .and_then(|it| it.file)
        .is_some_and(|it| tag.trim().trim_matches('"') == it.revision.to_string())
}

/// Parses a header `If`. One of its lists has to hold.
fn read(mut text: &str) -> Option<Vec<IfList<'_>>> {
    let (mut lists, mut resource) = (Vec::new(), None);
    while !text.trim_start().is_empty() && lists.len() < LISTS_MAX {
        resource = enclosed(&mut text, '<', '>').or(resource);
        text = text.trim_start().strip_prefix('(')?;
        let mut terms = Vec::new();
        while terms.is_empty() || !text.trim_start().starts_with(')') {
            text = text.trim_start();
            let negated = text.split_at_checked(3).filter(|it| it.0.eq_ignore_ascii_case("not"));
            text = negated.map_or(text, |it| it.1);
            let token = enclosed(&mut text, '<', '>').map(|it| IfTerm::Token(read_token(it)));
            terms.push((
                negated.is_none(),
                token.or_else(|| enclosed(&mut text, '[', ']').map(IfTerm::Tag))?,
            ));
        }
        text = &text.trim_start()[1..];
        lists.push(IfList { resource, terms });
    }
    (!lists.is_empty() && text.trim_start().is_empty()).then_some(lists)
}

/// Takes what stands between two brackets at the beginning of a text.
fn enclosed<'a>(text: &mut &'a str, open: char, close: char) -> Option<&'a str> {
    let (inner, rest) = text.trim_start().strip_prefix(open)?.split_once(close)?;
    *text = rest;
    Some(inner)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn lists_are_read() {
        let text = "<http://a/dav/b> (<urn:uuid:00000000-0000-0000-0000-000000000007> [\"x\"]) (Not <DAV:no-lock>)";
        let first = vec![(true, IfTerm::Token(Some(Id(7)))), (true, IfTerm::Tag("\"x\""))];
        let lists = [first, vec![(false, IfTerm::Token(None))]];
        assert_eq!(
            read(text),
            Some(lists.map(|terms| IfList { resource: Some("http://a/dav/b"), terms }).into())
        );
        for wrong in
            ["", "()", "(<a>", "<a>", "(<a>) b", "(Not)", "(é한)", &"(<a>)".repeat(LISTS_MAX + 1)]
        {
            assert_eq!(read(wrong), None, "{wrong}");
        }
    }
}
