-- Requests of each route, and the bucket within which half of them and 99 % were answered. NULL is beyond the last bucket.
WITH buckets AS (
    SELECT
        get_json_object(properties, '$.route') AS route,
        CAST(get_json_object(properties, '$.within_us') AS BIGINT) AS within_us,
        SUM(CAST(get_json_object(properties, '$.requests') AS BIGINT)) AS requests
    FROM events WHERE source = 'node' AND event = 'requests.timed' GROUP BY 1, 2
), ranked AS (
    SELECT
        route, within_us,
        SUM(requests) OVER (PARTITION BY route ORDER BY within_us NULLS LAST) AS so_far,
        SUM(requests) OVER (PARTITION BY route) AS total
    FROM buckets
)
SELECT
    route,
    MAX(total) AS requests,
    MIN(CASE WHEN so_far * 2 >= total THEN within_us END) AS p50_us,
    MIN(CASE WHEN so_far * 100 >= total * 99 THEN within_us END) AS p99_us
FROM ranked GROUP BY route ORDER BY 2 DESC, route
