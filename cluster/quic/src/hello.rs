//! Handshake after TLS: protocol versions, purpose of the connection, and the start number of each side.
//!
//! From version 2 on, the id of its sender's disk follows both messages. A certificate says only which number a node has,
//! and every cluster that is founded with the same name and secret has the same numbers. Version 1 ignores the id.

use std::fmt;

use bytes::{Buf, BufMut};
use cluster::transport::NodeId;
use quinn::{ReadExactError, RecvStream, SendStream, VarInt, WriteError};

use crate::endpoint::QuicInner;

/// The version that this release speaks, and the oldest that it still understands.
pub(crate) const VERSIONS: (u16, u16) = (1, 2);

/// The first version with the ids of disks.
const DISKS_SINCE: u16 = 2;

const MAGIC: [u8; 6] = *b"roost\n";

/// Magic, oldest and newest version, life, purpose.
const HELLO_BYTES: usize = 19;

/// Version, life.
const WELCOME_BYTES: usize = 10;

/// First message of the dialing side.
#[derive(Clone, Copy, Debug, Eq, PartialEq)]
pub(crate) struct Hello {
    /// Oldest and newest version that it speaks.
    pub(crate) versions: (u16, u16),
    /// Random for each start of the node.
    pub(crate) life: u64,
    /// Purpose of the connection.
    pub(crate) purpose: ConnectionPurpose,
}

/// What the accepting side answers.
#[derive(Clone, Copy, Debug, Eq, PartialEq)]
struct Welcome {
    /// The version that both speak from now on.
    version: u16,
    /// As in [`Hello`].
    life: u64,
}

/// What a connection is for.
#[derive(Clone, Copy, Debug, Eq, PartialEq)]
#[repr(u8)]
pub(crate) enum ConnectionPurpose {
    /// Messages to a node.
    Messages = 0,
    /// A one-off request to whichever node is at an address.
    Question = 1,
}

/// Why a connection is ended.
#[derive(Clone, Copy, Debug, Eq, PartialEq)]
#[repr(u32)]
pub(crate) enum CloseReason {
    /// The node goes down.
    GoingDown = 1,
    /// There is no version that both speak.
    Version = 2,
    /// The certificate names no node of this cluster.
    Stranger = 3,
    /// The message is malformed.
    Malformed = 4,
    /// Another connection of the same node has taken its place.
    Replaced = 5,
    /// The peer is not the node that has its number in this cluster.
    Foreign = 6,
}

/// Why the handshake failed.
#[derive(Debug)]
pub(crate) enum HelloError {
    /// The peer sent an unexpected message.
    Malformed,
    /// There is no version that both speak.
    Version {
        theirs: (u16, u16),
    },
    /// The peer is not the node that has its number in this cluster.
    Foreign,
    Read(ReadExactError),
    Write(WriteError),
}

impl CloseReason {
    pub(crate) fn code(self) -> VarInt {
        VarInt::from_u32(self as u32)
    }

    pub(crate) fn reason(self) -> &'static [u8] {
        match self {
            Self::GoingDown => b"the node goes down",
            Self::Version => b"no common version: upgrade one release after the other",
            Self::Stranger => b"no node of this cluster",
            Self::Malformed => b"malformed",
            Self::Replaced => b"the same node has connected again",
            Self::Foreign => {
                b"the nodes are of different clusters with one name, or one is too old"
            }
        }
    }
}

impl Hello {
    pub(crate) fn encode(self) -> [u8; HELLO_BYTES] {
        let mut bytes = [0; HELLO_BYTES];
        let mut rest = &mut bytes[..];
        rest.put_slice(&MAGIC);
        rest.put_u16_le(self.versions.0);
        rest.put_u16_le(self.versions.1);
        rest.put_u64_le(self.life);
        rest.put_u8(self.purpose as u8);
        bytes
    }

    fn decode(bytes: [u8; HELLO_BYTES]) -> Option<Self> {
        let mut rest = bytes.strip_prefix(&MAGIC)?;
        let versions = (rest.get_u16_le(), rest.get_u16_le());
        let (life, purpose) = (rest.get_u64_le(), rest.get_u8());
        let all = [ConnectionPurpose::Messages, ConnectionPurpose::Question];
        let purpose = all.into_iter().find(|it| *it as u8 == purpose)?;
        Some(Self { versions, life, purpose })
    }

    /// The newest version that both speak.
    fn version(self) -> Option<u16> {
        let (oldest, newest) = (self.versions.0.max(VERSIONS.0), self.versions.1.min(VERSIONS.1));
        (oldest <= newest).then_some(newest)
    }
}

impl Welcome {
    fn encode(self) -> [u8; WELCOME_BYTES] {
        let mut bytes = [0; WELCOME_BYTES];
        let mut rest = &mut bytes[..];
        rest.put_u16_le(self.version);
        rest.put_u64_le(self.life);
        bytes
    }

    fn decode(bytes: [u8; WELCOME_BYTES]) -> Option<Self> {
        let mut rest = &bytes[..];
        let (version, life) = (rest.get_u16_le(), rest.get_u64_le());
        (VERSIONS.0..=VERSIONS.1).contains(&version).then_some(Self { version, life })
    }
}

/// Sends the hello to `peer`, and returns its start number.
pub(crate) async fn say(
    inner: &QuicInner,
    peer: NodeId,
    purpose: ConnectionPurpose,
    send: &mut SendStream,
    receive: &mut RecvStream,
) -> Result<u64, HelloError> {
    let hello = Hello { versions: VERSIONS, life: inner.life, purpose };
    send.write_all(&[&hello.encode()[..], &inner.disk.to_le_bytes()].concat()).await?;
    let mut bytes = [0; WELCOME_BYTES];
    receive.read_exact(&mut bytes).await?;
    let welcome = Welcome::decode(bytes).ok_or(HelloError::Malformed)?;
    check_member(inner, peer, purpose, welcome.version, receive).await?;
    Ok(welcome.life)
}

/// Reads the hello of `peer`, and answers with this node's start number.
pub(crate) async fn hear(
    inner: &QuicInner,
    peer: NodeId,
    send: &mut SendStream,
    receive: &mut RecvStream,
) -> Result<Hello, HelloError> {
    let mut bytes = [0; HELLO_BYTES];
    receive.read_exact(&mut bytes).await?;
    let hello = Hello::decode(bytes).ok_or(HelloError::Malformed)?;
    let version = hello.version().ok_or(HelloError::Version { theirs: hello.versions })?;
    check_member(inner, peer, hello.purpose, version, receive).await?;
    let mut welcome = Welcome { version, life: inner.life }.encode().to_vec();
    if version >= DISKS_SINCE {
        welcome.extend(inner.disk.to_le_bytes());
    }
    send.write_all(&welcome).await?;
    Ok(hello)
}

/// Reads the id of the peer's disk. Only members exchange messages. Any node may ask questions, and so learns why it is
/// no member.
async fn check_member(
    inner: &QuicInner,
    peer: NodeId,
    purpose: ConnectionPurpose,
    version: u16,
    receive: &mut RecvStream,
) -> Result<(), HelloError> {
    let mut disk = None;
    if version >= DISKS_SINCE {
        receive.read_exact(disk.insert([0; size_of::<u128>()])).await?;
    }
    if purpose == ConnectionPurpose::Messages
        && !(inner.is_member)(peer, disk.map(u128::from_le_bytes))
    {
        return Err(HelloError::Foreign);
    }
    Ok(())
}

impl HelloError {
    /// The reason that is sent to the peer.
    pub(crate) fn close_reason(&self) -> CloseReason {
        match self {
            Self::Version { .. } => CloseReason::Version,
            Self::Foreign => CloseReason::Foreign,
            Self::Malformed | Self::Read(_) | Self::Write(_) => CloseReason::Malformed,
        }
    }
}

impl fmt::Display for HelloError {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Malformed => write!(f, "the peer speaks another protocol"),
            Self::Version { theirs } => {
                write!(f, "the peer speaks protocol versions {theirs:?}, this node {VERSIONS:?}")
            }
            Self::Foreign => write!(
                f,
                "the peer belongs to another cluster of this name, or its release is too old for this one"
            ),
            Self::Read(error) => error.fmt(f),
            Self::Write(error) => error.fmt(f),
        }
    }
}

impl From<ReadExactError> for HelloError {
    fn from(error: ReadExactError) -> Self {
        Self::Read(error)
    }
}

impl From<WriteError> for HelloError {
    fn from(error: WriteError) -> Self {
        Self::Write(error)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn what_is_said_is_heard() {
        let hello = Hello { versions: (1, 3), life: 7, purpose: ConnectionPurpose::Question };
        assert_eq!(Hello::decode(hello.encode()), Some(hello));
        let mut other = hello.encode();
        other[0] = b'R';
        assert_eq!(Hello::decode(other), None);
        let mut later = hello.encode();
        later[18] = 9;
        assert_eq!(Hello::decode(later), None, "a purpose of a later release");
        let welcome = Welcome { version: VERSIONS.1, life: 7 };
        assert_eq!(Welcome::decode(welcome.encode()), Some(welcome));
        let unknown = Welcome { version: VERSIONS.1 + 1, life: 7 };
        assert_eq!(Welcome::decode(unknown.encode()), None);
    }

    #[test]
    fn arbitrary_input_is_a_hello_or_none() {
        let hello = Hello { versions: (1, 3), life: 7, purpose: ConnectionPurpose::Question };
        fuzz::target("hello").seeds([hello.encode()]).run(|bytes| {
            let Some(bytes) = bytes.first_chunk::<HELLO_BYTES>() else { return };
            if let Some(hello) = Hello::decode(*bytes) {
                assert_eq!(hello.encode(), *bytes);
                assert!(hello.version().is_none_or(|it| (VERSIONS.0..=VERSIONS.1).contains(&it)));
            }
        });
    }

    #[test]
    fn the_newest_common_version_is_spoken() {
        let hello = |versions| Hello { versions, life: 0, purpose: ConnectionPurpose::Messages };
        let version = |versions| hello(versions).version();
        assert_eq!(version((1, 1)), Some(1));
        assert_eq!(version((1, 9)), Some(2));
        assert_eq!(version((3, 9)), None);
        assert_eq!(version((0, 0)), None);
    }
}
