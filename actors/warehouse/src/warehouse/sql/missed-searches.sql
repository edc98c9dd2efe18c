-- The 100 most frequent searches that found nothing.
SELECT missed, COUNT(*) AS searches, COUNT(DISTINCT user_id) AS users
FROM (
    SELECT get_json_object(properties, '$.missed') AS missed, user_id
    FROM events WHERE source = 'service' AND event = 'search.searched'
) AS searched
WHERE missed IS NOT NULL GROUP BY missed ORDER BY searches DESC, missed LIMIT 100
