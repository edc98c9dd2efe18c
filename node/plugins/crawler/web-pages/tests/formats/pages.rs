//! Text, links, metadata, charsets and fingerprints.

use encoding_rs::{EUC_KR, UTF_8, WINDOWS_1252};
use web_pages::{DocumentKind, LINKS_MAX, TEXT_BYTES_MAX, WebPage, read};

fn page(html: &str) -> WebPage {
    read(DocumentKind::Html, "http://h/d/", None, &[], html.as_bytes())
}

#[test]
fn visible_text_is_extracted() {
    let long = "a&amp;".repeat(1_000);
    let article = format!("x<article><header>H</header>{long}<nav>n</nav></article>y");
    for (html, expected) in [
        ("<title>T</title><p>a\n\0 <b>b</b>c</P></a>d<br>e", "a bc d e"),
        ("<script>a='</p>'</script><style>b{}</style>c<!-- </p> -->d", "cd"),
        ("&lt;&#54620;&#xAE00;&nbsp;&eacute; 1 < 2", "<한글 é 1 < 2"),
        ("<div hidden><div>a</div>b</div>c<svg/>d<svg><title>e</title></svg>", "c d"),
        ("<header>a</header><div role=navigation>b</div>c<main>d</main><footer>e", "c d"),
        ("We&#146;re 9&#x96;5", "We’re 9–5"),
        ("<aside>a</aside><main>b<aside>c</aside></main>", "b c"),
        ("<nav>only</nav>", "only"),
        (&article, &format!("H {}", "a&".repeat(1_000))),
    ] {
        assert_eq!(page(html).text, expected, "{html}");
    }
}

#[test]
fn links_are_extracted() {
    for (html, expected) in [
        ("<a href=b><A HREF='a#x'><area href=./b><a>", "/d/b /d/a"),
        ("<a href='/?a=1&amp;b=2&copy=3'><a href='javascript:f()'>", "/?a=1&b=2&copy=3"),
        ("<a href=a><base href=/x/><base href=/y/><frame src=b><iframe src=c>", "/x/a /x/b /x/c"),
        ("<meta http-equiv=Refresh content=\"0; URL='/a?b=c'\">", "/a?b=c"),
        ("<a rel='ugc NoFollow' href=a><!-- <a href=b> -->", ""),
        ("<a href=a><meta name=ROBOTS content='index, nofollow'>", ""),
        ("<a href=a><meta name=otherbot content=nofollow>", "/d/a"),
        ("<meta charset=euc-kr><a href='/?q=&#54620;'>", "/?q=%C7%D1"),
    ] {
        assert_eq!(page(html).links.join(" ").replace("http://h", ""), expected, "{html}");
    }
}

#[test]
fn metadata_is_extracted() {
    let plain = page(
        "<title> A &amp;\nB </title><meta name=description content=D><meta name=twitter:image content=t.png>\
         <link rel=canonical href=file:///a>",
    );
    let picture = Some("http://h/d/t.png".to_owned());
    assert_eq!(
        plain,
        WebPage { title: "A & B".into(), description: "D".into(), picture, ..WebPage::default() }
    );
    let long = "한".repeat(600);
    let rich = page(&format!(
        "<title>T</title><meta property=og:title content={long}><meta property=og:description content={long}>\
         <link rel=canonical href=/c><meta name=roost content=noindex>"
    ));
    assert_eq!((rich.title.chars().count(), rich.description.chars().count()), (300, 500));
    assert_eq!(rich.own_title.as_deref(), Some("T"));
    assert_eq!((rich.canonical.as_deref(), rich.is_noindex), (Some("http://h/c"), true));
}

#[test]
fn robots_headers_are_obeyed() {
    let cases: [(&[&str], bool, usize); 6] = [
        (&["NoIndex"], true, 1),
        (&["roost: none"], true, 0),
        (&["otherbot: noindex, nofollow"], false, 1),
        (&["otherbot: noindex", "nofollow"], false, 0),
        (&["max-image-preview: none"], false, 1),
        (&["unavailable_after: Fri, 25 Jun 2010 15:00:00 GMT, noindex"], true, 1),
    ];
    for (values, is_noindex, links) in cases {
        let page = read(DocumentKind::Html, "http://h/", None, values, b"<a href=a>");
        assert_eq!((page.is_noindex, page.links.len()), (is_noindex, links), "{values:?}");
    }
}

#[test]
fn charsets_are_declared_or_detected() {
    let korean = "오늘은 날씨가 좋아서 공원에 산책을 갔습니다";
    for (header, start, encoding, text) in [
        ("text/html; charset=\"EUC-KR\"", "<meta charset=latin1>", EUC_KR, "한"),
        (
            "text/html",
            "<meta http-equiv=content-type content='text/html; charset=euc-kr'>",
            EUC_KR,
            "한",
        ),
        ("text/html; charset=latin1", "\u{FEFF}", UTF_8, korean),
        ("text/html", "<meta charset=utf-16>", UTF_8, korean),
        ("text/html", "<!-- <meta charset=euc-kr> --><meta charset=utf-8>", UTF_8, korean),
        ("text/html", "<script>'<meta charset=euc-kr>'</script>", UTF_8, korean),
        ("text/html", "<meta name=description content='charset=euc-kr'>", UTF_8, korean),
        ("text/html", "", EUC_KR, korean),
        ("text/html", "", WINDOWS_1252, "Un café à la crème."),
    ] {
        let html = format!("{start}{text}");
        assert_eq!(
            read(DocumentKind::Html, "http://h/", Some(header), &[], &encoding.encode(&html).0)
                .text,
            text
        );
    }
    let text = |body: &[u8]| read(DocumentKind::Text, "http://h/", None, &[], body).text;
    assert_eq!(text(b"\xFF\xFEa\0\x5C\xD5"), "a한");
    assert_eq!(text(&"한글".as_bytes()[..5]), "한\u{FFFD}");
}

#[test]
fn stray_bytes_do_not_refute_a_declaration_of_utf8() {
    let cases: [(&[u8], &str); 3] = [
        (b"plain \xFF text", "plain \u{FFFD} text"),
        (b"caf\xC3\xA9 \xFF", "café \u{FFFD}"),
        (b"\x93caf\xC3\xA9\x94 \xA9", "\u{FFFD}café\u{FFFD} \u{FFFD}"),
    ];
    for (body, expected) in cases {
        for (kind, header, start) in [
            (DocumentKind::Html, "text/html; charset=utf-8", ""),
            (DocumentKind::Html, "text/html", "<meta charset=utf-8>"),
            (DocumentKind::Text, "text/plain; charset=utf-8", ""),
        ] {
            let body = [start.as_bytes(), body].concat();
            assert_eq!(
                read(kind, "http://h/", Some(header), &[], &body).text,
                expected,
                "{header}"
            );
        }
    }
}

#[test]
fn text_is_composed() {
    let words =
        |word: &str| ('a'..='z').map(|it| format!("{word}{it} {it} ")).collect::<Vec<_>>().concat();
    let html = |it: &str| {
        page(&format!("<title>{it}</title><meta name=description content={it}>{}", words(it)))
    };
    let composed = html("é한");
    assert!(composed.title == "é한" && composed.digest.is_some(), "{composed:?}");
    assert_eq!(html("e&#x301;\u{1112}\u{1161}\u{11AB}"), composed);
    for kind in [DocumentKind::Text, DocumentKind::Pdf] {
        assert_eq!(read(kind, "http://h/", None, &[], "e\u{301}".as_bytes()).text, "é");
    }
}

#[test]
fn only_its_own_content_tells_a_page_from_others() {
    let teaser = format!("<article>{}</article>{}", "a ".repeat(150), "b ".repeat(200));
    for (one, other, is_equal) in [
        ("<nav>a<img src=a></nav>text", "<p>text<footer>12:30</footer>", true),
        ("<title>3.38.1</title>text", "<title>3.38.2</title>text", false),
        ("5 euros", "6 euros", false),
        ("Photo<img src=a>", "Photo<img src=b>", false),
        (&format!("{teaser}c"), &format!("{teaser}d"), false),
    ] {
        assert_eq!(page(one).digest == page(other).digest, is_equal, "{one}");
    }
    assert_eq!(
        page("text").digest,
        Some(261_620_110_549_408_994_035_372_699_595_873_835_149),
        "the hash is stored"
    );
}

#[test]
fn a_vocabulary_has_no_numbers_and_no_order() {
    let hash = |text: &str| page(&format!("Mo Tu We Th Fr Sa Su {text}")).vocabulary();
    assert_eq!(hash("May 2027 7f3a"), hash("1999 May b2c4 May"));
    assert_eq!(hash("2027年5月"), hash("1999年12月"));
    assert_ne!(hash("5月の祭り"), hash("5月の市場"));
    assert_ne!(hash("May"), hash("May concert"));
    assert_eq!(hash("1"), None);
    assert_eq!(hash("May"), Some(8_273_480_125_777_950_962), "the hash is stored");
}

#[test]
fn requisites_are_extracted() {
    for (html, expected) in [
        ("<img src=a srcset='b,c 1x,d, e 2x'><img src='data:,x'><a href=f>", "a b,c d e"),
        ("<link rel='shortcut icon' href=a><link rel=next href=b><script src=c></script>", "a c"),
        ("<video poster=a><source src=b></video><p style='background:URL( c )'>", "a b c"),
        ("<style>@import 'a'; /* url(b) */ p{content:'\\'url(c)';x:url('d)')}</style>", "a d)"),
        ("<style>p{x:image-set('a' type('b'), 'c' 2x);y:'d';z:url(한</style>", "a c"),
    ] {
        assert_eq!(page(html).requisites.join(" ").replace("http://h/d/", ""), expected, "{html}");
    }
}

#[test]
fn cards_are_read_in_each_usual_form() {
    let linked = |json| format!("<script type=application/ld+json>{json}</script>");
    for html in [
        "<title>Site</title><meta name=twitter:title content=T>\
         <meta name=twitter:description content=D><meta property=og:image:url content=p>"
            .to_owned(),
        linked(r#"[{"name": "T", "description": "D", "image": ["p"]}]"#),
        linked(
            r#"{"@graph": [{"@type": "WebSite", "name": "Site"},
                {"headline": "T", "description": "D", "image": {"url": "p"}}]}"#,
        ),
    ] {
        let WebPage { title, description, picture, text, .. } = page(&html);
        assert_eq!([title, description, picture.unwrap(), text], ["T", "D", "http://h/d/p", ""]);
    }
}

#[test]
fn large_documents_are_bounded() {
    assert_eq!(
        page(&format!("{}deep{}", "<div>".repeat(400_000), "</p>".repeat(10_000))).text,
        "deep"
    );
    assert_eq!(page(&"한".repeat(TEXT_BYTES_MAX / 3 + 1)).text.len(), TEXT_BYTES_MAX - 1);
    let links: Vec<_> = (0..=LINKS_MAX).map(|it| format!("<a href={it}>")).collect();
    assert_eq!(page(&links.concat()).links.len(), LINKS_MAX);
}
