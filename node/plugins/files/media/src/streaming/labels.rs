//! Names and languages of tracks. They are texts of users: playlists and XML have no place for some of their characters.

use files::videos::api::SourceTrack;

/// Language code of tracks whose language is not set. Source: ISO 639-2.
const UNDETERMINED: &str = "und";

/// A track as players list it.
#[derive(Debug, Eq, PartialEq)]
pub(crate) struct TrackLabel {
    /// Its name, which no other track of the list has.
    pub(crate) name: String,
    /// Its language, in letters, digits and hyphens.
    pub(crate) language: Option<String>,
}

/// Labels of tracks. Those without title and language are numbered: `Sound 1`.
pub(crate) fn labels<'a>(
    kind: &str,
    tracks: impl IntoIterator<Item = &'a SourceTrack>,
) -> Vec<TrackLabel> {
    let mut labels: Vec<TrackLabel> = Vec::new();
    for (at, track) in tracks.into_iter().enumerate() {
        let language = track.language.as_deref().filter(|it| is_language(it)).map(str::to_owned);
        let title = track.title.as_deref().map(readable).filter(|it| !it.is_empty());
        let numbered = format!("{kind} {}", at + 1);
        let mut name = title.or_else(|| language.clone()).unwrap_or_else(|| numbered.clone());
        if labels.iter().any(|it| it.name == name) {
            name = format!("{name} ({numbered})");
        }
        labels.push(TrackLabel { name, language });
    }
    labels
}

fn is_language(text: &str) -> bool {
    let is_part = |it: &str| !it.is_empty() && it.bytes().all(|it| it.is_ascii_alphanumeric());
    text != UNDETERMINED && text.split('-').all(is_part)
}

/// A text on one line, without what quoted strings of playlists (RFC 8216, 4.2) and XML (1.0, 2.2) cannot have.
fn readable(text: &str) -> String {
    let is_allowed = |it: &char| !it.is_control() && !matches!(it, '\u{fffe}' | '\u{ffff}');
    let replaced = |it: char| if it == '"' { '\'' } else { it };
    let spaced = text.chars().map(|it| if it.is_whitespace() { ' ' } else { replaced(it) });
    let allowed: String = spaced.filter(is_allowed).collect();
    allowed.split(' ').filter(|it| !it.is_empty()).collect::<Vec<_>>().join(" ")
}

#[cfg(test)]
mod tests {
    use super::super::samples::source;
    use super::*;

    #[test]
    fn texts_of_users_become_names() {
        let cases = [
            (None, None, "Sound 1", None),
            (Some("eng"), None, "eng", Some("eng")),
            (Some("zh-Hant"), Some(" 國語 "), "國語", Some("zh-Hant")),
            (Some("und"), Some("\n"), "Sound 1", None),
            (Some("e\",URI=\"x"), None, "Sound 1", None),
            (Some("-"), None, "Sound 1", None),
            (
                None,
                Some("A \"B\"\r\n#EXT-X-ENDLIST\u{2028}\0\u{ffff}C"),
                "A 'B' #EXT-X-ENDLIST C",
                None,
            ),
        ];
        for (language, title, name, expected) in cases {
            let found = labels("Sound", [&source(language, title)]);
            let expected =
                TrackLabel { name: name.to_owned(), language: expected.map(str::to_owned) };
            assert_eq!(found, [expected], "{language:?} {title:?}");
        }
    }

    #[test]
    fn no_two_tracks_have_one_name() {
        let same = source(Some("eng"), None);
        let names: Vec<_> =
            labels("Sound", [&same, &same, &same]).into_iter().map(|it| it.name).collect();
        assert_eq!(names, ["eng", "eng (Sound 2)", "eng (Sound 3)"]);
    }
}
