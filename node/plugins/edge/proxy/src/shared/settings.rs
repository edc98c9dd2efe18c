//! Settings of the shared cache: the section `[shared_cache]` of the configuration.

use std::ops::RangeInclusive;
use std::time::Duration;
use std::{fmt, fs};

use config::{Config, Section, SettingError};
use redis::io::tcp::TcpSettings;
use redis::{ConnectionInfo, ProtocolVersion};
use serde::Deserialize;

pub const SECTION: Section = Section::table("shared_cache");

/// Default timeout of a command, in milliseconds: a few of the largest entries pass a network of 1 Gbit/s in it.
const TIMEOUT_MS: u32 = 100;

/// Timeouts that may be set, in milliseconds.
const TIMEOUTS_MS: RangeInclusive<u32> = 1..=10_000;

/// The Redis or Valkey server. `Debug` shows no password.
pub struct SharedCacheServer {
    /// With sentinels, its host is the name by which they know the primary.
    pub(super) info: ConnectionInfo,
    /// Further nodes of its Redis Cluster.
    pub(super) cluster: Vec<ConnectionInfo>,
    pub(super) sentinels: Vec<ConnectionInfo>,
    /// Timeout of one command.
    pub(super) timeout: Duration,
}

/// The section `[shared_cache]`; `config/roost.toml` explains each.
#[derive(Default, Deserialize)]
#[serde(default, deny_unknown_fields)]
struct SharedCacheSection {
    url: Option<String>,
    cluster_urls: Vec<String>,
    sentinel_urls: Vec<String>,
    password_file: Option<String>,
    timeout_ms: Option<u32>,
}

impl SharedCacheServer {
    /// Reads the section. None if it names no server.
    pub fn read(config: &Config) -> Result<Option<Self>, SettingError> {
        let SharedCacheSection { url, cluster_urls, sentinel_urls, password_file, timeout_ms } =
            SECTION.read(config)?;
        let timeout_ms = timeout_ms.unwrap_or(TIMEOUT_MS);
        if !TIMEOUTS_MS.contains(&timeout_ms) {
            let (min, max) = TIMEOUTS_MS.into_inner();
            let why = format!("timeout_ms is {timeout_ms}; expected a number from {min} to {max}");
            return Err(SECTION.refuse(why));
        }
        let lists = usize::from(!cluster_urls.is_empty()) + usize::from(!sentinel_urls.is_empty());
        if lists > usize::from(url.is_some()) {
            return Err(
                SECTION.refuse("cluster_urls and sentinel_urls need url, and exclude each other")
            );
        }
        let Some(url) = url else { return Ok(None) };
        let info = parse("url", &url)?;
        let mut session = info.redis_settings().clone();
        if let Some(file) = password_file {
            let unread = |error| SECTION.refuse(format!("password_file: {file}: {error}"));
            session = session.set_password(fs::read_to_string(&file).map_err(unread)?.trim());
        }
        let cluster = cluster_urls
            .iter()
            .map(|url| parse("cluster_urls", url).map(|it| it.set_redis_settings(session.clone())));
        let sentinels = sentinel_urls.iter().map(|url| parse("sentinel_urls", url));
        Ok(Some(Self {
            info: info.set_redis_settings(session.clone()),
            cluster: cluster.collect::<Result<_, _>>()?,
            sentinels: sentinels.collect::<Result<_, _>>()?,
            timeout: Duration::from_millis(timeout_ms.into()),
        }))
    }
}

fn parse(setting: &str, url: &str) -> Result<ConnectionInfo, SettingError> {
    // The URL may hold a password, so the error does not repeat it.
    let wrong =
        |_| SECTION.refuse(format!("{setting}: expected redis://host:port, or rediss:// for TLS"));
    let info: ConnectionInfo = url.parse().map_err(wrong)?;
    let session = info.redis_settings().clone().set_protocol(ProtocolVersion::RESP2);
    Ok(info
        .set_redis_settings(session.set_skip_set_lib_name())
        .set_tcp_settings(TcpSettings::default().set_nodelay(true)))
}

impl fmt::Debug for SharedCacheServer {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}", self.info.addr())
    }
}
