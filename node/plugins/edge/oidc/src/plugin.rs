//! The OIDC plugin: the tables `[[login_providers]]`, and their routes.

use std::sync::Arc;

use axum::http::header::CONTENT_TYPE;
use axum::response::IntoResponse;
use axum::routing::MethodFilter;
use config::{Config, Section, SettingError};
use edge::identities::api::{NonceError, register_openly};
use entity::{Method, Refusal};
use gateway::Plugin;
use gateway::adapter::Adapter;
use gateway::outline::Outline;
use gateway::page::PageSpec;
use gateway::part::{Mount, OpenError, Part};
use gateway::site::{Registration, Site};
use jwt::IssuerKeyCache;
use outbound::Egress;
use schemars::JsonSchema;
use serde::Serialize;

use crate::flow::{
    FORM, OidcFlow, PROBLEMS, TOKEN_PROBLEMS, accept_token, begin, finish, relay_form,
};
use crate::provider::OidcProvider;

/// Adds log-in and registration with an outside provider.
pub fn plugin() -> Plugin {
    Plugin::new("oidc")
        .after("proxy")
        .services([edge::identities::service()])
        .configure(|config, services, _| {
            // The application sets up the other modes.
            if matches!(Site::read(config)?.registration, Registration::Open) {
                register_openly(services);
            }
            Ok(())
        })
        .part::<Oidc>()
}

const SECTION: Section = Section::list("login_providers");

/// Log-in with the providers of the settings.
pub struct Oidc(Vec<OidcProvider>);

/// The providers with which users can log in.
#[derive(JsonSchema, Serialize)]
#[schemars(inline)]
struct LoginProviders {
    items: Vec<LoginProvider>,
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
        let mut all = Vec::<OidcProvider>::new();
        for table in SECTION.tables(config) {
            let it = OidcProvider::read(table.clone()).map_err(|it| SECTION.refuse(it))?;
            let is_plain = it.name.bytes().all(|it| matches!(it, b'a'..=b'z' | b'0'..=b'9' | b'-'));
            if !is_plain
                || !(1..64).contains(&it.name.len())
                || all.iter().any(|own| own.name == it.name)
            {
                return Err(SECTION.refuse("each `name` is another word of a-z, 0-9 and hyphens"));
            }
            all.push(it);
        }
        Ok(Self(all))
    }

    fn open(self, node: &mut Mount<'_>) -> Result<(), OpenError> {
        let shown = |OidcProvider { name, label, .. }: &OidcProvider| LoginProvider {
            name: name.clone(),
            label: label.as_ref().unwrap_or(name).clone(),
        };
        let list = LoginProviders { items: self.0.iter().map(shown).collect() };
        let list = serde_json::to_string(&list).expect("it is plain data");
        let summary = "Lists the OpenID Connect providers with which users can log in.";
        let page = PageSpec {
            schema: node.description.schema::<LoginProviders>(),
            list: Some("items"),
            ..PageSpec::json("ListLoginProviders", "/v2/login-providers", summary)
        };
        let list = ([(CONTENT_TYPE, "application/json")], list);
        node.page(&page, move |_| std::future::ready(Ok(list.clone().into_response())));

        let client = node.need::<Egress>().client(None);
        let flow = Arc::new(OidcFlow {
            providers: self.0,
            issuers: IssuerKeyCache::new(client.clone()),
            client,
        });
        add_routes(node, &flow);
        Ok(())
    }
}

fn add_routes(node: &mut Mount<'_>, flow: &Arc<OidcFlow>) {
    let at = |name, method, path| Adapter { name, method, path };
    let there = at("BeginProviderLogIn", MethodFilter::GET, "/oidc/{provider}");
    let back = at("FinishProviderLogIn", MethodFilter::GET, "/oidc/{provider}/callback");
    let posted = at("RelayProviderForm", MethodFilter::POST, back.path);
    let native = at("AcceptProviderToken", MethodFilter::POST, "/oidc/{provider}/token");
    node.adapter(there, flow, |flow, request, _| begin(flow, request));
    node.adapter(back, flow, |flow, request, _| finish(flow, request));
    node.adapter(posted, flow, relay_form);
    node.adapter(native, flow, accept_token);

    let outline = |at: Adapter, text| {
        Outline::new(at.name, "identities", text).required(
            "path",
            "provider",
            "The name of the provider.",
        )
    };
    let returns =
        "Takes a browser back from a provider, and sends it to the app with a ticket in a cookie.";
    for (at, text) in [(there, "Sends a browser to a provider."), (back, returns)] {
        outline(at, text)
            .problems(Method::Get, &PROBLEMS)
            .reply(303, "The browser goes on.", &[])
            .add(&mut node.description, "get", at.path);
    }
    outline(posted, "Takes the form that a provider posts, and sends the browser to the callback.")
        .body(&[FORM])
        .problems(Method::Post, &PROBLEMS)
        .reply(303, "The browser goes on.", &[])
        .add(&mut node.description, "post", posted.path);
    outline(native, "Trades the `id_token` and `nonce` of a native app for a ticket in a cookie.")
        .body(&[FORM])
        .problems(Method::Post, &[&TOKEN_PROBLEMS[..], NonceError::PROBLEMS].concat())
        .reply(204, "The cookie has the ticket.", &[])
        .add(&mut node.description, "post", native.path);
}
