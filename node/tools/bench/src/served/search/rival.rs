//! Elasticsearch or `OpenSearch`, used directly, with an index of its own that is deleted afterwards.

use axum::http::Method;
use boot::world;
use serde_json::{Value, json};

use crate::served::ServedError;
use crate::served::http::Http;
use crate::served::load::Request;

/// Documents of one bulk request.
const BULK_DOCUMENTS: usize = 10_000;

pub(super) struct Rival {
    pub urls: Vec<String>,
    index: String,
}

impl Rival {
    /// Makes an index of texts, with the analyzer for their language. Their numbers are their ids.
    pub(super) async fn load(url: &str, texts: &[String]) -> Result<Self, ServedError> {
        let rival = Self { urls: vec![url.to_owned()], index: format!("bench-{}", world::id()) };
        let is_english = 2 * texts.iter().filter(|it| it.is_ascii()).count() > texts.len() / 2;
        let field =
            json!({ "type": "text", "analyzer": if is_english { "english" } else { "cjk" } });
        let index = json!({ "settings": { "number_of_replicas": 0 }, "mappings": { "properties": { "body": field } } });
        rival.send(Method::PUT, "", index.to_string()).await?;
        let numbered: Vec<_> = texts.iter().enumerate().collect();
        for bulk in numbered.chunks(BULK_DOCUMENTS) {
            let lines = bulk
                .iter()
                .flat_map(|(id, it)| [json!({ "index": { "_id": id } }), json!({ "body": it })]);
            rival
                .send(Method::POST, "/_bulk", lines.map(|it| it.to_string() + "\n").collect())
                .await?;
        }
        rival.send(Method::POST, "/_refresh", String::new()).await?;
        Ok(rival)
    }

    /// The ten best of the texts that have all words (`and`) or any (`or`), and their number.
    pub(super) fn search(&self, text: &str, operator: &str) -> Request {
        let query = json!({ "match": { "body": { "query": text, "operator": operator } } });
        let body = json!({ "size": 10, "track_total_hits": true, "query": query }).to_string();
        let path = format!("/{}/_search", self.index);
        Request { method: Method::POST, path, token: String::new(), body }
    }

    pub(super) async fn delete(self) -> Result<(), ServedError> {
        self.send(Method::DELETE, "", String::new()).await
    }

    async fn send(&self, method: Method, rest: &str, body: String) -> Result<(), ServedError> {
        let (mut http, path) = (Http::new(&self.urls[0], ""), format!("/{}{rest}", self.index));
        let (status, answer) =
            http.exchange(method, &path, "", body).await.map_err(ServedError::Other)?;
        let answer: Value = serde_json::from_slice(&answer)?;
        if status.is_success() && answer["errors"] != true {
            return Ok(());
        }
        Err(ServedError::Other(format!("the rival refuses {path}: {status} {}", answer["error"])))
    }
}
