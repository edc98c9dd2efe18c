//! Unit tests of the service `ids`.

mod format {
    use base::ids::api::{
        EPOCH, GeneratorId, IdFields, IdFormat, IdPosition, SEQUENCE_MAX, read, write,
    };
    use entity::Time;

    const SEED: [u8; 32] = [7; 32];

    const FORMATS: [IdFormat; 3] = [IdFormat::Snowflake, IdFormat::Ulid, IdFormat::Uuid];

    #[test]
    fn ids_say_what_they_were_made_of() {
        for format in FORMATS {
            let place = IdPosition(123_456_789 * SEQUENCE_MAX + 4_095);
            let text = write(format, GeneratorId(1_023), place, &SEED);
            let time = Time(EPOCH.0 + 123_456_789 * 1_000);
            let expected =
                IdFields { format, time, generator: GeneratorId(1_023), sequence: 4_095 };
            assert_eq!(read(&text), Some(expected), "{text}");
        }
    }

    #[test]
    fn ids_of_a_generator_sort_as_they_are_made() {
        for format in FORMATS {
            let places = (0..10_000).map(|it| IdPosition(1_000_000 * SEQUENCE_MAX + 7 * it));
            let ids: Vec<_> = places.map(|it| write(format, GeneratorId(5), it, &SEED)).collect();
            assert!(ids.is_sorted_by(|one, other| one < other), "{format:?}");
        }
    }

    #[test]
    fn ids_of_others_are_read_and_what_is_none_is_not() {
        // The examples of RFC 9562, A.6, and of the specification of ULIDs.
        let time = |text: &str| read(text).map(|it| it.time.to_string());
        let uuid = "017f22e2-79b0-7cc3-98c4-dc0c0c07398f";
        assert_eq!(time(uuid).as_deref(), Some("2022-02-22T19:22:22.000000Z"));
        assert_eq!(time(&uuid.to_uppercase()), time(uuid));
        assert_eq!(
            time("01ARZ3NDEKTSV4RRFFQ69G5FAV").as_deref(),
            Some("2016-07-30T23:54:10.259000Z")
        );
        let others = [
            "",
            "-1",
            "01",
            "9223372036854775808",
            "81ARZ3NDEKTSV4RRFFQ69G5FAV",
            "01arz3ndektsv4rrffq69g5fav",
            "919108f7-52d1-4320-9bac-f847db4148a8",
            "017f22e279b07cc398c4dc0c0c07398f----",
        ];
        for text in others {
            assert_eq!(read(text), None, "{text}");
        }
    }
}
