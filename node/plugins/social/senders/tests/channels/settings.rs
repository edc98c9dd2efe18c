//! Settings of the channels, as operators write them.

use std::path::Path;

use config::Config;
use rcgen::KeyPair;
use senders::settings::SECTION;
use senders::{SenderSettings, Senders};
use social::notifications::api::Address;

use crate::rig::{file, message, outcome, ports};

fn open(told: &[(&str, String)]) -> Result<Senders, String> {
    let set =
        |config: Config, (name, text): &(&str, String)| config.with(SECTION.name, name, &**text);
    let settings = SECTION.read::<SenderSettings>(&told.iter().fold(Config::default(), set));
    let settings = settings.map_err(|error| error.to_string())?;
    Senders::open(&settings, b"a secret", &ports()).map_err(|error| error.to_string())
}

#[tokio::test]
async fn wrong_settings_are_refused_with_reasons() {
    let text = str::to_owned;
    let key = file(&KeyPair::generate_for(&rcgen::PKCS_ECDSA_P256_SHA256).unwrap().serialize_pem());
    let site = ("public_url", text("https://roost.example"));
    let relay = ("mail_relay", text("smtp://127.0.0.1:25"));
    let cases: [(&[(&str, String)], &str); 18] = [
        (&[("public_url", text("roost.example"))], "public_url: expected a URL"),
        (&[("public_url", text("ftp://roost.example"))], "public_url: expected a URL"),
        (&[("public_url", text("https://roost.example:port"))], "public_url: expected a URL"),
        (&[("public_url", text("https://roost.example/?a"))], "public_url: expected a URL"),
        (&[("public_url", text("https://roost.example\r\nBcc: a"))], "public_url: expected a URL"),
        (
            &[("mail_relais", text("a"))],
            "unknown field `mail_relais`, expected one of `public_url`, ",
        ),
        (&[("allowed_networks", text("localhost"))], "allowed_networks: expected networks"),
        (&[("root_cert_file", text("/nowhere"))], "root_cert_file: /nowhere: No such file"),
        (&[("root_cert_file", key.clone())], "no certificate in it"),
        (&[("web_push_key_file", file("junk"))], "expected a PKCS#8 key as PEM"),
        (&[("apns_key_file", key)], "apns_key_id: missing"),
        (
            &[("fcm_key_file", file("{\"private_key\": 1}"))],
            "expected the key of a service account",
        ),
        (std::slice::from_ref(&relay), "public_url: missing"),
        (&[site.clone(), relay.clone()], "mail_from: missing"),
        (
            &[site.clone(), relay.clone(), ("mail_from", text("Roost\r\nBcc: a <a@example.com>"))],
            "mail_from: expected Name <name@example.com>",
        ),
        (
            &[
                site.clone(),
                ("mail_relay", text("smtp://ann:hidden@127.0.0.1")),
                ("mail_from", text("a@example.com")),
            ],
            "mail_relay: expected smtps://host:465",
        ),
        (&[site.clone(), ("sms_url", text("https://a"))], "sms_secret_file: missing"),
        (
            &[site, ("sms_url", text("https://a")), ("sms_secret_file", file("whsec_hidden"))],
            "sms_secret_file: expected whsec_",
        ),
    ];
    for (told, expected) in cases {
        let error = open(told).map(|_| ()).unwrap_err();
        assert!(
            error.starts_with("setting_invalid: [notifications] ") && error.contains(expected),
            "{error}"
        );
        assert!(!error.contains("hidden"), "{error}");
    }
}

#[test]
fn sample_file_has_every_setting_with_its_default() {
    let file = Path::new(concat!(env!("CARGO_MANIFEST_DIR"), "/../../../../config/roost.toml"));
    let told = &config::load_common(Some(file)).unwrap().tables[SECTION.name];
    assert_eq!(serde_json::json!(told), serde_json::to_value(SenderSettings::default()).unwrap());
}

#[tokio::test]
async fn channels_without_settings_are_off() {
    let senders = open(&[]).unwrap();
    assert_eq!(senders.web_push_key().len(), 87);
    let address = Address::Mail { address: "ann@example.com".to_owned() };
    let sent = senders.send(&address, &message(), "job-1").await;
    assert_eq!(outcome(&sent).0, "refused");
    assert!(sent.unwrap_err().to_string().ends_with("the channel mail has no settings"));
}
