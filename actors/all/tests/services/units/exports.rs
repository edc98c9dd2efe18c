//! Unit tests of the service `exports`.

mod export {
    use actors::exports::export::{ExportCursor, NoExportCursor};
    use actors::exports::section::ExportSection;
    use entity::Id;

    #[test]
    fn a_cursor_comes_back_from_its_text() {
        for section in ExportSection::ALL {
            for after in [None, Some(Id(7))] {
                let cursor = ExportCursor { section, after, buckets: None };
                assert_eq!(cursor.to_string().parse(), Ok(cursor));
            }
        }
        let cursor =
            ExportCursor { buckets: Some("photos/차.png".into()), ..ExportCursor::default() };
        assert_eq!(cursor.to_string().parse(), Ok(cursor));
        for text in ["buckets.7", "", ".", "posts.", "posts.7", "Posts", "others"] {
            assert_eq!(text.parse::<ExportCursor>(), Err(NoExportCursor), "{text}");
        }
    }
}
