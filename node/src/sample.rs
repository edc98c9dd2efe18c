//! The data of `roost dev --demo`.

use std::collections::BTreeMap;
use std::io::{self, Write};
use std::time::Duration;

use actors::posts::api::PublicFeed;
use config::Section;
use demo::{Script, Target};
use entity::Setting;
use gateway::part::Part;
use roost::{Demo, DemoTarget};
use server::commands::CommandError;
use video::Video;

pub(crate) const DEMO: Demo = Demo {
    help: "Creates fictional accounts with a week of posts and chats, and sample data in the other systems",
    // Visitors without an account see the posts.
    settings: &[(PublicFeed::NAME, 1)],
    age: || Script::built_in().age(),
    write: |target| Box::pin(write(target)),
};

async fn write(
    DemoTarget { address, token, config, data, lag }: DemoTarget<'_>,
) -> Result<(), CommandError> {
    writeln!(io::stdout(), "Writing the demo takes some seconds.")?;
    let mut script = Script::built_in();
    if let Err(why) = Video::read(config)?.check_worker().await {
        writeln!(io::stdout(), "The demo leaves out its video: {why}.")?;
        script.remove_videos();
    }
    // The demo does not allow this itself: users could then read local servers through the previews of links.
    let crawler: BTreeMap<String, String> = Section::table("crawler").read(config)?;
    if !crawler.get("allowed_networks").is_some_and(|it| it.contains("127.0.0.")) {
        let why = "`allowed_networks` in [crawler] does not have 127.0.0.1/32";
        writeln!(io::stdout(), "The demo leaves out its crawl: {why}.")?;
        script.remove_crawl();
    }
    let backups = std::path::absolute(data.join("backups"))?;
    let target = Target { address, token, backups: &backups };
    let played = demo::play(&script, target, async |age| lag.reduce_to(age).await).await;
    lag.reduce_to(Duration::ZERO).await;
    let said = match played {
        Ok(refused) => {
            for (system, why) in refused {
                writeln!(io::stdout(), "The demo leaves out its {system}: {why}")?;
            }
            let (people, password) = (script.handles(), demo::PASSWORD);
            format!("Open {address} and log in as {people}; the password is: {password}")
        }
        Err(error) => format!("Creating the demo failed: {error}"),
    };
    Ok(writeln!(io::stdout(), "{said}")?)
}
