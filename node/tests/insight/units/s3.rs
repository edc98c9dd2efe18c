//! Unit tests of the crate `s3`.
//!
//! Covers: `s3`.

mod cors {
    use axum::http::header::{
        ACCESS_CONTROL_ALLOW_ORIGIN, ACCESS_CONTROL_REQUEST_HEADERS, ACCESS_CONTROL_REQUEST_METHOD,
        ORIGIN,
    };
    use axum::http::{HeaderMap, HeaderValue, Method, Request};
    use files::objects::api::CorsRule;
    use s3::cors::CrossOrigin;

    const URL: &str =
        "/photos/a?X-Amz-Credential=KEY%2F20260131%2Fb%2Fs3%2Faws4_request&X-Amz-Expires=9";

    fn preflight(origin: &str, method: &str, headers: &str) -> CrossOrigin {
        let request = Request::builder()
            .method(Method::OPTIONS)
            .uri(URL)
            .header(ORIGIN, origin)
            .header(ACCESS_CONTROL_REQUEST_METHOD, method)
            .header(ACCESS_CONTROL_REQUEST_HEADERS, headers);
        CrossOrigin::of(&request.body(()).expect("a request").into_parts().0).expect(origin)
    }

    #[test]
    fn pages_are_allowed_what_the_rules_say() {
        let rule = CorsRule {
            origins: vec!["https://*.example.com".into()],
            methods: vec!["PUT".into()],
            headers: vec!["x-amz-*".into(), "Content-Type".into()],
            exposed: vec!["ETag".into()],
            max_age_seconds: Some(60),
        };
        let cases = [
            ("https://www.example.com", "PUT", "content-type, x-amz-acl", true),
            ("https://www.example.com", "DELETE", "", false),
            ("https://example.org", "PUT", "", false),
            ("https://www.example.com", "PUT", "authorization", false),
        ];
        for (origin, method, headers, expected) in cases {
            let asked = preflight(origin, method, headers);
            assert_eq!(asked.bucket, "photos");
            let mut answer = HeaderMap::new();
            assert_eq!(
                asked.answer(std::slice::from_ref(&rule), &mut answer),
                expected,
                "{asked:?}"
            );
            let allowed = answer.get(ACCESS_CONTROL_ALLOW_ORIGIN).map(HeaderValue::as_bytes);
            assert_eq!(allowed, expected.then_some(origin.as_bytes()));
        }
    }
}

mod fields {
    use axum::http::{HeaderMap, Method, header};
    use s3::fields::{HARMLESS, judge_names};

    #[test]
    fn the_manual_lists_the_harmless_fields() {
        let manual = include_str!("../../../../docs/object-storage.md");
        for (field, values, reason) in HARMLESS {
            let values: Vec<_> = values.iter().map(|it| format!("`{it}`")).collect();
            let values = if values.is_empty() { "any".to_owned() } else { values.join(", ") };
            let row = format!("| `{field}` | {values} | {reason} |");
            assert!(manual.contains(&row), "{row}");
        }
    }

    #[test]
    fn changes_take_only_what_they_understand() {
        let cases = [
            ("PutObject", "x-id", "if-none-match", true),
            ("PutObject", "renameObject", "host", false),
            ("PutObject", "uploadId", "host", false),
            ("PutObject", "X-Amz-Date", "x-amz-checksum-sha512", false),
            ("PutObject", "x-id", "if-unmodified-since", false),
            ("DeleteObject", "versionId", "if-match", true),
            ("DeleteObject", "acl", "host", false),
            ("DeleteObject", "versionId", "if-none-match", false),
            ("DeleteBucket", "versioning", "host", false),
        ];
        for (operation, parameter, name, expected) in cases {
            let query = [(parameter.to_owned(), String::new())];
            let headers = HeaderMap::from_iter([(header::HeaderName::from_static(name), 1.into())]);
            let judged = judge_names(operation, &Method::PUT, &query, &headers);
            assert_eq!(judged.is_ok(), expected, "{operation} {parameter} {name}");
        }
    }
}

mod public {
    use s3::access::PublicReadPolicy;
    use serde_json::json;

    #[test]
    fn policies_that_say_more_are_refused() {
        let cases = [
            ("Sid", json!("site"), None),
            ("Principal", json!({"AWS": ["*"]}), None),
            ("Principal", json!({"AWS": "arn:aws:iam::1:root"}), Some("NotImplemented")),
            ("Effect", json!("Deny"), Some("NotImplemented")),
            ("Condition", json!({"Bool": {"aws:SecureTransport": "true"}}), Some("NotImplemented")),
            ("Action", json!(["s3:GetObject", "s3:PutObject"]), Some("NotImplemented")),
            ("Action", json!("s3:ListBucket"), Some("MalformedPolicy")),
            ("Action", json!([]), Some("MalformedPolicy")),
            ("Resource", json!("arn:aws:s3:::site/*.jpg"), Some("NotImplemented")),
            ("Resource", json!("arn:aws:s3:::site2/*"), Some("MalformedPolicy")),
        ];
        for (name, value, expected) in cases {
            let mut statement = json!({"Effect": "Allow", "Principal": "*", "Action": "s3:GetObject", "Resource": "arn:aws:s3:::site/*"});
            statement[name] = value;
            let error =
                PublicReadPolicy::read(&json!({"Statement": statement}).to_string(), "site").err();
            assert_eq!(error.as_ref().map(|it| it.code().as_str()), expected, "{statement}");
        }
    }
}

mod requests {
    use axum::http::{Method, Request, header};
    use s3::requests::is_s3;

    #[test]
    fn requests_are_distinguished() {
        let signed = |service| {
            format!("AWS4-HMAC-SHA256 Credential=a/20260131/b/{service}/aws4_request, Signature=c")
        };
        let cases = [
            (Method::GET, "/photos/a.jpg", Some(signed("s3")), true),
            (Method::POST, "/", Some(signed("sqs")), false),
            (Method::GET, "/v2/me", Some("Bearer roost_a".to_owned()), false),
            (
                Method::GET,
                "/photos/a?X-Amz-Credential=a%2F20260131%2Fb%2Fs3%2Faws4_request&c=d",
                None,
                true,
            ),
            (
                Method::GET,
                "/photos/a?X-Amz-Credential=a%2F20260131%2Fb%2Fsqs%2Faws4_request",
                None,
                false,
            ),
            (Method::GET, "/photos/a", None, false),
            (Method::GET, "/photos/a?AWSAccessKeyId=a&Signature=b&Expires=1", None, true),
            (Method::GET, "/public/0000000000000g000000000001/photos/a", None, true),
            (Method::PUT, "/public/0000000000000g000000000001/photos/a", None, true),
            (Method::GET, "/public/photos/a", None, false),
        ];
        for (method, uri, signature, expected) in cases {
            let mut request = Request::builder().method(method).uri(uri);
            if let Some(signature) = &signature {
                request = request.header(header::AUTHORIZATION, signature);
            }
            let (head, ()) = request.body(()).unwrap().into_parts();
            assert_eq!(is_s3(&head), expected, "{uri} {signature:?}");
        }
    }
}

mod signed {
    use axum::http::Request;
    use entity::Time;
    use s3::service::prepare;
    use s3::text::read_query;

    #[test]
    fn links_last_a_week_and_take_no_other_headers() {
        let cases = [
            ("X-Amz-Signature=a&X-Amz-Expires=604800", "host", true),
            ("X-Amz-Signature=a&X-Amz-Expires=604801", "host", false),
            ("Signature=a&Expires=604900", "host", true),
            ("Signature=a&Expires=604901", "host", false),
            ("X-Amz-Signature=a&X-Amz-SignedHeaders=host", "x-amz-copy-source", false),
            ("X-Amz-Signature=a&X-Amz-SignedHeaders=host%3Bx-amz-acl", "x-amz-acl", true),
            ("X-Amz-Signature=a&x-amz-acl=private", "x-amz-acl", true),
            ("X-Amz-Signature=a&x-amz-acl=other", "x-amz-acl", false),
            ("X-Amz-Signature=a&x-amz-meta-a=%0A", "host", false),
        ];
        for (query, name, expected) in cases {
            let mut head =
                Request::builder().header(name, "private").body(()).unwrap().into_parts().0;
            let prepared = prepare(&mut head, &read_query(query).unwrap(), Time(100_000_000));
            assert_eq!(prepared.is_ok(), expected, "{query} {name}");
        }
    }
}

mod text {
    use gateway::query::percent_decoded;
    use s3::text::{encode, header_bytes, header_text};

    #[test]
    fn headers_come_back_byte_for_byte() {
        for bytes in ["é한".as_bytes(), b"r\xe9sum\xe9", "\u{10fee9}\u{10fe0a}".as_bytes()] {
            assert_eq!(header_bytes(&header_text(bytes)), bytes);
        }
        assert_eq!(header_text("é한".as_bytes()), "é한");
    }

    #[test]
    fn texts_come_back_from_urls() {
        for text in ["a b+c/d", "한글", "a\u{1}b%", ""] {
            assert_eq!(percent_decoded(&encode(text)).as_deref(), Some(text));
        }
        assert_eq!(encode("a b+c/d"), "a%20b%2Bc/d");
        for text in ["%", "%1", "%zz", "%ff"] {
            assert_eq!(percent_decoded(text), None, "{text}");
        }
    }
}

mod uploads {
    use files::objects::api::PartNumbers;
    use s3::uploads::ranges;

    #[test]
    fn numbers_become_ranges() {
        let range = |first, last| PartNumbers { first, last };
        assert_eq!(ranges([1, 2, 3, 5, 7, 8].into_iter()), [range(1, 3), range(5, 5), range(7, 8)]);
        assert_eq!(ranges([].into_iter()), []);
    }
}
