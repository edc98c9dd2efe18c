//! The data of `roost dev --demo`.

use std::fs;
use std::io::{self, Write};
use std::path::Path;
use std::time::Duration;

use actors::posts::api::PublicFeed;
use demo::{DemoCluster, DemoScript};
use entity::Setting;
use gateway::part::Part;
use gateway::plugin::DevClusterSetup;
use media::video::VideoWorkerPart;
use roost::{Demo, DemoTarget};
use server::commands::CommandError;

pub(crate) const DEMO: Demo = Demo {
    help: "Creates fictional accounts with a week of posts and chats, and sample data in the other systems",
    // Visitors without an account see the posts.
    settings: &[(PublicFeed::NAME, 1)],
    age: || DemoScript::built_in().age(),
    prepare,
    write: |target| Box::pin(write(target)),
};

/// The file in the data folder with the one private address that crawls may reach.
const ADDRESS_FILE: &str = "demo/address";

/// Gives the firewall a rule, and lets crawls reach the demo itself.
fn prepare(cluster: &mut DevClusterSetup<'_>) -> Result<(), CommandError> {
    let (firewall, address) = (cluster.data.join("demo/firewall"), cluster.data.join(ADDRESS_FILE));
    fs::create_dir_all(firewall.join("rules"))?;
    fs::write(firewall.join("crs-setup.conf"), "")?;
    fs::write(firewall.join("rules/demo.conf"), demo::FIREWALL_RULE)?;
    // Another program may have the port of an earlier start.
    fs::write(&address, "")?;
    set_default(cluster, "gateway", "waf_rules", &firewall);
    set_default(cluster, "crawler", "demo_address_file", &address);
    Ok(())
}

/// Sets a path for all nodes, unless it is configured. The variable replaces an inherited one, so it has the whole section.
fn set_default(cluster: &mut DevClusterSetup<'_>, section: &str, name: &str, path: &Path) {
    let mut table = cluster.config.tables.get(section).cloned().unwrap_or_default();
    if table.get(name).is_none_or(|it| it.as_str() == Some("")) {
        table.insert(name.to_owned(), path.display().to_string().into());
    }
    let fields: Vec<_> = table.iter().map(|(name, it)| format!("{name} = {it}")).collect();
    let variable =
        [format!("ROOST_{}", section.to_uppercase()), format!("{{{}}}", fields.join(", "))];
    for variables in &mut cluster.variables {
        variables.push(variable.clone());
    }
}

async fn write(
    DemoTarget { address, token, config, data, lag }: DemoTarget<'_>,
) -> Result<(), CommandError> {
    writeln!(io::stdout(), "Writing the demo takes some seconds.")?;
    let mut script = DemoScript::built_in();
    if let Err(why) = VideoWorkerPart::read(config)?.check_worker().await {
        writeln!(io::stdout(), "The demo leaves out its video: {why}.")?;
        script.remove_videos();
    }
    let backups = std::path::absolute(data.join("backups"))?;
    let target = DemoCluster { address, token, backups: &backups };
    fs::write(data.join(ADDRESS_FILE), target.socket().to_string())?;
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
