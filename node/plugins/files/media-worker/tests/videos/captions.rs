//! Captions of files.

use transcode::{TranscodeOrder, TranscodeReport};

use crate::rig::{Clip, numbered, probe, run};

const SRT: &str = "1\n00:00:00,500 --> 00:00:01,250\n<i>One</i> & two\n\n2\n00:00:02,000 --> 00:00:03,000\nA\nB\n";

const VTT: &str = "WEBVTT\nX-TIMESTAMP-MAP=LOCAL:00:00:00.000,MPEGTS:90000\n\n\
                   00:00:00.500 --> 00:00:01.250\nOne &amp; two\n\n00:00:02.000 --> 00:00:03.000\nA\nB\n";

#[test]
fn captions_become_web_vtt() {
    let srt = Clip::of_bytes("captions.srt", SRT.as_bytes());
    let (picture, srt) = (numbered("30", 4), srt.path.display().to_string());
    for (name, codec) in [("captions.mp4", "mov_text"), ("captions.mkv", "srt"), ("ass.mkv", "ass")]
    {
        let arguments = format!("{picture} -i {srt} -c:v libx264 -c:s {codec}");
        let Some(clip) = Clip::make(name, &arguments) else { return };
        let captions = probe(&clip.path).captions;
        let made = run(&clip.path, &TranscodeOrder::Captions { stream: captions[0].stream });
        assert_eq!(made.report, TranscodeReport::Captions);
        assert_eq!(String::from_utf8(made.bytes).unwrap(), VTT, "{name}");
    }
}
