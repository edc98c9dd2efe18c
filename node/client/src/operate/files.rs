//! `roost files`: uploads, lists, downloads and deletes files of an account, for scripts.

use std::fmt;
use std::io::{self, Write};
use std::path::{Path, PathBuf};

use axum::body::Body;
use axum::http::header::{AUTHORIZATION, CONTENT_LENGTH};
use axum::http::{Method, Request};
use bytes::{Bytes, BytesMut};
use clap::{Args, Subcommand};
use files::media::api::{FileList, FileState, FileView};
use futures::{TryStreamExt, stream};
use http_body_util::BodyExt;
use hyper_util::client::legacy::Client;
use hyper_util::client::legacy::connect::HttpConnector;
use hyper_util::rt::TokioExecutor;
use serde::de::DeserializeOwned;
use tokio::fs::File;
use tokio::io::{AsyncReadExt, AsyncWriteExt};

use super::table::{Table, bytes};

/// Uploads, lists, downloads and deletes files of an account.
#[derive(Args, Clone, Debug)]
#[command(after_help = EXAMPLES)]
pub struct Files {
    #[command(subcommand)]
    act: Act,
    /// Address of any node of the cluster.
    #[arg(long, global = true, value_name = "URL", default_value = "http://127.0.0.1:8080")]
    to: String,
    /// File with the token of the account, as `POST /v1/sessions` replies it.
    #[arg(long, global = true, value_name = "FILE", default_value = "token")]
    token_file: PathBuf,
}

#[derive(Clone, Debug, Subcommand)]
enum Act {
    /// Uploads files, and prints their ids.
    #[command(after_help = "Examples:\n  roost files put photo.jpg film.mp4")]
    Put {
        /// Which ones.
        #[arg(required = true, value_name = "FILE")]
        files: Vec<PathBuf>,
    },
    /// Downloads a file.
    #[command(after_help = "Examples:\n  roost files get 0000000000000g000000000001 photo.jpg")]
    Get {
        /// Its id.
        id: String,
        /// Where to [default: standard output]
        #[arg(value_name = "FILE")]
        path: Option<PathBuf>,
    },
    /// Lists all files, the latest first.
    #[command(after_help = "Examples:\n  roost files ls --token-file token")]
    Ls,
    /// Deletes files.
    #[command(after_help = "Examples:\n  roost files rm 0000000000000g000000000001")]
    Rm {
        /// Their ids.
        #[arg(required = true, value_name = "ID")]
        ids: Vec<String>,
    },
}

const EXAMPLES: &str = "\
Examples:
  roost files put photo.jpg film.mp4
  roost files ls
  roost files get 0000000000000g000000000001 photo.jpg
  roost files rm 0000000000000g000000000001

For buckets and keys use a client of S3, such as rclone.";

/// Bytes that are read of a file at once.
const PIECE_BYTES: usize = 256 * 1024;

/// Why a command failed.
#[derive(Debug, thiserror::Error)]
pub enum FilesError {
    /// A file on this machine cannot be read or written.
    #[error("{0}: {1}")]
    Io(PathBuf, io::Error),
    /// roost cannot be reached.
    #[error("{0}. Is roost running? Name it with --to")]
    Unreachable(String),
    /// roost has refused the request.
    #[error("refused with status {status}: {answer}")]
    Refused {
        /// HTTP status.
        status: u16,
        /// The body of the answer.
        answer: String,
    },
}

impl Files {
    /// Does what the command says.
    ///
    /// # Errors
    ///
    /// [`FilesError`]
    pub async fn run(self) -> Result<(), FilesError> {
        let token = std::fs::read_to_string(&self.token_file);
        let token = token.map_err(|error| FilesError::Io(self.token_file.clone(), error))?;
        let http = Client::builder(TokioExecutor::new()).build_http();
        let to = self.to.trim_end_matches('/').to_owned();
        let account = Account { http, to, token: token.trim().to_owned() };
        let printed = match self.act {
            Act::Put { files } => account.put(&files).await?,
            Act::Get { id, path } => return account.get(&id, path).await,
            Act::Ls => account.list().await?,
            Act::Rm { ids } => {
                for id in ids {
                    let path = format!("/v1/me/files/{id}");
                    drop(account.send(Method::DELETE, &path, Body::empty()).await?);
                }
                String::new()
            }
        };
        print(printed.as_bytes())
    }
}

fn print(text: &[u8]) -> Result<(), FilesError> {
    io::stdout().write_all(text).map_err(|error| FilesError::Io("standard output".into(), error))
}

/// HTTP client for one account.
struct Account {
    http: Client<HttpConnector, Body>,
    to: String,
    token: String,
}

impl Account {
    /// Sends a request, and yields the answer if it was not refused.
    async fn send(&self, method: Method, path: &str, body: Body) -> Result<Body, FilesError> {
        let request = Request::builder().method(method).uri(format!("{}{path}", self.to));
        let request = request.header(AUTHORIZATION, format!("Bearer {}", self.token)).body(body);
        let request = request.map_err(|error| FilesError::Unreachable(error.to_string()))?;
        self.exchange(request).await
    }

    async fn exchange(&self, request: Request<Body>) -> Result<Body, FilesError> {
        let unreachable = |error: &dyn fmt::Display| FilesError::Unreachable(error.to_string());
        let answer = self.http.request(request).await.map_err(|error| unreachable(&error))?;
        let (status, body) = (answer.status(), Body::new(answer.into_body()));
        if status.is_success() {
            return Ok(body);
        }
        let text = body.collect().await.map_err(|error| unreachable(&error))?.to_bytes();
        let answer = String::from_utf8_lossy(&text).into_owned();
        Err(FilesError::Refused { status: status.as_u16(), answer })
    }

    async fn ask<T: DeserializeOwned>(&self, path: &str) -> Result<T, FilesError> {
        read(self.send(Method::GET, path, Body::empty()).await?).await
    }

    async fn put(&self, files: &[PathBuf]) -> Result<String, FilesError> {
        let mut printed = String::new();
        for path in files {
            let failed = |error| FilesError::Io(path.clone(), error);
            let file = File::open(path).await.map_err(failed)?;
            let length = file.metadata().await.map_err(failed)?.len();
            let name = path.file_name().map(|it| encode(&it.to_string_lossy()));
            let uri =
                format!("{}/files/upload?name={}", self.to, name.as_deref().unwrap_or("file"));
            let request = Request::post(uri)
                .header(AUTHORIZATION, format!("Bearer {}", self.token))
                .header(CONTENT_LENGTH, length)
                .body(Body::from_stream(pieces(file)));
            let request = request.map_err(|error| FilesError::Unreachable(error.to_string()))?;
            let view: FileView = read(self.exchange(request).await?).await?;
            printed.extend([view.file.to_string(), "\n".to_owned()]);
        }
        Ok(printed)
    }

    async fn get(&self, id: &str, path: Option<PathBuf>) -> Result<(), FilesError> {
        let FileView { owner, file, .. } = self.ask(&format!("/v1/me/files/{id}")).await?;
        let address = format!("/media/{owner}/{file}/original");
        let mut bytes = self.send(Method::GET, &address, Body::empty()).await?.into_data_stream();
        let broken = |error: axum::Error| FilesError::Unreachable(error.to_string());
        let Some(path) = path else {
            while let Some(piece) = bytes.try_next().await.map_err(broken)? {
                print(&piece)?;
            }
            return Ok(());
        };
        let failed = |error| FilesError::Io(path.clone(), error);
        // Under another name until it is whole: what was there stays if the download breaks off.
        let part = part_of(&path);
        let mut file = File::create(&part).await.map_err(failed)?;
        while let Some(piece) = bytes.try_next().await.map_err(broken)? {
            file.write_all(&piece).await.map_err(failed)?;
        }
        file.flush().await.map_err(failed)?;
        tokio::fs::rename(&part, &path).await.map_err(failed)
    }

    async fn list(&self) -> Result<String, FilesError> {
        let mut table = Table::new(&["id", "uploaded", "size", "state", "name"]);
        let mut cursor = String::new();
        loop {
            let page: FileList = self.ask(&format!("/v1/me/files?limit=100{cursor}")).await?;
            for it in page.files {
                let (id, at) = (it.file.to_string(), it.created_at.to_string());
                table.row(vec![id, at, bytes(it.bytes), state(it.state).to_owned(), it.name]);
            }
            let Some(next) = page.next else { return Ok(table.to_string()) };
            cursor = format!("&cursor={next}");
        }
    }
}

fn state(state: FileState) -> &'static str {
    match state {
        FileState::Waiting => "waiting",
        FileState::Ready => "ready",
        FileState::Infected => "infected",
        FileState::TooLargeToScan => "too large to scan",
        FileState::Unreadable => "unreadable",
    }
}

fn part_of(path: &Path) -> PathBuf {
    let mut name = path.as_os_str().to_owned();
    name.push(".part");
    name.into()
}

async fn read<T: DeserializeOwned>(body: Body) -> Result<T, FilesError> {
    let text = body.collect().await.map_err(|error| FilesError::Unreachable(error.to_string()))?;
    let read = serde_json::from_slice(&text.to_bytes());
    read.map_err(|error| FilesError::Unreachable(format!("the node runs another release: {error}")))
}

/// The bytes of a file as they are read.
fn pieces(file: File) -> impl futures::Stream<Item = io::Result<Bytes>> {
    stream::try_unfold(file, |mut file| async move {
        let mut piece = BytesMut::with_capacity(PIECE_BYTES);
        let read = file.read_buf(&mut piece).await?;
        Ok((read > 0).then(|| (piece.freeze(), file)))
    })
}

/// A text as it is written in a query string.
fn encode(text: &str) -> String {
    let byte = |it: u8| match it {
        b'a'..=b'z' | b'A'..=b'Z' | b'0'..=b'9' | b'-' | b'.' | b'_' | b'~' => {
            char::from(it).to_string()
        }
        other => format!("%{other:02X}"),
    };
    text.bytes().map(byte).collect()
}
