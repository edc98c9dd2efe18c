//! Settings of videos: the section `[video]` of the configuration.

use std::collections::BTreeMap;
use std::fmt;
use std::path::PathBuf;

/// What an operator may set.
#[derive(Clone, Debug, Default, Eq, PartialEq)]
pub struct Settings {
    /// The program `media-worker`. None: it is looked for.
    pub worker: Option<PathBuf>,
    /// How many of its processes run at once. None: as many as the machine has processors.
    pub processes: Option<u32>,
}

/// Why a setting is refused.
#[derive(Clone, Debug, Eq, PartialEq)]
pub enum SettingError {
    /// It is no number of processes.
    Processes(String),
    /// There is none with this name.
    Unknown(String),
}

impl Settings {
    /// Reads settings by name.
    ///
    /// # Errors
    ///
    /// [`SettingError`]
    pub fn read(texts: &BTreeMap<String, String>) -> Result<Self, SettingError> {
        let mut settings = Self::default();
        for (name, text) in texts {
            match name.as_str() {
                "worker" => settings.worker = (!text.is_empty()).then(|| text.into()),
                "processes" => {
                    let wrong = |_| SettingError::Processes(text.clone());
                    let processes: u32 = text.parse().map_err(wrong)?;
                    settings.processes = (processes > 0).then_some(processes);
                }
                _ => return Err(SettingError::Unknown(name.clone())),
            }
        }
        Ok(settings)
    }
}

impl fmt::Display for SettingError {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Processes(text) => {
                write!(
                    f,
                    "video: processes is {text:?}; expected a number, 0 for one per processor"
                )
            }
            Self::Unknown(name) => {
                write!(f, "video: unknown setting {name:?}; there are processes and worker")
            }
        }
    }
}

impl std::error::Error for SettingError {}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn settings_are_checked() {
        let read = |name: &str, text: &str| {
            let texts = BTreeMap::from([(name.to_owned(), text.to_owned())]);
            Settings::read(&texts).map_err(|error| error.to_string())
        };
        assert_eq!(read("worker", ""), Ok(Settings::default()));
        assert_eq!(read("processes", "0"), Ok(Settings::default()));
        assert_eq!(read("processes", "3").map(|it| it.processes), Ok(Some(3)));
        let path = Some("/opt/media-worker".into());
        assert_eq!(read("worker", "/opt/media-worker").map(|it| it.worker), Ok(path));
        let wrong = "video: processes is \"-1\"; expected a number, 0 for one per processor";
        assert_eq!(read("processes", "-1"), Err(wrong.to_owned()));
        let wrong = "video: unknown setting \"ffmpeg\"; there are processes and worker";
        assert_eq!(read("ffmpeg", ""), Err(wrong.to_owned()));
    }
}
