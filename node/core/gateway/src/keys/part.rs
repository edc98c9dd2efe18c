//! The part with the routes and tasks of the keyring and the audit log. Both keep a file in the data folder.

use std::sync::Arc;

use config::{Config, SettingError};

use super::routes;
use crate::part::{Mount, OpenError, Part};

/// The keyring and the audit log on a node.
#[derive(Debug)]
pub struct Keys;

impl Part for Keys {
    fn read(_: &Config) -> Result<Self, SettingError> {
        Ok(Self)
    }

    fn open(self, node: &mut Mount<'_>) -> Result<(), OpenError> {
        routes::add(node);
        let (gateway, path) = (&node.gateway, node.config.data.join("keyring.bin"));
        let (keys, offload) = (gateway.keys().clone(), gateway.driver.ports.offload.clone());
        let (supervisor, recorder) = (gateway.client.supervisor(), Arc::clone(&gateway.recorder));
        keys.read_file(&path);
        supervisor.keep("keyring", move || keys.clone().maintain(path.clone(), offload.clone()));
        recorder.open_spool(node.config.data.join("audit.jsonl"));
        supervisor.keep("audit", move || Arc::clone(&recorder).forward());
        Ok(())
    }
}
