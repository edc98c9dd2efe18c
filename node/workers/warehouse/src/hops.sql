-- For each day: how many links `persons` follows from the ids of its events. A link that changes one of its persons raises the number.
SELECT CAST(actors.day AS STRING) AS day, COUNT(a.id) + COUNT(b.id) + COUNT(c.id) + COUNT(d.id) + COUNT(e.id) + COUNT(f.id) AS hops
FROM (SELECT DISTINCT day, COALESCE(user_id, anonymous_id) AS id FROM events) AS actors
JOIN identities AS a ON a.id = actors.id
LEFT JOIN identities AS b ON b.id = a.linked_id
LEFT JOIN identities AS c ON c.id = b.linked_id
LEFT JOIN identities AS d ON d.id = c.linked_id
LEFT JOIN identities AS e ON e.id = d.linked_id
LEFT JOIN identities AS f ON f.id = e.linked_id
GROUP BY actors.day
