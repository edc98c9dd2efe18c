-- Users who were active on the day, in its last 7 days, and in its last 30.
SELECT
    COUNT(CASE WHEN seen.last_day = report.day THEN 1 END) AS daily,
    COUNT(CASE WHEN seen.last_day > report.day - 7 THEN 1 END) AS weekly,
    COUNT(*) AS monthly
FROM (SELECT MAX(day) AS last_day FROM activity GROUP BY user_id) AS seen
CROSS JOIN report
