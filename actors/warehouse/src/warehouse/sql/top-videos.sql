-- The 20 videos with most viewers on the day, and for how long they were watched.
SELECT
    get_json_object(properties, '$.item') AS video,
    COUNT(DISTINCT user_id) AS viewers,
    COALESCE(SUM(CAST(get_json_object(properties, '$.watched_ms') AS BIGINT)), 0) AS watched_ms
FROM events
WHERE source = 'service' AND event = 'views.recorded' AND get_json_object(properties, '$.kind') = 'video'
GROUP BY 1 ORDER BY viewers DESC, watched_ms DESC, video LIMIT 20
