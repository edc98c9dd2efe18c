//! Compatibility: every line of the `.txt` files in this folder gives the same result here and on workerd.

use std::fs;
use std::process::Command;

use isolate::Script;
use serde_json::Value;

use crate::rig::{evaluator, pool, run};

/// A part of each expression whose results differ, and the reason.
const DIFFERENCES: &[(&str, &str)] = &[
    ("new Request('http://u:p@", "The Fetch standard refuses credentials in the URL of a request."),
    ("new FormData(); f.append('a\"ü'", "workerd leaves a quote in the name of a field escaped."),
    (
        "const written = w.write(1)",
        "By the Streams standard, a cancellation rejects a pending write.",
    ),
    (
        "const full = w.desiredSize",
        "By the Streams standard, a write counts until a later microtask.",
    ),
    ("redirect: 'error'", "workerd needs a compatibility flag for it."),
    ("cache: 'force-cache'", "The mode is a hint, which workerd refuses."),
    ("mode: 'byob'", "There are no BYOB readers; the option throws."),
    ("typeof WebSocketPair", "These APIs are missing; their use throws with their name."),
    ("crv: 'P-384' }, a", "Web Crypto refuses a JWK that names another curve."),
    ("/* refused */", "The locale lacks this format, which throws with its name."),
    ("/* fallback */", "The locale is missing, so the next requested one applies."),
    ("/* named zone */", "workerd prints an offset for Greenwich Mean Time in the British Isles."),
    ("'US/Eastern'", "ECMA-402 now keeps the name of a zone that is a link to another."),
];

/// One script, without access to any network.
const CONFIG: &str = r#"using Workerd = import "/workerd/workerd.capnp";
const config :Workerd.Config = (services = [
    (name = "main", worker = (modules = [(name = "script.js", esModule = embed "script.js")], compatibilityDate = "2026-06-01")),
    (name = "internet", network = (allow = [])),
]);"#;

fn expressions() -> Vec<String> {
    let entries = fs::read_dir("tests/scripts").expect("tests run in their crate").flatten();
    let mut files: Vec<_> = entries
        .map(|it| it.path())
        .filter(|it| it.extension().is_some_and(|it| it == "txt"))
        .collect();
    files.sort();
    let text: String = files.iter().map(|it| fs::read_to_string(it).expect("it is text")).collect();
    text.lines().filter(|it| !it.is_empty() && !it.starts_with("//")).map(str::to_owned).collect()
}

/// Returns an expression for the result of a line, or the name of its error.
pub(crate) fn program(line: &str) -> String {
    let body = if line.contains("return ") { line.into() } else { format!("return {line}") };
    format!("(async () => {{ {body} }})().then((it) => [it], (error) => error.name)")
}

/// Returns the JSON of each result on a line.
fn run_on_workerd(modules: &str, name: &str, lines: &[String]) -> String {
    let folder = format!("{}/{name}", env!("CARGO_TARGET_TMPDIR"));
    let prints: Vec<_> = lines
        .iter()
        .map(|it| format!("console.log(JSON.stringify(await {}));", program(it)))
        .collect();
    let script =
        format!("export default {{ async test(_, env, ctx) {{ {} }} }}", prints.join("\n"));
    fs::create_dir_all(&folder).expect("the folder is ours");
    for (name, text) in [("config.capnp", CONFIG), ("script.js", &script)] {
        fs::write(format!("{folder}/{name}"), text).expect("the folder is ours");
    }
    let mut workerd = Command::new(format!("{modules}/.bin/workerd"));
    workerd
        .args(["test", "config.capnp"])
        .current_dir(folder)
        .env("TZ", "UTC")
        .env("LC_ALL", "en_US.UTF-8");
    crate::web::output(&mut workerd)
}

#[tokio::test]
async fn web_apis_agree_with_workerd() {
    let Some(modules) = testkit::tool("ROOST_TEST_WORKERD") else { return };
    let lines = expressions();
    let expected = run_on_workerd(&modules, "workerd", &lines);
    assert_eq!(expected.lines().count(), lines.len(), "{expected}");
    let (pool, mut faults) = (pool(Script { memory_bytes: 128 << 20, ..evaluator() }), Vec::new());
    for (line, expected) in lines.iter().zip(expected.lines()) {
        let actual = run(&pool, &format!("return {}", program(line))).await;
        let reason = DIFFERENCES.iter().find(|it| line.contains(it.0)).map(|it| it.1);
        if (actual.as_deref() == Ok(expected)) == reason.is_some() {
            faults.push(format!(
                "{line}\n  workerd: {expected}\n  here: {actual:?}\n  listed: {reason:?}"
            ));
        }
    }
    assert!(faults.is_empty(), "{}", faults.join("\n"));
}

/// The languages that both runtimes have, the common regions, and those with gaps.
const LOCALES: &str =
    "af am ar ar-SA bg bn bn-IN ca cs da de de-AT de-CH de-LI el el-CY en en-150 en-AE en-AT
    en-AU en-BW en-BZ en-CA en-CH en-CZ en-DE en-DK en-EE en-ES en-FI en-FR en-GB en-GE en-HU
    en-IE en-IL en-IN en-IT en-JP en-LT en-LV en-MT en-NL en-NO en-NZ en-PK en-PL en-PT en-RO
    en-SE en-SG en-SI en-SK en-UA en-ZA en-ZW es es-419 es-AR es-BO es-CL es-CO es-DO es-GQ
    es-GT es-HN es-MX es-PA es-PR es-PY es-US es-UY es-VE et fa fi fil fr fr-BE fr-CA fr-CH
    fr-CM fr-MA gu he hi hr hu id it ja kn ko ko-CN ko-KP lt lv ml mr ms ms-BN nb nl nl-AW
    nl-BE nl-BQ nl-CW nl-SR nl-SX no pl pt pt-CV pt-GQ pt-PT ro ro-MD ru ru-UA sk sl sr sr-BA
    sr-Latn-BA sv sv-AX sw sw-KE ta ta-MY ta-SG te th tr uk ur ur-IN vi zh zh-Hant zh-Hant-HK
    zh-Hant-MO";

#[tokio::test]
async fn each_locale_formats_as_on_workerd_or_refuses() {
    let Some(modules) = testkit::tool("ROOST_TEST_WORKERD") else { return };
    let source = include_str!("locales.js").replace("export ", "");
    let line = |it| format!("{source} return Object.values(samplesOf('{it}')).flat()");
    let lines: Vec<_> = LOCALES.split_whitespace().map(line).collect();
    let expected = run_on_workerd(&modules, "workerd-locales", &lines);
    assert_eq!(expected.lines().count(), lines.len(), "{expected}");
    let pool = pool(Script { memory_bytes: 128 << 20, ..evaluator() });
    for ((locale, line), expected) in LOCALES.split_whitespace().zip(&lines).zip(expected.lines()) {
        let actual: Vec<Value> = serde_json::from_str(&run(&pool, line).await.unwrap()).unwrap();
        let [expected]: [Vec<Value>; 1] = serde_json::from_str(expected).unwrap();
        assert!(actual[0].is_string(), "{locale} refuses a plain date");
        for (actual, expected) in actual.iter().zip(&expected).filter(|it| !it.0.is_null()) {
            assert_eq!(actual, expected, "{locale}");
        }
    }
}
