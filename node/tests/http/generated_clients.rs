//! Code generators understand `/v2/openapi.json`, and the types of the SDK agree with it.
//!
//! Covers: `gateway`, `web-app`.

use rig::{Rig, ask, rig};
use serde_json::{Value, json};
use testkit::{ROOT, folder, tool, variable};
use tokio::process::Command;

use crate::socket::Socket;

async fn run(command: &mut Command) {
    let output = command.output().await.expect("it can be started");
    let [text, errors] = [&output.stdout, &output.stderr].map(|it| String::from_utf8_lossy(it));
    assert!(output.status.success(), "{text}{errors}");
}

fn fields(object: &Value) -> impl Iterator<Item = (&String, &Value)> {
    object.as_object().into_iter().flatten()
}

#[tokio::test(flavor = "multi_thread")]
async fn python_and_typescript_call_every_read() {
    let Some(tools) = tool("ROOST_TEST_GENERATORS") else { return };
    let rig = Rig::of(&rig::quick(), node::app()).await;
    let folder = folder("generated-clients");
    let document = rig.send(ask("GET /v2/openapi.json")).await;
    std::fs::write(folder.join("openapi.json"), document.text()).expect("the folder is ours");
    let script = |ending: &str| format!("{ROOT}/node/tests/http/clients/generated.{ending}");
    let arguments = [script("py"), rig.url(), rig.operator.clone()];
    run(Command::new(format!("{tools}/bin/python")).current_dir(&folder).args(arguments)).await;
    let arguments = [script("mjs"), format!("{tools}/node_modules"), rig.url()];
    run(Command::new("node").current_dir(&folder).args(arguments)).await;
}

#[tokio::test]
async fn the_types_of_the_sdk_are_current() {
    // Node.js comes with this tool.
    let Some(_) = tool("ROOST_TEST_CENTRIFUGE_JS") else { return };
    let rig = Rig::of(&rig::quick(), node::app()).await;
    let arguments = [format!("{ROOT}/node/sdk/schema.mjs"), rig.url() + "/v2/openapi.json"];
    let mode = variable("UPDATE_GOLDEN").is_none().then_some("--check");
    run(Command::new("node").args(arguments).args(mode)).await;
}

#[tokio::test]
async fn types_and_operations_have_readable_names() {
    let rig = rig().await;
    let document = rig.send(ask("GET /v2/openapi.json")).await.json();
    let (schemas, mut unclear) = (&document["components"]["schemas"], Vec::new());
    for (name, schema) in fields(schemas) {
        // The second type of a name gets a number, unless it has `#[schemars(rename = "…")]`.
        let is_numbered = name.strip_suffix('2').is_some_and(|it| schemas.get(it).is_some());
        let mut variants = schema["oneOf"].as_array().into_iter().flatten();
        if is_numbered || variants.any(|it| it["$ref"].is_null()) {
            unclear.push(name.as_str());
        }
    }
    let shipped = fields(&document["paths"]).filter(|it| !it.0.starts_with("/v2/test/"));
    for (_, operation) in shipped.flat_map(|it| fields(it.1)) {
        let name = operation["operationId"].as_str().expect("each has one");
        if name.matches(char::is_uppercase).count() < 2 || name.starts_with("My") {
            unclear.push(name);
        }
        assert_eq!(operation["responses"]["default"]["$ref"], "#/components/responses/Problem");
    }
    assert!(unclear.is_empty(), "{unclear:?}");

    let poll = &document["paths"]["/v2/polls/{poll}"]["get"];
    assert_eq!([&poll["operationId"], &poll["summary"]], ["ReadPoll", "Read poll"]);
    assert_eq!(poll["x-problems"]["422"]["invalid_input"], "none");
    assert_eq!(document["paths"]["/files/upload"]["post"]["operationId"], "UploadFile");

    let ann = rig.register("ann").await;
    let mut socket = Socket::connected(&rig, &ann.token).await;
    for (id, name) in [(2, "Me"), (3, "ReadOwnAccount")] {
        assert!(socket.rpc(id, name, json!({})).await.to_string().contains(&ann.id), "{name}");
    }
}
