-- Persons of the last 14 days who have taken these steps in order. Name your own: up to five, each with one event or several.
WITH steps (step, event) AS (
    VALUES (1, '$pageview'), (1, 'page'), (2, '$identify'), (2, 'identify'), (3, 'Order Completed'), (3, 'purchase')
), gaps AS (
    -- One event does not count for two steps.
    SELECT steps.step, steps.event, COUNT(earlier.step) AS gap
    FROM steps LEFT JOIN steps AS earlier ON earlier.step = steps.step - 1 AND earlier.event = steps.event GROUP BY 1, 2
), step1 AS (
    SELECT user_id, step, at_ms, gap, MIN(CASE WHEN step = 1 THEN at_ms END) OVER (PARTITION BY user_id) AS at1
    FROM activity JOIN gaps USING (event)
), step2 AS (
    SELECT *, MIN(CASE WHEN step = 2 AND at_ms >= at1 + gap THEN at_ms END) OVER (PARTITION BY user_id) AS at2 FROM step1
), step3 AS (
    SELECT *, MIN(CASE WHEN step = 3 AND at_ms >= at2 + gap THEN at_ms END) OVER (PARTITION BY user_id) AS at3 FROM step2
), step4 AS (
    SELECT *, MIN(CASE WHEN step = 4 AND at_ms >= at3 + gap THEN at_ms END) OVER (PARTITION BY user_id) AS at4 FROM step3
), step5 AS (
    SELECT *, MIN(CASE WHEN step = 5 AND at_ms >= at4 + gap THEN at_ms END) OVER (PARTITION BY user_id) AS at5 FROM step4
), reached AS (
    SELECT step, COUNT(DISTINCT user_id) AS persons FROM step5
    WHERE at_ms = CASE step WHEN 1 THEN at1 WHEN 2 THEN at2 WHEN 3 THEN at3 WHEN 4 THEN at4 WHEN 5 THEN at5 END GROUP BY step
)
SELECT CONCAT(steps.step, ' ', MAX(event)) AS step, COALESCE(MAX(persons), 0) AS persons
FROM steps LEFT JOIN reached ON steps.step = reached.step GROUP BY steps.step ORDER BY 1
