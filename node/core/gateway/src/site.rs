//! Site settings: the section `[site]` of the configuration, and `GET /v2/site`.

use axum::body::Body;
use axum::response::Response;
use base::text::is_blank;
use bytes::Bytes;
use config::{Config, Section, SettingError};
use futures::future;
use schemars::JsonSchema;
use serde::de::{Error, IntoDeserializer};
use serde::{Deserialize, Deserializer, Serialize};

use crate::page::PageSpec;
use crate::part::Mount;

pub const SITE: Section = Section::table("site");

/// Longest name of a site, in characters: it fits into the header of a page.
const NAME_CHARS_MAX: usize = 60;

/// Most rules of a site: users read them before they register.
const RULES_MAX: usize = 50;

/// Longest rule or contact, in characters: a paragraph.
const TEXT_CHARS_MAX: usize = 1_000;

/// Public description of the site.
#[derive(Clone, Debug, Deserialize, Eq, JsonSchema, PartialEq, Serialize)]
#[serde(default, deny_unknown_fields)]
#[schemars(extend("required" = ["name", "rules", "contact", "registration"]))]
pub struct Site {
    /// Its name, at most 60 characters.
    pub name: String,
    /// Its rules in plain text, at most 50.
    pub rules: Vec<String>,
    /// How to reach its operator, such as a mail address. May be empty.
    pub contact: String,
    /// The registration policy.
    #[serde(deserialize_with = "from_text")]
    #[schemars(with = "Registration")]
    pub registration: Registration,
    /// Whether any machine may send passwords without TLS.
    #[serde(skip_deserializing)]
    pub takes_plain_passwords: bool,
}

/// The registration policy. The operator can always create accounts.
#[derive(Clone, Copy, Debug, Deserialize, Eq, JsonSchema, PartialEq, Serialize)]
#[serde(rename_all = "snake_case")]
pub enum Registration {
    /// Everyone.
    Open,
    /// Holders of an invitation code.
    Invitation,
    /// Everyone, but without an invitation code the account is pending until a moderator approves it.
    Approval,
    /// No one.
    Closed,
}

impl Default for Site {
    fn default() -> Self {
        let (rules, contact) = Default::default();
        Self {
            name: config::program::name().to_owned(),
            rules,
            contact,
            registration: Registration::Open,
            takes_plain_passwords: false,
        }
    }
}

impl Site {
    /// Reads the settings, and rejects blank or overlong ones.
    pub fn read(config: &Config) -> Result<Self, SettingError> {
        let site: Self = SITE.read(config)?;
        let fits = |text: &str, chars_max| !is_blank(text) && text.chars().count() <= chars_max;
        if !fits(&site.name, NAME_CHARS_MAX) {
            return Err(SITE.refuse(format!("name: use 1 to {NAME_CHARS_MAX} characters")));
        }
        if site.rules.len() > RULES_MAX || !site.rules.iter().all(|it| fits(it, TEXT_CHARS_MAX)) {
            let why =
                format!("rules: give at most {RULES_MAX}, of 1 to {TEXT_CHARS_MAX} characters");
            return Err(SITE.refuse(why));
        }
        if site.contact.chars().count() > TEXT_CHARS_MAX {
            return Err(SITE.refuse(format!("contact: use at most {TEXT_CHARS_MAX} characters")));
        }
        Ok(site)
    }
}

/// Parses a mode from its name, since sections provide strings, not enums.
fn from_text<'de, D: Deserializer<'de>>(from: D) -> Result<Registration, D::Error> {
    let mode = Registration::deserialize(String::deserialize(from)?.into_deserializer());
    mode.map_err(|error: D::Error| D::Error::custom(format_args!("registration: {error}")))
}

pub(crate) fn add_page(node: &mut Mount<'_>) {
    let summary = "Reads the name, rules, contact and registration mode of the site.";
    let schema = node.description.schema::<Site>();
    let json = Bytes::from(serde_json::to_vec(&node.gateway.site).expect("it is plain data"));
    let page = PageSpec { schema, ..PageSpec::json("Site", "/v2/site", summary) };
    node.page(&page, move |_| future::ok(Response::new(Body::from(json.clone()))));
}
