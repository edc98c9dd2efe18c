-- The events that show a user as active: all that products send of known users, and what users do themselves in the services.
SELECT day, user_id, event FROM events
WHERE user_id IS NOT NULL AND event <> '$groupidentify' AND (source <> 'service' OR event IN (
    'accounts.opened', 'chat.written', 'follows.followed', 'posts.published', 'reactions.liked', 'reactions.shared',
    'search.searched', 'videos.viewed', 'views.recorded'
))
