//! Subjects of trends: hashtags and posts.

use std::fmt;
use std::str::FromStr;

use base::accounts::api::UserId;
use entity::{Key, data};
use social::posts::api::{PostId, PostRef, TagName};

use crate::trends::api::BoardId;

/// A hashtag or a post.
#[data]
#[derive(Ord, PartialOrd)]
pub enum Subject {
    /// A hashtag.
    Tag(TagName),
    /// A post.
    Post(PostRef),
}

impl Subject {
    /// The board on which it can be.
    pub fn board(&self) -> BoardId {
        match self {
            Self::Tag(_) => BoardId::TAGS,
            Self::Post(_) => BoardId::POSTS,
        }
    }
}

impl Key for Subject {
    fn encode(&self, to: &mut Vec<u8>) {
        match self {
            Self::Tag(tag) => {
                to.push(1);
                tag.encode(to);
            }
            Self::Post(PostRef { author, post }) => {
                to.push(2);
                (*author, *post).encode(to);
            }
        }
    }

    fn decode(from: &mut &[u8]) -> Option<Self> {
        match u8::decode(from)? {
            1 => TagName::decode(from).map(Self::Tag),
            2 => {
                let (author, post) = <(UserId, PostId)>::decode(from)?;
                Some(Self::Post(PostRef { author, post }))
            }
            _ => None,
        }
    }
}

impl fmt::Display for Subject {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Tag(tag) => write!(f, "#{tag}"),
            Self::Post(PostRef { author, post }) => write!(f, "{author}/{post}"),
        }
    }
}

/// The text names nothing that can trend.
#[derive(Clone, Copy, Debug, Eq, PartialEq)]
pub struct NoSubject;

impl fmt::Display for NoSubject {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "expected #tag or author/post")
    }
}

impl std::error::Error for NoSubject {}

impl FromStr for Subject {
    type Err = NoSubject;

    fn from_str(text: &str) -> Result<Self, NoSubject> {
        let found = if let Some(tag) = text.strip_prefix('#') {
            tag.parse().ok().map(Self::Tag)
        } else {
            let post = |(author, post): (&str, &str)| {
                Some(Self::Post(PostRef { author: author.parse().ok()?, post: post.parse().ok()? }))
            };
            text.split_once('/').and_then(post)
        };
        found.ok_or(NoSubject)
    }
}
