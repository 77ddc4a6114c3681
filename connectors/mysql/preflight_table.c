#include "connectors/mysql/preflight.h"

#include <string.h>
#include <strings.h>

#include "connectors/common/sql/unfit.h"
#include "connectors/common/types/limit.h"
#include "connectors/mysql/catalog_cache.h"
#include "connectors/mysql/charset.h"
#include "connectors/mysql/fetch.h"
#include "connectors/mysql/foreign.h"
#include "connectors/mysql/key.h"
#include "connectors/mysql/numbers.h"
#include "proto/definition.pb-c.h"
#include "proto/keyless.h"

/* "ALTER TABLE t " of a repair. */
static void begin_alter(const struct my_schema_table *t, struct sql *sql)
{
	sql_init(sql);
	my_sql_add(sql, "ALTER TABLE {%s.%s} ", t->database, t->name);
}

static const char *alter_table_sql(const struct my_preflight *p,
				   const struct my_schema_table *t,
				   const char *what)
{
	struct sql sql;

	begin_alter(t, &sql);
	sql_add(&sql, "%s;", what);
	return sql_finish(&sql, p->findings->arena);
}

static const struct my_schema_column *
column_of(const struct my_schema_table *t,
	  const struct connector_table *planned, size_t i)
{
	const char *name = planned->side->columns[i];

	return name[0] ? my_schema_find(t, name) : NULL;
}

/* -- the key --------------------------------------------------------------- */
static const char *add_key_sql(const struct my_preflight *p,
			       const struct my_schema_table *t,
			       const struct connector_table *planned)
{
	struct sql sql;

	begin_alter(t, &sql);
	sql_add(&sql, "ADD PRIMARY KEY");
	sql_key(&sql, &my_sql_dialect, planned);
	sql_add(&sql, ";");
	return sql_finish(&sql, p->findings->arena);
}

/* The type without what it says of characters. */
static void bare_type(const struct my_schema_column *c, struct sql *sql)
{
	const char *charset = strstr(c->native, " character set ");

	sql_put(sql, c->native,
		charset ? (size_t)(charset - c->native) : strlen(c->native));
}

static void check_primary_key(const struct my_preflight *p,
			      const struct my_schema_table *t,
			      const struct connector_table *planned)
{
	if (!t->key) {
		connector_find(p->findings, true, t->path,
			       add_key_sql(p, t, planned),
			       "the table has no primary key, so its rows "
			       "cannot be identified; add one");
		return;
	}
	if (t->has_prefix_key) {
		connector_find(p->findings, true, t->path, NULL,
			       "the primary key indexes only a prefix of a "
			       "column; index the whole column");
		connector_find_label(p->findings, FINDING_UNLESS_ICEBERG);
	}
	for (size_t i = 0; i < planned->table->n_fields; i++) {
		const struct my_schema_column *c = column_of(t, planned, i);
		if (!c)
			continue;
		if (c->is_key != (planned->table->fields[i]->is_key != 0))
			connector_find(
				p->findings, true, t->path, NULL,
				"column %s: the table's key in this database "
				"differs from the sync's key; make the keys "
				"the same, or correct `key`",
				c->name);
	}
}

static int check_referenced(const struct my_preflight *p,
			    const struct my_schema_table *t,
			    const struct connector_table *planned,
			    struct err *e)
{
	uint64_t n = 0;
	const int error = my_session_numberf(
		p->session, &n, e,
		"SELECT count(*) FROM information_schema.key_column_usage "
		"WHERE "
		"referenced_table_schema = {'%s'} AND referenced_table_name = "
		"{'%s'}",
		t->database, t->name);

	if (n && planned->side->is_source)
		unique_tell_mirrored(p->findings, t->path, planned);
	else if (n)
		unique_tell_referred(p->findings, t->path);
	return error;
}

static int check_keyless_target(const struct my_preflight *p,
				const struct my_schema_table *t,
				const struct connector_table *planned,
				struct err *e)
{
	uint64_t n = 0;
	int error = check_referenced(p, t, planned, e);

	if (error || !planned->wants_load)
		return error;
	error = my_session_numberf(p->session, &n, e,
				   "SELECT EXISTS (SELECT 1 FROM {%s.%s})",
				   t->database, t->name);
	if (n)
		unique_tell_filled(p->findings, t->path,
				   my_sql_print(p->findings->arena,
						"DELETE FROM {%s.%s};",
						t->database, t->name));
	return error == ERR_PERMISSION ? 0 : error; /* it has its own finding */
}

/* See capture_keyless.c. */
static int check_keyless_source(const struct my_preflight *p,
				const struct my_schema_table *t,
				const struct connector_table *planned,
				struct err *e)
{
	bool may_lock = false;
	struct sql sql = {0};

	int error = planned->needs_ddl ? check_referenced(p, t, planned, e) : 0;

	if (error || !planned->wants_load ||
	    (my_flavour_has_places(&p->session->flavour) &&
	     my_schema_is_transactional(t)))
		return error;
	error = my_preflight_may(p, "LOCK TABLES", t, &may_lock, e);
	if (error || may_lock)
		return error;
	my_sql_add(&sql, "GRANT LOCK TABLES ON {%s}.* TO ", t->database);
	my_preflight_put_account(p, &sql);
	sql_add(&sql, ";");
	connector_find(
		p->findings, true, t->path,
		sql_finish(&sql, p->findings->arena),
		"the table has no primary key, so it must be locked briefly "
		"when its initial load starts, but account %s lacks LOCK "
		"TABLES; synodctl connection setup prints the fix",
		p->options->user);
	connector_find_label(p->findings, FINDING_UNFIT);
	if (!my_schema_is_transactional(t))
		connector_find_label(p->findings, FINDING_IF_ICEBERG);
	return 0;
}

/* -- columns --------------------------------------------------------------- */
static bool is_column_synced(const struct connector_table *planned,
			     const struct my_schema_column *c)
{
	for (size_t i = 0; i < planned->side->n_columns; i++)
		if (strcasecmp(planned->side->columns[i], c->name) == 0)
			return true;
	return false;
}

static void check_mapped(const struct my_preflight *p,
			 const struct my_schema_table *t,
			 const struct connector_table *planned, size_t i)
{
	const struct my_schema_column *c = column_of(t, planned, i);
	char zone[64] = "";

	if (!c)
		return;
	if (c->is_generated && planned->side->is_target)
		connector_find(p->findings, true, t->path, NULL,
			       "column %s is generated and cannot be written; "
			       "exclude it",
			       c->name);
	if (planned->side->is_source && c->charset[0] &&
	    strcmp(c->charset, "binary") != 0 && !my_charset_find(c->charset))
		connector_find(p->findings, false, t->path, NULL,
			       "column %s: Synod cannot read changes in "
			       "character set %s, so the first change pauses "
			       "the table; convert the column to utf8mb4",
			       c->name, c->charset);
	if (planned->table->fields[i]->type == VALUE_TIMESTAMP &&
	    c->type == VALUE_DATETIME &&
	    !my_session_text(p->session,
			     "SELECT IF(@@GLOBAL.time_zone = 'SYSTEM', "
			     "@@system_time_zone, @@GLOBAL.time_zone)",
			     zone, sizeof zone, NULL) &&
	    strcmp(zone, "+00:00") != 0 && strcmp(zone, "UTC") != 0) {
		connector_find(p->findings, false, t->path,
			       "SET GLOBAL time_zone = '+00:00';",
			       "column %s is a datetime that is mapped to "
			       "points in time; Synod treats its values as "
			       "UTC, but the server's time zone is %s; check "
			       "that the application stores UTC",
			       c->name, zone);
		my_preflight_managed_repair(p, "time_zone", "UTC");
		connector_find_label(p->findings, FINDING_CHOICE);
	}
}

static void check_unsynced(const struct my_preflight *p,
			   const struct my_schema_table *t,
			   const struct connector_table *planned)
{
	struct sql sql;

	for (size_t i = 0; i < t->n; i++) {
		const struct my_schema_column *c = &t->columns[i];
		if (c->has_default || c->is_generated ||
		    is_column_synced(planned, c))
			continue;
		begin_alter(t, &sql);
		my_sql_add(&sql, "MODIFY {%s} ", c->name);
		bare_type(c, &sql);
		sql_add(&sql, " NULL;");
		connector_find(p->findings, true, t->path,
			       sql_finish(&sql, p->findings->arena),
			       "column %s is not replicated, is NOT NULL and "
			       "has no default, so every insert would fail; "
			       "replicate it, or give it a default",
			       c->name);
	}
}

/* -- foreign keys ---------------------------------------------------------- */
static int check_foreign_keys(const struct my_preflight *p,
			      const struct my_schema_table *t, struct err *e)
{
	struct foreign_keys found = {.arena = p->findings->arena};
	const struct my_foreign_spec spec = {.session = p->session,
					     .home = p->options->database,
					     .tables = p->tables,
					     .n = p->n};

	int error = my_foreign_read(&spec, t, &found, e);
	if (!error)
		foreign_keys_check(&found,
				   !my_foreign_is_told(&p->session->flavour),
				   p->findings);
	return error ? error : (int)found.n;
}

/* -- numbers --------------------------------------------------------------- */
static int check_numbers(const struct my_preflight *p,
			 const struct my_schema_table *t,
			 const struct connector_table *planned, struct err *e)
{
	struct my_number found;
	int rc = my_numbers_read(p->session, planned, t, &found, e);

	if (rc <= 0)
		return rc;
	connector_find(p->findings, false, t->path,
		       found.repair.len
			       ? sql_finish(&found.repair, p->findings->arena)
			       : NULL,
		       "%s", found.text);
	connector_find_label(p->findings, FINDING_NUMBERS);
	sql_free(&found.repair);
	return 0;
}

/* -- the table ------------------------------------------------------------- */
/* This must agree with needs_comparison() in capture_start.c. */
static void warn_of_restart(const struct my_preflight *p,
			    const struct my_schema_table *t)
{
	if (strcasecmp(t->engine, "MEMORY") == 0)
		connector_find(
			p->findings, false, t->path, NULL,
			"storage engine %s loses its rows when the server restarts; "
			"Synod then empties the target too",
			t->engine);
	else
		connector_find(
			p->findings, false, t->path, NULL,
			"storage engine %s is not transactional, so a crash of the server can leave changes that are not in the binlog; "
			"Synod resynchronizes the table after each restart, unless it has `load: none`, "
			"or has no key and exceeds %d rows or %d MiB",
			t->engine, FETCH_SMALL_ROWS, FETCH_SMALL_BYTES >> 20);
}

static void check_kind(const struct my_preflight *p,
		       const struct my_schema_table *t,
		       const struct connector_table *planned)
{
	if (strcasecmp(t->engine, "InnoDB") != 0)
		connector_find(p->findings, true, t->path,
			       alter_table_sql(p, t, "ENGINE = InnoDB"),
			       "storage engine %s is not transactional, so "
			       "rolled-back changes would be replicated and "
			       "transactions could be applied in part; convert "
			       "the table to InnoDB",
			       t->engine);
	if (!my_schema_is_transactional(t) && !planned->side->is_target) {
		connector_find_label(p->findings, FINDING_UNLESS_ICEBERG);
		warn_of_restart(p, t);
		connector_find_label(p->findings, FINDING_IF_ICEBERG);
	}
	if (t->is_versioned) {
		connector_find(p->findings, true, t->path,
			       alter_table_sql(p, t, "DROP SYSTEM VERSIONING"),
			       "a system-versioned table writes its history "
			       "rows to the binlog; drop its system "
			       "versioning, or exclude the table");
		connector_find_label(p->findings, FINDING_CHOICE);
	}
}

/* The last key column may be longer, since its indexed prefix is unique. */
static void check_sorted_columns(const struct my_preflight *p,
				 const struct my_schema_table *t,
				 const struct connector_table *planned)
{
	const struct my_schema_column *previous = NULL;

	for (size_t i = 0; i < planned->table->n_fields; i++) {
		if (!planned->table->fields[i]->is_key)
			continue;
		if (previous && previous->max_octets > FETCH_SORTED_BYTES) {
			connector_find(
				p->findings, true, t->path, NULL,
				"key column %s can be longer than %d bytes, so the rows cannot be read in key order; "
				"shorten the column, or use another primary key",
				previous->name, FETCH_SORTED_BYTES);
			connector_find_label(p->findings, FINDING_IF_ICEBERG);
		}
		previous = column_of(t, planned, i);
	}
}

/* Limits the size of a source table that cannot be read in cheap chunks. */
static int check_size(const struct my_preflight *p,
		      const struct my_schema_table *t,
		      const struct connector_table *planned, struct err *e)
{
	const bool is_keyless = keyless_is(planned->table);

	if (planned->side->is_target ||
	    (is_keyless
		     ? my_schema_is_transactional(t)
		     : !my_schema_needs_sort(t) || my_key_is_other(t, planned)))
		return 0;
	check_sorted_columns(p, t, planned);
	const int rc = my_fetch_is_small(p->session, t, 1, e);

	if (rc)
		return rc < 0 ? rc : 0;
	connector_find(
		p->findings, true, t->path, NULL,
		"the table has more than %d rows or %d MiB, and %s",
		FETCH_SMALL_ROWS, FETCH_SMALL_BYTES >> 20,
		is_keyless
			? "with neither a key nor transactions, it would be locked for its whole load; add a primary key, or convert it to InnoDB"
		: t->has_prefix_key
			? "its primary key indexes only a prefix of a column, so each chunk of a load would sort it; index the whole column"
			: "each chunk of a load would sort a MEMORY table; convert it to InnoDB");
	connector_find_label(p->findings, FINDING_IF_ICEBERG);
	return 0;
}

int my_preflight_table(const struct my_preflight *p,
		       const struct connector_table *planned, struct err *e)
{
	struct my_schema_table t;
	struct err why = {0};

	int error = my_catalog_read(p->session, planned->side->table,
				    p->findings->arena, &t, &why);
	if (error == ERR_NOTFOUND) {
		connector_find(p->findings, true, planned->side->table, NULL,
			       "%s", why.text);
		return 0;
	}
	if (error)
		return err_set(e, error, "%s", why.text);
	const size_t from = p->findings->n;

	if (my_schema_match(&t, planned, &why))
		connector_find(p->findings, true, t.path, NULL, "%s", why.text);
	check_kind(p, &t, planned);
	if (keyless_is(planned->table))
		error = planned->side->is_source
				? check_keyless_source(p, &t, planned, e)
				: check_keyless_target(p, &t, planned, e);
	else if (my_key_is_other(&t, planned))
		error = my_key_check(p, &t, planned, e);
	else
		check_primary_key(p, &t, planned);
	for (size_t i = 0; i < planned->side->n_columns; i++)
		check_mapped(p, &t, planned, i);
	if (!error)
		error = check_size(p, &t, planned, e);
	if (!error && planned->side->is_target)
		error = my_preflight_triggers(p, planned, &t, e);
	if (!error && planned->side->is_target)
		check_unsynced(p, &t, planned);
	unfit_label(p->findings, from);
	if (!error && planned->is_two_way && planned->side->is_target)
		error = check_numbers(p, &t, planned, e);
	return error ? error : check_foreign_keys(p, &t, e);
}
