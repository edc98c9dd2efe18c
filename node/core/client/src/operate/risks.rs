//! Unsafe settings of a cluster, for `roost status`.

use axum::http::Method;
use base::limits::rule::MEMBER_RULES;
use boot::assembly::LOCAL_BACKUPS;
use futures::future::join_all;
use serde::Serialize;
use serde_json::Value;

use super::options::{ClientOptions, OperateError};

/// The routes from whose responses the risks are derived.
const PATHS: [&str; 4] = [
    "/v2/site",
    "/v2/moderation/moderators",
    "/v2/operator/limits",
    "/v2/operator/alert-receivers",
];

/// An unsafe setting, and its remedy.
#[derive(Serialize)]
pub(super) struct ConfigRisk {
    pub(super) code: &'static str,
    pub(super) detail: String,
}

/// Asks the cluster. `backups` is the answer of the route of that name.
pub(super) async fn find(client: &ClientOptions, backups: &Value) -> Vec<ConfigRisk> {
    let mut unknown = Vec::new();
    let answers = join_all(PATHS.map(|it| client.request(Method::GET, it.to_owned(), None))).await;
    let answers = answers.into_iter().map(|answer| match answer {
        Ok(answer) => answer,
        // Another application has no such route.
        Err(OperateError::Refused(why)) if why.starts_with("not_found:") => Value::Null,
        Err(error) => {
            unknown.push(ConfigRisk { code: "not_checked", detail: error.to_string() });
            Value::Null
        }
    });
    let answers: [Value; 4] = answers.collect::<Vec<_>>().try_into().expect("one for each path");
    judge(&answers, backups).chain(unknown).collect()
}

fn judge(
    [site, moderators, limits, receivers]: &[Value; 4],
    backups: &Value,
) -> impl Iterator<Item = ConfigRisk> + use<> {
    let is_empty = |list: &Value| list.as_array().is_some_and(Vec::is_empty);
    let is_enforced = |name: &&str| {
        let mut rules = limits["items"].as_array().into_iter().flatten().map(|it| &it["rule"]);
        rules.any(|it| it["name"] == *name && it["mode"] == "enforce")
    };
    let target = backups["schedule"]["target"].as_str();
    let is_local = target.map(|it| it.ends_with(LOCAL_BACKUPS));
    let all = [
        (
            site["takes_plain_passwords"] == true,
            "passwords_without_tls",
            "Other machines may send passwords in plain HTTP. Serve TLS, and set `plain_networks = \"\"` in the section [safety].",
        ),
        (
            site["registration"] == "open",
            "registration_open",
            "Everyone who reaches the site can register. Unless you want that, set `registration` in the section [site].",
        ),
        (
            is_empty(&moderators["items"]),
            "moderator_missing",
            "No moderator sees reports. Name one with `roost moderators add HANDLE`.",
        ),
        (
            moderators.is_object() && limits.is_object() && !MEMBER_RULES.iter().all(is_enforced),
            "members_unlimited",
            "A member's posts, messages or follows have no limit. Set `defaults = true` in the section [safety].",
        ),
        (
            is_empty(&receivers["items"]),
            "alert_receiver_missing",
            "Alerts reach no one. Add a receiver with `roost alert-receivers set`.",
        ),
        (
            is_local == Some(true),
            "backups_local",
            "The backups are lost with the node's disk. Set a `target` elsewhere in the section [backup].",
        ),
        (
            is_local == Some(false) && backups["is_encrypted"] == false,
            "backups_unencrypted",
            "Every reader of the target can read all data. Set `encrypt_with_secret = true` or `recipients` in the section [backup].",
        ),
    ];
    all.into_iter()
        .filter(|it| it.0)
        .map(|(_, code, detail)| ConfigRisk { code, detail: detail.to_owned() })
}
