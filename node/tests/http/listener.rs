//! The listener, tested with curl: HTTP/2, versions of TLS, compression.
//!
//! Covers: `gateway`.

use config::Config;
use rcgen::generate_simple_self_signed;
use rig::{Rig, ask, quick, rig};
use serde_json::json;
use testkit::{curl, curl_signed, folder};

use crate::upstreams::Upstream;

const HTTP2: &str = "--http2-prior-knowledge";

#[tokio::test(flavor = "multi_thread")]
async fn http2_is_spoken_without_tls() {
    let rig = rig().await;
    let token = rig.register("ann").await.token;
    let (url, bearer) = (rig.url(), format!("Authorization: Bearer {token}"));
    let post = json!({ "body": "hello" }).to_string();
    let answer =
        curl(&[HTTP2, "--header", &bearer, "--json", &post, &format!("{url}/v2/posts")]).await;
    assert!(answer.starts_with("HTTP/2 201") && answer.contains("x-request-id"), "{answer}");

    // Longer than the windows of a stream and of its connection.
    let (file, content) = (folder("http2").join("file"), "0123456789".repeat(500_000));
    std::fs::write(&file, &content).unwrap();
    let object = format!("{url}/photos/a");
    let bucket =
        curl_signed("s3", [&token; 2], &[HTTP2, "--request", "PUT", &format!("{url}/photos")])
            .await;
    let put =
        curl_signed("s3", [&token; 2], &[HTTP2, "--upload-file", file.to_str().unwrap(), &object])
            .await;
    assert!([&bucket, &put].iter().all(|it| it.starts_with("HTTP/2 200")), "{bucket} {put}");
    assert!(curl_signed("s3", [&token; 2], &[HTTP2, &object]).await.ends_with(&content));

    let list = [HTTP2, "--header", "x-amz-target: AmazonSQS.ListQueues", "--data", "{}", &url];
    let answer = curl_signed("sqs", [&token; 2], &list).await;
    assert!(answer.starts_with("HTTP/2 200"), "{answer}");
}

#[tokio::test(flavor = "multi_thread")]
async fn an_upload_that_is_refused_before_its_end_gets_the_refusal() {
    let (rig, file) = (rig().await, folder("refused").join("file"));
    std::fs::write(&file, vec![0; 3_000_000]).unwrap();
    let (body, url) = (format!("@{}", file.display()), format!("{}/files/upload", rig.url()));
    let answer = curl(&[HTTP2, "--data-binary", &body, &url]).await;
    assert!(answer.starts_with("HTTP/2 401") && answer.contains("unauthenticated"), "{answer}");
}

#[tokio::test(flavor = "multi_thread")]
async fn an_upstream_gets_the_cookies_of_http2_in_one_header() {
    let upstream = Upstream::start("HTTP/1.1 200 OK\r\n").await;
    let node = upstream.node().await;
    let headers =
        ["Host: img.example", "Cookie: a=1", "Cookie: b=2"].map(|it| ["--header", it]).concat();
    let answer = curl(&[&[HTTP2, &format!("{}/a?b", node.url())][..], &headers].concat()).await;
    assert!(
        answer.contains("GET /a?b HTTP/1.1\r\n") && answer.contains("cookie: a=1; b=2\r\n"),
        "{answer}"
    );
}

#[tokio::test(flavor = "multi_thread")]
async fn both_versions_of_tls_carry_both_versions_of_http() {
    let (folder, made) =
        (folder("versions"), generate_simple_self_signed(["127.0.0.1".to_owned()]).unwrap());
    let (tls_cert_file, tls_key_file) = (folder.join("cert.pem"), folder.join("key.pem"));
    std::fs::write(&tls_cert_file, made.cert.pem()).unwrap();
    std::fs::write(&tls_key_file, made.signing_key.serialize_pem()).unwrap();
    let trusted = tls_cert_file.display().to_string();
    let rig = Rig::start(&Config { tls_cert_file, tls_key_file, ..quick() }).await;
    let url = format!("https://{}/livez", rig.address);
    for tls in ["1.2", "1.3"] {
        for (http, expected) in [("--http1.1", "HTTP/1.1 200"), ("--http2", "HTTP/2 200")] {
            let least = format!("--tlsv{tls}");
            let answer = curl(&["--cacert", &trusted, &least, "--tls-max", tls, http, &url]).await;
            assert!(answer.starts_with(expected), "TLS {tls}: {answer}");
        }
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn long_answers_to_get_are_compressed_for_clients_that_accept_it() {
    let rig = rig().await;
    let (url, text) = (rig.url(), "a".repeat(2_000));
    for path in [format!("/v2/test/echo/1?text={text}"), "/openapi.json".to_owned()] {
        let plain = rig.send(ask(&format!("GET {path}"))).await;
        assert_eq!(
            (plain.header("content-encoding"), plain.header("vary")),
            (None, Some("Accept-Encoding"))
        );
        let answer = curl(&["--compressed", &format!("{url}{path}")]).await;
        let (head, body) = answer.split_once("\r\n\r\n").unwrap();
        assert!(head.contains("content-encoding: gzip") && body == plain.text(), "{head}");
    }
    let long = json!({ "text": text }).to_string();
    for asked in [ask("GET /v2/test/echo/1?text=short"), ask("PUT /v2/test/echo/1").json(long)] {
        let answer = rig.send(asked.header("Accept-Encoding: gzip")).await;
        assert_eq!((answer.status, answer.header("content-encoding")), (200, None));
    }
}
