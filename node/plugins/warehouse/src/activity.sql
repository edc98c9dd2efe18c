-- The events that show a person as active: all that products send, and what users do themselves in the services.
SELECT day, COALESCE(persons.person_id, user_id, anonymous_id) AS user_id, event, at_ms, source, properties
FROM events LEFT JOIN persons ON persons.id = COALESCE(user_id, anonymous_id)
WHERE COALESCE(user_id, anonymous_id) IS NOT NULL AND event <> '$groupidentify' AND (source IN ('posthog', 'segment') OR event IN (
    'accounts.opened', 'chat.written', 'follows.followed', 'posts.published', 'reactions.liked', 'reactions.shared',
    'search.searched', 'videos.viewed', 'views.recorded'
))
