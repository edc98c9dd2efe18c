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

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn coordinates_are_told_from_other_numbers() {
        let cases = [
            ("F/2.8, SS 320, GPS (2.2945, 48.8584, 19), D 24.26m", true),
            ("[latitude: 48.858] [longtitude: -2.294]", true),
            ("+48.8584+002.2945/", true),
            ("$GPRMC,123519,A,4851.504,N,00217.670,E", true),
            ("N48.8584\nE2.2945 63 km/h", true),
            ("48°51'30\"N 2° 17'40\"E", true),
            ("48,858300 2,294500", true),
            ("Later 1,000 or 2,000", false),
            ("Pi is 3.14159.", false),
            ("From 1.000 to 2.000 euros", false),
            ("The GPS says 5.5 or 6.5 miles, at 20° or 25°C.", false),
            ("", false),
        ];
        for (text, expected) in cases {
            assert_eq!(has_coordinates(text), expected, "{text}");
        }
    }

    #[test]
    fn other_cues_stay() {
        let cue = |text: &str| format!("00:00:01.000 --> 00:00:02.000\n{text}\n\n");
        let captions = ["WEBVTT\n\n".to_owned(), cue("48.8584, 2.2945"), cue("See you later")];
        assert_eq!(without_coordinates(&captions.concat()), [&*captions[0], &captions[2]].concat());
    }
}
