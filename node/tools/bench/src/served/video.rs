//! Videos: how soon an uploaded clip can be watched, and when all its renditions are there. One `ffmpeg` process that makes
//! the same renditions is measured in turns.

use std::path::{Path, PathBuf};
use std::process::{Output, Stdio};
use std::time::Duration;

use axum::http::Method;
use boot::world::{self, TimeUsage};
use clap::Args;
use client::api::{ApiCall, ApiClient, ApiError};
use media::video::NICENESS;
use rustix::process::getpriority_process;
use serde::Deserialize;
use tokio::process::Command;
use tokio::time::{Instant, sleep};

use super::operator::ServedError;
use super::program::roost;
use super::spawned::SpawnedCluster;
use super::target::{TargetCluster, TargetOptions, register};
use crate::figure::BenchFigure;
use crate::progress::BenchProgress;
use crate::scratch::BenchFolder;

/// Poll interval for the state of a video.
const POLL_INTERVAL: Duration = Duration::from_millis(100);

/// Frames per second of the clip.
const RATE: u32 = 30;

/// Frames of a segment, as roost has them: 4 seconds.
const SEGMENT_FRAMES: u32 = 4 * RATE;

/// Over how many seconds the limit of bits per second holds, as in `media-worker`.
const BUFFER_SECONDS: u32 = 2;

/// Uploads a generated clip in 720p, and waits until it can be watched.
#[derive(Args, Clone, Debug)]
pub(crate) struct VideoBench {
    #[command(flatten)]
    target: TargetOptions,
    /// Length of the clip.
    #[arg(long, value_name = "SECONDS", default_value_t = 60,
          value_parser = clap::value_parser!(u32).range(1..=14_400))]
    seconds: u32,
    /// How often each is measured, in turns.
    #[arg(long, value_name = "NUMBER", default_value_t = 3,
          value_parser = clap::value_parser!(u32).range(1..=100))]
    rounds: u32,
}

/// The reported status of a video.
#[derive(Deserialize)]
struct VideoStatusBody {
    state: String,
    reason: Option<String>,
    is_playable: bool,
    renditions: Vec<RenditionBody>,
}

#[derive(Deserialize)]
struct RenditionBody {
    width: u32,
    height: u32,
    bits_per_second_max: u32,
}

/// An account that uploads clips.
struct ClipUploader {
    api: ApiClient,
    url: String,
    /// The file with its token.
    token: PathBuf,
}

impl VideoBench {
    /// Measures both in turns.
    pub(crate) async fn run(
        &self,
        progress: &BenchProgress,
    ) -> Result<Vec<BenchFigure>, ServedError> {
        let scratch = BenchFolder::new()?;
        progress.begin("generating a clip");
        let clip = scratch.path().join("clip.mp4");
        ffmpeg(&clip_arguments(self.seconds), &clip).await?;
        let cluster = self.target.open(progress).await?;
        let uploader = ClipUploader::new(&cluster, scratch.path()).await?;
        let mut figures = Vec::new();
        for round in 1..=self.rounds {
            progress.begin(format!("round {round} of {}: roost", self.rounds));
            let used = || cluster.spawned.as_ref().map(SpawnedCluster::used_by_children);
            let before = used();
            let (playable, ready, renditions) = uploader.measure(&clip).await?;
            figures.push(figure("roost", "playable", playable));
            figures.push(figure("roost", "ready", ready));
            let cpu = before.zip(used()).map(|(before, after)| after.saturating_sub(before));
            figures.extend(cpu.map(|it| figure("roost", "cpu", it)));

            progress.begin(format!("round {round} of {}: ffmpeg", self.rounds));
            let (began, before) = (Instant::now(), used_by_children());
            ffmpeg(&ladder_arguments(&clip, &renditions), &scratch.path().join("sound.mp4"))
                .await?;
            figures.push(figure("ffmpeg", "ready", began.elapsed()));
            figures.push(figure("ffmpeg", "cpu", used_by_children().saturating_sub(before)));
        }
        Ok(figures)
    }
}

impl ClipUploader {
    async fn new(cluster: &TargetCluster, folder: &Path) -> Result<Self, ServedError> {
        let url = cluster.map.urls.values().next().expect("a cluster has nodes").clone();
        let api = ApiClient::new(&url)?;
        let token = folder.join("token");
        std::fs::write(&token, register(&api, cluster).await?)?;
        Ok(Self { api, url, token })
    }

    /// Uploads a clip, and returns how long it took until it could be watched, and until it had all these renditions.
    async fn measure(
        &self,
        clip: &Path,
    ) -> Result<(Duration, Duration, Vec<RenditionBody>), ServedError> {
        let began = Instant::now();
        let mut put = Command::new(roost()?);
        put.args(["files", "put", "--to", &self.url, "--token-file"]).arg(&self.token).arg(clip);
        let video = String::from_utf8_lossy(&said(&mut put).await?.stdout).trim().to_owned();
        let mut playable = None;
        loop {
            sleep(POLL_INTERVAL).await;
            let Some(watched) = self.look(&video).await? else { continue };
            if watched.is_playable {
                playable.get_or_insert(began.elapsed());
            }
            match (&*watched.state, playable) {
                ("waiting" | "processing", _) => {}
                ("ready", Some(playable)) => {
                    return Ok((playable, began.elapsed(), watched.renditions));
                }
                (state, _) => {
                    let why = watched.reason.unwrap_or_default();
                    return Err(ServedError::Other(format!("the video is {state}: {why}")));
                }
            }
        }
    }

    /// The status of a video. None before its file is recognised as a video.
    async fn look(&self, video: &str) -> Result<Option<VideoStatusBody>, ServedError> {
        let (path, key) = (format!("/v2/videos/{video}"), world::id().to_string());
        let token = std::fs::read_to_string(&self.token)?;
        let call = ApiCall { method: Method::GET, path, token: Some(token), key, body: None };
        match self.api.send(&call).await {
            Ok(watched) => Ok(Some(serde_json::from_value::<VideoStatusBody>(watched)?)),
            Err(ApiError::Refused { status: 404, .. }) => Ok(None),
            Err(error) => Err(error.into()),
        }
    }
}

/// Has `ffmpeg` write a file, at the priority of `media-worker`: other load on the machine slows both alike.
async fn ffmpeg(arguments: &[String], to: &Path) -> Result<(), ServedError> {
    let nicer = NICENESS - getpriority_process(None).map_err(std::io::Error::from)?;
    let mut command = Command::new("nice");
    command.args(["-n", &nicer.max(0).to_string(), "ffmpeg"]);
    command.args(["-nostdin", "-y", "-loglevel", "error"]).args(arguments).arg(to);
    said(&mut command).await.map(drop)
}

/// Runs a program to its end.
async fn said(command: &mut Command) -> Result<Output, ServedError> {
    let output = command.stdin(Stdio::null()).kill_on_drop(true).output().await?;
    if output.status.success() {
        return Ok(output);
    }
    let why = String::from_utf8_lossy(&output.stderr).trim().to_owned();
    Err(ServedError::Other(format!("{}: {why}", output.status)))
}

/// CPU time of this process's children that have exited.
pub(crate) fn used_by_children() -> Duration {
    TimeUsage::by_children(std::process::id().cast_signed()).map_or(Duration::ZERO, |it| it.cpu)
}

/// The arguments that generate a test picture with a tone.
fn clip_arguments(seconds: u32) -> Vec<String> {
    let text = format!(
        "-f lavfi -i testsrc2=size=1280x720:rate={RATE} -f lavfi -i sine=frequency=440:sample_rate=48000 -t {seconds} \
         -c:v libx264 -preset veryfast -pix_fmt yuv420p -g {} -c:a aac",
        2 * RATE
    );
    text.split_whitespace().map(str::to_owned).collect()
}

/// The arguments that make all renditions of a clip at once, and its sound last, with the settings of `media-worker`.
fn ladder_arguments(clip: &Path, renditions: &[RenditionBody]) -> Vec<String> {
    let mut arguments = vec!["-i".to_owned(), clip.display().to_string()];
    for (number, RenditionBody { width, height, bits_per_second_max }) in
        renditions.iter().enumerate()
    {
        let text = format!(
            "-map 0:v -vf scale={width}:{height}:flags=bicubic -c:v libx264 -preset veryfast -crf 23 \
             -maxrate {bits_per_second_max} -bufsize {} \
             -g {SEGMENT_FRAMES} -keyint_min {SEGMENT_FRAMES} -sc_threshold 0",
            BUFFER_SECONDS * bits_per_second_max
        );
        arguments.extend(text.split_whitespace().map(str::to_owned));
        arguments.push(clip.with_file_name(format!("{number}.mp4")).display().to_string());
    }
    arguments.extend("-map 0:a -c:a aac -b:a 128k -ac 2".split(' ').map(str::to_owned));
    arguments
}

fn figure(case: &str, metric: &'static str, took: Duration) -> BenchFigure {
    BenchFigure {
        case: case.to_owned(),
        ..BenchFigure::new("video", metric, took.as_secs_f64(), "s")
    }
}
