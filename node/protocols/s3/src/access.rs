//! Access control: whose request it is, by its access key, and what the key may do.

use blobs::ObjectClient;
use entity::Problem;
use files::objects::api::{AccessKey, AccessKeyId, FindKey, StorageId};
use s3s::access::{S3Access, S3AccessContext};
use s3s::auth::{S3Auth, SecretKey};
use s3s::path::S3Path;
use s3s::{S3Request, S3Result, s3_error};

use crate::errors::failed;
use crate::requests::lasts_too_long;
use crate::service::Tokens;

/// Finds keys, and decides what they open.
#[derive(Clone)]
pub(crate) struct Gate {
    objects: ObjectClient,
    tokens: Tokens,
}

/// Whose storage a request uses. Only [`Gate`] makes it.
#[derive(Clone, Copy, Debug)]
struct Admitted {
    owner: StorageId,
}

/// Operations that change nothing begin so.
const READS: [&str; 3] = ["Get", "Head", "List"];

impl Gate {
    pub(crate) fn new(objects: ObjectClient, tokens: Tokens) -> Self {
        Self { objects, tokens }
    }

    async fn find(&self, id: AccessKeyId) -> Result<AccessKey, Problem> {
        self.objects.ask_recent(StorageId(id.owner), FindKey { number: id.number }).await
    }
}

#[async_trait::async_trait]
impl S3Auth for Gate {
    async fn get_secret_key(&self, access_key: &str) -> S3Result<SecretKey> {
        if let Ok(id) = access_key.parse() {
            return Ok(self.find(id).await.map_err(failed)?.secret.into());
        }
        (self.tokens)(access_key.to_owned())
            .await
            .map_err(|_unknown| s3_error!(InvalidAccessKeyId))?;
        Ok(access_key.into())
    }
}

#[async_trait::async_trait]
impl S3Access for Gate {
    async fn check(&self, cx: &mut S3AccessContext<'_>) -> S3Result<()> {
        let Some(credentials) = cx.credentials() else {
            return Err(s3_error!(AccessDenied, "Sign the request with an access key."));
        };
        if lasts_too_long(cx.uri().query().unwrap_or_default()) {
            return Err(s3_error!(
                AuthorizationQueryParametersError,
                "X-Amz-Expires must be less than a week (in seconds)"
            ));
        }
        let owner = if let Ok(id) = credentials.access_key.parse::<AccessKeyId>() {
            let key = self.find(id).await.map_err(failed)?;
            check(&key, cx)?;
            StorageId(id.owner)
        } else {
            let found = (self.tokens)(credentials.access_key.clone()).await;
            StorageId(found.map_err(|_unknown| s3_error!(InvalidAccessKeyId))?)
        };
        cx.extensions_mut().insert(Admitted { owner });
        Ok(())
    }
}

/// Refuses what a key may not do.
fn check(key: &AccessKey, cx: &S3AccessContext<'_>) -> S3Result<()> {
    let is_read = READS.iter().any(|it| cx.s3_op().name().starts_with(it));
    if key.is_read_only && !is_read {
        return Err(s3_error!(AccessDenied, "This access key can only read."));
    }
    let Some(allowed) = &key.bucket else { return Ok(()) };
    let bucket = match cx.s3_path() {
        S3Path::Root => None,
        S3Path::Bucket { bucket } | S3Path::Object { bucket, .. } => Some(&**bucket),
    };
    // A copy reads another place than it writes.
    let source =
        cx.headers().get("x-amz-copy-source").map(|it| String::from_utf8_lossy(it.as_bytes()));
    let source = source.as_deref().map(|it| it.trim_start_matches('/'));
    let is_inside = source.is_none_or(|it| it.split('/').next() == Some(allowed));
    if bucket == Some(allowed) && is_inside {
        return Ok(());
    }
    Err(s3_error!(AccessDenied, "This access key is for another bucket."))
}

/// Whose storage a request uses.
pub(crate) fn owner<T>(request: &S3Request<T>) -> S3Result<StorageId> {
    let admitted = request.extensions.get::<Admitted>();
    admitted.map(|it| it.owner).ok_or_else(|| s3_error!(AccessDenied))
}
