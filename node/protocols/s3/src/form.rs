//! Uploads by forms of browsers: the fields before the file, of which `s3s` leaves some unread.

use axum::body::Body;
use bytes::Bytes;
use futures::{StreamExt, TryStreamExt, stream};
use http::header::CONTENT_TYPE;
use http::request::Parts;
use s3s::{S3Result, s3_error};

/// Most bytes before the file. S3 takes 20 KB.
const FIELDS_BYTES_MAX: usize = 64 * 1024;

/// Stands for the name of the file in any field.
const FILE_NAME: &str = "${filename}";

/// The fields of a form, with their names in lower case.
#[derive(Clone, Debug)]
pub(crate) struct Form(Vec<(String, String)>);

impl Form {
    /// Reads the fields. Returns them, and the whole body with the name of the file in its places.
    pub(crate) async fn read(head: &Parts, body: Body) -> S3Result<(Self, Body)> {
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
        // `s3s` would read the whole file into memory before it refuses.
        if form.field("x-amz-signature").or_else(|| form.field("signature")).is_none() {
            return Err(match form.access_key() {
                Some(_) => s3_error!(InvalidArgument, "The form has no signature."),
                None => s3_error!(AccessDenied, "Sign the form with an access key."),
            });
        }
        // Browsers obey the last of several media types, and `starts-with` of a policy looks at the first.
        let later = form.field("content-type").and_then(|it| it.split_once(','));
        if later.is_some_and(|it| it.1.contains('/')) {
            return Err(s3_error!(AccessDenied, "Send one media type as Content-Type."));
        }
        if text[..end].matches(FILE_NAME).count() * name.len() > FIELDS_BYTES_MAX {
            return Err(malformed());
        }
        let fields = text[..end].replace(FILE_NAME, name);
        let begun = Bytes::from([fields.as_bytes(), &begun[end..]].concat());
        Ok((form, Body::from_stream(stream::iter([Ok(begun)]).chain(body))))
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
