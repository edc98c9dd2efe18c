//! The first line of a script or a library: `#!lua flags=no-writes`, `#!lua name=queue`.

/// The flags of scripts and functions.
pub(crate) const FLAGS: [&str; 5] =
    ["no-writes", "allow-oom", "allow-stale", "no-cluster", "allow-cross-slot-keys"];
/// The error for a name of a library, and of a function too.
pub(crate) const NAME_INVALID: &str = "ERR Library names can only contain letters, numbers, or underscores(_) and must be at least one character long";
/// Longest shebang. All flags together take 80 bytes.
const LINE_BYTES_MAX: usize = 4096;

/// The flags of a script if it has a shebang, and its body.
pub(crate) fn script(source: &[u8]) -> Result<(Option<Vec<String>>, &[u8]), String> {
    if !source.starts_with(b"#!") {
        return Ok((None, source));
    }
    let (line, body) = split(source).ok_or("ERR Invalid script shebang")?;
    let mut words = line.split_ascii_whitespace();
    if let Some(engine) = words.next().filter(|it| *it != "#!lua") {
        return Err(format!("ERR Unexpected engine in script shebang: {engine}"));
    }
    let mut flags = Vec::new();
    for word in words {
        let list = word.strip_prefix("flags=");
        let list = list.ok_or_else(|| format!("ERR Unknown lua shebang option: {word}"))?;
        for flag in list.split_terminator(',') {
            if !FLAGS.contains(&flag) {
                return Err(format!("ERR Unexpected flag in script shebang: {flag}"));
            }
            flags.push(flag.to_owned());
        }
    }
    Ok((Some(flags), body))
}

/// The name of a library, and its body.
pub(crate) fn library(source: &[u8]) -> Result<(String, &[u8]), String> {
    let source = source.strip_prefix(b"#!").ok_or("ERR Missing library metadata")?;
    let (line, body) = split(source).ok_or("ERR Invalid library metadata")?;
    let mut words = line.split_ascii_whitespace();
    let engine = words.next().unwrap_or_default();
    let mut name = None;
    for word in words {
        let option = word.split_once('=').filter(|(key, _)| key.eq_ignore_ascii_case("name"));
        let (_, value) =
            option.ok_or_else(|| format!("ERR Invalid metadata value given: {word}"))?;
        if name.replace(value.trim_matches(['"', '\''])).is_some() {
            return Err("ERR Invalid metadata value, name argument was given multiple times".into());
        }
    }
    let name = name.ok_or("ERR Library name was not given")?;
    if !is_name(name.as_bytes()) {
        return Err(NAME_INVALID.into());
    }
    if !engine.eq_ignore_ascii_case("lua") {
        return Err(format!("ERR Engine '{engine}' not found"));
    }
    Ok((name.to_owned(), body))
}

/// Whether a library or a function may be called so.
pub(crate) fn is_name(name: &[u8]) -> bool {
    !name.is_empty() && name.iter().all(|it| it.is_ascii_alphanumeric() || *it == b'_')
}

/// The body keeps the line break, so that lines keep their numbers.
fn split(source: &[u8]) -> Option<(String, &[u8])> {
    let end = source.iter().take(LINE_BYTES_MAX).position(|it| *it == b'\n')?;
    Some((String::from_utf8_lossy(&source[..end]).into_owned(), &source[end..]))
}
