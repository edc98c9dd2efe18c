//! Replies, and their encoding in RESP2 and RESP3.

use crate::number::format_double;

/// The version of RESP that a connection or a script speaks.
#[derive(Clone, Copy, Debug, Default, Eq, PartialEq)]
pub enum RespVersion {
    /// Until `HELLO 3`.
    #[default]
    Resp2,
    /// With maps, sets, doubles and pushes.
    Resp3,
}

/// A reply. RESP2 has the nearest type for those that it lacks.
#[derive(Clone, Debug, PartialEq)]
pub enum RespReply {
    /// A short text, such as `OK`. Line breaks are sent as spaces.
    Status(String),
    /// A code and a message, such as `ERR syntax error`. Line breaks are sent as spaces.
    Error(String),
    Integer(i64),
    /// A string of any bytes.
    Bulk(Vec<u8>),
    /// The null string.
    Null,
    /// The null array.
    NullArray,
    /// Replies in order.
    Array(Vec<Self>),
    /// Keys with values; in RESP2 a flat array.
    Map(Vec<(Self, Self)>),
    /// Replies without an order; in RESP2 an array.
    Set(Vec<Self>),
    /// An out-of-band push message; in RESP2 an array.
    Push(Vec<Self>),
    /// A double; in RESP2 a string.
    Double(f64),
    /// A double with these digits; in RESP2 a string.
    Decimal(String),
    /// A boolean; in RESP2 1 or 0.
    Boolean(bool),
    /// An integer of any size, in decimal; in RESP2 a string.
    BigNumber(String),
    /// A text with its format, such as `txt`; in RESP2 a string.
    Verbatim([u8; 3], Vec<u8>),
}

/// Destination of an encoded reply.
pub trait RespSink {
    /// Appends bytes of the protocol.
    fn frame(&mut self, bytes: &[u8]);

    /// Appends the content of a string.
    fn content(&mut self, bytes: &[u8]) {
        self.frame(bytes);
    }
}

impl RespSink for Vec<u8> {
    fn frame(&mut self, bytes: &[u8]) {
        self.extend_from_slice(bytes);
    }
}

impl RespReply {
    /// `OK`
    pub fn ok() -> Self {
        Self::Status("OK".to_owned())
    }

    pub fn bulk(bytes: impl AsRef<[u8]>) -> Self {
        Self::Bulk(bytes.as_ref().to_vec())
    }

    /// An array of what becomes a reply.
    pub fn array(items: impl IntoIterator<Item: Into<Self>>) -> Self {
        Self::Array(items.into_iter().map(Into::into).collect())
    }

    /// A map whose keys are names.
    pub fn fields(fields: impl IntoIterator<Item = (&'static str, Self)>) -> Self {
        Self::Map(fields.into_iter().map(|(name, value)| (Self::bulk(name), value)).collect())
    }

    /// Appends the encoding.
    pub fn write(&self, protocol: RespVersion, to: &mut dyn RespSink) {
        let is_resp3 = protocol == RespVersion::Resp3;
        let mut items = |mark, items: &[Self]| {
            length(if is_resp3 { mark } else { b'*' }, items.len(), to);
            for item in items {
                item.write(protocol, to);
            }
        };
        match self {
            Self::Array(all) => items(b'*', all),
            Self::Set(all) => items(b'~', all),
            Self::Push(all) => items(b'>', all),
            Self::Status(text) => line(b'+', text, to),
            Self::Error(text) => line(b'-', text, to),
            Self::Integer(number) => integer(b':', *number, to),
            Self::Bulk(bytes) => string(b'$', bytes, to),
            Self::Null | Self::NullArray if is_resp3 => to.frame(b"_\r\n"),
            Self::Null => to.frame(b"$-1\r\n"),
            Self::NullArray => to.frame(b"*-1\r\n"),
            Self::Map(pairs) => {
                let (mark, count) = if is_resp3 { (b'%', 1) } else { (b'*', 2) };
                length(mark, count * pairs.len(), to);
                for (key, value) in pairs {
                    key.write(protocol, to);
                    value.write(protocol, to);
                }
            }
            Self::Decimal(digits) if is_resp3 => line(b',', digits, to),
            Self::Double(number) if is_resp3 => line(b',', &format_double(*number), to),
            Self::Double(number) => string(b'$', format_double(*number).as_bytes(), to),
            Self::Boolean(is) if is_resp3 => line(b'#', if *is { "t" } else { "f" }, to),
            Self::Boolean(is) => integer(b':', i64::from(*is), to),
            Self::BigNumber(digits) if is_resp3 => line(b'(', digits, to),
            Self::BigNumber(digits) | Self::Decimal(digits) => string(b'$', digits.as_bytes(), to),
            Self::Verbatim(format, text) if is_resp3 => {
                string(b'=', &[&format[..], b":", text].concat(), to);
            }
            Self::Verbatim(_, text) => string(b'$', text, to),
        }
    }
}

/// Appends the head of an array whose `count` items follow.
pub fn write_array_head(count: usize, to: &mut dyn RespSink) {
    length(b'*', count, to);
}

fn line(mark: u8, text: &str, to: &mut dyn RespSink) {
    to.frame(&[mark]);
    if text.contains(['\r', '\n']) {
        to.frame(text.replace(['\r', '\n'], " ").as_bytes());
    } else {
        to.frame(text.as_bytes());
    }
    to.frame(b"\r\n");
}

fn string(mark: u8, bytes: &[u8], to: &mut dyn RespSink) {
    length(mark, bytes.len(), to);
    to.content(bytes);
    to.frame(b"\r\n");
}

fn length(mark: u8, count: usize, to: &mut dyn RespSink) {
    integer(mark, i64::try_from(count).expect("a length in memory"), to);
}

/// Without `format!`, which would take a third of the time of a short reply.
fn integer(mark: u8, number: i64, to: &mut dyn RespSink) {
    let mut bytes = *b"......................\r\n";
    let (mut at, mut rest) = (bytes.len() - 2, number.unsigned_abs());
    let mut push = |byte| {
        at -= 1;
        bytes[at] = byte;
    };
    loop {
        push(b'0' + (rest % 10) as u8);
        rest /= 10;
        if rest == 0 {
            break;
        }
    }
    if number < 0 {
        push(b'-');
    }
    push(mark);
    to.frame(&bytes[at..]);
}

impl From<i64> for RespReply {
    fn from(number: i64) -> Self {
        Self::Integer(number)
    }
}

impl From<u64> for RespReply {
    fn from(count: u64) -> Self {
        Self::Integer(count.try_into().unwrap_or(i64::MAX))
    }
}

impl From<usize> for RespReply {
    fn from(count: usize) -> Self {
        Self::from(count as u64)
    }
}

/// As an integer, which is how commands say yes and no in both versions.
impl From<bool> for RespReply {
    fn from(is: bool) -> Self {
        Self::Integer(is.into())
    }
}

impl From<f64> for RespReply {
    fn from(number: f64) -> Self {
        Self::Double(number)
    }
}

impl From<Vec<u8>> for RespReply {
    fn from(bytes: Vec<u8>) -> Self {
        Self::Bulk(bytes)
    }
}

impl From<&str> for RespReply {
    fn from(text: &str) -> Self {
        Self::bulk(text)
    }
}

impl<T: Into<Self>> From<Option<T>> for RespReply {
    fn from(value: Option<T>) -> Self {
        value.map_or(Self::Null, Into::into)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn replies_have_a_form_in_both_versions() {
        let cases = [
            (RespReply::Error("ERR a\r\n+b".into()), "-ERR a  +b|", "-ERR a  +b|"),
            (RespReply::Integer(i64::MIN), ":-9223372036854775808|", ":-9223372036854775808|"),
            (RespReply::bulk(""), "$0||", "$0||"),
            (RespReply::Null, "$-1|", "_|"),
            (RespReply::NullArray, "*-1|", "_|"),
            (RespReply::fields([("a", 1.5.into())]), "*2|$1|a|$3|1.5|", "%1|$1|a|,1.5|"),
            (RespReply::Set(vec![RespReply::Boolean(true)]), "*1|:1|", "~1|#t|"),
            (RespReply::Push(vec![RespReply::BigNumber("7".into())]), "*1|$1|7|", ">1|(7|"),
            (RespReply::Verbatim(*b"txt", b"a".into()), "$1|a|", "=5|txt:a|"),
        ];
        for (reply, resp2, resp3) in cases {
            for (protocol, expected) in [(RespVersion::Resp2, resp2), (RespVersion::Resp3, resp3)] {
                let mut bytes = Vec::new();
                reply.write(protocol, &mut bytes);
                assert_eq!(String::from_utf8(bytes).unwrap().replace("\r\n", "|"), expected);
            }
        }
    }
}
