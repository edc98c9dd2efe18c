//! Script of the demo: accounts, and scenes in the order of their times.

use std::time::Duration;

use serde::Deserialize;

use crate::drawing::Landscape;
use crate::systems::SystemRequests;

/// Accounts that the greeting names: a few are enough.
const NAMED_COUNT: usize = 4;

/// The last accounts, whom the named ones do not follow, so that there are people to recommend.
const NEWCOMER_COUNT: usize = 2;

/// Accounts of the demo, and what they do.
#[derive(Debug, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct DemoScript {
    pub(crate) people: Vec<ScriptedUser>,
    pub(crate) scenes: Vec<ScriptScene>,
    pub(crate) systems: Vec<SystemRequests>,
}

#[derive(Debug, Deserialize)]
#[serde(deny_unknown_fields)]
pub(crate) struct ScriptedUser {
    pub(crate) handle: String,
    pub(crate) name: String,
    pub(crate) about: String,
    pub(crate) avatar: Option<Landscape>,
    pub(crate) banner: Option<Landscape>,
}

/// Posts and chats of one moment.
#[derive(Debug, Deserialize)]
#[serde(deny_unknown_fields)]
pub(crate) struct ScriptScene {
    minutes_ago: u64,
    #[serde(default)]
    pub(crate) posts: Vec<ScriptedPost>,
    pub(crate) chat: Option<ScriptedChat>,
}

#[derive(Debug, Default, Deserialize)]
#[serde(default, deny_unknown_fields)]
pub(crate) struct ScriptedPost {
    pub(crate) by: String,
    pub(crate) text: String,
    pub(crate) warning: Option<String>,
    pub(crate) pictures: Vec<Landscape>,
    pub(crate) video: Option<Landscape>,
    /// Choices of a poll whose question is the text, each with its voters.
    pub(crate) poll: Vec<(String, Vec<String>)>,
    pub(crate) likes: Vec<String>,
    pub(crate) shares: Vec<String>,
    pub(crate) answers: Vec<ScriptedPost>,
}

/// A group if it has a name, otherwise a direct conversation. The first member starts it.
#[derive(Debug, Deserialize)]
#[serde(deny_unknown_fields)]
pub(crate) struct ScriptedChat {
    pub(crate) name: Option<String>,
    pub(crate) members: Vec<String>,
    /// Authors and texts.
    pub(crate) messages: Vec<(String, String)>,
}

impl DemoScript {
    /// The script within the program.
    pub fn built_in() -> Self {
        toml::from_str(concat!(include_str!("script.toml"), include_str!("systems.toml")))
            .expect("the script is valid")
    }

    /// Removes the posts that have a video.
    pub fn remove_videos(&mut self) {
        for scene in &mut self.scenes {
            scene.posts.retain(|it| it.video.is_none());
        }
    }

    /// How long ago the first scene is.
    pub fn age(&self) -> Duration {
        self.scenes.first().map_or(Duration::ZERO, ScriptScene::age)
    }

    /// Some handles to log in with, separated by commas.
    pub fn handles(&self) -> String {
        let named = self.people.iter().take(NAMED_COUNT);
        named.map(|it| it.handle.as_str()).collect::<Vec<_>>().join(", ")
    }

    /// Handles of followers and followed. Each named account and each newcomer is a mutual follower of all the rest, and of its like.
    pub(crate) fn follows(&self) -> impl Iterator<Item = (&str, &str)> {
        let handles = || self.people.iter().map(|it| it.handle.as_str()).enumerate();
        let pairs = handles().flat_map(move |one| handles().map(move |other| (one, other)));
        let first_newcomer = self.people.len() - NEWCOMER_COUNT;
        let pairs = pairs.filter(move |(one, other)| {
            one != other
                && (one.0.min(other.0) < NAMED_COUNT) != (one.0.max(other.0) >= first_newcomer)
        });
        pairs.map(|(one, other)| (one.1, other.1))
    }
}

impl ScriptScene {
    pub(crate) fn age(&self) -> Duration {
        Duration::from_mins(self.minutes_ago)
    }
}

#[cfg(test)]
mod tests {
    /// The node would fetch its preview.
    #[test]
    fn no_text_has_a_link() {
        let script = include_str!("script.toml");
        assert!(!script.contains("://") && !script.contains("www."));
    }
}
