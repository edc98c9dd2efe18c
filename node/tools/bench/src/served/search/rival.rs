//! Elasticsearch or `OpenSearch`, used directly, with an index of its own that is deleted afterwards.

use axum::http::Method;
use boot::world;
use client::transport::{self, Transport};
use serde_json::{Value, json};

use crate::served::ServedError;
use crate::served::load::PreparedRequest;

/// Documents of one bulk request.
const BULK_DOCUMENTS: usize = 10_000;

pub(super) struct SearchBaseline {
    pub urls: Vec<String>,
    index: String,
}

impl SearchBaseline {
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
    pub(super) fn search(&self, text: &str, operator: &str) -> PreparedRequest {
        let query = json!({ "match": { "body": { "query": text, "operator": operator } } });
        let body = json!({ "size": 10, "track_total_hits": true, "query": query }).to_string();
        let path = format!("/{}/_search", self.index);
        PreparedRequest { method: Method::POST, path, token: String::new(), body }
    }

    pub(super) async fn delete(self) -> Result<(), ServedError> {
        self.send(Method::DELETE, "", String::new()).await
    }

    async fn send(&self, method: Method, rest: &str, body: String) -> Result<(), ServedError> {
        let path = format!("/{}{rest}", self.index);
        let request = Transport::new(&self.urls, "")?.request(0, method, &path)?;
        let request = request.header("content-type", "application/json").body(body);
        let answer = transport::read(transport::send(request).await?).await?;
        if serde_json::from_slice::<Value>(&answer)?["errors"] == true {
            return Err(ServedError::Other(format!("the rival refuses documents at {path}")));
        }
        Ok(())
    }
}
