//! The parser of multipart forms. It refuses what servers could read in different ways.

use std::sync::LazyLock;

use regex::Regex;
use zentinel_modsec::variables::RequestData;

use crate::waf::limits::{ARGUMENT_BYTES_MAX, UnparsableRequest, require};

/// The terminator of a part's headers.
pub(crate) const HEAD_END: &str = "\r\n\r\n";

/// Longest boundary, in bytes. RFC 2046, 5.1.1 allows 70, and some clients send more.
const BOUNDARY_BYTES_MAX: usize = 256;

/// A part's `Content-Disposition` that all parsers read alike. Groups 1 and 4 are the name, 2 and 3 the file name.
static DISPOSITION: LazyLock<Regex> = LazyLock::new(|| {
    let name = r#"name=("[^";\\]*"|[^"'; ]+)"#;
    let file = r#"filename=(""|"[^"]*[^"\\]"|[^"'; ][^"; ]*)(?:; *filename\*=[^"; ]+)?"#;
    let parameters = format!("{name}(?:; *{file})?|{file}; *{name}");
    let pattern = format!("(?i)^content-disposition: *form-data; *(?:{parameters})$");
    Regex::new(&pattern).expect("the pattern is valid")
});

/// Adds the fields, the names of the files and the headers of the parts to the variables.
pub(crate) fn parse(
    data: &mut RequestData,
    content_type: &str,
    text: &str,
    free_text: &[String],
) -> Result<(), UnparsableRequest> {
    data.body_processor = "MULTIPART".into();
    let delimiter = delimiter(content_type).ok_or(UnparsableRequest)?;
    let sections: Vec<_> = text.split(&delimiter).collect();
    let [_preamble, parts @ .., end] = &sections[..] else { return Err(UnparsableRequest) };
    let mut name_bytes = 0;
    for part in parts {
        require(part.starts_with("\r\n") && part.ends_with("\r\n"))?;
        let (head, content) = part.split_once(HEAD_END).ok_or(UnparsableRequest)?;
        let (name, file) = disposition(head).ok_or(UnparsableRequest)?;
        for line in head.lines().skip(1) {
            name_bytes += name.len();
            require(name_bytes <= ARGUMENT_BYTES_MAX)?;
            data.multipart_part_headers.add(name.into(), line.into());
        }
        if let Some(file) = file {
            data.files.add(name.into(), file.into());
        } else {
            let is_free = free_text.iter().any(|it| it == name);
            let value = content.strip_suffix("\r\n").filter(|_| !is_free);
            data.args_post.add(name.into(), value.unwrap_or_default().into());
        }
    }
    require(end.trim_end() == "--")
}

/// Returns what separates the parts, if the `Content-Type` has exactly one boundary.
pub(crate) fn delimiter(content_type: &str) -> Option<String> {
    let parameters = content_type.split(';').filter_map(|it| it.trim().split_once('='));
    let boundaries: Vec<_> =
        parameters.filter(|it| it.0.to_ascii_lowercase().starts_with("boundary")).collect();
    let [(name, boundary)] = boundaries[..] else { return None };
    let boundary = boundary.trim().trim_matches('"');
    let is_valid = boundary.is_ascii() && (1..=BOUNDARY_BYTES_MAX).contains(&boundary.len());
    (is_valid && name.trim().eq_ignore_ascii_case("boundary")).then(|| format!("--{boundary}"))
}

/// Returns the name of a part, and that of its file. The head begins with the line break behind the delimiter.
pub(crate) fn disposition(head: &str) -> Option<(&str, Option<&str>)> {
    let mut lines =
        head.lines().filter(|it| it.to_ascii_lowercase().contains("content-disposition"));
    let groups = DISPOSITION.captures(lines.next()?)?;
    // Some servers end the head at an empty line without a carriage return.
    if lines.next().is_some() || head.lines().skip(1).any(str::is_empty) {
        return None;
    }
    let either = |indexes: [usize; 2]| {
        indexes.into_iter().find_map(|it| groups.get(it)).map(|it| it.as_str().trim_matches('"'))
    };
    // Many servers take a part with an empty file name for a field.
    Some((either([1, 4])?, either([2, 3]).filter(|it| !it.is_empty())))
}
