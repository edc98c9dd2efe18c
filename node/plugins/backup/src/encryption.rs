//! Encryption with age. Each chunk and blob is a file of age, so nodes need only the public keys.

#![expect(deprecated, reason = "X25519 keys are those that every program for age can use")]

use std::collections::{BTreeMap, VecDeque};
use std::io::{self, BufReader, Read, Write};
use std::mem::take;
use std::pin::Pin;
use std::sync::Arc;

use age::secrecy::ExposeSecret;
use age::{Decryptor, EncryptError, Encryptor, Identity, IdentityFile, pq, x25519};
use blob_store::ByteStream;
use boot::secret::ClusterSecret;
use bytes::Bytes;
use entity::Problem;
use futures::{StreamExt, TryStreamExt, stream};
use serde::Deserialize;
use tasks::Shared;
use tokio::task::spawn_blocking;

use crate::problems::IDENTITY_INVALID;

/// Most recipients. Each costs every object a key exchange, and up to 1.6 kB of its header.
const RECIPIENTS_MAX: usize = 8;

/// Characters of a recipient that a manifest has: enough to find its identity, and too few to encrypt to it.
const LABEL_CHARS: usize = 24;

/// Bytes that age encrypts as one piece.
const PIECE_BYTES: usize = 64 << 10;

/// Prefix of a private X25519 key of age.
const IDENTITY_PREFIX: &str = "age-secret-key-";

/// The public keys to which backups are encrypted, by their labels.
#[derive(Clone, Debug, Default, Deserialize)]
#[serde(try_from = "Vec<String>")]
pub(crate) struct Recipients(Arc<BTreeMap<String, Recipient>>);

#[derive(Debug)]
enum Recipient {
    Classic(x25519::Recipient),
    PostQuantum(Box<pq::Recipient>),
}

/// The private keys that decrypt backups.
pub(crate) struct Identities {
    keys: Vec<Box<dyn Identity + Send + Sync>>,
    /// Labels of the matching recipients.
    pub(crate) labels: Vec<String>,
}

/// A new key pair, in the text form of age.
pub struct KeyPair {
    /// The private key.
    pub identity: String,
    /// The public key.
    pub recipient: String,
}

impl KeyPair {
    /// Generates a random key. Fails only in a program without the feature `encryption`.
    pub fn generate(is_post_quantum: bool) -> io::Result<Self> {
        Ok(if is_post_quantum { Self::post_quantum() } else { Self::classic() })
    }

    /// The X25519 key derived from a cluster secret. Fails only in a program without the feature `encryption`.
    pub fn of(secret: &ClusterSecret) -> io::Result<Self> {
        let identity = identity_text(&secret.derive("backup identity"));
        let key: x25519::Identity = identity.parse().map_err(io::Error::other)?;
        Ok(Self { identity, recipient: key.to_public().to_string() })
    }

    /// Generates an X25519 key.
    pub(crate) fn classic() -> Self {
        let key = x25519::Identity::generate();
        let identity = key.to_string().expose_secret().to_owned();
        Self { identity, recipient: key.to_public().to_string() }
    }

    /// Draws a hybrid key of ML-KEM-768 and X25519.
    fn post_quantum() -> Self {
        let key = pq::Identity::generate();
        let identity = key.to_string().expose_secret().to_owned();
        Self { identity, recipient: key.to_public().to_string() }
    }
}

impl TryFrom<Vec<String>> for Recipients {
    type Error = String;

    fn try_from(texts: Vec<String>) -> Result<Self, String> {
        if texts.len() > RECIPIENTS_MAX {
            return Err(format!("name at most {RECIPIENTS_MAX}"));
        }
        let parse = |(text, number): (&String, usize)| {
            let key = text.parse().map(Recipient::Classic);
            let key = key.or_else(|_| text.parse().map(Box::new).map(Recipient::PostQuantum));
            // The text is not shown: it may be a private key.
            key.map(|key| (label(text), key)).map_err(|why| {
                format!("entry {number} is no public key of age, which begins with age1 ({why})")
            })
        };
        let it = Self(Arc::new(texts.iter().zip(1..).map(parse).collect::<Result<_, _>>()?));
        match it.encryptor() {
            Ok(_) | Err(EncryptError::MissingRecipients) => Ok(it),
            Err(EncryptError::IncompatibleRecipients { .. }) => {
                Err("either all or none must be post-quantum keys".to_owned())
            }
            Err(error) => Err(error.to_string()),
        }
    }
}

impl Recipients {
    pub(crate) fn is_empty(&self) -> bool {
        self.0.is_empty()
    }

    pub(crate) fn labels(&self) -> Vec<String> {
        self.0.keys().cloned().collect()
    }

    /// Encrypts on another thread, while the next piece is read. Without recipients the bytes stay as they are.
    pub(crate) fn encrypt(&self, plain: ByteStream) -> ByteStream {
        if self.is_empty() {
            return plain;
        }
        let (recipients, pipe) = (self.clone(), AgePipe::default());
        let output = pipe.clone();
        let writing = spawn_blocking(move || {
            recipients.encryptor().map_err(io::Error::other)?.wrap_output(output)
        });
        let state = (plain.peekable(), Some(writing), pipe);
        let pieces = stream::try_unfold(state, |state| async move {
            let (mut plain, Some(writing), pipe) = state else { return io::Result::Ok(None) };
            let piece = plain.try_next().await?.unwrap_or_default();
            let is_last = Pin::new(&mut plain).peek().await.is_none();
            let mut writer = writing.await??;
            let write = move || writer.write_all(&piece).map(|()| writer);
            // For a small object, `finish` does all of the work.
            let writing = if is_last {
                spawn_blocking(move || write()?.finish()).await??;
                None
            } else {
                Some(spawn_blocking(write))
            };
            Ok(Some((Bytes::from(Vec::from(pipe.0.with(take))), (plain, writing, pipe))))
        });
        pieces.boxed()
    }

    fn encryptor(&self) -> Result<Encryptor, EncryptError> {
        Encryptor::with_recipients(self.0.values().map(|it| match it {
            Recipient::Classic(key) => key as &dyn age::Recipient,
            Recipient::PostQuantum(key) => &**key,
        }))
    }
}

impl Identities {
    /// Reads an identity file of age: a private key in each line.
    pub(crate) fn parse(text: impl Read) -> Result<Self, Problem> {
        let parse = || {
            let (file, mut public) = (IdentityFile::from_buffer(BufReader::new(text))?, Vec::new());
            file.write_recipients_file(&mut public).or(Err(io::Error::other("it has no key")))?;
            let labels = String::from_utf8_lossy(&public).lines().map(label).collect();
            io::Result::Ok(Self { keys: file.into_identities().map_err(invalid)?, labels })
        };
        parse().map_err(|why| {
            IDENTITY_INVALID.because(format!(
                "The identity cannot be used: {why}. It is a file with lines that begin with AGE-SECRET-KEY-."
            ))
        })
    }

    /// Decrypts. The bytes end with an error of the kind `InvalidData` if they were cut or changed.
    pub(crate) async fn decrypt(&self, encrypted: ByteStream) -> io::Result<ByteStream> {
        let (mut encrypted, pipe) = (encrypted.fuse().boxed(), AgePipe::default());
        pipe.fill(&mut encrypted).await?;
        let header = Decryptor::new_buffered(BufReader::new(pipe.clone())).map_err(invalid)?;
        let reader =
            header.decrypt(self.keys.iter().map(|it| &**it as &dyn Identity)).map_err(invalid)?;
        let pieces = stream::try_unfold((encrypted, reader, pipe), |state| async move {
            let ((mut encrypted, mut reader, pipe), mut piece) = (state, vec![0; PIECE_BYTES]);
            pipe.fill(&mut encrypted).await?;
            let length = reader.read(&mut piece).map_err(invalid)?;
            piece.truncate(length);
            Ok((length > 0).then_some((Bytes::from(piece), (encrypted, reader, pipe))))
        });
        Ok(pieces.boxed())
    }
}

/// A buffer between a stream and the blocking reader or writer of age.
#[derive(Clone, Default)]
struct AgePipe(Arc<Shared<VecDeque<u8>>>);

impl AgePipe {
    /// Buffers more than one read of age takes, so that it finds the buffer empty only at the end of the stream.
    async fn fill(&self, from: &mut ByteStream) -> io::Result<()> {
        while self.0.with(|it| it.len()) < 2 * PIECE_BYTES
            && let Some(piece) = from.try_next().await?
        {
            self.0.with(|it| it.write_all(&piece))?;
        }
        Ok(())
    }
}

impl Read for AgePipe {
    fn read(&mut self, bytes: &mut [u8]) -> io::Result<usize> {
        self.0.with(|it| it.read(bytes))
    }
}

impl Write for AgePipe {
    fn write(&mut self, bytes: &[u8]) -> io::Result<usize> {
        self.0.with(|it| it.write(bytes))
    }

    fn flush(&mut self) -> io::Result<()> {
        Ok(())
    }
}

/// A private key in Bech32 (BIP 173). The library age takes a key in no other form, and checks this one.
fn identity_text(key: &[u8; 32]) -> String {
    const DIGITS: &[u8; 32] = b"qpzry9x8gf2tvdw0s3jn54khce6mua7l";
    const GENERATOR: [usize; 5] = [0x3b6a_57b2, 0x2650_8e6d, 0x1ea1_19fa, 0x3d42_33dd, 0x2a14_62b3];
    let bit = |at: usize| key.get(at / 8).map_or(0, |it| usize::from(it >> (7 - at % 8)) & 1);
    let group = |from: usize| (from..from + 5).fold(0, |bits, at| (bits << 1) | bit(at));
    let data = (0..8 * key.len()).step_by(5).map(group);

    let prefix = IDENTITY_PREFIX.bytes().map(usize::from);
    let prefix = prefix.clone().map(|it| it >> 5).chain([0]).chain(prefix.map(|it| it & 31));
    let sum = prefix.chain(data.clone()).chain([0; 6]).fold(1, |sum: usize, value| {
        let terms = GENERATOR.iter().zip(25..).filter(|(_, at)| (sum >> at) & 1 == 1);
        terms.fold(((sum & 0x01ff_ffff) << 5) ^ value, |sum, (term, _)| sum ^ term)
    }) ^ 1;
    let checksum = (0..6).rev().map(|at| (sum >> (5 * at)) & 31);
    let digits: String = data.chain(checksum).map(|it| char::from(DIGITS[it])).collect();
    format!("{IDENTITY_PREFIX}1{digits}").to_uppercase()
}

fn label(recipient: &str) -> String {
    recipient.chars().take(LABEL_CHARS).collect()
}

fn invalid(error: impl std::error::Error + Send + Sync + 'static) -> io::Error {
    io::Error::new(io::ErrorKind::InvalidData, error)
}

#[cfg(test)]
mod tests {
    use super::*;

    fn pieces(bytes: &[u8]) -> ByteStream {
        let pieces: Vec<_> = bytes.chunks(9_000).map(Bytes::copy_from_slice).collect();
        stream::iter(pieces).map(Ok).boxed()
    }

    async fn whole(bytes: ByteStream) -> io::Result<Vec<u8>> {
        Ok(bytes.try_collect::<Vec<_>>().await?.concat())
    }

    #[tokio::test]
    async fn streams_come_back_whole_or_not_at_all() {
        let sizes = [0, 1, PIECE_BYTES, 3 * PIECE_BYTES + 1].map(|it| (KeyPair::classic(), it));
        let derived = KeyPair::of(&ClusterSecret::random()).unwrap();
        for (pair, size) in sizes.into_iter().chain([(KeyPair::post_quantum(), 1), (derived, 1)]) {
            let recipients = Recipients::try_from(vec![pair.recipient]).unwrap();
            let identities = Identities::parse(pair.identity.as_bytes()).unwrap();
            assert_eq!(identities.labels, recipients.labels());
            let open = async |it: &[u8]| whole(identities.decrypt(pieces(it)).await?).await;
            let plain: Vec<u8> = (0..251).cycle().take(size).collect();
            let stored = whole(recipients.encrypt(pieces(&plain))).await.unwrap();
            assert!(open(&stored).await.unwrap() == plain, "{size}");
            // A last piece of one byte takes 17.
            let cut = open(&stored[..stored.len() - 17]).await;
            assert_eq!(cut.unwrap_err().kind(), io::ErrorKind::InvalidData, "{size}");
        }
    }

    #[test]
    fn a_secret_always_has_the_same_key() {
        let example = "AGE-SECRET-KEY-1GFPYYSJZGFPYYSJZGFPYYSJZGFPYYSJZGFPYYSJZGFPYYSJZGFPQ4EGAEX";
        assert_eq!(identity_text(&[0x42; 32]), example);
        let secret = ClusterSecret::of(b"a secret that is long enough");
        let expected = identity_text(&secret.derive("backup identity"));
        assert_eq!(KeyPair::of(&secret).unwrap().identity, expected);
    }

    #[test]
    fn wrong_keys_are_refused_and_not_shown() {
        let KeyPair { identity, recipient } = KeyPair::classic();
        let cases = [
            (vec![identity.clone()], "entry 1 is no public key"),
            (vec![recipient.clone(), recipient[..61].to_owned()], "entry 2 is no public key"),
            (vec![recipient.clone(), KeyPair::post_quantum().recipient], "either all or none"),
            (vec![recipient.clone(); RECIPIENTS_MAX + 1], "at most"),
        ];
        for (texts, expected) in cases {
            let why = Recipients::try_from(texts).unwrap_err();
            assert!(why.contains(expected) && !why.contains(&identity), "{why}");
        }
        for text in ["", &recipient, &identity[..60]] {
            let Problem { class, detail } = Identities::parse(text.as_bytes()).err().unwrap();
            assert!(class == IDENTITY_INVALID && !detail.contains(&identity[..60]), "{detail}");
        }
    }
}
