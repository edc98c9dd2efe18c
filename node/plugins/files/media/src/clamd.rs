//! Client of clamd, the daemon of the virus scanner `ClamAV`. Source: `clamd(8)`, command INSTREAM.

use std::io;
use std::path::PathBuf;
use std::pin::pin;
use std::time::Duration;

use futures::{Stream, StreamExt};
use tokio::io::{AsyncRead, AsyncReadExt, AsyncWrite, AsyncWriteExt};
use tokio::net::{TcpStream, UnixStream};
use tokio::time::timeout;

/// Longest time until clamd has taken and scanned a file: it takes a gigabyte in some seconds, and unpacks archives.
const TIMEOUT: Duration = Duration::from_mins(10);

/// Most bytes of an answer: a line with the name of a signature.
const ANSWER_BYTES_MAX: u64 = 4_096;

/// The address of clamd.
#[derive(Clone, Debug, Eq, PartialEq)]
pub enum Clamd {
    /// On a port: `host:port`.
    Tcp(String),
    /// On a Unix socket: a path.
    Unix(PathBuf),
}

/// The verdict of clamd on a file.
#[derive(Clone, Debug, Eq, PartialEq)]
pub enum ClamdVerdict {
    /// No signature matches.
    Clean,
    /// It has a virus with this signature.
    Infected(String),
    /// It is larger than what clamd takes (`StreamMaxLength`).
    TooLarge,
}

/// The text is not a valid address of clamd.
#[derive(Clone, Debug, Eq, PartialEq, thiserror::Error)]
#[error("clamd is \"{0}\"; expected host:port, or the path of a Unix socket")]
pub struct NoAddress(String);

impl Clamd {
    /// Parses an address: `host:port`, or the path of a Unix socket. An empty one gives `None`: files are not
    /// scanned.
    pub fn read(text: &str) -> Result<Option<Self>, NoAddress> {
        if text.is_empty() {
            return Ok(None);
        }
        if text.starts_with('/') {
            return Ok(Some(Self::Unix(text.into())));
        }
        let port = text.rsplit_once(':').filter(|(host, _)| !host.is_empty());
        let is_address = port.is_some_and(|(_, port)| port.parse::<u16>().is_ok_and(|it| it > 0));
        is_address
            .then(|| Some(Self::Tcp(text.to_owned())))
            .ok_or_else(|| NoAddress(text.to_owned()))
    }

    /// Has a file scanned.
    ///
    /// # Errors
    ///
    /// When there is no clear answer, for whatever reason. Such a file is not clean.
    pub async fn scan<S>(&self, file: S) -> io::Result<ClamdVerdict>
    where
        S: Stream<Item = io::Result<bytes::Bytes>> + Unpin,
    {
        let scanning = async {
            match self {
                Self::Tcp(address) => converse(TcpStream::connect(address).await?, file).await,
                Self::Unix(path) => converse(UnixStream::connect(path).await?, file).await,
            }
        };
        let late = |_| io::Error::new(io::ErrorKind::TimedOut, "clamd does not answer");
        timeout(TIMEOUT, scanning).await.map_err(late)?
    }
}

/// Sends a file, and reads the answer at the same time: over its limit clamd answers and closes while it is still sent.
async fn converse<C, S>(connection: C, mut file: S) -> io::Result<ClamdVerdict>
where
    C: AsyncRead + AsyncWrite,
    S: Stream<Item = io::Result<bytes::Bytes>> + Unpin,
{
    let (from, mut to) = tokio::io::split(connection);
    let sending = async {
        to.write_all(b"zINSTREAM\0").await?;
        while let Some(piece) = file.next().await.transpose()? {
            // An empty piece would end the file.
            if !piece.is_empty() {
                let length = u32::try_from(piece.len()).map_err(io::Error::other)?;
                to.write_all(&length.to_be_bytes()).await?;
                to.write_all(&piece).await?;
            }
        }
        to.write_all(&[0; 4]).await?;
        to.flush().await
    };
    let answering = async {
        let mut answer = Vec::new();
        // clamd has sent its whole answer before it resets a connection.
        let read = from.take(ANSWER_BYTES_MAX).read_to_end(&mut answer).await;
        if answer.is_empty() { read.map(|_| answer) } else { Ok(answer) }
    };
    let (sent, answer) = both(sending, answering).await;
    verdict(&String::from_utf8_lossy(&answer?), sent)
}

/// Waits for the answer, and for the end of what is sent unless the answer comes before.
async fn both(
    sending: impl Future<Output = io::Result<()>>,
    answering: impl Future<Output = io::Result<Vec<u8>>>,
) -> (io::Result<()>, io::Result<Vec<u8>>) {
    let (mut sending, mut answering) = (pin!(sending), pin!(answering));
    tokio::select! {
        sent = &mut sending => (sent, answering.await),
        answer = &mut answering => {
            (Err(io::Error::other("clamd has answered before the file had ended")), answer)
        }
    }
}

fn verdict(answer: &str, sent: io::Result<()>) -> io::Result<ClamdVerdict> {
    let answer = answer.trim_end_matches(['\0', '\n']);
    if answer.starts_with("INSTREAM size limit exceeded") {
        return Ok(ClamdVerdict::TooLarge);
    }
    match answer.strip_prefix("stream: ") {
        // A clean verdict counts only if the whole file was sent.
        Some("OK") => sent.map(|()| ClamdVerdict::Clean),
        Some(found) if let Some(signature) = found.strip_suffix(" FOUND") => {
            Ok(ClamdVerdict::Infected(signature.to_owned()))
        }
        _ => {
            sent?;
            Err(io::Error::other(format!("clamd answers {answer:?}")))
        }
    }
}

#[cfg(test)]
mod tests {
    use bytes::Bytes;
    use futures::stream;
    use tokio::net::TcpListener;

    use super::*;

    #[test]
    fn addresses_are_checked() {
        let tcp = |text: &str| Ok(Some(Clamd::Tcp(text.to_owned())));
        let cases = [
            ("", Ok(None)),
            ("127.0.0.1:3310", tcp("127.0.0.1:3310")),
            ("clamd:3310", tcp("clamd:3310")),
            ("/run/clamd.ctl", Ok(Some(Clamd::Unix("/run/clamd.ctl".into())))),
            ("clamd", Err(NoAddress("clamd".to_owned()))),
            (":3310", Err(NoAddress(":3310".to_owned()))),
            ("clamd:0", Err(NoAddress("clamd:0".to_owned()))),
        ];
        for (text, expected) in cases {
            assert_eq!(Clamd::read(text), expected, "{text}");
        }
    }

    #[test]
    fn only_a_clear_answer_is_clean() {
        let cut = || Err(io::Error::other("cut"));
        let infected = Some(ClamdVerdict::Infected("Eicar".to_owned()));
        let cases = [
            ("stream: OK\0", Ok(()), Some(ClamdVerdict::Clean)),
            ("stream: OK\0", cut(), None),
            ("stream: Eicar FOUND\0", Ok(()), infected.clone()),
            ("stream: Eicar FOUND\0", cut(), infected),
            ("INSTREAM size limit exceeded. ERROR\0", cut(), Some(ClamdVerdict::TooLarge)),
            ("stream: Can't allocate memory ERROR\0", Ok(()), None),
            ("stream: OKAY", Ok(()), None),
            ("", Ok(()), None),
        ];
        for (answer, sent, expected) in cases {
            assert_eq!(verdict(answer, sent).ok(), expected, "{answer:?}");
        }
    }

    /// A daemon that takes a connection, reads at most `limit` bytes, and answers.
    async fn daemon(limit: u64, answer: &'static [u8]) -> (Clamd, impl Future<Output = Vec<u8>>) {
        let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
        let address = listener.local_addr().unwrap().to_string();
        let taking = async move {
            let (mut connection, _) = listener.accept().await.unwrap();
            let mut taken = vec![0; usize::try_from(limit).unwrap()];
            connection.read_exact(&mut taken).await.unwrap();
            connection.write_all(answer).await.unwrap();
            taken
        };
        (Clamd::Tcp(address), taking)
    }

    fn file(pieces: &'static [&'static [u8]]) -> impl Stream<Item = io::Result<Bytes>> + Unpin {
        stream::iter(pieces.iter().map(|it| Ok(Bytes::from_static(it))))
    }

    #[tokio::test]
    async fn a_file_is_sent_in_pieces() {
        let expected = b"zINSTREAM\0\0\0\0\x02ab\0\0\0\x01c\0\0\0\0";
        let (clamd, taking) = daemon(expected.len() as u64, b"stream: OK\0").await;
        let (verdict, taken) = tokio::join!(clamd.scan(file(&[b"ab", b"", b"c"])), taking);
        assert_eq!(verdict.unwrap(), ClamdVerdict::Clean);
        assert_eq!(taken, expected);
    }

    #[tokio::test]
    async fn an_answer_that_comes_early_counts() {
        static LARGE: [u8; 1 << 20] = [7; 1 << 20];
        let (clamd, taking) = daemon(1_000, b"INSTREAM size limit exceeded. ERROR\0").await;
        let endless = stream::repeat_with(|| Ok(Bytes::from_static(&LARGE)));
        let (verdict, _) = tokio::join!(clamd.scan(endless), taking);
        assert_eq!(verdict.unwrap(), ClamdVerdict::TooLarge);
    }

    #[tokio::test]
    async fn a_daemon_that_is_gone_or_silent_is_an_error() {
        let (clamd, taking) = daemon(10, b"").await;
        let (verdict, _) = tokio::join!(clamd.scan(file(&[b"ab"])), taking);
        assert!(verdict.is_err());
        // It does not listen any more.
        assert!(clamd.scan(file(&[b"ab"])).await.is_err());
    }
}
