//! Runs a script of requests. None is retried: an answer of 400 and above, or none, is a failure.
//!
//! A line is `WHO METHOD PATH [BODY]`, with options behind ` | `. `{name}` is a variable.
//!
//! | | |
//! |---|---|
//! | `WHO` | the variable with the token, or `-`; `s3` and `sqs` sign as `ann`, and `sqs` has an action as its method |
//! | `FOLLOW CHANNEL` | subscribes over a WebSocket |
//! | `HEAR TEXT` | waits for a publication on it; if its node stops, goes on at another |
//! | `name=/pointer` | keeps a field of the answer as a variable |
//! | `has TEXT` | asks until the answer has the text, and again at the end of the test |
//! | `Name: value` | a header |

use std::collections::BTreeMap;
use std::net::TcpStream;
use std::process::Command;
use std::sync::Arc;

use serde_json::{Value, json};
use testkit::{TIMEOUT, wait_until};
use tokio_tungstenite::tungstenite::{self, Message, WebSocket};

use super::traffic::Balancer;

/// Pings after which a publication counts as lost. They are 25 seconds apart.
const PINGS_MAX: u32 = 2;

/// The variables and the socket of one run of a script.
pub(super) struct User {
    balancer: Arc<Balancer>,
    pub(super) variables: BTreeMap<String, String>,
    subscription: Option<Subscription>,
}

struct Subscription {
    socket: WebSocket<TcpStream>,
    token: String,
    /// The request that resumes it.
    resume: Value,
    /// Publications that have come, and were not waited for yet.
    heard: Vec<Value>,
}

impl User {
    /// A user whose variable `name` makes handles unique. The variable `picture` names a file.
    pub(super) fn new(balancer: &Arc<Balancer>, name: &str, picture: &str) -> Self {
        let variables = [("name", name), ("picture", picture)];
        let variables = variables.map(|(name, value)| (name.to_owned(), value.to_owned())).into();
        Self { balancer: Arc::clone(balancer), variables, subscription: None }
    }

    /// Runs one line. Returns why it has failed.
    pub(super) fn run(&mut self, line: &str) -> Result<(), String> {
        let fill = |it: String, (name, value): (&String, &String)| {
            it.replace(&format!("{{{name}}}"), value)
        };
        let filled = self.variables.iter().fold(line.to_owned(), fill);
        let parts: Vec<_> = filled.split(" | ").collect();
        let words: Vec<_> = parts[0].splitn(4, ' ').collect();
        let done = match words[1] {
            "FOLLOW" => self.follow(self.token(words[0]), json!({ "channel": words[2] })),
            "HEAR" => self.hear(words[2]),
            _ => self.ask(&words, &parts[1..]),
        };
        done.map_err(|why| format!("{line}\n    {why}"))
    }

    fn token(&self, who: &str) -> String {
        self.variables.get(who).cloned().unwrap_or_default()
    }

    fn ask(&mut self, words: &[&str], options: &[&str]) -> Result<(), String> {
        let wanted = options.iter().find_map(|it| it.strip_prefix("has ")).unwrap_or_default();
        // A failed request ends the wait too.
        let answer =
            wait_until(&format!("{words:?} has {wanted}"), || match self.send(words, options) {
                Ok(answer) if !answer.contains(wanted) => Err(answer),
                outcome => Ok(outcome),
            })?;
        let json: Value = serde_json::from_str(&answer).unwrap_or_default();
        for (name, path) in options.iter().filter_map(|it| it.split_once("=/")) {
            let field = json.pointer(&format!("/{path}"));
            let field = field.ok_or_else(|| format!("{path} is not in {answer}"))?;
            let text = field.as_str().map_or_else(|| field.to_string(), str::to_owned);
            self.variables.insert(name.to_owned(), text);
        }
        Ok(())
    }

    fn send(&self, words: &[&str], options: &[&str]) -> Result<String, String> {
        let (who, mut method) = (words[0], words[1]);
        let is_header = |it: &&&str| it.starts_with(char::is_uppercase);
        let mut headers: Vec<_> = options.iter().filter(is_header).map(|&it| it.into()).collect();
        let mut curl = Command::new("curl");
        curl.args(["-sS", "-g", "--noproxy", "*", "--fail-with-body", "--max-time", "50"]);
        if let "s3" | "sqs" = who {
            curl.args(["--aws-sigv4", &format!("aws:amz:us-east-1:{who}")]);
            curl.args(["-u", &format!("{0}:{0}", self.token("ann"))]);
        }
        match who {
            "-" => {}
            "s3" => headers.push("x-amz-content-sha256: UNSIGNED-PAYLOAD".to_owned()),
            "sqs" => {
                headers.push(format!("X-Amz-Target: AmazonSQS.{method}"));
                headers.push("Content-Type: application/x-amz-json-1.0".to_owned());
                method = "POST";
            }
            _ => headers.push(format!("Authorization: Bearer {}", self.token(who))),
        }
        if let Some(body) = words.get(3) {
            curl.args(["--data-binary", body]);
            if !headers.iter().any(|it| it.starts_with("Content-Type")) {
                headers.push("Content-Type: application/json".to_owned());
            }
        }
        curl.args(headers.iter().flat_map(|it| ["-H", it])).args(["-X", method]);
        self.balancer.pass(|url| {
            let output = curl.arg(format!("{url}{}", words[2])).output().expect("curl is there");
            let [answer, error] =
                [&output.stdout, &output.stderr].map(|it| String::from_utf8_lossy(it).into_owned());
            if output.status.success() {
                Ok(answer)
            } else {
                Err(error.replace('\n', " ") + &answer)
            }
        })
    }

    fn follow(&mut self, token: String, mut resume: Value) -> Result<(), String> {
        let (socket, reply) = self.balancer.pass(|url| {
            let stream = TcpStream::connect(&url["http://".len()..]).map_err(text)?;
            stream.set_read_timeout(Some(TIMEOUT)).map_err(text)?;
            let url = url.replace("http", "ws") + "/connection/websocket";
            let (mut socket, _) = tungstenite::client(url, stream).map_err(text)?;
            let mut call = |command: Value| {
                socket.send(Message::text(command.to_string())).map_err(text)?;
                next(&mut socket)?.ok_or("the socket was closed".to_owned())
            };
            call(json!({ "id": 1, "connect": { "token": token } }))?;
            let reply = call(json!({ "id": 2, "subscribe": resume }))?;
            Ok((socket, reply))
        })?;
        let subscribed = &reply[0]["subscribe"];
        if subscribed.is_null() || resume["recover"] == true && subscribed["recovered"] != true {
            return Err(format!("not subscribed without a gap: {reply:?}"));
        }
        if resume["recover"] != true {
            resume["recover"] = json!(true);
            resume["epoch"] = subscribed["epoch"].clone();
            resume["offset"] = json!(subscribed["offset"].as_u64().unwrap_or(0));
        }
        self.subscription = Some(Subscription { socket, token, resume, heard: reply });
        Ok(())
    }

    fn hear(&mut self, wanted: &str) -> Result<(), String> {
        loop {
            let Subscription { mut socket, token, resume, mut heard } =
                self.subscription.take().ok_or("nothing is followed")?;
            let mut pings = 0;
            loop {
                if heard.iter().any(|it| it.to_string().contains(wanted)) {
                    return Ok(());
                }
                let Some(more) = next(&mut socket)? else { break };
                heard = more;
                if heard.contains(&json!({})) {
                    pings += 1;
                    if pings > PINGS_MAX {
                        return Err("it has not come".to_owned());
                    }
                    socket.send(Message::text("{}")).map_err(text)?;
                }
            }
            self.follow(token, resume)?;
        }
    }
}

/// The replies and pushes of the next frame. None if the node has stopped.
fn next(socket: &mut WebSocket<TcpStream>) -> Result<Option<Vec<Value>>, String> {
    /// The close code of a node that shuts down.
    const SHUTDOWN: u16 = 3001;
    match socket.read().map_err(text)? {
        Message::Close(Some(close)) if u16::from(close.code) == SHUTDOWN => Ok(None),
        Message::Text(lines) => lines
            .lines()
            .map(serde_json::from_str)
            .collect::<Result<_, _>>()
            .map(Some)
            .map_err(text),
        other @ (Message::Close(_)
        | Message::Binary(_)
        | Message::Ping(_)
        | Message::Pong(_)
        | Message::Frame(_)) => Err(format!("{other:?}")),
    }
}

fn text(error: impl std::fmt::Display) -> String {
    error.to_string()
}
