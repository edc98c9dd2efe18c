//! Uploads by forms of browsers: the fields before the file, of which `s3s` leaves some unread, and those behind it,
//! which `s3s` refuses and S3 ignores.

use axum::body::{Body, BodyDataStream};
use bytes::Bytes;
use futures::{Stream, StreamExt, TryStreamExt, stream};
use http::header::{CONTENT_LENGTH, CONTENT_TYPE};
use http::request::Parts;
use s3s::{S3Result, s3_error};

/// Most bytes before the file, and most behind it. S3 takes 20 KB.
pub(crate) const FIELDS_BYTES_MAX: usize = 64 * 1024;

/// Most bytes of one field. `s3s` puts the name of the file into the key, so its memory grows with the square of this.
pub(crate) const FIELD_BYTES_MAX: usize = 32 * 1024;

/// Largest form that `s3s` holds in memory, in bytes: a file of 128 MiB with its fields.
pub(crate) const HELD_BYTES_MAX: u64 = 129 << 20;

/// Marks a larger form. `s3s` streams its file, whose length it knows only if no field follows.
#[derive(Clone, Copy)]
pub(crate) struct StreamedForm;

/// Placeholder for the name of the file, in any field.
const FILE_NAME: &str = "${filename}";

/// The fields of a form, with their names in lower case.
#[derive(Clone, Debug)]
pub(crate) struct PostForm(Vec<(String, String)>);

impl PostForm {
    /// Reads the fields. Returns them, and the whole body with the name of the file in its places.
    pub(crate) async fn read(head: &mut Parts, body: Body) -> S3Result<(Self, Body)> {
        let malformed = || {
            s3_error!(
                MalformedPOSTRequest,
                "Send at most 64 KiB of fields, and then the field `file`."
            )
        };
        let kind = head.headers.get(CONTENT_TYPE).and_then(|it| it.to_str().ok());
        let boundary = kind.and_then(|it| it.split_once("boundary=")?.1.split(';').next());
        let boundary = boundary.ok_or_else(malformed)?.trim().trim_matches('"');
        let (mut body, mut begun) = (body.into_data_stream(), Vec::new());
        while begun.len() < FIELDS_BYTES_MAX {
            let piece = body.try_next().await.map_err(|_broken| s3_error!(IncompleteBody))?;
            let Some(piece) = piece else { break };
            begun.extend_from_slice(&piece);
        }
        let text = begun[..begun.len().min(FIELDS_BYTES_MAX)]
            .utf8_chunks()
            .next()
            .map_or("", |it| it.valid());
        let (form, name, end) = Self::parse(text, boundary).ok_or_else(malformed)?;
        // `s3s` may read the whole file into memory before it refuses.
        if form.field("x-amz-signature").or_else(|| form.field("signature")).is_none() {
            return Err(match form.access_key() {
                Some(_) => s3_error!(InvalidArgument, "The form has no signature."),
                None => s3_error!(AccessDenied, "Sign the form with an access key."),
            });
        }
        // Browsers obey the last of several media types, and `starts-with` of a policy checks the first.
        let later = form.field("content-type").and_then(|it| it.split_once(','));
        if later.is_some_and(|it| it.1.contains('/')) {
            return Err(s3_error!(AccessDenied, "Send one media type as Content-Type."));
        }
        if text[..end].matches(FILE_NAME).count() * name.len() > FIELDS_BYTES_MAX {
            return Err(malformed());
        }
        let fields = text[..end].replace(FILE_NAME, name);
        let (file, delimiter) = (begun[end..].to_vec(), format!("\r\n--{boundary}"));
        let length = head.headers.remove(CONTENT_LENGTH);
        let length = length.and_then(|it| it.to_str().ok()?.parse::<u64>().ok());
        let Some(length) = length.filter(|it| *it > HELD_BYTES_MAX) else {
            let fields = stream::iter([Ok(Bytes::from(fields))]);
            return Ok((form, Body::from_stream(fields.chain(closed(file, body, delimiter)))));
        };
        let length = (length - end as u64).saturating_add(fields.len() as u64);
        head.headers.insert(CONTENT_LENGTH, length.into());
        head.extensions.insert(StreamedForm);
        let begun = stream::iter([Ok(Bytes::from(fields)), Ok(Bytes::from(file))]);
        Ok((form, Body::from_stream(begun.chain(body))))
    }

    /// The fields, the name of the file without its folders, and where the part of the file begins.
    fn parse<'a>(text: &'a str, boundary: &str) -> Option<(Self, &'a str, usize)> {
        let (separator, mut fields) = (format!("--{boundary}\r\n"), Vec::new());
        for (at, _) in text.match_indices(&separator) {
            let (head, rest) = text[at..].split_once("\r\n\r\n")?;
            let quoted = |start: &str| head.split_once(start)?.1.split('"').next();
            let name = quoted(" name=\"").or_else(|| quoted(";name=\""))?.to_ascii_lowercase();
            if name == "file" {
                let path = quoted("filename=\"").unwrap_or_default();
                return Some((Self(fields), path.rsplit(['/', '\\']).next()?, at));
            }
            fields.push((name, rest.split_once(&separator)?.0.strip_suffix("\r\n")?.to_owned()));
        }
        None
    }

    pub(crate) fn field(&self, name: &str) -> Option<&String> {
        self.0.iter().rfind(|it| it.0 == name).map(|it| &it.1)
    }

    /// The id of the access key that it is signed with.
    pub(crate) fn access_key(&self) -> Option<&str> {
        self.field("x-amz-credential").or_else(|| self.field("awsaccesskeyid"))?.split('/').next()
    }
}

/// The part of the file, of which `begun` has come, and then the end of the form in place of all that follows the file.
fn closed(
    begun: Vec<u8>,
    body: BodyDataStream,
    delimiter: String,
) -> impl Stream<Item = Result<Bytes, axum::Error>> {
    stream::try_unfold(Some((begun, body, delimiter)), |state| async move {
        let Some((mut held, mut body, delimiter)) = state else { return Ok(None) };
        while let Some(piece) = body.try_next().await? {
            held.extend_from_slice(&piece);
            if held.len() > 2 * FIELDS_BYTES_MAX {
                let last = held.split_off(held.len() - FIELDS_BYTES_MAX);
                return Ok(Some((held.into_boxed_slice().into(), Some((last, body, delimiter)))));
            }
        }
        if let Some(at) = held.windows(delimiter.len()).position(|it| it == delimiter.as_bytes()) {
            held.truncate(at + delimiter.len());
            held.extend_from_slice(b"--\r\n");
        }
        Ok(Some((held.into(), None)))
    })
}
