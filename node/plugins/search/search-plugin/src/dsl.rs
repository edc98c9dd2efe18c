//! Mapping and query language of Elasticsearch, as far as `OpenSearch` has them too. No plug-in is needed.

use std::io;

use data_encoding::BASE64;
use entity::Time;
use search::search::index::{
    BASE_SCORE, FACET_VALUES_MAX, FACETS, FRESHNESS_BOOST, FRESHNESS_HALF_LIFE, Hits, IndexQuery,
    Matcher, Place, SearchSort,
};
use search_view::port::{ShardFilter, hit};
use serde_json::{Map, Value, json};

/// The score of each token in a private entry. BM25 would tell how often others write it.
const PRIVATE_TOKEN_SCORE: f32 = 2.0;

/// The fields of tokens and keywords.
pub(crate) fn fields(is_private: bool) -> (&'static str, &'static str) {
    if is_private {
        ("private_tokens", "private_keywords")
    } else {
        ("public_tokens", "public_keywords")
    }
}

/// The body that creates the index. Shards and replicas are left to the engine's templates.
pub(crate) fn index(alias: &str, cluster: &str) -> Value {
    let tokens = json!({ "type": "text", "analyzer": "whitespace" });
    let (keywords, number) =
        (json!({ "type": "keyword", "doc_values": false }), json!({ "type": "long" }));
    json!({
        "aliases": { alias: {} },
        "mappings": {
            "_meta": { "cluster": cluster },
            "dynamic": false,
            "_source": { "includes": ["key", "checkpoint"] },
            "properties": {
                "public_tokens": tokens, "private_tokens": tokens,
                "public_keywords": keywords, "private_keywords": keywords,
                "facets": { "type": "keyword", "index": false },
                "id": number, "at": number, "shard": { "type": "keyword" }, "slot": number, "stamp": number,
                "is_checkpoint": { "type": "boolean" },
            },
        },
    })
}

/// The body of a search.
pub(crate) fn search(query: &IndexQuery, shards: &[ShardFilter]) -> Value {
    let (field, order) = match query.sort {
        SearchSort::Relevance => ("_score", "desc"),
        SearchSort::Newest => ("at", "desc"),
        SearchSort::Oldest => ("at", "asc"),
    };
    let mut body = json!({
        "size": query.limit, "track_total_hits": true, "_source": ["key"],
        "sort": [{ field: order }, { "id": "desc" }], "query": scored(query, filter(query, shards)),
    });
    if let Some(Place { rank, id }) = query.after {
        // A client may have made up its cursor.
        let score = Some(f32::from_bits(u32::try_from(rank >> 32).expect("it is a half")))
            .filter(|it| it.is_finite());
        let value = match query.sort {
            SearchSort::Relevance => json!(score.unwrap_or(0.0)),
            SearchSort::Newest | SearchSort::Oldest => {
                json!(query.rank(0.0, Time(rank).min(Time::MAX)))
            }
        };
        body["search_after"] = json!([value, id.min(i64::MAX.cast_unsigned())]);
    }
    if query.has_facets {
        let terms = |it| json!({ "terms": { "field": "facets", "include": format!("{it}.*"), "size": FACET_VALUES_MAX } });
        body["aggs"] =
            FACETS.iter().map(|it| (it.replace(':', ""), terms(it))).collect::<Map<_, _>>().into();
    }
    body
}

fn filter(query: &IndexQuery, shards: &[ShardFilter]) -> Value {
    let all = |matchers: &[Matcher]| {
        matchers.iter().map(|it| matcher(it, query.is_private)).collect::<Vec<_>>()
    };
    let dates = json!({ "gte": query.since.map(|it| it.0), "lt": query.until.map(|it| it.0) });
    let mut required: Vec<_> =
        query.required.iter().map(|it| json!({ "bool": { "should": all(&it.0) } })).collect();
    required.push(
        json!({ "terms": { "shard": shards.iter().map(|it| it.shard.0).collect::<Vec<_>>() } }),
    );
    required.extend(query.since.or(query.until).map(|_| json!({ "range": { "at": dates } })));
    let mut excluded = all(&query.excluded);
    excluded
        .extend((!query.dropped.is_empty()).then(|| json!({ "terms": { "id": query.dropped } })));
    excluded.extend(shards.iter().filter(|it| it.slots_end.is_some()).map(|it| {
        json!({ "bool": { "filter": [
            { "term": { "shard": it.shard.0 } }, { "range": { "slot": { "gte": it.slots_end } } },
        ] } })
    }));
    json!({ "bool": { "filter": required, "must_not": excluded } })
}

fn scored(query: &IndexQuery, filter: Value) -> Value {
    if query.sort != SearchSort::Relevance {
        return filter;
    }
    let constant = |filter: Value, score: f32| json!({ "constant_score": { "filter": filter, "boost": score } });
    let tokens =
        query.scored.iter().map(|it| json!({ "term": { fields(query.is_private).0: it } }));
    let tokens =
        tokens.map(|it| if query.is_private { constant(it, PRIVATE_TOKEN_SCORE) } else { it });
    let boosted =
        query.boosted.iter().map(|it| constant(matcher(&it.0, query.is_private), it.1.into()));
    let age = json!({ "origin": query.now.unwrap_or_default().0, "scale": FRESHNESS_HALF_LIFE.as_secs() * 1_000_000 });
    json!({ "function_score": {
        "query": { "bool": { "must": constant(filter, BASE_SCORE), "should": tokens.chain(boosted).collect::<Vec<_>>() } },
        "functions": [{ "weight": 1 }, { "exp": { "at": age }, "weight": FRESHNESS_BOOST }],
        "score_mode": "sum",
    } })
}

fn matcher(condition: &Matcher, is_private: bool) -> Value {
    let (tokens, keywords) = fields(is_private);
    match condition {
        Matcher::Phrase(terms) => {
            let needed: Vec<_> = terms.iter().filter(|it| !it.is_implied).collect();
            if let [one] = needed[..] {
                return json!({ "term": { tokens: one.text } });
            }
            json!({ "match_phrase": { tokens: terms.iter().map(|it| &*it.text).collect::<Vec<_>>().join(" ") } })
        }
        Matcher::Phrases(all) => {
            let all = all.iter().map(|it| matcher(&Matcher::Phrase(it.clone()), is_private));
            json!({ "bool": { "filter": all.collect::<Vec<_>>() } })
        }
        Matcher::Near(pair, slop) => {
            json!({ "match_phrase": { tokens: { "query": pair.join(" "), "slop": slop } } })
        }
        Matcher::Keywords(any) => json!({ "terms": { keywords: any } }),
        Matcher::Prefix(prefix) => json!({ "prefix": { keywords: prefix } }),
        Matcher::Fuzzy(word, edits) => {
            json!({ "fuzzy": { keywords: { "value": word, "fuzziness": edits, "rewrite": "constant_score" } } })
        }
        Matcher::FuzzyPrefix(word) => {
            json!({ "bool": { "should": fuzzy_prefixes(word, keywords) } })
        }
    }
}

/// Patterns for each letter that is wrong, missing, one too many, or swapped with the next. The engine has no such query.
fn fuzzy_prefixes(word: &str, field: &str) -> Vec<Value> {
    let letters: Vec<char> = word.chars().collect();
    let first = letters.iter().rposition(|it| *it == ':').map_or(0, |it| it + 1);
    let patterns = (first..letters.len()).take(FUZZY_LETTERS_MAX).flat_map(|at| {
        let (before, it) = (String::from_iter(&letters[..at]), letters[at]);
        let behind = |skipped| letters.iter().skip(at + skipped).collect::<String>();
        let swapped = letters.get(at + 1).map(|next| format!("{next}{it}{}", behind(2)));
        let rests = [format!("?{}", behind(1)), format!("?{}", behind(0)), behind(1)];
        rests.into_iter().chain(swapped).map(move |rest| format!("{before}{rest}*"))
    });
    patterns.map(|it| json!({ "wildcard": { field: it } })).collect()
}

/// Typing errors are looked for in so many letters of a prefix. Each makes four clauses.
const FUZZY_LETTERS_MAX: usize = 24;

/// Reads the answer to a search.
pub(crate) fn hits(query: &IndexQuery, answer: &Value) -> io::Result<Hits> {
    let malformed = || io::Error::other("the engine's answer is malformed");
    let read = |it: &Value| {
        let rank = match query.sort {
            SearchSort::Relevance => {
                u64::from(serde_json::from_value::<f32>(it["sort"][0].clone()).ok()?.to_bits())
                    << 32
            }
            SearchSort::Newest | SearchSort::Oldest => {
                query.rank(0.0, Time(it["sort"][0].as_u64()?))
            }
        };
        let key = BASE64.decode(it["_source"]["key"].as_str()?.as_bytes()).ok()?;
        hit(&key, Place { rank, id: it["sort"][1].as_u64()? }).ok()
    };
    let hits = answer["hits"]["hits"].as_array().and_then(|all| all.iter().map(read).collect());
    let facets = answer["aggregations"].as_object().into_iter().flat_map(Map::values);
    let buckets = facets.filter_map(|it| it["buckets"].as_array()).flatten();
    let facets =
        buckets.map(|it| Some((it["key"].as_str()?.to_owned(), it["doc_count"].as_u64()?)));
    Ok(Hits {
        hits: hits.ok_or_else(malformed)?,
        total: answer["hits"]["total"]["value"].as_u64().ok_or_else(malformed)?,
        facets: facets.collect::<Option<_>>().ok_or_else(malformed)?,
        ..Hits::default()
    })
}
