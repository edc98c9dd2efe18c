-- For how long videos were watched on the day, and by how many.
SELECT
    COALESCE(SUM(CAST(get_json_object(properties, '$.watched_ms') AS BIGINT)), 0) AS watched_ms,
    COUNT(DISTINCT user_id) AS viewers
FROM events
WHERE source = 'service' AND event = 'views.recorded' AND get_json_object(properties, '$.kind') = 'video'
