/* The schema of definitions: the one table behind validation, defaults,
 * `synodctl explain`, the JSON Schema and the reference. */
#include "node/define/parse/keys.h"

#include <string.h>

#include "node/define/parse/internal.h"
#include "proto/limits.h"

static const char *const leaves[] = {"delete", "keep", NULL};
static const char *const bases[] = {"in-flight", "keep", NULL};
static const char *const fates[] = {"follow", "keep", NULL};
static const char *const loads[] = {"merge", "none", NULL};
static const char *const losses[] = {"refuse", "allow", NULL};
static const char *const missing_tables[] = {"refuse", "wait", NULL};
static const char *const modes[] = {"live", "shadow", NULL};
static const char *const fails[] = {"dlq", "stop", "null", NULL};
static const char *const names[] = {"same", "alike", NULL};
static const char *const schemas[] = {"follow", "evolve", "pause", "mirror",
				      NULL};
static const char *const schema_drops[] = {"approve", "allow", NULL};
static const char *const apply_modes[] = {"checked", "replica", NULL};
static const char *const recoveries[] = {"auto", "ask", NULL};
static const char *const schema_code[] = {"report", "allow", NULL};

/* The item of a list of plain names. */
#define NAME_ITEM(of_kind, sentence)                              \
	{                                                         \
		.name = "", .kind = (of_kind), .doc = (sentence), \
		.offset = offsetof(struct define_name, text)      \
	}

static const struct config_field site_fields[] = {
	NAME_ITEM(
		FIELD_TEXT,
		"A site name, or a numeric range such as `1..100` or `001..100`."),
	{0}};

static const struct config_field connection_fields[] = {
	{.name = "type",
	 .kind = FIELD_NAME,
	 .doc = "The connector type, which determines the other options of the connection. "
		"The `url` of a database implies it.",
	 .is_required = true,
	 KEYED(define_connection, type, type_key)},
	{.name = "sites",
	 .kind = FIELD_LIST,
	 .doc = "Expands the connection into one connection per site, named NAME-SITE. "
		"Entries are names or ranges such as `1..100`, "
		"and `$site` in an option is replaced by the site. "
		"In a sync, NAME means all sites; "
		"a sync `from` NAME becomes one sync per site. "
		"Default: a single connection.",
	 .offset = offsetof(struct define_connection, sites),
	 .min = 1,
	 .max = LIMIT_CONNECTIONS,
	 .fields = site_fields,
	 .item_bytes = sizeof(struct define_name),
	 .n_offset = offsetof(struct define_connection, n_sites)},
	{.name = "zone",
	 .kind = FIELD_NAME,
	 .doc = "The zone of the system. "
		"Its tasks run on nodes with this `zone` label whenever one is available. "
		"Default: the nodes with the shortest round trip to it.",
	 .offset = offsetof(struct define_connection, zone)},
	{.name = "OPTION",
	 .kind = FIELD_OTHERS,
	 .doc = "An option of the connector type. "
		"To list the options, run `synodctl explain connections.TYPE`. "
		"Secrets must be written as `secret://NAME`.",
	 .offset = offsetof(struct define_connection, options)},
	{0},
};

static const struct config_field name_fields[] = {
	NAME_ITEM(FIELD_NAME, "The name of a connection."), {0}};

static const struct config_field references_fields[] = {
	{.name = "",
	 .kind = FIELD_TEXT,
	 .doc = "The referenced table on every database side.",
	 .offset = offsetof(struct define_per_side, all)},
	{.name = "CONNECTION",
	 .kind = FIELD_OTHERS,
	 .doc = "The referenced table on that connection, as `TABLE` or `TABLE(COLUMN)`. "
		"The default column is that of the foreign key, or else the primary key.",
	 .offset = offsetof(struct define_per_side, sides)},
	{0},
};

static const struct config_field by_fields[] = {
	{.name = "",
	 .kind = FIELD_TEXT,
	 .doc = "The natural key on every database side.",
	 .offset = offsetof(struct define_per_side, all)},
	{.name = "CONNECTION",
	 .kind = FIELD_OTHERS,
	 .doc = "The natural key on that connection.",
	 .offset = offsetof(struct define_per_side, sides)},
	{0},
};

static const struct config_field field_fields[] = {
	{.name = "",
	 .kind = FIELD_TEXT,
	 .doc = "A column that has the same name on all sides.",
	 .offset = offsetof(struct define_field, column)},
	{.name = "column",
	 .kind = FIELD_TEXT,
	 .doc = "The column name on every side that has no CONNECTION key here.",
	 .offset = offsetof(struct define_field, column)},
	{.name = "lossy",
	 .kind = FIELD_WORD,
	 .doc = "Whether a target may round, "
		"pad or truncate values of this field that it cannot store exactly. "
		"With `refuse`, the plan fails; "
		"with `allow`, the target stores the altered value.",
	 .preset = "refuse",
	 .offset = offsetof(struct define_field, lossy),
	 .words = losses},
	{.name = "references",
	 .kind = FIELD_BLOCK,
	 .doc = "The table whose IDs this column of a database holds. "
		"They are translated to and from the sync key of the referenced row (docs/guides/references.md). "
		"`~` copies the raw IDs. "
		"Default: values are copied as they are, "
		"and the plan fails if a foreign key shows that this is wrong.",
	 KEYED(define_field, references, references.key),
	 .fields = references_fields},
	{.name = "by",
	 .kind = FIELD_BLOCK,
	 .doc = "A unique column of the referenced table, "
		"such as a code, to which the IDs are translated. "
		"That table need not be synced. Default: its sync key.",
	 KEYED(define_field, by, by.key),
	 .fields = by_fields},
	{.name = "refers_to",
	 .kind = FIELD_TEXT,
	 .doc = "For an LDAP attribute that holds a DN: "
		"the attribute by which the referenced entry is looked up. "
		"Synod writes the DN of the entry that has the row's value in that attribute. "
		"Default: the value is written as it is.",
	 .offset = offsetof(struct define_field, refers_to)},
	{.name = "CONNECTION",
	 .kind = FIELD_OTHERS,
	 .doc = "The column name on that connection. "
		"A column that is named for one side only is not replicated. "
		"`to_CONNECTION` and `from_CONNECTION` are expressions that transform the value `v` when it is written to or read from that side (docs/reference/expressions.md). "
		"On the source of a one-way sync, `from_CONNECTION` masks the value before it is stored. "
		"`value` sets a column of a one-way target to a constant number or string; "
		"the sync never touches target rows that have a different value there.",
	 .offset = offsetof(struct define_field, sides)},
	{0},
};

static const struct config_field holds_fields[] = {
	{.name = "CONNECTION",
	 .kind = FIELD_OTHERS,
	 .doc = "The rows that this connection stores, "
		"as comparisons of a column with a value, joined by `and` and `or`: "
		"`till = 7 or till is null`. "
		"A row that starts to match is inserted there. "
		"A row that stops matching is deleted there and nowhere else. "
		"Not allowed for the first connection of the sync.",
	 .offset = offsetof(struct define_where, sides)},
	{0},
};

static const struct config_field where_fields[] = {
	{.name = "on_leave",
	 .kind = FIELD_WORD,
	 .doc = "What happens on the other sides when a row stops matching the filter: "
		"it is deleted (`delete`) or left as it was (`keep`).",
	 .preset = "delete",
	 .offset = offsetof(struct define_where, on_leave),
	 .words = leaves},
	{.name = "CONNECTION",
	 .kind = FIELD_OTHERS,
	 .doc = "The rows of this connection that are replicated: "
		"either comparisons of a column with a value, "
		"joined by `and` and `or` (`country = 'DE' and total >= 100`), "
		"or an expression (`row.country == 'DE' or row.total > 100`).",
	 .offset = offsetof(struct define_where, sides)},
	{0},
};

static const struct config_field except_column_fields[] = {
	NAME_ITEM(FIELD_TEXT, "A column name; `*` is a wildcard."), {0}};

static const struct config_field type_fields[] = {
	{.name = "",
	 .kind = FIELD_TEXT,
	 .doc = "One of text, integer, decimal, decimal(P,S), number, bool, date, time, "
		"datetime, timestamp, interval, uuid, json and bytes.",
	 .offset = offsetof(struct define_named, text)},
	{0}};

static const struct config_field table_fields[] = {
	{.name = "",
	 .kind = FIELD_TEXT,
	 .doc = "A table that has the same name on all sides, a pattern such as `log_*` or `sales.*`, "
		"or `all` for every table that exists on all sides and has no entry of its own.",
	 .offset = offsetof(struct define_table, table)},
	{.name = "table",
	 .kind = FIELD_TEXT,
	 .doc = "The table name on every side that has no CONNECTION key here. "
		"If it is a pattern, the entry applies to every matching table.",
	 .offset = offsetof(struct define_table, table)},
	{.name = "fields",
	 .kind = FIELD_LIST,
	 .doc = "The columns to replicate: a name, "
		"or a mapping such as `{ crm: email, shop: mail }` where names differ. "
		"The entry `all` adds the remaining columns. "
		"Default: all columns that have the same name on all sides.",
	 ITEMS(define_table, fields, define_field, node),
	 .key_offset = offsetof(struct define_table, fields_key),
	 .min = 1,
	 .max = LIMIT_FIELDS,
	 .fields = field_fields},
	{.name = "except",
	 .kind = FIELD_LIST,
	 .doc = "Columns to exclude from replication; `*` is a wildcard. "
		"Default: none.",
	 ITEMS(define_table, except, define_name, node),
	 .min = 1,
	 .max = LIMIT_FIELDS,
	 .fields = except_column_fields},
	{.name = "sensitive",
	 .kind = FIELD_LIST,
	 .doc = "Columns whose values are withheld in commands, the API, "
		"the console and logs, like those of masked columns; "
		"`*` is a wildcard. They are replicated unchanged. "
		"Default: none.",
	 ITEMS(define_table, sensitive, define_name, node),
	 .min = 1,
	 .max = LIMIT_FIELDS,
	 .fields = except_column_fields},
	{.name = "names",
	 .kind = FIELD_WORD,
	 .doc = "How columns that `fields` does not pair are matched: by identical names (`same`), "
		"or by their letters and digits only (`alike`), "
		"so that InvoiceId matches invoice_id. "
		"`alike` applies if the table or the sync sets it.",
	 .preset = "same",
	 .offset = offsetof(struct define_table, names),
	 .words = names},
	{.name = "key",
	 .kind = FIELD_LIST,
	 .doc = "The key columns, written like entries of `fields`. "
		"They must be the primary key on each side, "
		"or a unique index on NOT NULL columns if there is none; "
		"on a one-way target any unique index is enough. "
		"Default: the primary key.",
	 ITEMS(define_table, keys, define_field, node),
	 .key_offset = offsetof(struct define_table, keys_key),
	 .min = 1,
	 .max = LIMIT_FIELDS,
	 .fields = field_fields},
	{.name = "types",
	 .kind = FIELD_NAMES,
	 .doc = "For a source without a schema (a topic or files), "
		"and for a MongoDB collection: the type of each field, keyed by field name. "
		"Default: the column types of the other side.",
	 ITEMS(define_table, types, define_named, key),
	 .min = 1,
	 .max = LIMIT_FIELDS,
	 .fields = type_fields,
	 .has_any_names = true},
	{.name = "where",
	 .kind = FIELD_BLOCK,
	 .doc = "Row filters on the source side: which rows of a connection are replicated to the others. "
		"Default: all rows.",
	 KEYED(define_table, where, where.key),
	 .fields = where_fields},
	{.name = "holds",
	 .kind = FIELD_BLOCK,
	 .doc = "Row filters on the target side: which rows a connection receives and stores. "
		"Default: all rows.",
	 KEYED(define_table, holds, holds.key),
	 .fields = holds_fields},
	{.name = "conflicts",
	 .kind = FIELD_BLOCK,
	 .doc = "Conflict rules for this table. "
		"Keys that are not set here are inherited from the sync.",
	 KEYED(define_table, conflicts, conflicts.key),
	 .fields = define_conflict_fields},
	{.name = "deletes",
	 .kind = FIELD_WORD,
	 .doc = "One-way syncs only. "
		"Whether rows that are deleted from this source table are deleted on the targets (`follow`) or stay there (`keep`). "
		"Default: the setting of the sync.",
	 KEYED(define_table, deletes, deletes_key),
	 .words = fates},
	{.name = "lossy",
	 .kind = FIELD_WORD,
	 .doc = "With `allow`, a target may round, "
		"pad or truncate values of any field of this table that it cannot store exactly. "
		"With `refuse`, the plan fails unless the field or the sync allows it.",
	 .preset = "refuse",
	 .offset = offsetof(struct define_table, lossy),
	 .words = losses},
	{.name = "CONNECTION",
	 .kind = FIELD_OTHERS,
	 .doc = "The table name on that connection, such as `public.customer`.",
	 .offset = offsetof(struct define_table, sides)},
	{0},
};

static const struct config_field column_fields[] = {
	NAME_ITEM(FIELD_TEXT,
		  "A field, named by its column on the first side."),
	{0}};

static const struct config_field quality_fields[] = {
	{.name = "name",
	 .kind = FIELD_NAME,
	 .doc = "The name of the rule, shown when a row fails it.",
	 .is_required = true,
	 .offset = offsetof(struct define_quality, name)},
	{.name = "check",
	 .kind = FIELD_TEXT,
	 .doc = "An expression that must be true for every row, "
		"such as `row.points >= 0` (docs/reference/expressions.md). "
		"It applies to every table that has the fields it uses.",
	 .is_required = true,
	 KEYED(define_quality, check, check_key)},
	{.name = "on_fail",
	 .kind = FIELD_WORD,
	 .doc = "What happens to a row that fails the check: "
		"it becomes a dead letter (`dlq`), the target stops before that row (`stop`), "
		"or the columns in `fields` are written as NULL (`null`, one-way syncs only).",
	 .preset = "dlq",
	 KEYED(define_quality, on_fail, on_fail_key),
	 .words = fails},
	{.name = "fields",
	 .kind = FIELD_LIST,
	 .doc = "The fields that `on_fail: null` sets to NULL. "
		"Required with that action and not allowed with the others.",
	 ITEMS(define_quality, fields, define_name, node),
	 .key_offset = offsetof(struct define_quality, fields_key),
	 .min = 1,
	 .max = LIMIT_FIELDS,
	 .fields = column_fields},
	{.name = "table",
	 .kind = FIELD_TEXT,
	 .doc = "Limits the rule to one table, named as on the first side. "
		"Default: all tables.",
	 KEYED(define_quality, table, table_key)},
	{0},
};

static const struct config_field initial_fields[] = {
	{.name = "load",
	 .kind = FIELD_WORD,
	 .doc = "Whether existing rows are copied and merged (`merge`), "
		"or only changes from now on are replicated (`none`).",
	 .preset = "merge",
	 .offset = offsetof(struct define_initial, load),
	 .words = loads},
	{.name = "authority",
	 .kind = FIELD_NAME,
	 .doc = "The connection whose row wins when several sides already have the same key. "
		"Default: none; rows that differ are recorded as conflicts.",
	 KEYED(define_initial, authority, authority_key)},
	{.name = "chunk",
	 .kind = FIELD_INTEGER,
	 .doc = "The number of rows that the initial load reads at a time.",
	 .preset = "5000",
	 .offset = offsetof(struct define_initial, chunk),
	 .min = 1,
	 .max = 100000},
	{.name = "workers",
	 .kind = FIELD_INTEGER,
	 .doc = "How many sessions of a database copy rows, build indexes, or compare tables for a cutover at the same time. "
		"Default: the node's CPUs, but from 2 to 4, and 4 for reading.",
	 KEYED(define_initial, workers, workers_key),
	 .min = 1,
	 .max = 16},
	{.name = "rate",
	 .kind = FIELD_INTEGER,
	 .doc = "The most rows that the initial load reads from a database in a second. "
		"Default: no limit.",
	 KEYED(define_initial, rate, rate_key),
	 .min = 1,
	 .max = 1000000000},
	{0},
};

static const char *const refilled[] = {"referred", "all", NULL};

static const struct config_field refill_fields[] = {
	{.name = "wait",
	 .kind = FIELD_DURATION,
	 .doc = "The longest time that the target keeps the old rows. "
		"With `0s`, they are deleted immediately.",
	 .preset = "5m",
	 .offset = offsetof(struct define_refill, wait_ms),
	 .max = LIMIT_REFILL_MS_MAX},
	{.name = "pause",
	 .kind = FIELD_DURATION,
	 .doc = "The table counts as refilled when it has received half as many rows as it had and then no new row for this long.",
	 .preset = "5s",
	 .offset = offsetof(struct define_refill, pause_ms),
	 .max = LIMIT_REFILL_MS_MAX},
	{.name = "tables",
	 .kind = FIELD_WORD,
	 .doc = "Which tables wait: "
		"those that a foreign key of one of the target's own tables references (`referred`), "
		"or every table (`all`).",
	 .preset = "referred",
	 .offset = offsetof(struct define_refill, is_for_all),
	 .words = refilled},
	{0},
};

static const char *const switches[] = {"on", "off", NULL};
static const char *const repairs[] = {"propose", "auto", "never", NULL};

static const struct config_field reconcile_fields[] = {
	{.name = "",
	 .kind = FIELD_WORD,
	 .doc = "With `on`, tables are verified on a schedule. With `off`, "
		"they are verified only by `synodctl verify run`.",
	 .preset = "on",
	 .offset = offsetof(struct define_reconcile, is_off),
	 .words = switches},
	{.name = "every",
	 .kind = FIELD_DURATION,
	 .doc = "The time from the end of one verification of a table to the start of the next. "
		"Default: one week for each minute that the last one spent in queries, "
		"from 6 hours to 30 days.",
	 KEYED(define_reconcile, every_ms, every_key),
	 .min = 1000,
	 .max = (int64_t)366 * 24 * 3600 * 1000},
	{.name = "repair",
	 .kind = FIELD_WORD,
	 .doc = "Differences are reported for an operator to repair (`propose`), "
		"repaired automatically (`auto`), "
		"or reported and never repaired, even on request (`never`).",
	 .preset = "propose",
	 .offset = offsetof(struct define_reconcile, repair),
	 .words = repairs},
	{.name = "share",
	 .kind = FIELD_PERCENT,
	 .doc = "The share of time that scheduled verifications and cascade checks together may spend running queries. "
		"The syncs of a source share one budget.",
	 .preset = "5%",
	 .offset = offsetof(struct define_reconcile, share_percent),
	 .min = 1,
	 .max = 100},
	{.name = "window",
	 .kind = FIELD_TEXT,
	 .doc = "The time of day, in UTC, in which scheduled full scans run, such as `22:00-06:00`. "
		"An unfinished scan continues in the next window. Default: all day.",
	 KEYED(define_reconcile, window, window_key)},
	{0},
};

#define LATER(key, sentence)                                          \
	{                                                             \
		.name = (key), .kind = FIELD_LATER, .doc = (sentence) \
	}

static const struct config_field except_table_fields[] = {
	NAME_ITEM(FIELD_TEXT, "A table name; `*` is a wildcard."), {0}};

static const struct config_field sync_fields[] = {
	{.name = "between",
	 .kind = FIELD_LIST,
	 .doc = "The connections of a bidirectional sync. "
		"Their order breaks ties. "
		"A sync needs either `between`, or `from` and `to`.",
	 ITEMS(define_sync, between, define_name, node),
	 .key_offset = offsetof(struct define_sync, between_key),
	 .min = 2,
	 .max = LIMIT_CONNECTIONS,
	 .fields = name_fields},
	{.name = "from",
	 .kind = FIELD_NAME,
	 .doc = "The source connection of a one-way sync.",
	 KEYED(define_sync, from, from_key)},
	{.name = "to",
	 .kind = FIELD_LIST,
	 .doc = "The target connections of a one-way sync.",
	 ITEMS(define_sync, to, define_name, node),
	 .key_offset = offsetof(struct define_sync, to_key),
	 .min = 1,
	 .max = LIMIT_CONNECTIONS - 1,
	 .fields = name_fields},
	{.name = "mode",
	 .kind = FIELD_WORD,
	 .doc = "With `shadow`, a sync captures and checks changes but writes nothing. "
		"Changing it to `live` resynchronizes one-way targets and deletes rows that only they have.",
	 .preset = "live",
	 KEYED(define_sync, mode, mode_key),
	 .words = modes},
	{.name = "tables",
	 .kind = FIELD_LIST,
	 .doc = "The tables to replicate: "
		"names, patterns, mappings such as `{ crm: public.customer, shop: customers }`, "
		"or `all` for every table that exists on all sides now or later.",
	 .is_required = true,
	 ITEMS(define_sync, tables, define_table, node),
	 .min = 1,
	 .max = LIMIT_TABLES,
	 .fields = table_fields},
	{.name = "except",
	 .kind = FIELD_LIST,
	 .doc = "Tables to exclude from `all` and from patterns; "
		"`*` is a wildcard. Default: none.",
	 ITEMS(define_sync, except, define_name, node),
	 .key_offset = offsetof(struct define_sync, except_key),
	 .min = 1,
	 .max = LIMIT_TABLES,
	 .fields = except_table_fields},
	{.name = "missing_tables",
	 .kind = FIELD_WORD,
	 .doc = "One-way syncs only. "
		"Whether a listed table that the source does not have fails the plan (`refuse`), "
		"or is added when it is created, like a table that matches a pattern (`wait`).",
	 .preset = "refuse",
	 KEYED(define_sync, waits_for_tables, missing_tables_key),
	 .words = missing_tables},
	{.name = "names",
	 .kind = FIELD_WORD,
	 .doc = "How tables and columns that are not paired explicitly are matched: "
		"by identical names (`same`), "
		"or by their letters and digits only (`alike`), "
		"so that InvoiceLine matches invoice_line.",
	 .preset = "same",
	 .offset = offsetof(struct define_sync, names),
	 .words = names},
	{.name = "conflicts",
	 .kind = FIELD_BLOCK,
	 .doc = "How conflicts are resolved. "
		"A conflict occurs when two sides change the same row and neither has seen the other's change.",
	 KEYED(define_sync, conflicts, conflicts.key),
	 .fields = define_conflict_fields},
	{.name = "history",
	 .kind = FIELD_BOOL,
	 .doc = "Loads pass through the change log, so that any row can be restored. "
		"Switching it on reloads a one-way sync's tables.",
	 .preset = "false",
	 .offset = offsetof(struct define_sync, keeps_history)},
	{.name = "base",
	 .kind = FIELD_WORD,
	 .doc = "How long Synod stores the last version of a row that all sides had, "
		"which it needs to merge columns: "
		"while a change to the row is being replicated (`in-flight`), "
		"or as long as the row exists (`keep`). "
		"`keep` is unnecessary if every source reports the old values of an update. "
		"Bidirectional syncs with an HTTP API default to `keep`.",
	 .preset = "in-flight",
	 KEYED(define_sync, base, base_key),
	 .words = bases},
	{.name = "quality",
	 .kind = FIELD_LIST,
	 .doc = "Data quality rules that each row must pass before it is written to a target. "
		"Default: none.",
	 ITEMS(define_sync, quality, define_quality, node),
	 .min = 1,
	 .max = LIMIT_QUALITY_RULES,
	 .fields = quality_fields},
	{.name = "initial",
	 .kind = FIELD_BLOCK,
	 .doc = "The initial load: how rows that exist before the sync starts are handled.",
	 .offset = offsetof(struct define_sync, initial),
	 .fields = initial_fields},
	{.name = "refill",
	 .kind = FIELD_BLOCK,
	 .doc = "One-way syncs only. "
		"When a source table is emptied and reloaded, "
		"the target keeps its old rows until the reload ends, "
		"so that rows that reference them are not lost.",
	 .offset = offsetof(struct define_sync, refill),
	 .fields = refill_fields},
	{.name = "backlog",
	 .kind = FIELD_BLOCK,
	 .doc = "The limit on the changes that wait in the change log for each target.",
	 .offset = offsetof(struct define_sync, backlog),
	 .fields = define_backlog_fields},
	{.name = "recovery",
	 .kind = FIELD_WORD,
	 .doc = "When a source has gone back in time, or two sides have lost their positions: "
		"whether fixed rules choose the winner (`auto`), or the sync pauses until you do (`ask`).",
	 .preset = "auto",
	 KEYED(define_sync, recovery, recovery_key),
	 .words = recoveries},
	{.name = "key_index",
	 .kind = FIELD_BOOL,
	 .doc = "Keeps the keys of tables that go to a broker or to files in the replicated state, "
		"so that a resynchronization also sends the deletes.",
	 .preset = "true",
	 .offset = offsetof(struct define_sync, has_key_index)},
	{.name = "batch_every",
	 .kind = FIELD_DURATION,
	 .doc = "One-way syncs only. "
		"Changes wait in the change log, and are written as a net batch at this interval. "
		"Default: they are written at once, or every minute within `batch_window`.",
	 KEYED(define_sync, batch_every_ms, batch_every_key),
	 .min = 1000,
	 .max = INT64_C(24) * 3600 * 1000},
	{.name = "batch_window",
	 .kind = FIELD_TEXT,
	 .doc = "One-way syncs only. "
		"The time of day, in UTC, in which batches start, such as `22:00-06:00`. "
		"Default: all day.",
	 KEYED(define_sync, batch_window, batch_window_key)},
	{.name = "reconcile",
	 .kind = FIELD_BLOCK,
	 .doc = "Continuous verification: "
		"how often the sides are compared and what happens to rows that differ. "
		"`reconcile: off` disables the schedule. Default: `on`.",
	 KEYED(define_sync, reconcile, reconcile_key),
	 .fields = reconcile_fields},
	{.name = "schema",
	 .kind = FIELD_WORD,
	 .doc = "What happens when one side's schema changes. "
		"`follow`: Synod alters nothing, and replicates the columns that the sides share. "
		"`evolve`: the other sides get the columns and tables that the rows need, "
		"and lose no data. "
		"`mirror`: they also get the defaults, indexes, constraints, views and drops. "
		"`pause`: the table is paused until an operator decides.",
	 .preset = "follow",
	 KEYED(define_sync, schema, schema_key),
	 .words = schemas},
	{.name = "schema_from",
	 .kind = FIELD_TEXT,
	 .doc = "For `schema: mirror` in a bidirectional sync: the connection on which migrations run.",
	 KEYED(define_sync, schema_from, schema_from_key)},
	{.name = "schema_drops",
	 .kind = FIELD_WORD,
	 .doc = "For `schema: mirror`: "
		"whether dropping a table or column on the other sides waits for `synodctl schema approve` (`approve`) or not (`allow`).",
	 .preset = "approve",
	 KEYED(define_sync, schema_drops, schema_drops_key),
	 .words = schema_drops},
	{.name = "schema_code",
	 .kind = FIELD_WORD,
	 .doc = "For `schema: mirror` within one product: "
		"whether functions, triggers, policies, materialized views and comments are replicated (`allow`), "
		"or `synodctl status` only names those that differ (`report`).",
	 .preset = "report",
	 KEYED(define_sync, schema_code, schema_code_key),
	 .words = schema_code},
	{.name = "apply_mode",
	 .kind = FIELD_WORD,
	 .doc = "One-way syncs only. "
		"Whether PostgreSQL, MySQL and MariaDB targets repeat the source's foreign key checks and cascades (`checked`), "
		"or skip them, and in PostgreSQL also triggers (`replica`).",
	 .preset = "checked",
	 KEYED(define_sync, apply_mode, apply_mode_key),
	 .words = apply_modes},
	{.name = "deletes",
	 .kind = FIELD_WORD,
	 .doc = "One-way syncs only. "
		"Whether rows that are deleted or truncated on the source are deleted on the targets (`follow`) or stay there (`keep`).",
	 .preset = "follow",
	 KEYED(define_sync, deletes, deletes_key),
	 .words = fates},
	{.name = "lossy",
	 .kind = FIELD_WORD,
	 .doc = "With `allow`, a target may round, "
		"pad or truncate values of any field of this sync that it cannot store exactly. "
		"With `refuse`, the plan fails unless the field or the table allows it.",
	 .preset = "refuse",
	 .offset = offsetof(struct define_sync, lossy),
	 .words = losses},
	{.name = "retry",
	 .kind = FIELD_BLOCK,
	 .doc = "The backoff after a failed attempt to write to a target.",
	 KEYED(define_sync, retry, retry.key),
	 .fields = define_retry_fields},
	{.name = "breaker",
	 .kind = FIELD_BLOCK,
	 .doc = "A circuit breaker for each target: after repeated failures it is only probed, "
		"and its changes wait. "
		"Default: none.",
	 KEYED(define_sync, breaker, breaker.key),
	 .fields = define_breaker_fields},
	{.name = "alerts",
	 .kind = FIELD_BLOCK,
	 .doc = "Thresholds for `status`, `check`, the metrics and a webhook. "
		"Default: none.",
	 KEYED(define_sync, alerts, alerts.key),
	 .fields = define_alerts_fields},
	{.name = "flags",
	 .kind = FIELD_NAMES,
	 .doc = "One-way syncs only. "
		"The parts that Synod leaves to another writer during a gradual cut-over, "
		"keyed by `TABLE` or `TABLE.FIELD` as named in the source. "
		"Default: everything is on.",
	 ITEMS(define_sync, flags, define_named, key),
	 .key_offset = offsetof(struct define_sync, flags_key),
	 .fields = flags_fields,
	 .has_any_names = true},
	LATER("on", "Filtering by type of change is not supported."),
	LATER("where",
	      "A row filter belongs in the entry of its table, under `tables`."),
	LATER("payload", "Custom payloads for HTTP targets are not supported."),
	LATER("delivery", "Delivery cannot be tuned."),
	{0},
};

static const struct config_field script_fields[] = {
	{.name = "",
	 .kind = FIELD_TEXT,
	 .doc = "The body of a Lua function.",
	 .offset = offsetof(struct define_script, text)},
	{0},
};

static const struct config_field fields[] = {
	{.name = "synod",
	 .kind = FIELD_INTEGER,
	 .doc = "The version of the file format. It must be 1.",
	 .is_required = true,
	 .offset = offsetof(struct define_text, format),
	 .min = 1,
	 .max = 1},
	{.name = "connections",
	 .kind = FIELD_NAMES,
	 .doc = "The databases and other systems, keyed by connection name. "
		"Default: the connections that the cluster already has.",
	 ITEMS(define_text, connections, define_connection, key),
	 .key_offset = offsetof(struct define_text, connections_key),
	 .max = LIMIT_CONNECTIONS,
	 .fields = connection_fields},
	{.name = "syncs",
	 .kind = FIELD_NAMES,
	 .doc = "The syncs, keyed by name. "
		"Each replicates a set of tables between connections.",
	 ITEMS(define_text, syncs, define_sync, key),
	 .min = 1,
	 .max = LIMIT_SYNCS,
	 .fields = sync_fields},
	{.name = "scripts",
	 .kind = FIELD_NAMES,
	 .doc = "Lua functions for the conflict rule `{ script: NAME }`, "
		"keyed by name (docs/reference/expressions.md). "
		"Default: the scripts that the cluster already has.",
	 ITEMS(define_text, scripts, define_script, key),
	 .key_offset = offsetof(struct define_text, scripts_key),
	 .fields = script_fields},
	{0},
};

bool parse_is_setting(const char *name)
{
	const struct config_field *const lists[] = {table_fields, field_fields};

	for (size_t i = 0; i < sizeof lists / sizeof lists[0]; i++)
		for (const struct config_field *f = lists[i]; f->name; f++)
			if (f->kind != FIELD_OTHERS &&
			    strcmp(f->name, name) == 0)
				return true;
	return false;
}

const struct config_field *parse_entry_settings(bool is_field)
{
	return is_field ? field_fields : table_fields;
}

const struct config_field *define_fields(void)
{
	return fields;
}
