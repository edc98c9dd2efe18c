//! The plugin that the manual shows.
//!
//! Covers: `gateway`, `roost`.

use std::sync::Arc;

use roost::Operation;
use roost::accounts::api::Me;
use roost::plugin_prelude::*;
use serde::Deserialize;

/// `GET /whoami`, and the section `[whoami]`.
#[derive(Default, Deserialize)]
#[serde(default, deny_unknown_fields)]
struct WhoAmI {
    greeting: String,
}

const SECTION: Section = Section::table("whoami");

impl Part for WhoAmI {
    const SECTIONS: &[Section] = &[SECTION];

    fn read(config: &Config) -> Result<Self, SettingError> {
        SECTION.read(config)
    }

    fn open(self, node: &mut Mount<'_>) -> Result<(), OpenError> {
        let at = Adapter { name: "Greet", method: MethodFilter::GET, path: "/whoami" };
        node.adapter(at, &Arc::new(self), serve);
        Outline::new(at.name, "accounts", "Greets the caller.")
            .secured("account")
            .reply(200, "The greeting.", &["text/plain"])
            .add(&mut node.description, "get", at.path);
        Ok(())
    }
}

async fn serve(part: Arc<WhoAmI>, request: AdapterRequest, _: Body) -> Result<Response, Problem> {
    let pass = request.enter(Access::Account, Credentials::Headers(&request.head.headers)).await?;
    let profile = pass.run(async |cx| Me {}.run(&cx).await).await?;
    Ok(format!("{} {}", part.greeting, profile.handle).into_response())
}

#[tokio::test]
async fn a_part_serves_with_its_settings() {
    let config = Config { settings: [].into(), ..rig::quick() }.with("whoami", "greeting", "Hello");
    let app = roost::App::new("greeter").with(roost::accounts());
    let rig = rig::Rig::of(&config, app.with(Plugin::new("whoami").part::<WhoAmI>())).await;
    let token = rig.register("alice").await.token;
    assert_eq!(rig.send(rig::ask("GET /whoami").token(&token)).await.text(), "Hello alice");
    assert_eq!(rig.send(rig::ask("GET /whoami")).await.status, 401);
}
