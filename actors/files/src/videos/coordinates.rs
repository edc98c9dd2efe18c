//! Detection of geographic coordinates in the texts of a video. Drones and dashboard cameras write them as subtitles.

/// Decimals from which a number is taken for a coordinate: about 10 metres.
const DECIMALS_MIN: usize = 4;

/// Signs of a position. With one of them, a decimal less is enough.
const HINTS: [&str; 6] = ["gps", "lat", "lon", "$g", "°", "+"];

/// Whether a text has two numbers that look like a latitude and a longitude.
pub fn has_coordinates(text: &str) -> bool {
    let text = text.to_lowercase();
    let decimals_min = DECIMALS_MIN - usize::from(HINTS.iter().any(|it| text.contains(it)));
    let is_coordinate = |&(at, mark): &(usize, &str)| {
        let digits = |it: &str| it.bytes().take_while(u8::is_ascii_digit).count();
        let rest = &text[at + mark.len()..];
        let has_fraction = match mark {
            "." => digits(rest) >= decimals_min,
            // With three digits it separates thousands.
            "," => digits(rest) >= DECIMALS_MIN,
            _ => digits(rest.trim_start()) > 0,
        };
        has_fraction && text[..at].ends_with(|it: char| it.is_ascii_digit())
    };
    text.match_indices(['.', ',', '°']).filter(is_coordinate).count() >= 2
}

/// Removes the cues with coordinates from captions in `WebVTT`.
pub fn without_coordinates(captions: &str) -> String {
    // The first line of a cue has its times.
    let is_kept = |cue: &&str| !cue.split_once('\n').is_some_and(|(_, it)| has_coordinates(it));
    captions.split_inclusive("\n\n").filter(is_kept).collect()
}
