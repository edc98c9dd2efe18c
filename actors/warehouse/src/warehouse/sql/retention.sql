-- For each of the 30 days before: the accounts that signed up then, and how many of them are active on the day.
SELECT
    CAST(opened.day AS STRING) AS signed_up,
    COUNT(*) AS accounts,
    COUNT(active.user_id) AS returned
FROM (SELECT day, user_id FROM events WHERE source = 'service' AND event = 'accounts.opened') AS opened
LEFT JOIN (SELECT DISTINCT user_id FROM activity WHERE day = (SELECT day FROM report)) AS active
    ON opened.user_id = active.user_id
WHERE opened.day < (SELECT day FROM report)
GROUP BY opened.day ORDER BY signed_up
