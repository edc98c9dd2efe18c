//! Mergeable commands, which the gateway buffers and combines: visits, views, impressions.

use std::any::Any;
use std::fmt;

use bytes::Bytes;

use crate::kind::Kind;
use crate::operation::StepRequest;
use crate::{Command, EntityAddress, Key, Release};

/// A command of which several to the same entity can be merged. It is not acknowledged: a node that is killed loses
/// those of the last second.
pub trait Gather: Command {
    /// Merges another command into this one.
    fn gather(&mut self, other: Self);
}

/// A buffered command that later ones can be merged into.
pub struct MergedCommand {
    to: EntityAddress,
    tag: u16,
    command: Box<dyn AnyGather>,
}

trait AnyGather: Any + Send {
    fn take(&mut self, other: Box<dyn Any>);
    fn encoded(&self) -> Bytes;
    fn into_any(self: Box<Self>) -> Box<dyn Any>;
}

impl<C: Gather> AnyGather for C {
    fn take(&mut self, other: Box<dyn Any>) {
        self.gather(*other.downcast::<C>().expect("commands of one kind and tag have one type"));
    }

    fn encoded(&self) -> Bytes {
        crate::Data::encoded(self, Release::NEWEST)
    }

    fn into_any(self: Box<Self>) -> Box<dyn Any> {
        self
    }
}

impl MergedCommand {
    /// A command to an entity.
    pub fn new<C: Gather>(to: &<C::Kind as Kind>::Key, command: C) -> Self {
        let to = EntityAddress { kind: C::Kind::TAG, key: to.to_bytes() };
        Self { to, tag: C::TAG, command: Box::new(command) }
    }

    /// The receiver and the tag. Commands can be merged only if these are equal.
    pub fn place(&self) -> (EntityAddress, u16) {
        (self.to.clone(), self.tag)
    }

    /// Merges another command into this one.
    ///
    /// # Panics
    ///
    /// If it has another receiver or tag.
    pub fn gather(&mut self, other: Self) {
        self.command.take(other.command.into_any());
    }

    /// The merged command, encoded.
    pub fn request(&self) -> StepRequest {
        StepRequest { to: self.to.clone(), tag: self.tag, body: self.command.encoded() }
    }
}

impl fmt::Debug for MergedCommand {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "MergedCommand({:?}, {})", self.to, self.tag)
    }
}
