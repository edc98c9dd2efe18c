-- For each of the 30 days before: the persons who used a product then, and how many of them are back on the day.
-- Add a condition on `event` to either list, such as a sign-up and a purchase.
WITH began AS (
    SELECT DISTINCT day, user_id FROM activity WHERE source <> 'service' AND day < (SELECT day FROM report)
), back AS (
    SELECT DISTINCT user_id FROM activity WHERE source <> 'service' AND day = (SELECT day FROM report)
)
SELECT CAST(began.day AS STRING) AS cohort, COUNT(*) AS persons, COUNT(back.user_id) AS returned
FROM began LEFT JOIN back ON began.user_id = back.user_id
GROUP BY began.day ORDER BY cohort
