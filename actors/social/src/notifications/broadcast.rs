//! Broadcasts: operators notify the subscribers of a topic, and read the progress.

use base::text::is_blank;
use entity::{Id, Operating, Operation, ProblemClass, Refusal, Stop, Time, data};

use crate::notifications::api::{
    Announce, AnnounceError, Notice, ReadTopic, Told, TopicName, TopicView, Urgency,
};
use crate::notifications::notice::{EXCERPT_CHARS_MAX, excerpt};

/// Tells all users who have joined a topic something.
#[data]
pub struct Broadcast {
    /// Which topic.
    pub topic: TopicName,
    /// What they are told: 1 to 200 characters, on one line.
    #[schemars(length(min = 1, max = EXCERPT_CHARS_MAX))]
    pub text: String,
    /// Where it leads: a path in the app, at most 300 bytes.
    #[serde(default)]
    pub link: Option<String>,
    /// Whether it goes out at once, whatever the hour.
    #[serde(default)]
    pub urgency: Urgency,
}

/// A broadcast that has begun.
#[data]
pub struct Broadcasted {
    /// Which one. The topic says how far it is.
    pub announcement: Id,
    /// When it was created.
    pub created_at: Time,
}

/// Asks how many users a topic has, and how far its latest broadcasts are.
#[data]
pub struct ReadBroadcasts {
    /// Which topic.
    pub topic: TopicName,
}

impl Operation for Broadcast {
    type Reply = Broadcasted;

    fn problems() -> Vec<ProblemClass> {
        AnnounceError::PROBLEMS.to_vec()
    }

    fn run(&self, cx: &mut Operating<'_>) -> Result<Broadcasted, Stop> {
        let announcement = cx.request()?;
        let chars = self.text.chars().count();
        if chars > EXCERPT_CHARS_MAX || is_blank(&self.text) {
            return Err(AnnounceError::Text { chars: chars as u64 }.into());
        }
        let notice = Notice {
            excerpt: excerpt(&self.text),
            link: self.link.clone(),
            urgency: self.urgency,
            ..Notice::new("announcement", announcement.to_string())
        };
        notice.check().map_err(|_other_text_is_ours| AnnounceError::Link)?;
        let told = Told::Notice(notice);
        cx.call(&self.topic.topic(), &Announce { announcement, told })??;
        Ok(Broadcasted { announcement, created_at: announcement.time() })
    }
}

impl Operation for ReadBroadcasts {
    type Reply = TopicView;

    fn problems() -> Vec<ProblemClass> {
        Vec::new()
    }

    fn run(&self, cx: &mut Operating<'_>) -> Result<TopicView, Stop> {
        let Ok(topic) = cx.ask(&self.topic.topic(), &ReadTopic {})?;
        Ok(topic)
    }
}
