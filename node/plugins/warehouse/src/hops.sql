-- For each day: how many ids of its events link to another. The person of an id changes only once, with its own link.
SELECT CAST(actors.day AS STRING) AS day, COUNT(*) AS hops
FROM (SELECT DISTINCT day, COALESCE(user_id, anonymous_id) AS id FROM events) AS actors
JOIN identities AS a ON a.id = actors.id AND a.id <> a.linked_id
GROUP BY actors.day
