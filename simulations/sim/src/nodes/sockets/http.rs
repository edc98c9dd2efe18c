//! A request of HTTP, over a connection of its own.

use serde_json::Value;
use tokio::io::{AsyncReadExt, AsyncWriteExt};

use super::actions::ActionOutcome;
use super::pipe::SimulatedPipe;

/// Sends a request, and reads the response. After a broken connection its outcome is unknown, and it is retried.
pub async fn request(
    mut pipe: SimulatedPipe,
    (method, path, body): (&str, String, Option<Value>),
    token: &str,
    key: &str,
) -> ActionOutcome {
    let body = body.map_or_default(|it| it.to_string());
    let mut head = vec![format!("{method} {path} HTTP/1.1"), "host: roost".to_owned()];
    head.push("connection: close".to_owned());
    if !token.is_empty() {
        head.push(format!("authorization: Bearer {token}"));
    }
    if method != "GET" {
        head.push(format!("idempotency-key: {key}"));
    }
    if !body.is_empty() {
        head.push("content-type: application/json".to_owned());
        head.push(format!("content-length: {}", body.len()));
    }
    let request = format!("{}\r\n\r\n{body}", head.join("\r\n"));
    let mut answer = Vec::new();
    let exchanged = async {
        pipe.write_all(request.as_bytes()).await?;
        pipe.read_to_end(&mut answer).await
    };
    match exchanged.await {
        Ok(_bytes) => read(&String::from_utf8_lossy(&answer)).unwrap_or(ActionOutcome::Again),
        Err(_broken) => ActionOutcome::Again,
    }
}

/// Parses a response; `None` if it is truncated.
fn read(answer: &str) -> Option<ActionOutcome> {
    let (head, body) = answer.split_once("\r\n\r\n")?;
    let status: u64 = head.split(' ').nth(1)?.parse().ok()?;
    let length = head.lines().find_map(|it| it.strip_prefix("content-length: "));
    let length: usize = length.map_or(Some(0), |it| it.parse().ok())?;
    if body.len() < length {
        return None;
    }
    let said = if body.is_empty() { Some(Value::Null) } else { serde_json::from_str(body).ok() };
    Some(match status {
        200..300 => ActionOutcome::Done(said?),
        _ => ActionOutcome::error(status, &body),
    })
}
