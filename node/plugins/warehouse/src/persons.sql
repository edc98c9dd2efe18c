-- The person of each linked id: where its links end, after five at most.
SELECT a.id, COALESCE(e.linked_id, d.linked_id, c.linked_id, b.linked_id, a.linked_id) AS person_id
FROM identities AS a
LEFT JOIN identities AS b ON b.id = a.linked_id
LEFT JOIN identities AS c ON c.id = b.linked_id
LEFT JOIN identities AS d ON d.id = c.linked_id
LEFT JOIN identities AS e ON e.id = d.linked_id
