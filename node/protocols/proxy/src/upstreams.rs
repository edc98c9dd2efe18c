//! Upstreams: web servers that the node serves under names of their own.

use std::collections::BTreeMap;

use axum::http::Uri;
use axum::http::uri::{Authority, Scheme};
use config::{Config, Section, SettingError};
use serde::Deserialize;

/// Where they are in the configuration.
pub(crate) const SECTION: Section = Section::list("upstreams");

/// Most upstreams.
pub(crate) const UPSTREAMS_MAX: usize = 1_000;

/// Upstreams by the host that clients ask for.
#[derive(Clone, Debug, Default)]
pub(crate) struct Upstreams(BTreeMap<String, Upstream>);

/// A web server.
#[derive(Clone, Debug, Eq, PartialEq)]
pub(crate) struct Upstream {
    /// `http` or `https`.
    pub(crate) scheme: Scheme,
    /// Its host, with a port if it has one.
    pub(crate) authority: Authority,
}

/// A table `[[upstreams]]`.
#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
struct Written {
    host: String,
    url: String,
}

impl Upstreams {
    /// Reads the tables of the configuration.
    pub(crate) fn read(config: &Config) -> Result<Self, SettingError> {
        let mut found = BTreeMap::new();
        for table in SECTION.tables(config) {
            let wrong = |why: String| SECTION.refuse_table(table, why);
            let written = table.clone().try_into();
            let Written { host, url } =
                written.map_err(|error: toml::de::Error| wrong(format!("{}.", error.message())))?;
            let upstream = upstream(&url).ok_or_else(|| {
                wrong("`url` is a scheme and a host: \"http://10.0.0.7:9000\".".to_owned())
            })?;
            if host.is_empty() || !host.parse().is_ok_and(|it: Authority| it.host() == host) {
                return Err(wrong(
                    "`host` is a name without a port: \"img.example.com\".".to_owned(),
                ));
            }
            if found.insert(host.to_ascii_lowercase(), upstream).is_some() {
                return Err(wrong("There is another upstream for this host.".to_owned()));
            }
            if found.len() > UPSTREAMS_MAX {
                return Err(wrong(format!("There are more than {UPSTREAMS_MAX} upstreams.")));
            }
        }
        Ok(Self(found))
    }

    /// All of them, with their hosts.
    pub(crate) fn iter(&self) -> impl Iterator<Item = (&str, &Upstream)> {
        self.0.iter().map(|(host, it)| (&**host, it))
    }

    /// Whether there are none.
    pub(crate) fn is_empty(&self) -> bool {
        self.0.is_empty()
    }

    /// The upstream for the `Host` of a request, with the name that it has here.
    pub(crate) fn find(&self, host: &str) -> Option<(&str, &Upstream)> {
        let authority: Authority = host.parse().ok()?;
        let name = authority.host().to_ascii_lowercase();
        self.0.get_key_value(&name).map(|(name, it)| (&**name, it))
    }
}

fn upstream(url: &str) -> Option<Upstream> {
    let parts = url.parse::<Uri>().ok()?.into_parts();
    let scheme = parts.scheme.filter(|it| [Scheme::HTTP, Scheme::HTTPS].contains(it))?;
    let authority = parts.authority.filter(|it| !it.as_str().contains('@'))?;
    let is_root = parts.path_and_query.is_none_or(|it| it.as_str() == "/");
    is_root.then_some(Upstream { scheme, authority })
}

#[cfg(test)]
mod tests {
    use super::*;

    fn read(tables: &[&str]) -> Result<Upstreams, String> {
        let config =
            tables.iter().fold(Config::default(), |it, text| it.with_table("upstreams", text));
        Upstreams::read(&config).map_err(|error| error.to_string())
    }

    #[test]
    fn upstreams_are_found_by_host() {
        let table = "host = \"Img.example\"\nurl = \"http://10.0.0.7:9000/\"";
        let upstreams = read(&[table]).unwrap();
        let found = |host| upstreams.find(host).map(|(name, it)| (name, it.authority.as_str()));
        let expected = Some(("img.example", "10.0.0.7:9000"));
        assert_eq!([found("img.example"), found("IMG.example:8080")], [expected; 2]);
        assert_eq!([found("a.img.example"), found(""), found("img example")], [None; 3]);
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
