//! Form of a table, as far as the caller knows it.

use clap::Args;
use encoding_rs::{Encoding, UTF_16LE};

/// How a table is written. What is not set is detected.
#[derive(Args, Clone, Copy, Debug, Default)]
pub struct Form {
    /// Encoding of the table, such as euc-kr, gbk or windows-1252. Detected unless set; a byte-order
    /// mark prevails.
    #[arg(long, value_parser = encoding)]
    pub encoding: Option<&'static Encoding>,
    /// Separator of the columns: a character such as ";", or "tab". Detected unless set.
    #[arg(long, value_name = "CHARACTER", value_parser = separator)]
    pub separator: Option<u8>,
}

/// The encoding of a name: those of the Encoding Standard, and those of Windows code pages.
fn encoding(name: &str) -> Result<&'static Encoding, String> {
    let name = name.trim().to_ascii_lowercase();
    let page = name.strip_prefix("cp").or_else(|| name.strip_prefix("ms")).unwrap_or(&name);
    let label = match page {
        "932" => "shift_jis",
        "936" => "gbk",
        "949" => "euc-kr",
        "950" => "big5",
        "65001" => "utf-8",
        _ => &name,
    };
    if label == "utf-16" {
        return Ok(UTF_16LE);
    }
    let unknown = || format!("no encoding is called {name:?}; try utf-8, euc-kr or windows-1252");
    Encoding::for_label_no_replacement(label.as_bytes()).ok_or_else(unknown)
}

fn separator(text: &str) -> Result<u8, String> {
    match text.as_bytes() {
        _ if text == "tab" || text == "\\t" => Ok(b'\t'),
        [byte] if byte.is_ascii() && !b"\" \r\n\0".contains(byte) => Ok(*byte),
        _ => Err("expected one character that is no quote or space, such as \";\", or \"tab\""
            .to_owned()),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn encodings_have_the_names_that_people_use() {
        let cases = [
            ("CP949", "EUC-KR"),
            ("ms949", "EUC-KR"),
            ("euc-kr", "EUC-KR"),
            ("cp932", "Shift_JIS"),
            ("cp1252", "windows-1252"),
            ("utf8", "UTF-8"),
            ("utf-16", "UTF-16LE"),
        ];
        for (name, expected) in cases {
            assert_eq!(encoding(name).map(Encoding::name), Ok(expected), "{name}");
        }
        assert!(encoding("morse").is_err());
    }

    #[test]
    fn separators_are_one_character() {
        let cases =
            [(";", Some(b';')), ("tab", Some(b'\t')), ("\t", Some(b'\t')), ("|", Some(b'|'))];
        for (text, expected) in cases {
            assert_eq!(separator(text).ok(), expected, "{text}");
        }
        for text in ["", "\"", " ", "\n", ";;", "、"] {
            assert!(separator(text).is_err(), "{text}");
        }
    }
}
