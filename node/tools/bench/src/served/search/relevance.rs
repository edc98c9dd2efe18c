//! Ranking: nDCG@10 on a set of documents and queries that people have judged.

use std::fs;
use std::path::Path;

use bytes::Bytes;
use serde::Deserialize;
use serde_json::Value;

use super::rival::SearchBaseline;
use super::site::SearchCluster;
use crate::figure::as_float;
use crate::served::ServedError;
use crate::served::load::{PreparedRequest, all};

/// Queries that are sent at once.
const RELEVANCE_IN_FLIGHT: usize = 4;

#[derive(Deserialize)]
pub(super) struct JudgedSet {
    documents: Vec<String>,
    /// Each with the numbers of its relevant documents.
    queries: Vec<(String, Vec<usize>)>,
}

impl JudgedSet {
    pub(super) fn read(file: &Path) -> Result<Self, ServedError> {
        let wrong =
            |error| ServedError::Other(format!("{} is no judged set: {error}", file.display()));
        serde_json::from_slice(&fs::read(file)?).map_err(wrong)
    }

    /// With the documents as the only posts of a site, and no field of a search but its query.
    pub(super) async fn on_site(&self, site: &SearchCluster) -> Result<f64, ServedError> {
        let posts = site.publish(&self.documents).await?;
        site.settle().await?;
        let queries: Vec<_> = self
            .queries
            .iter()
            .map(|it| PreparedRequest::get("/v2/search?limit=10&", &it.0, ""))
            .collect();
        let number = |hit: &Value| posts.iter().position(|it| *it == hit["post"]["post"]);
        self.ndcg(&all(&site.urls, RELEVANCE_IN_FLIGHT, &queries).await?, "/items", number)
    }

    pub(super) async fn on_rival(&self, url: &str) -> Result<f64, ServedError> {
        let rival = SearchBaseline::load(url, &self.documents).await?;
        let queries: Vec<_> = self.queries.iter().map(|it| rival.search(&it.0, "or")).collect();
        let answers = all(&rival.urls, RELEVANCE_IN_FLIGHT, &queries).await?;
        rival.delete().await?;
        self.ndcg(&answers, "/hits/hits", |hit| hit["_id"].as_str()?.parse().ok())
    }

    fn ndcg(
        &self,
        answers: &[Bytes],
        list: &str,
        number: impl Fn(&Value) -> Option<usize>,
    ) -> Result<f64, ServedError> {
        let discounts = || (2..12).map(|it| 1.0 / f64::from(it).log2());
        let mut sum = 0.0;
        for ((_, relevant), answer) in self.queries.iter().zip(answers) {
            let answer: Value = serde_json::from_slice(answer)?;
            let hits = answer.pointer(list).and_then(Value::as_array).into_iter().flatten();
            let gains = hits
                .zip(discounts())
                .filter(|it| number(it.0).is_some_and(|it| relevant.contains(&it)));
            sum += gains.map(|it| it.1).sum::<f64>()
                / discounts().take(relevant.len().max(1)).sum::<f64>();
        }
        Ok(sum / as_float(self.queries.len() as u64))
    }
}
