//! Upstreams of the settings: one server each, behind the edge cache.

use axum::http::Uri;
use axum::http::uri::{Authority, Scheme};
use config::{Config, Section, SettingError};
use serde::Deserialize;
use upstreams::upstreams::api::SetUpstream;

use crate::routes::host_name;

/// Where they are in the configuration.
pub(crate) const SECTION: Section = Section::list("upstreams");

/// Most upstreams.
const UPSTREAMS_MAX: usize = 1_000;

/// A table `[[upstreams]]`.
#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
struct Written {
    host: String,
    url: String,
}

/// Reads the tables of the configuration.
pub(crate) fn read(config: &Config) -> Result<Vec<SetUpstream>, SettingError> {
    let mut found = Vec::<SetUpstream>::new();
    for table in SECTION.tables(config) {
        let wrong = |why: &str| SECTION.refuse_table(table, why.to_owned());
        let written = table.clone().try_into();
        let Written { host, url } =
            written.map_err(|error: toml::de::Error| wrong(&format!("{}.", error.message())))?;
        let url = origin(&url)
            .ok_or_else(|| wrong("`url` is a scheme and a host: \"http://10.0.0.7:9000\"."))?;
        if host.is_empty() || !host.parse().is_ok_and(|it: Authority| it.host() == host) {
            return Err(wrong("`host` is a name without a port: \"img.example.com\"."));
        }
        let host = host_name(&host);
        if found.iter().any(|it| it.name == host) {
            return Err(wrong("There is another upstream for this host."));
        }
        if found.len() == UPSTREAMS_MAX {
            return Err(wrong(&format!("There are more than {UPSTREAMS_MAX} upstreams.")));
        }
        let mut upstream = SetUpstream::new(&host, &host, &url);
        (upstream.routes[0].is_cached, upstream.rewrites_host) = (true, true);
        (upstream.breaker.failures, upstream.retries, upstream.requests_max) = (0, 0, u32::MAX);
        found.push(upstream);
    }
    Ok(found)
}

fn origin(url: &str) -> Option<String> {
    let parts = url.parse::<Uri>().ok()?.into_parts();
    let scheme = parts.scheme.filter(|it| [Scheme::HTTP, Scheme::HTTPS].contains(it))?;
    let authority = parts.authority.filter(|it| !it.as_str().contains('@'))?;
    let is_root = parts.path_and_query.is_none_or(|it| it.as_str() == "/");
    is_root.then(|| format!("{scheme}://{authority}"))
}

#[cfg(test)]
mod tests {
    use super::*;

    fn read(tables: &[&str]) -> Result<Vec<SetUpstream>, String> {
        let config =
            tables.iter().fold(Config::default(), |it, text| it.with_table("upstreams", text));
        super::read(&config).map_err(|error| error.to_string())
    }

    #[test]
    fn a_table_is_a_route_and_a_server() {
        let table = "host = \"Img.example\"\nurl = \"http://10.0.0.7:9000/\"";
        let upstream = read(&[table]).unwrap().remove(0);
        let found = (&*upstream.routes[0].host, &*upstream.servers[0].url);
        assert_eq!(found, ("img.example", "http://10.0.0.7:9000"));
    }

    #[test]
    fn wrong_upstreams_are_refused_with_reasons() {
        let url = "url = \"http://a\"";
        let host = "host = \"a\"";
        let cases: [(&[&str], &str); 8] = [
            (&[url], "missing field `host`"),
            (&[&format!("{host}\n{url}\nport = 1")], "unknown field `port`"),
            (&[&format!("host = \"\"\n{url}")], "`host` is a name"),
            (&[&format!("host = \"a:1\"\n{url}")], "`host` is a name"),
            (&[&format!("{host}\nurl = \"a:1\"")], "`url` is a scheme"),
            (&[&format!("{host}\nurl = \"ftp://a\"")], "`url` is a scheme"),
            (&[&format!("{host}\nurl = \"http://a/b\"")], "`url` is a scheme"),
            (&[&format!("{host}\n{url}"), &format!("{host}\n{url}")], "another upstream"),
        ];
        for (tables, expected) in cases {
            let error = read(tables).unwrap_err();
            assert!(error.contains("[upstreams] ") && error.contains(expected), "{error}");
        }
    }
}
