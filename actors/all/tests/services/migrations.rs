//! The queries and commands of the migrations that follow an upgrade.

use actors::accounts::api::UserId;
use actors::chat::api::{
    Append, ChatFile, ConversationId, PageMessageFiles, Seq, StartDirect, TakeDownMessage,
};
use actors::media::Uses;
use actors::media::api::{
    AddFile, BackfillUse, FileAudience, FileId, FileUse, FileUses, LibraryId, MediaLibrary,
    ReadUses, USES_MAX,
};
use actors::moderation::api::{MigrationId, NoteScanProgress, ScanProgress};
use actors::polls::api::{
    BackfillOrigin, ErasePoll, Open, OpenPoll, Origin, Poll, PollId, PollOrigin, ReadOrigin,
};
use actors::posts::api::{AuthorId, PageAttachments, PostId, PostRef, PublishPost, TakeDownPost};
use entity::{Caller, EntityAddress, Id, Key, Kind, Table};
use serde_json::{from_value, json};

use crate::feeds::follow;
use crate::users::{ANN, audience, caller, world};
use crate::world::World;

const FILE: FileId = FileId(Id(2));
const POLL: PollId = PollId(Id(3));

/// Three accounts. [`ANN`] has [`FILE`], whose uses were never recorded.
fn with_old_file() -> (World, LibraryId) {
    let (mut world, library) = (world(0, 1..4), LibraryId(ANN));
    let (name, content_type) = ("a".to_owned(), String::new());
    world.call(&library, &AddFile { file: FILE, name, content_type, bytes: 1 }).expect("it is new");
    world.remove_rows(
        &EntityAddress { kind: MediaLibrary::TAG, key: library.to_bytes() },
        &[Uses::TAG],
    );
    (world, library)
}

#[test]
fn an_old_file_is_open_until_the_step_is_complete_and_then_follows_its_post() {
    let (mut world, library) = with_old_file();
    follow(&mut world, 2, 1);
    world.settle();
    let publish =
        json!({ "body": "?", "mentions": [], "visibility": "followers", "attachments": [] });
    let post =
        world.call(&AuthorId(ANN), &from_value::<PublishPost>(publish).unwrap()).unwrap().post;
    let audiences = |world: &mut World| [2, 3].map(|it| audience(world, &caller(it), FILE));
    assert_eq!(audiences(&mut world), [Some(FileAudience::Untracked); 2]);

    let found = BackfillUse { files: vec![FILE], by: FileUse::Post(post.0), is_public: false };
    world.call(&library, &found).unwrap();
    assert_eq!(
        audiences(&mut world),
        [Some(FileAudience::Untracked); 2],
        "a public use may follow"
    );

    let done = NoteScanProgress { shard: 0, shard_count: 1, progress: ScanProgress::Done };
    world.call(&MigrationId::ATTACHMENTS, &done).unwrap();
    assert_eq!(audiences(&mut world), [Some(FileAudience::Readers), None]);
}

#[test]
fn a_public_use_outlasts_any_number_of_others() {
    let (mut world, library) = with_old_file();
    let found = |post: usize| {
        let by = FileUse::Post(Id(post as u128));
        BackfillUse { files: vec![FILE], by, is_public: post == 0 || post == 2 * USES_MAX }
    };
    let mut pass = || {
        (0..=2 * USES_MAX).for_each(|post| world.call(&library, &found(post)).unwrap());
        world.ask(&library, &ReadUses { file: FILE }).unwrap()
    };

    let first = pass();
    assert_eq!(pass(), first, "a repeat");
    let FileUses::Backfilled(uses) = first else { panic!("{first:?}") };
    assert_eq!(uses[USES_MAX - 2..], [found(0).by, found(2 * USES_MAX).by]);
}

#[test]
fn an_old_poll_learns_its_origin_unless_it_is_erased() {
    let mut world = World::new(0);
    let choices = vec!["Yes".to_owned(), "No".to_owned()];
    let poll = OpenPoll { question: "Tea?".to_owned(), choices, lasting_seconds: 60 };
    world.call(&POLL, &Open { owner: ANN, poll }).unwrap();
    world.remove_rows(&EntityAddress { kind: Poll::TAG, key: POLL.to_bytes() }, &[Origin::TAG]);
    let [old, new] = [4, 5].map(|it| PostId(Id(it)));
    let found = |posts: &[PostId]| BackfillOrigin { owner: ANN, posts: posts.to_vec() };

    for posts in [&[][..], &[new], &[old, new], &[]] {
        world.call(&POLL, &found(posts)).unwrap();
    }
    let posts = [old, new].map(|post| PostRef { author: ANN, post }).to_vec();
    assert_eq!(world.ask(&POLL, &ReadOrigin {}), Ok(PollOrigin { owner: Some(ANN), posts }));

    world.call(&POLL, &ErasePoll {}).unwrap();
    world.call(&POLL, &found(&[old])).unwrap();
    assert_eq!(world.ask(&POLL, &ReadOrigin {}), Ok(PollOrigin::default()));
}

#[test]
fn pages_have_each_post_once_also_if_it_is_private_or_taken_down() {
    let (mut world, author) = (World::new(0), AuthorId(ANN));
    let mut posts = Vec::new();
    for number in 0..250 {
        let visibility = ["public", "mentioned"][number % 2];
        let publish = json!({
            "body": "?", "mentions": [], "visibility": visibility, "attachments": [{ "poll": POLL }],
        });
        let post = world.call(&author, &from_value::<PublishPost>(publish).unwrap()).unwrap().post;
        if number % 3 == 0 {
            world.call(&author, &TakeDownPost { post }).unwrap();
        }
        posts.push((post, visibility == "public"));
    }

    let (mut found, mut after) = (Vec::new(), None);
    for _ in 0..3 {
        let page = world.ask(&author, &PageAttachments { after }).unwrap();
        found.extend(page.posts.iter().map(|it| (it.post, it.is_public)));
        after = page.next;
    }
    assert_eq!((found, after), (posts, None));
}

#[test]
fn pages_have_each_message_once_also_if_it_is_taken_down() {
    let (mut world, ann, ben) = (World::new(0), Caller::Account(ANN.0), UserId(Id(9)));
    let chat = ConversationId::direct(ANN, ben);
    world.call_as(&ann, &chat, &StartDirect { user: ben }).unwrap();
    let file = json!({ "file": FILE, "name": "a", "bytes": 1, "is_video": false });
    let files = vec![from_value::<ChatFile>(file).unwrap()];
    for number in 1..=250 {
        let (client_id, files) = (number.to_string(), files.clone());
        let append = Append { client_id, files, ..Append::default() };
        world.call_as(&ann, &chat, &append).unwrap();
        if number % 2 == 0 {
            world.call(&chat, &TakeDownMessage { seq: Seq(number) }).unwrap();
        }
    }

    let (mut found, mut after) = (Vec::new(), None);
    for _ in 0..3 {
        let page = world.ask(&chat, &PageMessageFiles { after }).unwrap();
        found.extend(page.messages.iter().map(|it| it.seq.0));
        after = page.next;
    }
    found.sort_unstable();
    assert_eq!((found, after), ((1..=250).collect(), None));
}
