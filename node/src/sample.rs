//! The data of `roost dev --demo`.

use std::io::{self, Write};
use std::time::Duration;

use actors::posts::api::PublicFeed;
use demo::Script;
use entity::Setting;
use gateway::part::Part;
use roost::{Demo, DemoTarget};
use server::commands::CommandError;
use video::Video;

pub(crate) const DEMO: Demo = Demo {
    help: "Creates fictional accounts with a week of posts, pictures, a video, a poll and chats",
    // Visitors without an account see the posts.
    settings: &[(PublicFeed::NAME, 1)],
    age: || Script::built_in().age(),
    write: |target| Box::pin(write(target)),
};

async fn write(
    DemoTarget { address, token, config, lag }: DemoTarget<'_>,
) -> Result<(), CommandError> {
    writeln!(io::stdout(), "Writing the demo takes some seconds.")?;
    let mut script = Script::built_in();
    if let Err(why) = Video::read(config)?.check_worker().await {
        writeln!(io::stdout(), "The demo leaves out its video: {why}.")?;
        script.remove_videos();
    }
    let played = demo::play(&script, address, token, async |age| lag.reduce_to(age).await).await;
    lag.reduce_to(Duration::ZERO).await;
    let said = match played {
        Ok(()) => {
            let (people, password) = (script.handles(), demo::PASSWORD);
            format!("Open {address} and log in as {people}; the password is: {password}")
        }
        Err(error) => format!("Creating the demo failed: {error}"),
    };
    Ok(writeln!(io::stdout(), "{said}")?)
}
