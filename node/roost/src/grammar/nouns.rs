//! The built-in nouns. An application has the verbs whose routes it serves, and those of its plugins.

use gateway::nouns::{Noun, Verb};

pub(crate) const NOUNS: &[Noun] = &[
    Noun::new("access-keys", "Manages the S3 access keys of your account", ACCESS_KEYS),
    Noun::new("audit-log", "Searches the changes that operators have made", &[]),
    Noun::extend("backups", &[]),
    Noun::new("broadcasts", "Notifies all subscribers of a topic", BROADCASTS),
    Noun::new("buckets", "Manages the S3 buckets of any account", BUCKETS),
    Noun::new("certificates", "Lists, orders and deletes TLS certificates", CERTIFICATES),
    Noun::new(
        "credentials",
        "Shows whether stored credentials are sealed, and which have to be issued anew",
        &[],
    ),
    Noun::new("dead-letters", "Handles messages between entities that were refused", DEAD_LETTERS),
    Noun::new("entities", "Lists, inspects, calls, quarantines and releases any entity", ENTITIES),
    Noun::new("event-consumers", "Shows the consumers of events and their lag", &[]),
    Noun::new("flags", "Manages feature flags", FLAGS),
    Noun::new("limits", "Manages rate limits", LIMITS),
    Noun::new("moderators", "Lists, names and removes moderators", MODERATORS),
    Noun::new("nodes", "Lists, drains, weighs and removes nodes", &[]),
    Noun::new("purges", "Removes responses from the caches of all nodes", PURGES),
    Noun::new("queues", "Shows and pauses job queues; retries and discards jobs", &[]),
    Noun::new("regions", "Shows or chooses the region in which shards are led", &[]),
    Noun::new(
        "reserved-handles",
        "Manages the handles that cannot be registered",
        RESERVED_HANDLES,
    ),
    Noun::new("sagas", "Shows sagas and the steps that they have reached", SAGAS),
    Noun::new("schedules", "Manages schedules, which enqueue jobs by the calendar", SCHEDULES),
    Noun::new("shards", "Lists, moves and splits shards; shows their load", &[]),
    Noun::new("templates", "Manages the texts of notifications", TEMPLATES),
    Noun::new("users", "Manages accounts, and helps their owners back in", USERS),
    Noun::new("workflows", "Lists, shows, signals, cancels and resumes runs of workflows", &[]),
];

const ACCESS_KEYS: &[Verb] = &[
    Verb::route("list", "GET /v2/me/access-keys").table(
        "access_key_id bucket is_read_only created_at label",
        "There are no access keys. Create one with `roost access-keys create`.",
    ),
    Verb::route("create", "POST /v2/me/access-keys").example("--bucket photos"),
    Verb::route("delete", "DELETE /v2/me/access-keys/{access_key_id}").example("ID"),
];

const BROADCASTS: &[Verb] = &[
    Verb::route("list", "GET /v2/operator/notifications/topics/{topic}/broadcasts")
        .example("news")
        .table(
            "announcement told is_done",
            "There are none. Send one with `roost broadcasts send TOPIC --text TEXT`.",
        ),
    Verb::route("send", "POST /v2/operator/notifications/topics/{topic}/broadcasts")
        .example("news --text Welcome!"),
];

const BUCKETS: &[Verb] = &[
    Verb::route("list", "GET /v2/operator/accounts/{handle}/buckets").example("ann").table(
        "name created_at",
        "There are no buckets. Create one with `roost buckets create HANDLE BUCKET`.",
    ),
    Verb::route("create", "PUT /v2/operator/accounts/{handle}/buckets/{bucket}")
        .example("ann photos"),
    Verb::route("delete", "DELETE /v2/operator/accounts/{handle}/buckets/{bucket}")
        .example("ann photos"),
];

const CERTIFICATES: &[Verb] = &[
    Verb::route("list", "GET /v2/operator/certificates").table(
        "host expires_at renews_at error",
        "There are no certificates. Order one with `roost certificates order HOST`.",
    ),
    Verb::route("order", "PUT /v2/operator/certificates/{host}").example("example.org"),
    Verb::route("delete", "DELETE /v2/operator/certificates/{host}").example("example.org"),
];

const DEAD_LETTERS: &[Verb] =
    &[Verb::route("discard", "DELETE /v2/operator/shards/{shard}/dead-letters/{id}")
        .example("3 0000000000000g000000000001")];

const PENDING_COLUMNS: &str = "id due_at command sender_kind";

const ENTITIES: &[Verb] = &[
    Verb::route("quarantine", "PUT /v2/operator/shards/{shard}/quarantined/{kind}/{key}")
        .example("3 accounts.account 0000000000000g000000000001"),
    Verb::route("release", "DELETE /v2/operator/shards/{shard}/quarantined/{kind}/{key}")
        .example("3 accounts.account 0000000000000g000000000001")
        .consequences(
            "/v2/operator/shards/{shard}/entities/{kind}/{key}/pending",
            PENDING_COLUMNS,
            "Released. These timers and messages run in this order, each once it is due:",
        ),
    Verb::route("list-pending", "GET /v2/operator/shards/{shard}/entities/{kind}/{key}/pending")
        .example("3 accounts.account 0000000000000g000000000001")
        .table(PENDING_COLUMNS, "The entity has no timers, and no messages wait for it."),
    Verb::route("discard", "DELETE /v2/operator/shards/{shard}/entities/{kind}/{key}/pending/{id}")
        .example("3 accounts.account 0000000000000g000000000001 0000000000000g000000000002"),
];

const FLAGS: &[Verb] = &[
    Verb::route("list", "GET /v2/operator/flags").table(
        "key default_variant is_disabled is_public",
        "There are no flags. Create one with `roost flags set KEY --default-variant on`.",
    ),
    Verb::route("show", "GET /v2/operator/flags/{key}").example("new-editor"),
    Verb::route("set", "PUT /v2/operator/flags/{key}").example("new-editor --default-variant on"),
    Verb::route("delete", "DELETE /v2/operator/flags/{key}").example("new-editor"),
];

const LIMITS: &[Verb] = &[
    Verb::route("list", "GET /v2/operator/limits").table(
        "rule.name rule.limit rule.window_seconds rule.by rule.mode source rule.routes",
        "There are no rate limits. `roost limits set --help` shows how to add one.",
    ),
    Verb::route("set", "PUT /v2/operator/limits/{name}")
        .example("visitors --limit 600 --window-seconds 60 --by address"),
    Verb::route("delete", "DELETE /v2/operator/limits/{name}").example("visitors"),
];

const MODERATORS: &[Verb] = &[
    Verb::route("list", "GET /v2/moderation/moderators").table(
        "handle user standing",
        "There are no moderators. Name one with `roost moderators add HANDLE`.",
    ),
    Verb::route("add", "PUT /v2/operator/moderators/{handle}").example("ann"),
    Verb::route("remove", "DELETE /v2/operator/moderators/{handle}").example("ann"),
];

const PURGES: &[Verb] = &[
    Verb::route("list", "GET /v2/operator/purges").table(
        "created_at target",
        "There are no recent purges. Order one with `roost purges create --url URL`.",
    ),
    Verb::route("create", "POST /v2/operator/purges").example("--tag prices"),
];

const RESERVED_HANDLES: &[Verb] = &[
    Verb::route("list", "GET /v2/operator/reserved-handles").table(
        "handle",
        "You have reserved none. Reserve one with `roost reserved-handles add HANDLE`.",
    ),
    Verb::route("add", "PUT /v2/operator/reserved-handles/{handle}").example("billing"),
    Verb::route("remove", "DELETE /v2/operator/reserved-handles/{handle}").example("billing"),
];

const SAGAS: &[Verb] = &[
    Verb::route("list", "GET /v2/operator/sagas")
        .table("saga name state step is_stuck created_at", "No saga is under way."),
    Verb::route("show", "GET /v2/operator/sagas/{saga}").example("0000000000000g000000000001"),
];

const SCHEDULES: &[Verb] = &[
    Verb::route("list", "GET /v2/operator/schedules").table(
        "schedule.name schedule.queue schedule.rule is_paused last_due_at last_error",
        "There are no schedules. `roost schedules set --help` shows how to add one.",
    ),
    Verb::route("show", "GET /v2/operator/schedules/{name}").example("digest"),
    Verb::route("set", "PUT /v2/operator/schedules/{name}")
        .example("digest --queue app.digests --start 2027-01-31T00:00:00Z --rule @daily"),
    Verb::route("pause", "PUT /v2/operator/schedules/{name}/pause")
        .takes("is_paused=true")
        .about("Pauses a schedule")
        .example("digest"),
    Verb::route("resume", "PUT /v2/operator/schedules/{name}/pause")
        .takes("is_paused=false")
        .about("Resumes a schedule")
        .example("digest"),
    Verb::route("delete", "DELETE /v2/operator/schedules/{name}").example("digest"),
];

const TEMPLATES: &[Verb] = &[
    Verb::route("list", "GET /v2/operator/notifications/templates").table(
        "category language one",
        "There are no templates. `roost templates set --help` shows how to add one.",
    ),
    Verb::route("preview", "POST /v2/operator/notifications/templates/preview")
        .takes("<category> <language>")
        .example("like en --input like.json"),
    Verb::route("set", "PUT /v2/operator/notifications/templates/{category}/{language}")
        .example("like en --input like.json"),
    Verb::route("delete", "DELETE /v2/operator/notifications/templates/{category}/{language}")
        .example("like en"),
];

const USERS: &[Verb] = &[
    Verb::route("list", "GET /v2/moderation/accounts").example("--standing suspended").table(
        "handle user standing created_at display_name",
        "No account matches. `roost users create --help` shows how to add one.",
    ),
    Verb::route("show", "GET /v2/handles/{handle}").example("ann"),
    Verb::route("create", "POST /v2/operator/accounts")
        .takes("<handle>")
        .example("ann --password-file password"),
    Verb::route("reset-password", "POST /v2/operator/accounts/{handle}/reset-code").example("ann"),
    Verb::route("remove-second-factor", "DELETE /v2/operator/accounts/{handle}/second-factor")
        .example("ann"),
    Verb::route("approve", "POST /v2/moderation/actions")
        .takes("<subject.account:handle> action=approve")
        .about("Admits a pending account")
        .example("ann"),
    Verb::route("reject", "POST /v2/moderation/actions")
        .takes("<subject.account:handle> action=reject")
        .about("Deletes a pending account, and frees its handle")
        .example("ann --yes")
        .irreversible(),
    Verb::route("suspend", "POST /v2/moderation/actions")
        .takes("<subject.account:handle> action=suspend")
        .about("Suspends an account")
        .example("ann"),
    Verb::route("unsuspend", "POST /v2/moderation/actions")
        .takes("<subject.account:handle> action=unsuspend")
        .about("Ends the suspension of an account")
        .example("ann"),
    Verb::route("export", "GET /v2/operator/accounts/{handle}/export")
        .about("Prints all data of an account as JSON Lines")
        .example("ann")
        .lines(),
    Verb::route("erase", "DELETE /v2/operator/accounts/{handle}")
        .example("ann --yes")
        .irreversible(),
];
