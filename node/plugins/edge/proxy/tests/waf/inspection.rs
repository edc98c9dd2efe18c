//! Exceptions, broken bodies and limits.

use proxy::waf::{BODY_BYTES_MAX, BodyExcerpt, RuleSetFinding, WafExemptions, inspects_body};

use crate::sample::{FORM, JSON, MULTIPART, Sample, TextLocation, XML, part, rules};

const ATTACK: &str = "<script>alert(1)</script> ../../etc/passwd java.lang.Runtime";

#[test]
fn exceptions_exempt_only_what_they_name() {
    let Some((rules, _)) = rules() else { return };
    let free_text = &["body".to_owned(), "post.body".to_owned()];
    let exceptions = WafExemptions { free_text, rules_off: &[] };
    for place in
        [TextLocation::Form, TextLocation::Json, TextLocation::Multipart, TextLocation::Query]
    {
        let sample = Sample::with(ATTACK, place);
        assert!(sample.inspect(&rules, &WafExemptions::default()).is_attack, "{place:?}");
        assert_eq!(sample.inspect(&rules, &exceptions), RuleSetFinding::default(), "{place:?}");
    }
    for (content_type, body, is_attack) in [
        (JSON, r#"{"post": {"body": "@"}}"#, false),
        (JSON, r#" [{"post": [{"body": ["@", "@"]}]}]"#, false),
        (JSON, r#"{"body": "@", "b\u006fdy": "@"}"#, false),
        (JSON, r#"{"body": "a", "title": "@", "title": "a"}"#, true),
        (JSON, r#"{"post": {"title": "@"}, "post": {"body": "a"}}"#, true),
        (JSON, r#"{"body": {"title": "@"}}"#, true),
        (JSON, r#"{"body": {"@": {}}}"#, true),
        (JSON, r#"{"other": {"body": "@"}}"#, true),
        (JSON, r#"{"post": {"0": {"body": "@"}}}"#, true),
        (JSON, r#"{"post.body": "@"}"#, true),
        (FORM, "body=@&b%6Fdy=@", false),
        (FORM, "body=a&title=@&title=a", true),
        (FORM, "Body=@", true),
        ("text/plain", r#"{"body": "@"}"#, false),
        ("text/plain", "body=@", true),
        ("text/plain", r#"{"title": "1 OR 1=1"}"#, true),
    ] {
        let finding =
            Sample::post(content_type, &body.replace('@', ATTACK)).inspect(&rules, &exceptions);
        assert_eq!(finding.is_attack, is_attack, "{body}: {finding:?}");
    }
    assert!(Sample::with(ATTACK, TextLocation::Cookie).inspect(&rules, &exceptions).is_attack);

    let untyped = Sample::post("", "1 OR 1=1").inspect(&rules, &exceptions);
    assert!(untyped.rules.contains(&942_100), "{untyped:?}");

    let sample = Sample::with(ATTACK, TextLocation::Json);
    let all = sample.inspect(&rules, &WafExemptions::default()).rules;
    let without = |rules_off| sample.inspect(&rules, &WafExemptions { free_text: &[], rules_off });
    assert_eq!(without(&all[..1]), RuleSetFinding { is_attack: true, rules: all[1..].into() });
    assert_eq!(without(&all), RuleSetFinding::default());
}

#[test]
fn unparsable_requests_are_findings() {
    let Some((rules, _)) = rules() else { return };
    let closed = |parts: String| parts + "--edge--\r\n";
    let long = "a".repeat(64 * 1024);
    for (content_type, body) in [
        (JSON, r#"{"a": "#.to_owned()),
        (JSON, "{} {}".to_owned()),
        (JSON, "[".repeat(10_000) + &"]".repeat(10_000)),
        (JSON, format!(r#"{{"{long}": [{}0]}}"#, "0,".repeat(4000))),
        (FORM, "a&".repeat(5000)),
        (FORM, "a".repeat(BODY_BYTES_MAX + 1)),
        (XML, "<a><b></a>".to_owned()),
        (XML, r#"<!DOCTYPE a [<!ENTITY e "b">]><a>&e;</a>"#.to_owned()),
        (XML, format!("<{long}>{}", "<b>c</b>".repeat(4000))),
        ("multipart/form-data", closed(part("name=a", "b"))),
        (MULTIPART, part("name=a", "b")),
        (MULTIPART, closed(part("name=a", "b--edge--c"))),
        (MULTIPART, closed(part("title=a", "b"))),
        (MULTIPART, closed(part(r#"name=a; b="; filename=c""#, "d"))),
    ] {
        let finding = Sample::post(content_type, &body).inspect(&rules, &WafExemptions::default());
        assert!(finding.is_attack && finding.rules.contains(&200_002), "{body:.80}: {finding:?}");
    }
    let ambiguous = Sample::post("image/png", "{}").header("content-type", JSON);
    assert!(ambiguous.inspect(&rules, &WafExemptions::default()).is_attack);
}

#[test]
fn a_field_behind_a_megabyte_is_inspected() {
    let Some((rules, _)) = rules() else { return };
    let exceptions = WafExemptions { free_text: &["a".to_owned()], rules_off: &[] };
    for (text, is_attack) in [("hello", false), (ATTACK, true)] {
        let body = serde_json::json!({ "a": "a".repeat(1_000_000), "b": text }).to_string();
        assert_eq!(Sample::post(JSON, &body).inspect(&rules, &exceptions).is_attack, is_attack);
    }
}

#[test]
fn bodies_are_inspected_by_content_type() {
    assert!(inspects_body(None));
    for (content_type, is_inspected) in [
        (FORM, true),
        (MULTIPART, true),
        ("Application/JSON; charset=utf-8", true),
        ("application/merge-patch+json", true),
        ("application/soap+xml", true),
        ("text/plain", true),
        ("application/grpc+json", false),
        ("application/octet-stream", false),
        ("application/vnd.openxmlformats-officedocument.wordprocessingml.document", false),
        ("application/x-ndjson", false),
        ("image/svg+xml", false),
    ] {
        assert_eq!(inspects_body(Some(content_type)), is_inspected, "{content_type}");
    }
}

#[test]
fn an_excerpt_lacks_only_the_files_however_the_body_is_cut() {
    let form = |file: &str| {
        let fields = part("name=b", ATTACK) + &part(r#"name=c; filename="""#, ATTACK);
        [part("name=a; filename=a.jpg", file), fields, part("filename=d; name=d", file)].concat()
            + "--edge--\r\n"
    };
    let [short, body] = [16 * 1024, BODY_BYTES_MAX / 8].map(|it| form(&"\r\n\r\n--edg".repeat(it)));
    for (body, piece_bytes) in
        [(&short, 1), (&short, 2), (&short, 7), (&body, 4_099), (&body, body.len())]
    {
        let mut excerpt = BodyExcerpt::new(MULTIPART);
        for piece in body.as_bytes().chunks(piece_bytes) {
            excerpt.push(piece);
        }
        assert_eq!(excerpt.bytes(), form("").as_bytes(), "{piece_bytes}");
    }
    for (content_type, body) in
        [(MULTIPART, body.replace("filename", "title")), ("text/plain; boundary=edge", body)]
    {
        let mut excerpt = BodyExcerpt::new(content_type);
        excerpt.push(body.as_bytes());
        assert!(excerpt.is_too_long(), "{content_type}");
    }
}
