//! Settings of the shared cache: the section `[shared_cache]` of the configuration.

use std::ops::RangeInclusive;
use std::time::Duration;
use std::{fmt, fs};

use config::{Config, Section, SettingError};
use redis::io::tcp::TcpSettings;
use redis::{Client, ConnectionInfo, ProtocolVersion};
use serde::Deserialize;

/// Where they are in the configuration.
pub(crate) const SECTION: Section = Section::table("shared_cache");

/// Default timeout of a command, in milliseconds: a few of the largest entries pass a network of 1 Gbit/s in it.
const TIMEOUT_MS: u32 = 100;

/// Timeouts that may be set, in milliseconds.
const TIMEOUTS_MS: RangeInclusive<u32> = 1..=10_000;

/// The Redis or Valkey server. `Debug` shows no password.
pub(crate) struct Server {
    pub(super) client: Client,
    /// Of one command.
    pub(super) timeout: Duration,
}

/// What an operator may set. `config/roost.toml` explains each.
#[derive(Default, Deserialize)]
#[serde(default, deny_unknown_fields)]
struct Written {
    url: Option<String>,
    password_file: Option<String>,
    timeout_ms: Option<u32>,
}

impl Server {
    /// Reads the section. None if it names no server.
    pub(crate) fn read(config: &Config) -> Result<Option<Self>, SettingError> {
        let Written { url, password_file, timeout_ms } = SECTION.read(config)?;
        let timeout_ms = timeout_ms.unwrap_or(TIMEOUT_MS);
        if !TIMEOUTS_MS.contains(&timeout_ms) {
            let (min, max) = TIMEOUTS_MS.into_inner();
            let why = format!("timeout_ms is {timeout_ms}; expected a number from {min} to {max}");
            return Err(SECTION.refuse(why));
        }
        let Some(url) = url else { return Ok(None) };
        // The URL may hold a password, so the error does not repeat it.
        let wrong = |_| SECTION.refuse("url: expected redis://host:port, or rediss:// for TLS");
        let info: ConnectionInfo = url.parse().map_err(wrong)?;
        let mut session = info.redis_settings().clone();
        if let Some(file) = password_file {
            let unread = |error| SECTION.refuse(format!("password_file: {file}: {error}"));
            session = session.set_password(fs::read_to_string(&file).map_err(unread)?.trim());
        }
        let info = info
            .set_redis_settings(
                session.set_protocol(ProtocolVersion::RESP2).set_skip_set_lib_name(),
            )
            .set_tcp_settings(TcpSettings::default().set_nodelay(true));
        let client = Client::open(info).map_err(wrong)?;
        Ok(Some(Self { client, timeout: Duration::from_millis(timeout_ms.into()) }))
    }
}

impl fmt::Debug for Server {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}", self.client.get_connection_info().addr())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn settings_are_checked_and_no_password_is_shown() {
        let cases = [
            ("url", "", "Ok(None)"),
            ("url", "redis://:hunter2@127.0.0.1", "Ok(Some(127.0.0.1:6379))"),
            ("url", "rediss://ann:hunter2@localhost:7/3", "Ok(Some(localhost:7))"),
            ("url", "http://:hunter2@127.0.0.1", "url: expected redis://"),
            ("url", "redis://:hunter2@127.0.0.1/first", "url: expected redis://"),
            ("url", "redis://:hunter2@", "url: expected redis://"),
            ("password", "hunter2", "unknown field `password`"),
            ("password_file", "/no/such/file", "password_file: /no/such/file: No such file"),
            ("timeout_ms", "0", "timeout_ms is 0; expected a number from 1 to 10000"),
        ];
        for (name, value, expected) in cases {
            let config = Config::default().with(SECTION.name, "url", "redis://:hunter2@127.0.0.1");
            let read = format!("{:?}", Server::read(&config.with(SECTION.name, name, value)));
            assert!(read.contains(expected) && !read.contains("hunter2"), "{value}: {read}");
        }
    }
}
