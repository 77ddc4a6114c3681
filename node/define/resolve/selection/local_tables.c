/* Recognizes tables that belong to one instance of an application, such as its
 * migration history or job locks. If they were replicated bidirectionally, each
 * instance would mistake the other's work for its own. */
#include <ctype.h>
#include <string.h>
#include <strings.h>

#include "node/define/resolve/internal.h"

struct local_table {
	const char *name; /* A trailing '*' matches any suffix. */
	const char *why;
	/* Its required columns, in lowercase without underscores; or NULL. */
	const char *columns;
};

static const char migrations[] =
	"it records which migrations have run on this database, "
	"so syncing it would keep the other side from being migrated; "
	"exclude it, and run a data migration on one side only";
static const char schedules[] =
	"it coordinates the jobs of one application instance, "
	"so syncing it would run jobs twice or not at all; "
	"exclude it";
static const char numbers[] = "it generates ids for one application instance, "
			      "so both sides would generate the same ids; "
			      "exclude it";

static const char outboxes[] =
	"it is an outbox that another program forwards, "
	"so its rows would be forwarded again on the other side; "
	"exclude it";

static const struct local_table local_tables[] = {
	{"django_migrations", migrations, NULL},
	{"alembic_version", migrations, NULL},
	{"flyway_schema_history", migrations, NULL},
	{"databasechangelog", migrations, NULL},
	{"databasechangeloglock", migrations, NULL},
	{"schema_migrations", migrations, NULL},
	{"ar_internal_metadata", migrations, NULL},
	{"__efmigrationshistory", migrations, NULL},
	{"knex_migrations", migrations, NULL},
	{"knex_migrations_lock", migrations, NULL},
	{"sequelizemeta", migrations, NULL},
	{"_prisma_migrations", migrations, NULL},
	{"goose_db_version", migrations, NULL},
	{"doctrine_migration_versions", migrations, NULL},
	{"phinxlog", migrations, NULL},
	{"migrations", migrations, "migration batch"},
	{"migrations", migrations, "timestamp name"},
	{"migrations", migrations, "name runon"},
	{"*", migrations, "installedrank script checksum"},
	{"*", migrations, "orderexecuted exectype md5sum"},
	{"act_ge_schema_log", migrations, NULL},
	{"qrtz_*", schedules, NULL},
	{"shedlock", schedules, NULL},
	{"*", schedules, "name lockuntil lockedat lockedby"},
	{"*", schedules, "schedname lockname"},
	{"cache_locks", schedules, "owner expiration"},
	{"jobs", schedules, "queue payload reservedat"},
	{"delayed_jobs", schedules, "handler lockedby"},
	{"solid_queue_*", schedules, NULL},
	{"good_job*", schedules, NULL},
	{"outbox*", outboxes, "payload"},
	{"*", numbers, "sequencename nextval"},
	{"*", numbers, "seqname seqcount"},
	{"hibernate_sequence", numbers, NULL},
	{"hibernate_sequences", numbers, NULL},
	{"act_ge_property", numbers, NULL},
};

static bool is_called(const char *name, const char *pattern)
{
	size_t len = strlen(pattern);

	if (pattern[len - 1] == '*')
		return strncasecmp(name, pattern, len - 1) == 0;
	return strcasecmp(name, pattern) == 0;
}

/* Does the column match the first word, ignoring case and underscores? */
static bool is_word(const char *column, const char *words)
{
	for (; *column; column++)
		if (*column != '_' &&
		    tolower((unsigned char)*column) != *words++)
			return false;
	return *words == ' ' || *words == '\0';
}

static bool has_all(const struct connector_look *look, const char *words)
{
	size_t n = look && !look->code ? look->schema.n : 0;

	for (; words; words = strchr(words, ' ')) {
		size_t i = 0;
		words += *words == ' ';
		while (i < n && !is_word(look->schema.columns[i].name, words))
			i++;
		if (i == n)
			return false;
	}
	return true;
}

const char *local_table_reason(struct compile *c, const struct define_sync *s,
			       const struct define_table *t)
{
	if (!s->is_two_way)
		return NULL;
	const char *table = define_table_name(t, s->members[0].text, NULL);
	const struct connector_look *look = compile_cached_table(
		compile_connection(c, s->members[0].text), table);
	const char *dot = strrchr(table, '.');
	const char *name = dot ? dot + 1 : table;

	for (size_t i = 0; i < sizeof local_tables / sizeof *local_tables; i++)
		if (is_called(name, local_tables[i].name) &&
		    has_all(look, local_tables[i].columns) &&
		    !(local_tables[i].why == migrations &&
		      s->schema == DEFINE_SCHEMA_MIRROR))
			return local_tables[i].why;
	return NULL;
}

/* A definition from before level 4 has no cause, only one of these texts. They
 * are stored data, and must stay as they are when the messages change. */
static const char *const older_reasons[] = {
	"it notes which migrations this database has had: ",
	"it shares the work of one installation out: ",
	"it gives out numbers of one installation: ",
	"another program reads it and passes its rows on: ",
};

const char *local_table_stored_reason(struct arena *arena, const char *why)
{
	static const char *const reasons[] = {migrations, schedules, numbers,
					      outboxes};
	struct plan_text l = {0};

	for (size_t i = 0; i < sizeof reasons / sizeof *reasons; i++)
		if (why == reasons[i])
			line_put(&l, "%sexclude it", older_reasons[i]);
	return arena_strdup(arena, l.text);
}

bool define_is_local_table(const Synod__Definition__LeftOut *table)
{
	if (table->cause != SYNOD__DEFINITION__LEFT_OUT__CAUSE__NOT_SAID)
		return table->cause ==
		       SYNOD__DEFINITION__LEFT_OUT__CAUSE__SINGLE;
	for (size_t i = 0; i < sizeof older_reasons / sizeof *older_reasons;
	     i++)
		if (strncmp(table->why, older_reasons[i],
			    strlen(older_reasons[i])) == 0)
			return true;
	return false;
}
