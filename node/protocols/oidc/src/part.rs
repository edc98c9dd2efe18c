//! The part: the tables `[[login_providers]]`, and their routes.

use std::sync::Arc;

use axum::http::header::CONTENT_TYPE;
use axum::response::IntoResponse;
use axum::routing::MethodFilter;
use config::{Config, Section, SettingError};
use entity::Method;
use gateway::adapter::Adapter;
use gateway::outline::Outline;
use gateway::page::Page;
use gateway::part::{Mount, OpenError, Part};
use jwt::Issuers;
use outbound::Egress;
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use crate::flow::{Flow, PROBLEMS, begin, finish};

const SECTION: Section = Section::list("login_providers");

/// Log-in with the providers of the settings.
pub struct Oidc(Vec<Provider>);

/// A table `[[login_providers]]`; `config/roost.toml` explains it.
#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
pub(crate) struct Provider {
    pub(crate) name: String,
    label: Option<String>,
    pub(crate) issuer: String,
    pub(crate) client_id: String,
    pub(crate) client_secret: Option<String>,
}

/// The providers with which users can log in.
#[derive(JsonSchema, Serialize)]
#[schemars(inline)]
struct LoginProviders {
    providers: Vec<LoginProvider>,
}

#[derive(JsonSchema, Serialize)]
struct LoginProvider {
    /// A browser goes to `/oidc/NAME`.
    name: String,
    /// What its button says.
    label: String,
}

impl Part for Oidc {
    const SECTIONS: &[Section] = &[SECTION];

    fn read(config: &Config) -> Result<Self, SettingError> {
        let mut all = Vec::<Provider>::new();
        // No error shows the table: it has a secret.
        for table in SECTION.tables(config) {
            let read = table.clone().try_into();
            let it: Provider = read.map_err(|it: toml::de::Error| SECTION.refuse(it.message()))?;
            let is_plain = it.name.bytes().all(|it| matches!(it, b'a'..=b'z' | b'0'..=b'9' | b'-'));
            if !is_plain
                || !(1..64).contains(&it.name.len())
                || all.iter().any(|own| own.name == it.name)
            {
                return Err(SECTION.refuse("each `name` is another word of a-z, 0-9 and hyphens"));
            }
            if !["https://", "http://"].iter().any(|start| it.issuer.starts_with(start)) {
                return Err(SECTION.refuse("`issuer` is a URL: \"https://accounts.example.com\""));
            }
            all.push(it);
        }
        Ok(Self(all))
    }

    fn open(self, node: &mut Mount<'_>) -> Result<(), OpenError> {
        let shown = |Provider { name, label, .. }: &Provider| LoginProvider {
            name: name.clone(),
            label: label.as_ref().unwrap_or(name).clone(),
        };
        let list = LoginProviders { providers: self.0.iter().map(shown).collect() };
        let list = serde_json::to_string(&list).expect("it is plain data");
        let summary = "Lists the OpenID Connect providers with which users can log in.";
        let page = Page {
            schema: node.description.schema::<LoginProviders>(),
            list: Some("providers"),
            ..Page::json("ListLoginProviders", "/v1/login-providers", summary)
        };
        let list = ([(CONTENT_TYPE, "application/json")], list);
        node.page(&page, move |_| std::future::ready(Ok(list.clone().into_response())));

        let client = node.need::<Egress>().client(None);
        let flow =
            Arc::new(Flow { providers: self.0, issuers: Issuers::new(client.clone()), client });
        let at = |name, path| Adapter { name, method: MethodFilter::GET, path };
        let there = at("BeginProviderLogIn", "/oidc/{provider}");
        let back = at("FinishProviderLogIn", "/oidc/{provider}/callback");
        node.adapter(there, &flow, |flow, request, _| begin(flow, request));
        node.adapter(back, &flow, |flow, request, _| finish(flow, request));
        for (at, text) in [
            (there, "Sends a browser to a provider."),
            (
                back,
                "Takes a browser back from a provider, and sends it to the app with a ticket in a cookie.",
            ),
        ] {
            Outline::new(at.name, "identities", text)
                .required("path", "provider", "The name of the provider.")
                .problems(Method::Get, &PROBLEMS)
                .reply(303, "The browser goes on.", &[])
                .add(&mut node.description, "get", at.path);
        }
        Ok(())
    }
}
