//! Mails against a real mail server.

use futures::FutureExt;
use rcgen::generate_simple_self_signed;
use senders::sink::{MockProvider, MockProviderReply, MockProviderRequest};
use senders::{SendFailure, SendReceipt, SenderSettings, Senders, UserMessage};
use serde_json::{Value, json};
use social::notifications::api::Address;
use testkit::TIMEOUT;
use tokio::io::{AsyncBufReadExt, BufReader, Lines};
use tokio::net::TcpListener;
use tokio::process::{Child, ChildStdout};
use tokio::time::timeout;

use crate::rig::{file, message, outcome, ports, python, unanswered};

/// A mail server, and channels that use it.
struct Post {
    senders: Senders,
    mails: Lines<BufReader<ChildStdout>>,
    _server: Child,
}

fn settings(port: u16) -> SenderSettings {
    SenderSettings {
        public_url: "https://roost.example".to_owned(),
        mail_relay: format!("smtp://127.0.0.1:{port}"),
        mail_from: "Röost <no-reply@bücher.example>".to_owned(),
        ..SenderSettings::default()
    }
}

impl Post {
    /// None where there is no mail server.
    async fn open(
        arguments: &[String],
        set: impl FnOnce(SenderSettings) -> SenderSettings,
    ) -> Option<Self> {
        let mut server =
            python("mail_server.py")?.args(arguments).spawn().expect("it can be started");
        let mut mails = BufReader::new(server.stdout.take().expect("it is piped")).lines();
        let port = mails.next_line().await.expect("well-formed").expect("it says its port");
        let settings = set(settings(port.parse().expect("well-formed")));
        let senders = Senders::open(&settings, b"a secret", &ports()).expect("sound settings");
        Some(Self { senders, mails, _server: server })
    }

    async fn send(&self, to: &str) -> Result<SendReceipt, SendFailure> {
        self.send_message(to, &message()).await
    }

    async fn send_message(
        &self,
        to: &str,
        message: &UserMessage,
    ) -> Result<SendReceipt, SendFailure> {
        self.senders.send(&Address::Mail { address: to.to_owned() }, message, "job-1").await
    }

    /// The next mail that has arrived.
    async fn mail(&mut self) -> Value {
        let line = timeout(TIMEOUT, self.mails.next_line()).await.expect("a mail comes");
        serde_json::from_str(&line.expect("well-formed").expect("it runs")).expect("well-formed")
    }
}

#[tokio::test]
async fn a_mail_has_text_html_and_one_click_unsubscription() {
    let Some(mut post) = Post::open(&[], |it| it).await else { return };
    assert_eq!(outcome(&post.send("ann@bücher.example").await), ("sent", None));
    let mail = post.mail().await;
    assert_eq!(mail["to"], json!(["ann@xn--bcher-kva.example"]));
    let headers = &mail["headers"];
    let expected = [
        ("from", "Röost <no-reply@xn--bcher-kva.example>"),
        ("subject", "Ann follows you"),
        ("list-unsubscribe", "<https://roost.example/unsubscribe/abc>"),
        ("list-unsubscribe-post", "List-Unsubscribe=One-Click"),
        ("auto-submitted", "auto-generated"),
    ];
    for (name, value) in expected {
        assert_eq!(headers[name], value, "{headers}");
    }
    let text = mail["parts"]["text/plain"].as_str().expect("well-formed");
    assert_eq!(text.replace("\r\n", "\n"), "Say hello – or not\n\nhttps://roost.example/u/ann\n");
    assert_eq!(
        mail["parts"]["text/html"].as_str().expect("well-formed").trim_end(),
        "<p>Say hello – or not</p>"
    );

    post.send("ann@example.com").await.expect("well-formed");
    let again = post.mail().await;
    assert_eq!(again["headers"]["message-id"], headers["message-id"], "it is the same job");
    assert_eq!(again["connections"], 1, "the connection is used again");
}

#[tokio::test]
async fn line_breaks_add_neither_headers_nor_recipients() {
    let Some(mut post) = Post::open(&[], |it| it).await else { return };
    for address in
        ["ann@example.com\r\nRCPT TO:<ben@example.com>", "ann\n@example.com", "ann@localhost"]
    {
        assert_eq!(outcome(&post.send(address).await).0, "gone", "{address}");
    }
    let title = "Ann\r\nBcc: ben@example.com\r\n\r\nfollows you".to_owned();
    let body = "a\r\n.\r\nMAIL FROM:<eve@example.com>\r\n\rb".to_owned();
    post.send_message("ann@example.com", &UserMessage { title, body, ..message() })
        .await
        .expect("well-formed");
    let mail = post.mail().await;
    assert_eq!(mail["to"], json!(["ann@example.com"]));
    assert!(mail["headers"].get("bcc").is_none(), "{mail}");
    assert!(
        mail["headers"]["subject"].as_str().expect("well-formed").ends_with("follows you"),
        "{mail}"
    );
    let text = mail["parts"]["text/plain"].as_str().expect("well-formed");
    assert!(text.contains("\r\n.\r\n") && text.contains("MAIL FROM:<eve@example.com>"), "{text:?}");
}

#[tokio::test]
async fn each_reply_has_its_consequence() {
    let Some(mut post) = Post::open(&[], |it| it).await else { return };
    let cases = [
        ("gone", true, "gone"),
        ("full", true, "later"),
        ("blocked", true, "refused"),
        // The relay has not accepted the recipient, or it may have got the mail.
        ("slow", false, "later"),
        ("silent", false, "unknown"),
    ];
    for (name, is_answered, expected) in cases {
        let (to, message) = (Address::Mail { address: format!("{name}@example.com") }, message());
        let sending = post.senders.send(&to, &message, "job-1");
        let sent = if is_answered {
            sending.await
        } else {
            unanswered(sending, post.mails.next_line()).await
        };
        assert_eq!(outcome(&sent).0, expected, "{name}: {sent:?}");
        // One mail's failure does not affect the next.
        post.send("ann@example.com").await.expect("well-formed");
        assert_eq!(post.mail().await["to"], json!(["ann@example.com"]));
    }
}

#[tokio::test]
async fn a_mail_is_finished_when_its_sender_is_gone() {
    let Some(mut post) = Post::open(&[], |it| it).await else { return };
    let sending = post.send("ann@example.com").now_or_never();
    assert!(sending.is_none(), "{sending:?}");
    assert_eq!(post.mail().await["to"], json!(["ann@example.com"]));
}

#[tokio::test]
async fn a_relay_gets_few_connections_however_many_mails() {
    let few = |it| SenderSettings { mail_connections_max: 3, ..it };
    let Some(mut post) = Post::open(&[], few).await else { return };
    let sent = futures::future::join_all((0..50).map(|_| post.send("ann@example.com"))).await;
    assert!(sent.iter().all(Result::is_ok), "{sent:?}");
    let mut connections = 0;
    for _ in 0..50 {
        connections = post.mail().await["connections"].as_u64().expect("well-formed");
    }
    assert!((2..=3).contains(&connections), "{connections}");
}

#[tokio::test]
async fn passwords_are_sent_with_tls_only() {
    let made = generate_simple_self_signed(vec!["127.0.0.1".to_owned()]).expect("well-formed");
    let (cert, key) = (file(&made.cert.pem()), file(&made.signing_key.serialize_pem()));
    let with = |password: &str| {
        let (root, password) = (cert.clone(), file(password));
        |settings| SenderSettings {
            root_cert_file: root,
            mail_user: "ann@example.com".to_owned(),
            mail_password_file: password,
            ..settings
        }
    };
    let files = [cert.clone(), key];
    let Some(mut post) = Post::open(&files, with("correct horse\n")).await else { return };
    assert_eq!(outcome(&post.send("ann@example.com").await), ("sent", None));
    post.mail().await;
    let post = Post::open(&files, with("wrong")).await.expect("well-formed");
    assert_eq!(outcome(&post.send("ann@example.com").await).0, "misconfigured");
    // Without TLS the password stays here.
    let post = Post::open(&[], with("correct horse")).await.expect("well-formed");
    assert_eq!(outcome(&post.send("ann@example.com").await).0, "misconfigured");
}

#[tokio::test]
async fn a_relay_that_is_silent_or_away_is_tried_again() {
    let listener = TcpListener::bind("127.0.0.1:0").await.expect("well-formed");
    let port = listener.local_addr().expect("well-formed").port();
    let senders = Senders::open(&settings(port), b"a secret", &ports()).expect("well-formed");
    let address = Address::Mail { address: "ann@example.com".to_owned() };
    let silent = unanswered(senders.send(&address, &message(), "job-1"), listener.accept()).await;
    assert_eq!(outcome(&silent).0, "later", "{silent:?}");
    drop(listener);
    let away = senders.send(&address, &message(), "job-1").await;
    assert_eq!(outcome(&away).0, "later", "{away:?}");
}

#[tokio::test]
async fn a_refusal_resets_the_connection_and_one_of_the_sender_pauses_the_channel() {
    let Some(mut post) = Post::open(&[], |it| it).await else { return };
    assert_eq!(outcome(&post.send("gone@example.com").await).0, "gone");
    post.send("ann@example.com").await.expect("well-formed");
    let mail = post.mail().await;
    assert_eq!((&mail["connections"], &mail["resets"]), (&json!(1), &json!(1)));

    assert_eq!(outcome(&post.send("elsewhere@example.com").await).0, "misconfigured");
    assert_eq!(post.mail().await, "quit");
    assert!(matches!(post.send("ann@example.com").await, Err(SendFailure::Held(_))));
}

#[tokio::test]
async fn an_untrusted_certificate_is_reported_unless_tls_is_off() {
    let made = generate_simple_self_signed(vec!["127.0.0.1".to_owned()]).expect("well-formed");
    let (cert, key) = (file(&made.cert.pem()), file(&made.signing_key.serialize_pem()));
    let arguments = [cert, key, "optional".to_owned()];
    for (scheme, expected) in [("smtp:", "misconfigured"), ("smtp+insecure:", "sent")] {
        let with_scheme = |it: SenderSettings| SenderSettings {
            mail_relay: it.mail_relay.replace("smtp:", scheme),
            ..it
        };
        let Some(post) = Post::open(&arguments, with_scheme).await else { return };
        let sent = post.send("ann@example.com").await;
        assert_eq!(outcome(&sent).0, expected, "{sent:?}");
    }
}

#[tokio::test]
async fn an_access_token_takes_the_place_of_a_password() {
    let answer = |request: MockProviderRequest| {
        let client = "client_id=roost&client_secret=a%2Bb";
        let form = String::from_utf8_lossy(&request.body).replace(client, "CLIENT");
        let token = match form.as_str() {
            "grant_type=client_credentials&CLIENT&scope=mail"
            | "grant_type=refresh_token&CLIENT&refresh_token=good&scope=mail" => "granted",
            "grant_type=refresh_token&CLIENT&refresh_token=other&scope=mail" => "of another user",
            _ => return Some(MockProviderReply::status(400)),
        };
        let body = json!({ "access_token": token, "expires_in": 3_599 }).to_string();
        Some(MockProviderReply { body, ..MockProviderReply::status(200) })
    };
    let ports = ports();
    let provider = MockProvider::start(&ports.context, answer).await.expect("there are ports");
    let made = generate_simple_self_signed(vec!["127.0.0.1".to_owned()]).expect("well-formed");
    let files = [file(&made.cert.pem()), file(&made.signing_key.serialize_pem())];
    let cases = [
        (String::new(), "sent"),
        (file("good"), "sent"),
        (file("other"), "misconfigured"),
        (file("revoked"), "misconfigured"),
    ];
    for (refresh_token, expected) in cases {
        let with_oauth = |settings| SenderSettings {
            root_cert_file: file(&(made.cert.pem() + &provider.certificate)),
            mail_user: "ann@example.com".to_owned(),
            mail_oauth_token_url: provider.url(),
            mail_oauth_client_id: "roost".to_owned(),
            mail_oauth_client_secret_file: file("a+b"),
            mail_oauth_refresh_token_file: refresh_token,
            mail_oauth_scope: "mail".to_owned(),
            ..settings
        };
        let Some(relay) = Post::open(&files, with_oauth).await else { return };
        let sent = relay.send("ann@example.com").await;
        assert_eq!(outcome(&sent).0, expected, "{sent:?}");
    }
}
