//! Calls of commands, and their incremental parser. No byte is parsed twice, and no promised length is allocated.

use crate::number::parse_integer;

/// Longest argument, and so the longest value, in bytes.
pub const ARGUMENT_BYTES_MAX: usize = 64 << 20;

/// Most arguments of a call.
pub const ARGUMENTS_MAX: usize = 4_000_000;

/// Longest call, and longest transaction, in bytes: the longest value, and what goes with it.
pub const CALL_BYTES_MAX: usize = 65 << 20;

/// Longest inline call, and longest line of the protocol, in bytes. Source: Redis.
const LINE_BYTES_MAX: usize = 64 << 10;

/// Longest argument that is skipped and refused, in bytes; a longer one ends the connection. Source: Redis.
const SKIPPED_BYTES_MAX: usize = 512 << 20;

/// Most arguments, and longest argument in bytes, before authentication. Source: Redis.
const UNAUTHENTICATED_MAX: (usize, usize) = (10, 16 << 10);

/// Bytes that are allocated for a call at first. Most calls need no more.
const SHORT_CALL_BYTES: usize = 192;

/// Bytes of a count or a length in a [`RespCall`].
const LENGTH_BYTES: usize = 4;

/// The name of a command with its arguments: their count, then the length and the bytes of each. Calls can be put behind
/// each other, and are read by [`split_call`].
#[derive(Clone, Debug, Default, Eq, PartialEq)]
pub struct RespCall(Vec<u8>);

/// A parsed request of a client.
#[derive(Clone, Debug, Eq, PartialEq)]
pub enum RespRequest {
    /// A call with one word at least.
    Call(RespCall),
    /// A call above a limit, with the error for it. The parser skips the rest of it.
    TooLarge(String),
}

/// The bytes are not RESP, for this reason. The connection has to be closed.
#[derive(Clone, Debug, Eq, PartialEq)]
pub struct ProtocolError(pub String);

/// Parses the bytes of one connection.
#[derive(Debug, Default)]
pub struct RespParser {
    /// Whether the client may send more than it takes to authenticate.
    pub is_authenticated: bool,
    /// The beginning of a line.
    line: Vec<u8>,
    /// The beginning of a call; none while one is skipped.
    call: Option<RespCall>,
    /// Arguments of the call whose length has not come yet.
    arguments: usize,
    /// Bytes of the argument that have not come yet, with its line break.
    missing: usize,
}

impl RespCall {
    /// A call of these words.
    pub fn of(words: &[impl AsRef<[u8]>]) -> Self {
        let mut call = Self::default();
        call.push_length(words.len());
        for word in words {
            call.push_length(word.as_ref().len());
            call.0.extend_from_slice(word.as_ref());
        }
        call
    }

    /// The name of the command, and its arguments.
    pub fn words(&self) -> Vec<&[u8]> {
        split_call(&mut &self.0[..]).unwrap_or_default()
    }

    /// The encoding.
    pub fn into_bytes(self) -> Vec<u8> {
        self.0
    }

    fn push_length(&mut self, length: usize) {
        self.0.extend_from_slice(&u32::try_from(length).expect("within the limits").to_le_bytes());
    }
}

/// Reads the words of the call at the front of `bytes`, and moves behind it. None if there is no whole call with a word.
pub fn split_call<'a>(bytes: &mut &'a [u8]) -> Option<Vec<&'a [u8]>> {
    let count = split_length(bytes).filter(|it| (1..=bytes.len() / LENGTH_BYTES).contains(it))?;
    let mut words = Vec::with_capacity(count);
    for _ in 0..count {
        words.push(split_word(bytes)?);
    }
    Some(words)
}

/// Returns the encoding of the call at the front of `bytes`, and moves behind it. None if there is no whole call.
pub fn split_encoded<'a>(bytes: &mut &'a [u8]) -> Option<&'a [u8]> {
    let mut rest = *bytes;
    for _ in 0..split_length(&mut rest)? {
        split_word(&mut rest)?;
    }
    bytes.split_off(..bytes.len() - rest.len())
}

fn split_word<'a>(bytes: &mut &'a [u8]) -> Option<&'a [u8]> {
    let length = split_length(bytes)?;
    bytes.split_off(..length)
}

fn split_length(bytes: &mut &[u8]) -> Option<usize> {
    let (length, rest) = bytes.split_first_chunk::<LENGTH_BYTES>()?;
    *bytes = rest;
    Some(u32::from_le_bytes(*length) as usize)
}

impl RespParser {
    /// Consumes `input` up to the end of the next request, or all of it.
    pub fn next(&mut self, input: &mut &[u8]) -> Result<Option<RespRequest>, ProtocolError> {
        while !input.is_empty() {
            let request = if self.missing > 0 { self.content(input)? } else { self.line(input)? };
            if request.is_some() {
                return Ok(request);
            }
        }
        Ok(None)
    }

    fn content(&mut self, input: &mut &[u8]) -> Result<Option<RespRequest>, ProtocolError> {
        let (bytes, rest) = input.split_at(self.missing.min(input.len()));
        (*input, self.missing) = (rest, self.missing - bytes.len());
        let Some(RespCall(call)) = &mut self.call else { return Ok(None) };
        call.extend_from_slice(bytes);
        if self.missing > 0 {
            return Ok(None);
        }
        if !call.ends_with(b"\r\n") {
            return Err(error("expected a line break behind a bulk string"));
        }
        call.truncate(call.len() - 2);
        Ok(self.call.take_if(|_| self.arguments == 0).map(RespRequest::Call))
    }

    fn line(&mut self, input: &mut &[u8]) -> Result<Option<RespRequest>, ProtocolError> {
        let end = input.iter().position(|it| *it == b'\n');
        let (bytes, rest) = input.split_at(end.map_or(input.len(), |it| it + 1));
        *input = rest;
        if self.line.len() + bytes.len() > LINE_BYTES_MAX {
            return Err(error("too big inline request"));
        }
        if end.is_some() && self.line.is_empty() {
            return self.whole_line(bytes);
        }
        self.line.extend_from_slice(bytes);
        if end.is_none() {
            return Ok(None);
        }
        let line = std::mem::take(&mut self.line);
        self.whole_line(&line)
    }

    fn whole_line(&mut self, line: &[u8]) -> Result<Option<RespRequest>, ProtocolError> {
        let number = || parse_integer(line[1..].strip_suffix(b"\r\n")?);
        match (line[0], self.arguments) {
            (b'*', 0) => {
                let count = number().filter(|it| *it <= i32::MAX.into());
                let count = count.ok_or_else(|| error("invalid multibulk length"))?;
                self.begin_call(usize::try_from(count).unwrap_or(0))
            }
            (_, 0) => {
                let words = split(line);
                let words = words.ok_or_else(|| error("unbalanced quotes in request"))?;
                Ok((!words.is_empty()).then(|| RespRequest::Call(RespCall::of(&words))))
            }
            (b'$', _) => {
                let bytes = number().and_then(|it| usize::try_from(it).ok());
                let bytes = bytes.filter(|it| *it <= SKIPPED_BYTES_MAX);
                self.begin_argument(bytes.ok_or_else(|| error("invalid bulk length"))?)
            }
            (other, _) => Err(error(&format!("expected '$', got '{}'", other.escape_ascii()))),
        }
    }

    fn begin_call(&mut self, count: usize) -> Result<Option<RespRequest>, ProtocolError> {
        if !self.is_authenticated && count > UNAUTHENTICATED_MAX.0 {
            return Err(error("unauthenticated multibulk length"));
        }
        self.arguments = count;
        if count > ARGUMENTS_MAX {
            return Ok(self.skip(&format!("{ARGUMENTS_MAX} arguments")));
        }
        self.call.insert(RespCall(Vec::with_capacity(SHORT_CALL_BYTES))).push_length(count);
        Ok(None)
    }

    fn begin_argument(&mut self, bytes: usize) -> Result<Option<RespRequest>, ProtocolError> {
        if !self.is_authenticated && bytes > UNAUTHENTICATED_MAX.1 {
            return Err(error("unauthenticated bulk length"));
        }
        (self.arguments, self.missing) = (self.arguments - 1, bytes + 2);
        let Some(call) = &mut self.call else { return Ok(None) };
        if bytes > ARGUMENT_BYTES_MAX {
            return Ok(self.skip(&format!("{ARGUMENT_BYTES_MAX} bytes in an argument")));
        }
        if call.0.len() + bytes > CALL_BYTES_MAX {
            return Ok(self.skip(&format!("{CALL_BYTES_MAX} bytes in a command")));
        }
        call.push_length(bytes);
        Ok(None)
    }

    #[expect(clippy::unnecessary_wraps, reason = "it is the result of each caller")]
    fn skip(&mut self, limit: &str) -> Option<RespRequest> {
        self.call = None;
        Some(RespRequest::TooLarge(format!("ERR request too large: more than {limit}")))
    }
}

fn error(reason: &str) -> ProtocolError {
    ProtocolError(format!("ERR Protocol error: {reason}"))
}

/// Splits a line into words. Double quotes take escapes such as `\n` and `\x41`, single quotes only `\'`. None if a quote
/// is not closed, or is followed by more than a space.
fn split(mut line: &[u8]) -> Option<Vec<Vec<u8>>> {
    let mut words = Vec::new();
    loop {
        line = line.trim_ascii_start();
        if line.is_empty() {
            return Some(words);
        }
        let plain = line.iter().take_while(|it| !it.is_ascii_whitespace() && !b"\"'".contains(it));
        let mut word: Vec<u8> = plain.copied().collect();
        line = &line[word.len()..];
        if let [quote @ (b'"' | b'\''), rest @ ..] = line {
            line = quoted(*quote, rest, &mut word)?;
        }
        if line.first().is_some_and(|it| !it.is_ascii_whitespace()) {
            return None;
        }
        words.push(word);
    }
}

/// Appends what stands before the closing quote, and returns what follows it.
fn quoted<'a>(quote: u8, mut line: &'a [u8], word: &mut Vec<u8>) -> Option<&'a [u8]> {
    let hex = |digits: [u8; 2]| u8::from_str_radix(str::from_utf8(&digits).ok()?, 16).ok();
    loop {
        let (byte, rest) = match (quote, line) {
            (_, []) => return None,
            (_, [first, rest @ ..]) if *first == quote => return Some(rest),
            (b'"', [b'\\', b'x', high, low, rest @ ..])
                if high.is_ascii_hexdigit() && low.is_ascii_hexdigit() =>
            {
                (hex([*high, *low])?, rest)
            }
            (b'"', [b'\\', escaped, rest @ ..]) => {
                let at = b"nrtba".iter().position(|it| it == escaped);
                (at.map_or(*escaped, |at| b"\n\r\t\x08\x07"[at]), rest)
            }
            (_, [b'\\', b'\'', rest @ ..]) => (b'\'', rest),
            (_, [byte, rest @ ..]) => (*byte, rest),
        };
        word.push(byte);
        line = rest;
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Parses bytes that arrive in pieces of some size.
    fn parse(bytes: &[u8], piece_bytes: usize) -> Vec<String> {
        let mut parser = RespParser { is_authenticated: true, ..RespParser::default() };
        let mut found = Vec::new();
        for mut piece in bytes.chunks(piece_bytes) {
            while !piece.is_empty() {
                match parser.next(&mut piece) {
                    Ok(None) => {}
                    Ok(Some(RespRequest::Call(call))) => {
                        found.push(call.words().join(&b'|').escape_ascii().to_string());
                    }
                    Ok(Some(RespRequest::TooLarge(_))) => found.push("too large".to_owned()),
                    Err(ProtocolError(error)) => return [found, vec![error[20..].into()]].concat(),
                }
            }
        }
        found
    }

    const CASES: [(&str, &[&str]); 11] = [
        ("*2\r\n$3\r\nGET\r\n$0\r\n\r\n*1\r\n$2\r\n\r\n\r\n", &["GET|", "\\r\\n"]),
        ("\r\n*0\r\n*-3\r\nPING\n", &["PING"]),
        ("set \"a\\x41\\n b\" 'it\\'s'\r\n", &["set|aA\\n b|it\\'s"]),
        ("set \"a\"b\r\n", &["unbalanced quotes in request"]),
        ("*2\r\n$3\r\nGET\r\n$1\r\n", &[]),
        ("*1\r\n$1\r\nabc", &["expected a line break behind a bulk string"]),
        ("*1\r\n*1\r\n", &["expected '$', got '*'"]),
        ("*3000000000\r\n", &["invalid multibulk length"]),
        ("*1\r\n$-1\r\n", &["invalid bulk length"]),
        ("*1\r\n$500000000\r\nPING\r\n", &["too large"]),
        ("*10000000\r\n$4\r\nPING\r\n", &["too large"]),
    ];

    #[test]
    fn requests_are_parsed_however_they_are_cut() {
        for (bytes, expected) in CASES {
            for piece_bytes in [1, 3, 1_000] {
                assert_eq!(parse(bytes.as_bytes(), piece_bytes), expected, "{bytes:?}");
            }
        }
    }

    #[test]
    fn the_call_behind_one_that_is_too_large_is_parsed() {
        let bytes = ARGUMENT_BYTES_MAX + 1;
        let input = format!("*2\r\n${bytes}\r\n{}\r\n$1\r\na\r\nPING\r\n", "a".repeat(bytes));
        assert_eq!(parse(input.as_bytes(), 50_000), ["too large", "PING"]);
    }

    #[test]
    fn strangers_send_little() {
        for mut input in [&b"*11\r\n"[..], b"*1\r\n$20000\r\n"] {
            assert!(
                RespParser::default().next(&mut input).unwrap_err().0.contains("unauthenticated")
            );
        }
    }

    #[test]
    fn arbitrary_input_is_parsed_alike_in_any_pieces() {
        let seeds = CASES.map(|it| it.0.as_bytes().to_vec());
        fuzz::target("resp").seeds(seeds).run(|bytes| {
            assert_eq!(parse(bytes, 1), parse(bytes, usize::MAX));
        });
    }
}
