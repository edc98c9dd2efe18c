//! A user who chats, and the devices that follow it.

use rig::{Rig, TestResponse, ask};
use serde_json::{Value, json};
use testkit::{matching, until};

use crate::socket::Socket;

/// A request without a body.
pub(crate) const NONE: Value = Value::Null;

pub(crate) struct Person<'a> {
    rig: &'a Rig,
    pub(crate) id: String,
    pub(crate) token: String,
}

/// A connection that follows one channel.
pub(crate) struct Device(Socket);

/// Ann, Ben and Cho.
pub(crate) async fn three(rig: &Rig) -> [Person<'_>; 3] {
    [Person::new(rig, "ann").await, Person::new(rig, "ben").await, Person::new(rig, "cho").await]
}

/// A channel of a conversation, by its path.
pub(crate) fn channel(name: &str, path: &str) -> String {
    path.replace("/v2/conversations/", &format!("{name}:"))
}

/// The value at a JSON pointer in each item of a list.
pub(crate) fn column(list: &Value, pointer: &str) -> Value {
    let items = list.as_array().expect("a list").iter();
    items.map(|it| it.pointer(pointer).cloned().unwrap_or_default()).collect()
}

impl<'a> Person<'a> {
    pub(crate) async fn new(rig: &'a Rig, handle: &str) -> Self {
        let user = rig.register(handle).await;
        Self { rig, id: user.id, token: user.token }
    }

    pub(crate) async fn send(&self, line: &str, body: Value) -> TestResponse {
        let request = ask(line).token(&self.token);
        self.rig.send(if body.is_null() { request } else { request.json(body.to_string()) }).await
    }

    pub(crate) async fn does(&self, line: &str, body: Value) -> Value {
        let answer = self.send(line, body).await;
        assert!(answer.status < 300, "{line}: {answer:?}");
        answer.json()
    }

    pub(crate) async fn cannot(&self, line: &str, body: Value, code: &str) {
        assert_eq!(self.send(line, body).await.code(), code, "{line}");
    }

    /// Polls until the request is refused with a code.
    pub(crate) async fn is_refused_soon(&self, line: &str, code: &str) {
        until(&format!("{line} is refused"), async || self.send(line, NONE).await.status >= 300)
            .await;
        self.cannot(line, NONE, code).await;
    }

    pub(crate) async fn get(&self, path: &str) -> Value {
        self.does(&format!("GET {path}"), NONE).await
    }

    /// Polls until the answer has a value at a JSON pointer.
    pub(crate) async fn finds(&self, path: &str, pointer: &str, expected: Value) -> Value {
        until(&format!("{path} has {expected} at {pointer}"), async || {
            matching(self.get(path).await, |it| it.pointer(pointer) == Some(&expected))
        })
        .await
    }

    /// Begins a conversation, and returns its path.
    pub(crate) async fn starts(&self, line: &str, body: Value) -> String {
        let started = self.does(line, body).await;
        format!("/v2/conversations/{}", started["conversation"].as_str().expect("an id"))
    }

    /// Creates a conversation that others join.
    pub(crate) async fn gathers(&self, kind: &str, others: &[&Self]) -> String {
        let invited: Vec<_> = others.iter().map(|it| &it.id).collect();
        let new = json!({ "kind": kind, "name": "차 ☕ شاي", "invited": invited });
        let path = self.starts("POST /v2/conversations", new).await;
        for other in others {
            other.does(&format!("POST {path}/members"), NONE).await;
        }
        path
    }

    /// Sends a text that is its own client id, and returns its number.
    pub(crate) async fn says(&self, path: &str, body: &str) -> Value {
        let message = json!({ "client_id": body, "body": body });
        self.does(&format!("POST {path}/messages"), message).await["seq"].take()
    }

    pub(crate) async fn cannot_say(&self, path: &str, code: &str) {
        let message = json!({ "client_id": "refused", "body": "Hello?" });
        self.cannot(&format!("POST {path}/messages"), message, code).await;
    }

    /// How far a member has read, as this user sees it.
    pub(crate) async fn read_position(&self, path: &str, member: &Self) -> Value {
        let roster = self.get(&format!("{path}/members")).await;
        let mut members = roster["items"].as_array().expect("a list").iter();
        members.find(|it| it["profile"]["user"] == member.id).expect("a member")["read"].clone()
    }

    /// None if it is not allowed.
    pub(crate) async fn follows(&self, channel: &str) -> Option<Device> {
        let mut socket = Socket::connected(self.rig, &self.token).await;
        socket.say(&json!({ "id": 2, "subscribe": { "channel": channel } })).await;
        let reply = socket.hear().await;
        if reply["error"]["code"] == 103 {
            socket.say(&json!({ "id": 3, "history": { "channel": channel, "limit": 9 } })).await;
            assert_eq!(socket.hear().await["error"]["code"], 103, "nor is its history");
            return None;
        }
        assert!(reply["subscribe"].is_object(), "{reply}");
        Some(Device(socket))
    }

    /// The history of a channel, as text.
    pub(crate) async fn recalls(&self, channel: &str) -> String {
        let mut socket = Socket::connected(self.rig, &self.token).await;
        socket.say(&json!({ "id": 2, "history": { "channel": channel, "limit": 100 } })).await;
        socket.hear().await.to_string()
    }

    /// The items that a client gets when it recovers a channel from its beginning, as text.
    pub(crate) async fn recovers(&self, channel: &str) -> String {
        let mut socket = Socket::connected(self.rig, &self.token).await;
        let subscribe = json!({ "channel": channel, "recover": true, "offset": 0, "epoch": "" });
        socket.say(&json!({ "id": 2, "subscribe": subscribe })).await;
        socket.hear().await.to_string()
    }

    pub(crate) async fn device(&self) -> Device {
        self.follows(&format!("chat:{}", self.id)).await.expect("it is the user's own")
    }
}

impl Device {
    /// The next publication that has a value at a JSON pointer.
    pub(crate) async fn gets(&mut self, pointer: &str, expected: Value) -> Value {
        loop {
            let data = self.0.hear().await["push"]["pub"]["data"].take();
            if data.pointer(pointer) == Some(&expected) {
                return data;
            }
        }
    }

    /// Waits for the end of the subscription, and yields the messages received until then.
    pub(crate) async fn is_unsubscribed(&mut self) -> String {
        let mut heard = String::new();
        loop {
            let push = self.0.hear().await["push"].take();
            if push["unsubscribe"].is_object() {
                return heard;
            }
            heard += &push.to_string();
        }
    }
}
