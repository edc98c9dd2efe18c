//! The plugin that reads the secret of an incoming webhook.

use std::fs;
use std::io::{self, ErrorKind};
use std::path::{Path, PathBuf};

use gateway::Plugin;
use gateway::part::{ConfiguredPart, OpenError};

/// Adds a secret for `RequestContext::verify_hmac`. Each node reads the file when it starts, and ignores white space
/// around its text. `name` is also the name of the plugin.
#[track_caller]
pub fn hmac_secret(name: &'static str, file: impl Into<PathBuf>) -> Plugin {
    let file: PathBuf = file.into();
    Plugin::new(name).part_with(move |_| {
        let file = file.clone();
        Ok(ConfiguredPart::new(move |node| {
            let invalid =
                |error| OpenError::Io(format!("authentication_invalid: {}", file.display()), error);
            node.gateway.driver.hmac_secrets.insert(name, &read(&file).map_err(invalid)?);
            Ok(())
        }))
    })
}

/// The sender chooses the secret, so it has no least length. But anyone could sign with an empty one.
fn read(file: &Path) -> io::Result<Vec<u8>> {
    let secret = fs::read(file)?.trim_ascii().to_vec();
    if secret.is_empty() {
        return Err(io::Error::new(ErrorKind::InvalidInput, "the secret is empty"));
    }
    Ok(secret)
}
