//! Tables as spreadsheets and people save them: the rows are the same each time, or the error says why not.

use csv_import::{Form, Table, TableError};
use encoding_rs::{EUC_KR, Encoding, GBK, SHIFT_JIS, WINDOWS_1252};

const CSV: &str =
    "post,reply\n\"안녕, 세상\",네\nhello world,ok\n\"quoted \"\"text\"\"\",x\ncafé,y\n";

/// The posts of a table.
fn posts(file: &[u8], form: Form) -> Result<Vec<String>, TableError> {
    let mut table = Table::new(file, "a.csv", &["post"], form)?;
    let (post, mut posts) = (table.column("post")?, Vec::new());
    while let Some(row) = table.next_row()? {
        posts.push(row.field(post).to_owned());
    }
    Ok(posts)
}

#[track_caller]
fn check(what: &str, file: impl AsRef<[u8]>) {
    let posts = posts(file.as_ref(), Form::default()).unwrap_or_else(|it| panic!("{what}: {it}"));
    assert_eq!(posts, ["안녕, 세상", "hello world", "quoted \"text\"", "café"], "{what}");
}

#[track_caller]
fn check_error(file: impl AsRef<[u8]>, code: &str, line: u64) {
    let text = String::from_utf8_lossy(file.as_ref()).into_owned();
    let error = posts(file.as_ref(), Form::default()).expect_err(&text);
    assert_eq!((error.problem.code(), error.line), (code, line), "{text:?}: {error}");
}

fn utf_16(text: &str, bytes: fn(u16) -> [u8; 2]) -> Vec<u8> {
    text.encode_utf16().flat_map(bytes).collect()
}

#[test]
fn any_encoding_is_read() {
    let marked = format!("\u{feff}{CSV}");
    check("UTF-8", CSV);
    check("UTF-8 with a mark", &marked);
    check("UTF-16 with a mark", utf_16(&marked, u16::to_le_bytes));
    check("UTF-16, big end first", utf_16(&marked, u16::to_be_bytes));
    check("UTF-16 without a mark", utf_16(CSV, u16::to_le_bytes));
    check(
        "Unicode text",
        utf_16(&marked.replace(',', "\t").replace("안녕\t", "안녕,"), u16::to_le_bytes),
    );
}

#[test]
fn code_pages_are_distinguished() {
    for (saved, texts) in [
        (EUC_KR, ["안녕, 세상", "오늘은 맑음"]),
        (SHIFT_JIS, ["こんにちは、世界", "表示ソフト"]),
        (GBK, ["你好，世界", "今天天气很好"]),
        (WINDOWS_1252, ["Voilà un café", "“très” léger"]),
    ] {
        let text = format!("post,reply\r\n\"{}\",x\r\n{},y\r\n", texts[0], texts[1]);
        let found = posts(&saved.encode(&text).0, Form::default());
        assert_eq!(found.unwrap_or_else(|it| panic!("{it}")), texts, "{}", saved.name());
    }
}

#[test]
fn a_code_page_may_begin_late() {
    let rows = "hello,ok\n".repeat(50_000);
    let text = format!("post,reply\n{rows}오늘은 날씨가 맑음,네\n");
    let found = posts(&EUC_KR.encode(&text).0, Form::default()).expect("it is detected there");
    assert_eq!(
        (found.len(), found.last().map(String::as_str)),
        (50_001, Some("오늘은 날씨가 맑음"))
    );
}

#[test]
fn any_layout_is_read() {
    let with =
        |separator: &str| CSV.replace(',', separator).replace(&format!("안녕{separator}"), "안녕,");
    check("semicolons", with(";"));
    check("tabs", with("\t"));
    check("bars", with("|"));
    check("a line for spreadsheets", format!("sep=;\r\n{}", with(";")));
    check("CR LF", CSV.replace('\n', "\r\n"));
    check("CR", CSV.replace('\n', "\r"));
    check("no last line end", CSV.trim_end());
    check("capitals", CSV.replace("post,reply", "POST,Reply"));
    check("spaces around names", CSV.replace("post,reply", " post , reply "));
    check("blank rows", CSV.replace('\n', "\n\n   \n,\n") + ",\n\n");
    check("an empty column", CSV.replace('\n', ",\n"));
    check("a title", format!("Posts of May,\n,\n{CSV}"));
    check("notes", format!("# exported in May, by Kim\n\n{CSV}"));
}

#[test]
fn what_is_broken_is_named() {
    for (file, code, line) in [
        ("", "table_empty", 1),
        ("\n , \n", "table_empty", 1),
        ("text,reply\na,b\n", "table_column_missing", 1),
        ("Post,POST\na,b\n", "table_column_repeated", 1),
        ("post,post\na,b\n", "table_column_repeated", 1),
        ("a,b\npost,reply\nc,d\n", "table_header_late", 2),
        ("a\npost\n", "table_header_late", 2),
        ("post,reply\na,b\nc\n", "table_field_count", 3),
        ("post,reply\r\ra,b\rc,d,e\r", "table_field_count", 4),
        ("post,reply\na,\"b\nc,d\n", "table_quote_unclosed", 2),
        ("post,reply\n\"a\" b,c\n", "table_quote_misplaced", 2),
        ("post,reply\na,b\nc\0,d\n", "table_nul", 3),
        ("post\na b\0\n", "table_nul", 2),
    ] {
        check_error(file, code, line);
    }
    let stray = [CSV.as_bytes(), b"caf\xe9,z\n"].concat();
    check_error(stray, "table_encoding_broken", 6);
    check_error(b"post,reply\nok,x\n\xb3\xd7,x\n", "table_encoding_unclear", 3);
}

#[test]
fn one_column_may_have_any_text() {
    let read = |file: &str| posts(file.as_bytes(), Form::default());
    let found =
        read("post\nhello\nHello, world\nwell; fine\n\"a, b\"\n").expect("tabs are in no text");
    assert_eq!(found, ["hello", "Hello, world", "well; fine", "a, b"]);
    let found = read("post\r\nwell; fine\r\n").expect("the usual separator is in no text");
    assert_eq!(found, ["well; fine"]);
    // That may be a column without a name.
    check_error("post\nhello,ok\nbye,ok\n", "table_field_count", 2);
}

#[test]
fn a_space_may_belong_to_the_separator() {
    let found = posts(b"id, post\n1, hello\n2,  \"a, b\"\n3,  c \n", Form::default());
    assert_eq!(found.expect("it is read"), ["hello", "a, b", " c "]);
    let found = posts(b"id,post\n1, hello\n", Form::default());
    assert_eq!(found.expect("it is read"), [" hello"]);
}

#[test]
fn the_name_that_was_asked_for_prevails() {
    let found = posts(b"Post,post\na,b\n", Form::default()).expect("only one is called so");
    assert_eq!(found, ["b"]);
}

#[test]
fn an_open_quote_does_not_take_the_memory() {
    let file = format!("post,reply\n\"{}", "hello,ok\n".repeat(2 << 20));
    check_error(file, "table_row_size", 2);
}

#[test]
fn what_is_set_prevails() {
    let form = |encoding: &'static Encoding, separator| Form {
        encoding: Some(encoding),
        separator: Some(separator),
    };
    let error = posts(CSV.as_bytes(), form(EUC_KR, b';')).expect_err("there are no semicolons");
    assert_eq!(error.problem.code(), "table_column_missing");
    let file = EUC_KR.encode("post\n네, 좋아\n").0;
    let found = posts(&file, form(EUC_KR, b'\t')).expect("it is as it was said");
    assert_eq!(found, ["네, 좋아"]);
}
