//! Unit tests of the service `chat`.

mod unread {
    use chat::chat::api::Seq;
    use chat::chat::unread::{nodes_behind, nodes_with};

    #[test]
    fn a_deleted_message_counts_once_if_it_is_behind_the_read_position() {
        for (deleted, read) in (1..=70).flat_map(|it| (0..=70).map(move |read| (it, read))) {
            let has_it = |node: &u64| nodes_with(Seq(deleted)).any(|it| it == *node);
            let count = nodes_behind(Seq(read), Seq(70)).filter(has_it).count();
            assert_eq!(count, usize::from(deleted > read), "{deleted} deleted, {read} read");
        }
    }
}
