-- The 20 posts that got most likes, shares and comments on the day, less those taken back on it; then by views.
SELECT
    post,
    SUM(CASE event WHEN 'reactions.liked' THEN 1 WHEN 'reactions.unliked' THEN -1 ELSE 0 END) AS likes,
    SUM(CASE event WHEN 'reactions.shared' THEN 1 WHEN 'reactions.unshared' THEN -1 ELSE 0 END) AS shares,
    COUNT(CASE WHEN event = 'posts.commented' THEN 1 END) AS comments,
    COUNT(CASE WHEN event = 'views.recorded' THEN 1 END) AS views
FROM (
    SELECT event, COALESCE(get_json_object(properties, '$.post'), get_json_object(properties, '$.item')) AS post
    FROM events
    WHERE source = 'service' AND (
        event IN ('reactions.liked', 'reactions.unliked', 'reactions.shared', 'reactions.unshared', 'posts.commented')
        OR event = 'views.recorded' AND get_json_object(properties, '$.kind') = 'post'
    )
) AS noticed
GROUP BY post ORDER BY likes + shares + comments DESC, views DESC, post LIMIT 20
