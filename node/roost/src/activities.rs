//! The workers of activities, which run a function or post to a URL, and the values that a program provides to all workers.

use std::collections::BTreeMap;
use std::sync::Arc;

use config::{Config, Section, SettingError};
use entity::Service;
use entity::activity::{ActivityType, Failure, ProvidedType, ProvidedValues, encoded_output};
use gateway::job_runner::Worker;
use gateway::part::{ConfiguredPart, Mount};
use gateway::plugin::ProvideFn;
use outbound::{Egress, HttpClient, WebhookKey};
use server::launch::LaunchError;

/// A table for each activity that runs at a URL; `config/roost.toml` explains it.
pub(crate) const SECTION: Section = Section::table("activities");

/// Where the attempts of an activity are posted.
struct ActivityEndpoint {
    url: String,
    key: WebhookKey,
}

/// Makes the provided values, and checks that each activity can run.
pub(crate) fn read(
    config: &Config,
    services: &[Service],
    providers: &[(&str, ProvideFn)],
) -> Result<ConfiguredPart, LaunchError> {
    let activities: Vec<_> = services.iter().flat_map(|it| it.activities.clone()).collect();
    let mut endpoints = read_endpoints(config, &activities)?;
    let mut values = ProvidedValues::default();
    for (name, provide) in providers {
        provide(config, &mut values).map_err(|error| match error.downcast::<SettingError>() {
            Ok(error) => LaunchError::Setting(*error),
            Err(error) => {
                LaunchError::Activities(format!("provided_value_failed: `{name}`: {error}"))
            }
        })?;
    }
    for activity in activities.iter().filter(|it| !endpoints.contains_key(it.name)) {
        check_function(activity, &values).map_err(LaunchError::Activities)?;
    }

    Ok(ConfiguredPart::new(move |node| {
        let client = node.gateway.client.clone();
        values.insert(HttpClient::new(&node.need::<Egress>(), move || client.now()));
        for activity in &activities {
            let worker = match endpoints.remove(activity.name) {
                Some(endpoint) => url_worker(activity, endpoint, node),
                None => function_worker(activity),
            };
            node.workers.push(worker);
        }
        let values = Arc::new(values);
        for worker in &mut node.workers {
            worker.values = Arc::clone(&values);
        }
        Ok(())
    }))
}

/// Reads the section by hand, because the errors of serde would quote URLs and secrets.
fn read_endpoints(
    config: &Config,
    activities: &[ActivityType],
) -> Result<BTreeMap<String, ActivityEndpoint>, SettingError> {
    let mut endpoints = BTreeMap::new();
    for (name, value) in config.tables.get(SECTION.name).into_iter().flatten() {
        let refuse = |why: &str| SECTION.refuse(format_args!("{name:?}: {why}"));
        if activities.iter().all(|it| it.name != name) {
            let known = activities.iter().map(|it| it.name).collect::<Vec<_>>().join(", ");
            return Err(refuse(&format!(
                "no service has this activity; write names with a dot in quotes. There are: {known}"
            )));
        }
        let table =
            value.as_table().ok_or_else(|| refuse("expected a table with url and secret"))?;
        if let Some(other) = table.keys().find(|it| !matches!(it.as_str(), "url" | "secret")) {
            return Err(refuse(&format!("{other}: there is no such setting")));
        }
        let [url, secret] =
            ["url", "secret"].map(|it| table.get(it).map_or("", |it| it.as_str().unwrap_or("")));
        HttpClient::parse_url(url).map_err(|why| refuse(&format!("url: {why}")))?;
        let key = WebhookKey::of_secret(secret).map_err(|why| refuse(&format!("secret: {why}")))?;
        endpoints.insert(name.clone(), ActivityEndpoint { url: url.to_owned(), key });
    }
    Ok(endpoints)
}

/// Checks an activity that has no URL.
fn check_function(activity: &ActivityType, values: &ProvidedValues) -> Result<(), String> {
    let name = activity.name;
    if activity.options.is_remote {
        return Err(format!(
            "activity_url_missing: the activity `{name}` has no body. Add [activities.\"{name}\"] with `url` and \
             `secret` to the configuration."
        ));
    }
    // The client exists only once the node runs.
    let client = ProvidedType::of::<HttpClient>().name;
    match activity.needs.iter().find(|it| !values.has(**it) && it.name != client) {
        Some(missing) => Err(format!(
            "provided_value_missing: the activity `{name}` takes a `{}`. Add it with `App::provide` or `App::settings`.",
            missing.name
        )),
        None => Ok(()),
    }
}

fn function_worker(activity: &ActivityType) -> Worker {
    let run = activity.run;
    Worker::of_activity(activity, move |input, attempt| async move { run(&input, &attempt).await })
}

fn url_worker(activity: &ActivityType, endpoint: ActivityEndpoint, node: &Mount<'_>) -> Worker {
    let ActivityType { name, input_json, output_of_json, .. } = *activity;
    let (endpoint, client) = (Arc::new(endpoint), node.gateway.client.clone());
    // An activity without a result takes any response.
    let is_unit = output_of_json(b"null").is_ok_and(|it| it == encoded_output(&()));
    Worker::of_activity(activity, move |input, attempt| {
        let (endpoint, seconds) = (Arc::clone(&endpoint), client.now().micros() / 1_000_000);
        async move {
            // A node with a later program may be able to read it.
            let (json, key) = (input_json(&input).map_err(Failure::retry)?, attempt.key());
            let http = attempt
                .provided::<HttpClient>()
                .with_header("roost-activity", name)?
                .with_header("roost-attempt", &attempt.number.to_string())?
                .with_header("webhook-id", &key)?
                .with_header("webhook-timestamp", &seconds.to_string())?
                .with_header("webhook-signature", &endpoint.key.sign(&key, seconds, &json))?;
            let read = |json: &[u8]| output_of_json(if is_unit { b"null" } else { json });
            http.post_json_text(&endpoint.url, json, &key, read).await
        }
    })
}
