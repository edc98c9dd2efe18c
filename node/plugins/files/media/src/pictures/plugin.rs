//! The pictures plugin, and the section `[media]` of the configuration.

use blobs::FileStorage;
use config::{Config, Section, SettingError};
use gateway::Plugin;
use gateway::part::{Mount, OpenError, Part};
use gateway::picture_memory::PictureMemory;
use serde::Deserialize;

use crate::clamd::Clamd;
use crate::image_sizes::Formats;
use crate::pictures::worker::worker;

/// Adds the worker that checks uploaded files and resizes pictures.
pub fn plugin() -> Plugin {
    Plugin::new("pictures").with(blob_maintenance::plugin()).after("video").part::<Pictures>()
}

// The plugin, with its settings: the section `[media]` of the configuration.

const SECTION: Section = Section::table("media");

/// The worker of uploaded files. It needs the [`ObjectClient`](blobs::ObjectClient), and provides [`Formats`] and the
/// [`Clamd`], if there is one.
#[derive(Debug, Default, Eq, PartialEq)]
pub struct Pictures {
    /// Whether clients that accept AVIF get it.
    avif: bool,
    /// The virus scanner. Without one, files are not scanned.
    clamd: Option<Clamd>,
}

/// The section as it is written.
#[derive(Default, Deserialize)]
#[serde(default, deny_unknown_fields)]
struct Written {
    avif: bool,
    clamd: String,
}

impl Part for Pictures {
    const SECTIONS: &[Section] = &[SECTION];

    fn read(config: &Config) -> Result<Self, SettingError> {
        let Written { avif, clamd } = SECTION.read(config)?;
        Ok(Self { avif, clamd: Clamd::read(&clamd).map_err(|error| SECTION.refuse(error))? })
    }

    fn open(self, node: &mut Mount<'_>) -> Result<(), OpenError> {
        self.clamd.iter().for_each(|it| node.provide(it.clone()));
        let memory = PictureMemory::of(node);
        node.workers.push(worker(FileStorage::new(node.need()), self.clamd, node.find(), memory));
        let avif = node.find().filter(|_| self.avif);
        if self.avif && avif.is_none() {
            tracing::warn!("no media-worker beside roost or in the PATH; this node serves no AVIF");
        }
        node.provide(Formats { avif });
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn settings_are_checked() {
        let read = |name: &str, text: &str| {
            Pictures::read(&Config::default().with("media", name, text))
                .map_err(|error| error.to_string())
        };
        assert_eq!(read("clamd", ""), Ok(Pictures::default()));
        assert!(read("clamd", "127.0.0.1:3310").is_ok_and(|it| it.clamd.is_some()));
        assert_eq!(read("avif", "true").map(|it| it.avif), Ok(true));
        let wrong = [
            (
                "clamd",
                "a",
                "[media] clamd is \"a\"; expected host:port, or the path of a Unix socket",
            ),
            ("clam", "", "[media] unknown field `clam`, expected `avif` or `clamd`"),
            ("avif", "1", "[media] avif is \"1\"; expected true or false"),
        ];
        for (name, text, expected) in wrong {
            assert_eq!(read(name, text), Err(format!("setting_invalid: {expected}")));
        }
    }
}
