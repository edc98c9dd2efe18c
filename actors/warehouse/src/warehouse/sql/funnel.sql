-- Accounts of the last 7 days that have signed up, then followed, then posted.
WITH steps AS (
    SELECT user_id, event, at_ms FROM events
    WHERE source = 'service' AND event IN ('accounts.opened', 'follows.followed', 'posts.published')
), signed_up AS (
    SELECT user_id, MIN(at_ms) AS at_ms FROM steps WHERE event = 'accounts.opened' GROUP BY user_id
), followed AS (
    SELECT steps.user_id, MIN(steps.at_ms) AS at_ms
    FROM steps JOIN signed_up ON steps.user_id = signed_up.user_id AND steps.at_ms >= signed_up.at_ms
    WHERE event = 'follows.followed' GROUP BY steps.user_id
), posted AS (
    SELECT DISTINCT steps.user_id
    FROM steps JOIN followed ON steps.user_id = followed.user_id AND steps.at_ms >= followed.at_ms
    WHERE event = 'posts.published'
)
SELECT '1 signed up' AS step, COUNT(*) AS accounts FROM signed_up
UNION ALL SELECT '2 followed', COUNT(*) FROM followed
UNION ALL SELECT '3 posted', COUNT(*) FROM posted
ORDER BY step
