//! Thumbnails: the CPU time that a node takes for one, measured in turns with `vipsthumbnail`.

use std::error::Error;
use std::fs;
use std::os::unix::fs::symlink;
use std::path::{Path, PathBuf};
use std::process::Command;
use std::time::Duration;

use boot::world::TimeUsage;
use clap::Args;
use images::{DecodedPicture, PictureOutputFormat, ResizeSpec};

use crate::figure::BenchFigure;
use crate::progress::BenchProgress;
use crate::scratch::BenchFolder;
use crate::served::video::used_by_children;

/// Width of a thumbnail, in pixels: that of the size `small`.
const WIDTH: u32 = 400;

/// Where `vipsthumbnail` writes, with the quality that roost has, and without metadata.
const VIPS_OUTPUT: &str = "small.jpg[Q=82,strip]";

/// Thumbnails that each makes in its turn: `vipsthumbnail` in one process.
const TURN: usize = 100;

/// Makes thumbnails of a photo as JPEG.
#[derive(Args, Clone, Debug)]
pub(crate) struct ThumbnailsBench {
    /// The photo.
    #[arg(value_name = "FILE")]
    photo: PathBuf,
    /// Number of thumbnails.
    #[arg(long, value_name = "NUMBER", default_value_t = 1_000,
          value_parser = clap::value_parser!(u32).range(1..=100_000))]
    count: u32,
}

impl ThumbnailsBench {
    pub(crate) fn run(&self, progress: &BenchProgress) -> Result<Vec<BenchFigure>, Box<dyn Error>> {
        let photo = fs::canonicalize(&self.photo);
        let photo = photo.map_err(|error| format!("{}: {error}", self.photo.display()))?;
        let scratch = BenchFolder::new()?;
        // Under one name, libvips would find the photo in its cache.
        let names: Vec<_> = (0..self.count).map(|it| scratch.path().join(it.to_string())).collect();
        names.iter().try_for_each(|it| symlink(&photo, it))?;
        progress.begin(format!("making {} thumbnails with each", self.count));
        let (mut ours, mut theirs) = (Duration::ZERO, Duration::ZERO);
        for turn in names.chunks(TURN) {
            theirs += by_vips(turn)?;
            ours += by_roost(turn, &scratch.path().join("small.jpg"))?;
        }
        let figure = |(case, cpu): (&str, Duration)| {
            let each = (cpu / self.count).as_secs_f64() * 1e3;
            BenchFigure {
                case: case.to_owned(),
                ..BenchFigure::new("thumbnails", "cpu", each, "ms")
            }
        };
        Ok([("roost", ours), ("vipsthumbnail", theirs)].map(figure).into())
    }
}

fn by_roost(photos: &[PathBuf], to: &Path) -> Result<Duration, Box<dyn Error>> {
    let before = TimeUsage::by_process();
    for photo in photos {
        let bytes = fs::read(photo)?;
        fs::write(
            to,
            DecodedPicture::read(&bytes)?
                .render(ResizeSpec::Within { width: WIDTH }, PictureOutputFormat::Jpeg)?,
        )?;
    }
    Ok(TimeUsage::by_process().since(before).cpu)
}

fn by_vips(photos: &[PathBuf]) -> Result<Duration, Box<dyn Error>> {
    let before = used_by_children();
    let mut command = Command::new("vipsthumbnail");
    command.args(photos).args(["--size", &format!("{WIDTH}x"), "-o", VIPS_OUTPUT]);
    let output =
        command.output().map_err(|error| format!("vipsthumbnail does not start: {error}"))?;
    if !output.status.success() {
        return Err(String::from_utf8_lossy(&output.stderr).trim().into());
    }
    Ok(used_by_children().saturating_sub(before))
}
