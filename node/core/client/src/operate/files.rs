//! `roost files`: uploads, lists, downloads and deletes files of an account, for scripts.

use std::io::{self, Write};
use std::path::{Path, PathBuf};

use bytes::{Bytes, BytesMut};
use clap::{Args, Subcommand};
use entity::{Id, Time};
use futures::stream;
use reqwest::header::CONTENT_LENGTH;
use reqwest::{Body, Method, RequestBuilder, Response};
use serde::Deserialize;
use serde::de::DeserializeOwned;
use serde_json::{Value, json};
use tokio::fs::File;
use tokio::io::{AsyncReadExt, AsyncWriteExt};

use super::options::{OperateError, print_hint};
use super::pages::{PAGE_ITEMS_MAX, PageRequest, items_of, read_pages};
use super::table::{TextTable, bytes};
use crate::access::{AccessError, ClusterAccess, LoginRole, account_token_file, read_token};
use crate::transport::{self, ApiError, ApiTransport};

/// Uploads, lists, downloads and deletes files of an account.
#[derive(Args, Clone, Debug)]
#[command(after_help = EXAMPLES)]
pub struct FilesArgs {
    #[command(subcommand)]
    act: FileVerb,
    /// Address of any node [default: that of `roost login`; with a token file 127.0.0.1:8080]
    #[arg(long, global = true, value_name = "URL")]
    to: Option<String>,
    /// PEM file with certificate authorities to trust besides those of the system.
    #[arg(long, global = true, value_name = "FILE")]
    ca_file: Option<PathBuf>,
    /// File with the token of the account, in place of the login [default: token, if it exists]
    #[arg(long, global = true, value_name = "FILE")]
    token_file: Option<PathBuf>,
    /// Prints the uploaded or listed files as JSON.
    #[arg(long, global = true)]
    json: bool,
}

#[derive(Clone, Debug, Subcommand)]
enum FileVerb {
    /// Uploads files, and prints their ids.
    #[command(after_help = "Examples:\n  roost files put photo.jpg film.mp4")]
    Put {
        /// Which ones.
        #[arg(required = true, value_name = "FILE")]
        files: Vec<PathBuf>,
    },
    /// Downloads a file as it was uploaded.
    #[command(after_help = "Examples:\n  roost files get 0000000000000g000000000001 photo.jpg")]
    Get {
        /// Its id.
        id: String,
        /// Where to [default: standard output]
        #[arg(value_name = "FILE")]
        path: Option<PathBuf>,
    },
    /// Lists all files, the latest first.
    #[command(after_help = "Examples:\n  roost files list --token-file token")]
    List,
    /// Deletes files.
    #[command(after_help = "Examples:\n  roost files delete 0000000000000g000000000001")]
    Delete {
        /// Their ids.
        #[arg(required = true, value_name = "ID")]
        ids: Vec<String>,
    },
}

const EXAMPLES: &str = "\
Examples:
  roost files put photo.jpg film.mp4
  roost files list
  roost files get 0000000000000g000000000001 photo.jpg
  roost files delete 0000000000000g000000000001

For buckets and keys use a client of S3, such as rclone.";

/// Chunk size for reading a file, in bytes.
const PIECE_BYTES: usize = 256 * 1024;

/// The fields of a file that these commands use.
#[derive(Deserialize)]
struct FileInfoBody {
    file: Id,
    owner: Id,
    name: String,
    bytes: u64,
    state: String,
    created_at: Time,
}

#[derive(Debug, thiserror::Error)]
pub enum FilesError {
    /// A file on this machine cannot be read or written.
    #[error("{0}: {1}")]
    Io(PathBuf, io::Error),
    #[error("json_unsupported: a download is the file itself. Leave --json out")]
    NoJson,
    #[error(transparent)]
    Access(#[from] AccessError),
    #[error(transparent)]
    Api(#[from] ApiError),
    #[error(transparent)]
    Operate(#[from] OperateError),
    /// The answer has a format that this release does not know.
    #[error("the node runs another release: {0}")]
    Answer(#[from] serde_json::Error),
}

impl FilesArgs {
    pub async fn run(self) -> Result<(), FilesError> {
        let (to, prefix) = self.to.as_deref().map(split_prefix).unzip();
        let token = account_token_file(self.token_file).as_deref().map(read_token).transpose()?;
        let access =
            ClusterAccess::find(LoginRole::Account, to.as_slice(), self.ca_file.as_deref(), token)?;
        let account = FilesClient {
            transport: access.transport()?,
            prefix: prefix.unwrap_or_default(),
            token: access.token,
        };
        let (items, text) = match self.act {
            FileVerb::Put { files } => account.put(&files).await?,
            FileVerb::Get { .. } if self.json => return Err(FilesError::NoJson),
            FileVerb::Get { id, path } => return account.get(&id, path).await,
            FileVerb::List => {
                let (items, table) = account.list().await?;
                if items.is_empty() && !self.json {
                    print_hint("There are no files. Upload one with `roost files put FILE`.");
                }
                (items, table)
            }
            FileVerb::Delete { ids } => {
                for id in ids {
                    let path = format!("/v2/me/files/{id}");
                    drop(account.send(Method::DELETE, &path).await?);
                }
                (Vec::new(), String::new())
            }
        };
        let text = if self.json { format!("{}\n", json!({ "items": items })) } else { text };
        print(text.as_bytes())
    }
}

/// Splits an address into its origin and the path below which a proxy serves roost.
fn split_prefix(to: &str) -> (String, String) {
    let (origin, path) = to.split_at(to.match_indices('/').nth(2).map_or(to.len(), |it| it.0));
    (origin.to_owned(), path.trim_end_matches('/').to_owned())
}

fn print(text: &[u8]) -> Result<(), FilesError> {
    io::stdout().write_all(text).map_err(|error| FilesError::Io("standard output".into(), error))
}

/// HTTP client for one account.
struct FilesClient {
    transport: ApiTransport,
    prefix: String,
    token: String,
}

impl FilesClient {
    fn request(&self, method: Method, path: &str) -> Result<RequestBuilder, ApiError> {
        let path = format!("{}{path}", self.prefix);
        Ok(self.transport.request(0, method, &path)?.bearer_auth(&self.token))
    }

    async fn send(&self, method: Method, path: &str) -> Result<Response, ApiError> {
        transport::send(self.request(method, path)?).await
    }

    async fn ask<T: DeserializeOwned>(&self, path: &str) -> Result<T, FilesError> {
        read(self.send(Method::GET, path).await?).await
    }

    async fn put(&self, files: &[PathBuf]) -> Result<(Vec<Value>, String), FilesError> {
        let (mut items, mut printed) = (Vec::new(), String::new());
        for path in files {
            let failed = |error| FilesError::Io(path.clone(), error);
            let file = File::open(path).await.map_err(failed)?;
            let length = file.metadata().await.map_err(failed)?.len();
            let name = path.file_name().map_or("file".into(), |it| it.to_string_lossy());
            let name: String = form_urlencoded::byte_serialize(name.as_bytes()).collect();
            let route = format!("/files/upload?name={}", name.replace('+', "%20"));
            let request = self.request(Method::POST, &route)?.header(CONTENT_LENGTH, length);
            let answer = transport::send(request.body(Body::wrap_stream(pieces(file)))).await?;
            let item: Value = read(answer).await?;
            let view = FileInfoBody::deserialize(&item)?;
            items.push(item);
            printed.extend([view.file.to_string(), "\n".to_owned()]);
        }
        Ok((items, printed))
    }

    async fn get(&self, id: &str, path: Option<PathBuf>) -> Result<(), FilesError> {
        let FileInfoBody { owner, file, .. } = self.ask(&format!("/v2/me/files/{id}")).await?;
        let address = format!("/media/{owner}/{file}/upload");
        let mut answer = self.send(Method::GET, &address).await?;
        let Some(path) = path else {
            while let Some(piece) = transport::chunk(&mut answer).await? {
                print(&piece)?;
            }
            return Ok(());
        };
        let failed = |error| FilesError::Io(path.clone(), error);
        // Written under a temporary name, so that an existing file survives an interrupted download.
        let part = part_of(&path);
        let mut file = File::create(&part).await.map_err(failed)?;
        while let Some(piece) = transport::chunk(&mut answer).await? {
            file.write_all(&piece).await.map_err(failed)?;
        }
        file.flush().await.map_err(failed)?;
        tokio::fs::rename(&part, &path).await.map_err(failed)
    }

    async fn list(&self) -> Result<(Vec<Value>, String), FilesError> {
        let mut table = TextTable::new(&["id", "uploaded", "size", "state", "name"]);
        let path = format!("/v2/me/files?limit={PAGE_ITEMS_MAX}");
        let get = async |page: PageRequest| self.ask::<Value>(&page.path(&path)).await;
        let mut answer = read_pages(None, get).await?;
        let items = std::mem::take(items_of(&mut answer)?);
        for item in &items {
            let it = FileInfoBody::deserialize(item)?;
            let (id, at) = (it.file.to_string(), it.created_at.to_string());
            table.row(vec![id, at, bytes(it.bytes), it.state.replace('_', " "), it.name]);
        }
        Ok((items, table.to_string()))
    }
}

fn part_of(path: &Path) -> PathBuf {
    let mut name = path.as_os_str().to_owned();
    name.push(".part");
    name.into()
}

async fn read<T: DeserializeOwned>(answer: Response) -> Result<T, FilesError> {
    Ok(serde_json::from_slice(&transport::read(answer).await?)?)
}

/// The bytes of a file as they are read.
fn pieces(file: File) -> impl futures::Stream<Item = io::Result<Bytes>> {
    stream::try_unfold(file, |mut file| async move {
        let mut piece = BytesMut::with_capacity(PIECE_BYTES);
        let read = file.read_buf(&mut piece).await?;
        Ok((read > 0).then(|| (piece.freeze(), file)))
    })
}
