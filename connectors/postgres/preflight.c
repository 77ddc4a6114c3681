#include "connectors/postgres/preflight.h"

#include <stdlib.h>
#include <string.h>

#include "connectors/common/constraint/unique.h"
#include "connectors/common/sql/unfit.h"
#include "connectors/common/table/before_image.h"
#include "connectors/common/table/reshape.h"
#include "connectors/common/types/contract.h"
#include "connectors/postgres/after.h"
#include "connectors/postgres/checkpoint.h"
#include "connectors/postgres/dead_letters.h"
#include "connectors/postgres/identity.h"
#include "connectors/postgres/key.h"
#include "connectors/postgres/numbers.h"
#include "connectors/postgres/partition.h"
#include "connectors/postgres/publication.h"
#include "connectors/postgres/replica_mode.h"
#include "connectors/postgres/slot.h"
#include "connectors/postgres/sql.h"
#include "proto/comparison.h"
#include "proto/definition.pb-c.h"
#include "proto/keyless.h"

/* Without tables, everything that a server may be wanted for. */
static bool has_source(const struct preflight *p)
{
	for (size_t i = 0; i < p->n; i++)
		if (p->tables[i].side->is_source)
			return true;
	return p->n == 0;
}

static bool are_only_read(const struct preflight *p)
{
	for (size_t i = 0; i < p->n; i++)
		if (!connector_is_only_read(&p->tables[i]))
			return false;
	return p->n > 0;
}

static int check_own_table(const struct preflight *p,
			   const struct preflight_server *s, struct err *e)
{
	bool is_there = false, is_ours = false;

	int error = pg_checkpoint_exists(p->session, p->options, &is_there, e);
	if (!error && is_there)
		error = pg_checkpoint_is_ours(p->session, p->options, &is_ours,
					      e);
	if (error || is_ours || (!is_there && s->can_create))
		return error;
	connector_find(p->findings, true, NULL,
		       pg_checkpoint_repair(p->options, p->findings->arena),
		       "checkpoint table %s." CHECKPOINT_TABLE " %s role %s%s",
		       p->options->schema,
		       is_there ? "exists but is not writable by"
				: "does not exist, and",
		       p->options->user,
		       is_there ? "" : " lacks the privilege to create it");
	return 0;
}

/* -- tables ---------------------------------------------------------------- */
/* Partitions do not inherit it. */
static void alter_partitions(const struct schema_table *t, struct sql *s)
{
	struct sql name = {0};

	pg_sql_table(&name, t->schema, t->name);
	pg_sql_add(s,
		   "DO $$ DECLARE t regclass; BEGIN FOR t IN SELECT relid FROM "
		   "pg_partition_tree({'%s'}) LOOP EXECUTE format('ALTER TABLE "
		   "%%s REPLICA IDENTITY FULL', t); END LOOP; END $$;",
		   name.text);
	sql_free(&name);
}

/* A virtual column and REPLICA IDENTITY FULL do not go together: the server
 * would refuse each UPDATE and DELETE by the application. False: it has none.
 */
static bool store_columns(const struct schema_table *t, struct sql *s)
{
	size_t n = 0;

	for (size_t i = 0; i < t->n; i++) {
		const struct schema_column *c = &t->columns[i];
		if (!c->is_virtual || !c->preset)
			continue;
		sql_add(s, n++ ? ", DROP COLUMN " : "ALTER TABLE ");
		if (n == 1)
			pg_sql_add(s, "{%s.%s} DROP COLUMN ", t->schema,
				   t->name);
		pg_sql_add(s,
			   "{%s}, ADD COLUMN {%s} %s GENERATED ALWAYS AS (%s) "
			   "STORED",
			   c->name, c->name, c->native, c->preset);
	}
	sql_add(s, n ? ";" : "");
	return n > 0;
}

/* NULL if the server would then reject the application's UPDATE and DELETE. */
static const char *alter_identity(const struct preflight *p,
				  const struct schema_table *t)
{
	struct sql s;

	if (pg_identity_has_column_list(p->session, t, NULL) == 1) {
		connector_find(
			p->findings, false, t->path, NULL,
			"REPLICA IDENTITY FULL would make UPDATE and "
			"DELETE fail, because a publication has a column "
			"list for the table; remove that list first");
		return NULL;
	}
	sql_init(&s);
	if (store_columns(t, &s))
		sql_add(&s, " ");
	if (t->kind == 'p') {
		alter_partitions(t, &s);
		return sql_finish(&s, p->findings->arena);
	}
	pg_sql_add(&s, "ALTER TABLE {%s.%s} REPLICA IDENTITY FULL;", t->schema,
		   t->name);
	return sql_finish(&s, p->findings->arena);
}

/* drop: the constraint that goes for it, or NULL. */
static const char *make_key(const struct preflight *p,
			    const struct schema_table *t,
			    const struct connector_table *planned,
			    const char *drop)
{
	struct sql s = {0};

	pg_sql_add(&s, "ALTER TABLE {%s.%s}", t->schema, t->name);
	if (drop)
		pg_sql_add(&s, " DROP CONSTRAINT {%s},", drop);
	sql_add(&s, " ADD PRIMARY KEY");
	sql_key(&s, &pg_sql_dialect, planned);
	sql_add(&s, ";");
	return sql_finish(&s, p->findings->arena);
}

static const char *add_key_sql(const struct preflight *p,
			       const struct schema_table *t,
			       const struct connector_table *planned)
{
	return make_key(p, t, planned, NULL);
}

static const char *alter_table_sql(const struct preflight *p,
				   const struct schema_table *t,
				   const char *what, const char *column)
{
	struct sql s = {0};

	pg_sql_add(&s, "ALTER TABLE {%s.%s}", t->schema, t->name);
	if (column)
		pg_sql_add(&s, " ALTER {%s}", column);
	sql_add(&s, " %s;", what);
	return sql_finish(&s, p->findings->arena);
}

static const char *grant_sql(const struct preflight *p,
			     const struct schema_table *t, const char *what)
{
	return pg_sql_print(p->findings->arena,
			    "GRANT USAGE ON SCHEMA {%s} TO {%s}; GRANT %s ON "
			    "{%s.%s} TO {%s};",
			    t->schema, p->options->user, what, t->schema,
			    t->name, p->options->user);
}

/* What the application writes there by its own clock is another moment for
 * everybody else. */
static void check_zone(const struct preflight *p, const struct schema_table *t,
		       const struct connector_table *planned, size_t field)
{
	const struct schema_column *c =
		pg_schema_find(t, planned->side->columns[field]);

	if (!p->zone || !c || c->type != VALUE_DATETIME ||
	    planned->table->fields[field]->type != VALUE_TIMESTAMP)
		return;
	const char *repair = pg_sql_print(
		p->findings->arena, "ALTER DATABASE {%s} SET timezone = 'UTC';",
		p->options->database);
	connector_find(p->findings, false, t->path, repair,
		       "column %s is a timestamp without time zone that is "
		       "mapped to points in time; Synod treats its values as "
		       "UTC, but the database's time zone is %s; check that "
		       "the application stores UTC",
		       c->name, p->zone);
	connector_find_label(p->findings, FINDING_CHOICE);
}

/* Each field's column: is it there, of the type, and what it should not be. */
static bool needs_whole_rows(const struct connector_table *planned)
{
	return planned->side->is_source &&
	       (planned->is_two_way || planned->side->n_where > 0 ||
		comparison_parts(planned->table));
}

/* Can the capture supply this generated column (generated.h)? */
static bool may_compute(const struct connector_table *planned, size_t field)
{
	const Synod__Definition__Table *t = planned->table;

	return planned->side->origin && !planned->side->is_target &&
	       !keyless_is(t) && !reshape_is_needed(t, planned->side, field);
}

static void check_synced_columns(const struct preflight *p,
				 const struct schema_table *t,
				 const struct connector_table *planned)
{
	const Synod__Definition__Side *side = planned->side;
	bool has_extended = false;
	struct err why = {0};

	if (pg_schema_match(t, planned, &why))
		connector_find(p->findings, true, t->path, NULL, "%s",
			       why.text);
	for (size_t i = 0; i < side->n_columns; i++) {
		const struct schema_column *c =
			pg_schema_find(t, side->columns[i]);
		if (!c)
			continue;
		check_zone(p, t, planned, i);
		has_extended |= c->is_extended;
		if (!c->is_generated || may_compute(planned, i))
			continue;
		connector_find(
			p->findings, true, t->path,
			alter_table_sql(p, t, "DROP EXPRESSION", c->name),
			"column %s is generated, so the server neither "
			"publishes nor accepts its values; exclude it or make "
			"it a regular column",
			c->name);
		connector_find_label(p->findings, FINDING_CHOICE);
	}
	if (has_extended && needs_whole_rows(planned) && t->identity != 'f')
		connector_find(p->findings, true, t->path, alter_identity(p, t),
			       "the replication stream omits large (TOAST) "
			       "values that an update does not change, but %s "
			       "needs whole rows",
			       planned->is_two_way ? "a bidirectional sync"
						   : "`where`");
}

/* Said only where nothing else asks for the same identity. */
static void check_before(const struct preflight *p,
			 const struct schema_table *t,
			 const struct connector_table *planned)
{
	const Synod__Definition__Side *side = planned->side;
	bool is_said = !t->identity_has_key || t->key == SCHEMA_KEY_UNIQUE;

	for (size_t i = 0; i < side->n_columns; i++) {
		const struct schema_column *c =
			pg_schema_find(t, side->columns[i]);
		is_said |= c && c->is_extended && needs_whole_rows(planned);
	}
	if (t->identity == 'f' || is_said)
		return;
	if (planned->needs_before)
		connector_find(
			p->findings, true, t->path, alter_identity(p, t),
			"a field's conflict rule needs to know which "
			"columns an update changed, but without REPLICA "
			"IDENTITY FULL, updates do not include the old row");
	else if (planned->wants_before && !planned->is_two_way)
		connector_find(
			p->findings, false, t->path,
			pg_identity_is_harmless(p->session, t, NULL) == 1
				? alter_identity(p, t)
				: NULL,
			"without REPLICA IDENTITY FULL, " BEFORE_EDITS_LOST);
	else if (planned->wants_before)
		connector_find(p->findings, false, t->path,
			       alter_identity(p, t),
			       "without REPLICA IDENTITY FULL, updates do not "
			       "include the old row, so concurrent updates of "
			       "a row are resolved for "
			       "the whole row instead of per column");
}

/* Those of a table whose rows are to be told whole, or cannot be told else. */
static int check_partitions(const struct preflight *p,
			    const struct schema_table *t,
			    const struct connector_table *planned,
			    struct err *e)
{
	const char *lacks;
	bool stops;

	int error = pg_partition_lacks(p->session, t, &lacks, &stops, e);
	bool is_wanted = stops || t->identity == 'f' || planned->is_two_way;
	/* Of our own we take care, though not in the same moment. */
	if (error || !lacks || !is_wanted || (t->is_owned && !stops))
		return error;
	connector_find(
		p->findings, stops && !t->is_owned, t->path,
		pg_partition_repair(p->options, stops && !t->is_owned,
				    p->findings->arena),
		"%s; the fix needs the privilege to create event triggers",
		lacks);
	return 0;
}

static void check_virtual(const struct preflight *p,
			  const struct schema_table *t)
{
	struct sql s;

	sql_init(&s);
	if (t->identity == 'f' && store_columns(t, &s))
		connector_find(p->findings, true, t->path,
			       sql_finish(&s, p->findings->arena),
			       "the table has a virtual generated column and "
			       "REPLICA IDENTITY FULL, so UPDATE and DELETE "
			       "would fail once it is published");
	else
		sql_free(&s);
}

static void check_readable(const struct preflight *p,
			   const struct schema_table *t)
{
	if (!t->can_select)
		connector_find(p->findings, true, t->path,
			       grant_sql(p, t, "SELECT"),
			       "role %s lacks the privilege to read the table",
			       p->options->user);
}

/* The stream has one statement's changes in an order in which two rows can
 * have the same key, as in SET id = id + 1. The server does not take such a key
 * as a replica identity either. Returns true if the table cannot be published.
 */
static bool check_deferrable_key(const struct preflight *p,
				 const struct schema_table *t,
				 const struct connector_table *planned)
{
	if (t->has_key || t->key != SCHEMA_KEY_OWN ||
	    keyless_is(planned->table) || pg_schema_has_key(t, NULL))
		return false;
	connector_find(p->findings, !t->identity_has_key, t->path,
		       make_key(p, t, planned, pg_preflight_key_name(p, t)),
		       "the primary key is DEFERRABLE, so it is not a replica "
		       "identity, and changes cannot be matched to rows while "
		       "a key is duplicated; re-create it as NOT DEFERRABLE");
	connector_find_label(p->findings, FINDING_UNFIT | FINDING_CHOICE);
	return !t->identity_has_key;
}

static void check_replica_identity(const struct preflight *p,
				   const struct schema_table *t,
				   const struct connector_table *planned)
{
	struct connector_findings *f = p->findings;

	if (t->identity != 'f' && pg_schema_has_key(t, NULL) &&
	    !t->identity_has_key)
		connector_find(f, true, t->path, add_key_sql(p, t, planned),
			       "the table has no primary key, so every UPDATE "
			       "and DELETE would fail once it is published");
	else if (t->identity == 'n' || !t->identity_has_key)
		connector_find(f, true, t->path, alter_identity(p, t),
			       "the table's replica identity does not include "
			       "the key, so UPDATE and DELETE would fail once "
			       "it is published");
	else if (t->key == SCHEMA_KEY_UNIQUE && t->identity != 'f')
		connector_find(f, true, t->path, alter_identity(p, t),
			       "the sync's key is not the primary key, so "
			       "updates and deletes include it only with "
			       "REPLICA IDENTITY FULL");
}

static void check_source(const struct preflight *p,
			 const struct schema_table *t,
			 const struct connector_table *planned)
{
	struct connector_findings *f = p->findings;

	check_virtual(p, t);

	if (!t->is_logged)
		connector_find(f, true, t->path,
			       alter_table_sql(p, t, "SET LOGGED", NULL),
			       "an unlogged or temporary table cannot be "
			       "captured because its changes are not in the "
			       "WAL; make it a logged table");
	if (!check_deferrable_key(p, t, planned))
		check_replica_identity(p, t, planned);
	/* Who writes it, too, is asked for both at once. */
	if (!planned->side->is_target)
		check_readable(p, t);
}

/* ON CONFLICT needs an index on exactly our key, checked at once. */
static void check_primary_key(const struct preflight *p,
			      const struct schema_table *t,
			      const struct connector_table *planned)
{
	struct connector_findings *f = p->findings;
	bool has_any = false, was_said;

	for (size_t i = 0; i < t->n; i++)
		has_any |= t->columns[i].is_key;
	was_said = planned->side->is_source && !t->identity_has_key;
	if (!has_any && !was_said)
		connector_find(f, true, t->path, add_key_sql(p, t, planned),
			       "the table has no primary key, so its rows "
			       "cannot be identified; add one");
	else if (has_any && !t->has_key && !was_said)
		connector_find(
			f, true, t->path,
			make_key(p, t, planned, pg_preflight_key_name(p, t)),
			"the primary key is DEFERRABLE, so it cannot be used "
			"for upserts (ON CONFLICT); re-create it as NOT "
			"DEFERRABLE");
	for (size_t i = 0; has_any && i < planned->table->n_fields; i++) {
		const struct schema_column *c =
			pg_schema_find(t, planned->side->columns[i]);
		if (c && c->is_key != (planned->table->fields[i]->is_key != 0))
			connector_find(
				f, true, t->path, NULL,
				"column %s: the table's key in this database "
				"differs from the sync's key; make the keys "
				"the same, or correct `key`",
				c->name);
	}
}

static void check_target(const struct preflight *p,
			 const struct schema_table *t,
			 const struct connector_table *planned)
{
	struct connector_findings *f = p->findings;

	if (t->key == SCHEMA_KEY_OWN && !keyless_is(planned->table))
		check_primary_key(p, t, planned);
	if (!t->can_select || !t->can_insert || !t->can_update ||
	    !t->can_delete)
		connector_find(
			f, true, t->path,
			grant_sql(p, t, "SELECT, INSERT, UPDATE, DELETE"),
			"role %s lacks the privileges to write to the table",
			p->options->user);
}

/* Two sides that write one key in two spellings swap their rows. */
static void check_collation(const struct preflight *p,
			    const struct schema_table *t,
			    const struct connector_table *planned)
{
	for (size_t i = 0; i < planned->table->n_fields; i++) {
		const struct schema_column *c =
			pg_schema_find(t, planned->side->columns[i]);
		if (c && planned->table->fields[i]->is_key && !c->is_exact &&
		    c->type == VALUE_TEXT &&
		    !contract_pads(NATIVE_POSTGRES, c->native))
			connector_find(
				p->findings, false, t->path, NULL,
				"column %s has a nondeterministic collation, "
				"so keys that differ only in case or accents "
				"are equal here but distinct elsewhere; use a "
				"deterministic collation",
				c->name);
	}
}

static bool is_reference(const struct schema_column *c)
{
	struct native n = native_parse(NATIVE_POSTGRES, c->native);
	size_t len = strlen(n.base);

	return native_is(&n, "oid|lo") ||
	       (len > 3 && strcmp(n.base + len - 3, ".lo") == 0);
}

/* Large objects stand outside of all tables, and no stream has them. */
static int check_objects(const struct preflight *p,
			 const struct schema_table *t,
			 const struct connector_table *planned, struct err *e)
{
	const char *column = NULL;
	PGresult *r;

	for (size_t i = 0; i < planned->side->n_columns; i++) {
		const struct schema_column *c =
			pg_schema_find(t, planned->side->columns[i]);
		if (c && is_reference(c))
			column = c->name;
	}
	int error = column ? pg_session_query(p->session,
					      "select exists (select from "
					      "pg_largeobject_metadata)",
					      &r, e)
			   : 0;
	if (error || !column)
		return error;
	if (PQgetvalue(r, 0, 0)[0] == 't')
		connector_find(
			p->findings, false, t->path, NULL,
			"column %s may reference large objects; only their "
			"OIDs are replicated, not their contents; store data "
			"that must be replicated in a bytea column",
			column);
	PQclear(r);
	return 0;
}

/* What the capture is going to give it, the table has for all other checks. */
static int promise_identity(const struct preflight *p, struct schema_table *t,
			    const struct connector_table *planned,
			    struct err *e)
{
	int rc = planned->side->is_source && planned->side->tells_before
			 ? pg_identity_is_ours(p->session, t, e)
			 : 0;

	if (rc <= 0)
		return rc;
	connector_find(p->findings, false, t->path, alter_identity(p, t),
		       "a bidirectional sync needs whole rows, so Synod sets "
		       "REPLICA IDENTITY FULL when the sync starts; updates "
		       "then write more WAL");
	t->identity = 'f';
	return 0;
}

/* Nothing may publish a table whose UPDATE and DELETE would fail from then on,
 * so a pattern leaves it out until it is repaired. */
static int check_keyless_source(const struct preflight *p,
				const struct schema_table *t,
				const struct connector_table *planned,
				struct err *e)
{
	struct connector_findings *f = p->findings;
	struct schema_table repaired = *t;
	const size_t from = f->n;

	if (t->identity != 'f') {
		connector_find(f, true, t->path, alter_identity(p, t),
			       "the table has neither a primary key nor "
			       "REPLICA IDENTITY FULL, so UPDATE and DELETE "
			       "would fail once it is published; synodctl "
			       "connection setup prints the fix");
		repaired.identity = 'd';
	}
	repaired.identity_has_key = true;
	check_source(p, &repaired, planned);
	const int error = check_partitions(p, t, planned, e);
	for (size_t i = from; i < f->n; i++)
		if (f->list[i].is_fatal)
			f->list[i].labels |= FINDING_UNFIT;
	if (t->is_referenced)
		unique_tell_mirrored(f, t->path, planned);
	return error;
}

static int check_keyless_target(const struct preflight *p,
				const struct schema_table *t,
				const struct connector_table *planned,
				struct err *e)
{
	struct sql rows = {0};
	uint64_t has_rows = 0;
	int error = 0;

	if (t->is_referenced)
		unique_tell_referred(p->findings, t->path);
	pg_schema_rows(t, &rows);
	if (planned->wants_load && t->can_select)
		error = pg_session_numberf(p->session, &has_rows, e,
					   "select 1 from %s limit 1",
					   rows.text);
	if (has_rows)
		unique_tell_filled(p->findings, t->path,
				   pg_sql_print(p->findings->arena,
						"DELETE FROM %s;", rows.text));
	sql_free(&rows);
	const size_t from = p->findings->n;
	check_target(p, t, planned);
	for (size_t i = from; i < p->findings->n; i++)
		p->findings->list[i].labels |= FINDING_UNFIT;
	return error;
}

static int check_keyless(const struct preflight *p,
			 const struct schema_table *t,
			 const struct connector_table *planned, struct err *e)
{
	int error = planned->side->is_source
			    ? check_keyless_source(p, t, planned, e)
			    : check_keyless_target(p, t, planned, e);

	if (t->identity == 'f' || planned->side->is_target)
		check_synced_columns(p, t, planned);
	if (!error)
		error = check_objects(p, t, planned, e);
	return error ? error : pg_preflight_catalog(p, t, planned, e);
}

static int check_planned_table(const struct preflight *p, size_t i,
			       struct schema_table *t, bool *is_there,
			       struct err *e)
{
	const struct connector_table *planned = &p->tables[i];
	struct err why = {0};

	int error = pg_schema_read(p->session, planned->side->table,
				   p->findings->arena, t, &why);
	*is_there = error == 0;
	if (error == ERR_NOTFOUND)
		return pg_preflight_absent(p, planned->side->table, why.text,
					   e);
	if (error)
		return err_set(e, error, "%s", why.text);
	if (connector_is_only_read(planned)) {
		check_readable(p, t);
		return 0;
	}
	if (keyless_is(planned->table))
		return check_keyless(p, t, planned, e);
	const size_t from = p->findings->n;

	error = promise_identity(p, t, planned, e);
	if (!error)
		error = pg_key_adopt(p->session, planned, t, e);
	if (!error)
		error = pg_key_check(p, t, planned, e);
	if (error)
		return error;
	check_synced_columns(p, t, planned);
	if (planned->side->is_source) {
		check_source(p, t, planned);
		check_before(p, t, planned);
		error = check_partitions(p, t, planned, e);
	}
	if (planned->side->is_target)
		check_target(p, t, planned);
	if (planned->is_two_way)
		check_collation(p, t, planned);
	if (!error)
		error = check_objects(p, t, planned, e);
	if (!error)
		error = pg_preflight_catalog(p, t, planned, e);
	unfit_label(p->findings, from);
	return error;
}

int pg_preflight_check(const struct preflight *of, struct err *e)
{
	struct preflight known = *of;
	const struct preflight *p = &known;
	struct schema_table *sources = mem_zero(p->n + 1, sizeof *sources);
	struct publication_spec spec = {.options = p->options,
					.tables = sources};
	struct pg_numbers_place *numbered =
		mem_zero(p->n + 1, sizeof *numbered);
	size_t n_numbered = 0;
	struct preflight_server server = {0};
	int error = 0;

	/* Tables can be read on any server, also on a standby. */
	if (!are_only_read(p)) {
		error = pg_preflight_server(p, has_source(p), &server, e);
		if (!error)
			error = pg_preflight_zone(p, &known.zone, e);
		if (!error)
			error = check_own_table(p, &server, e);
		if (!error && p->options->has_dead_letter_table &&
		    has_source(p))
			error = pg_dead_letters_check(p, &server, e);
	}
	if (!error)
		error = pg_schema_reuse_plans(p->session, true, e);
	for (size_t i = 0; i < p->n && !error; i++) {
		struct schema_table t;
		bool is_there;
		error = check_planned_table(p, i, &t, &is_there, e);
		/* One that cannot be published yet has a repair of its own,
		 * which comes first. */
		if (!error && is_there && p->tables[i].side->is_source)
			sources[spec.n++] = t;
		if (!error && is_there && p->tables[i].side->is_target &&
		    p->tables[i].is_two_way)
			numbered[n_numbered++] = (struct pg_numbers_place){
				.table = &p->tables[i],
				.oid = t.oid,
				.path = t.path};
	}
	if (!error)
		error = pg_schema_reuse_plans(p->session, false, e);
	if (!error)
		error = pg_preflight_numbers(p, numbered, n_numbered, e);
	if (!error)
		error = pg_preflight_ranges(p, e);
	if (!error)
		error = pg_replica_mode_check(p, e);
	if (!error)
		error = pg_preflight_ddl(p, false, e);
	if (!error && spec.n && !server.is_too_old)
		error = pg_partition_check(p->session, &spec, p->findings, e);
	if (!error && p->n && has_source(p) && !server.is_too_old)
		error = pg_preflight_publication(p, &server, &spec, e);
	if (!error && has_source(p) && !server.is_too_old && !server.is_standby)
		error = pg_after_check(p, &spec, e);
	free(sources);
	free(numbered);
	return error;
}

/* Who makes a table owns it, and needs no other right. */
static int check_making(const struct preflight *p, const char *name,
			struct err *e)
{
	static const char sql[] =
		"select coalesce((select has_schema_privilege(oid, 'CREATE') "
		"from pg_namespace where nspname = $1), "
		"has_database_privilege(current_database(), 'CREATE')), "
		"rolcreaterole from pg_roles where rolname = current_user";
	struct sql_path path;
	PGresult *r = NULL;

	if (!pg_sql_parse_path(name, p->findings->arena, &path))
		return 0;
	const struct schema_table t = {.schema = path.schema ? path.schema
							     : "public",
				       .name = path.name};
	int error = pg_session_query_with(p->session, sql, t.schema, &r, e);
	const bool is_denied = !error && PQgetvalue(r, 0, 0)[0] != 't';
	/* An administrator can give itself the privilege. */
	if (is_denied && PQgetvalue(r, 0, 1)[0] == 't')
		connector_find(p->findings, true, NULL,
			       pg_preflight_schema_sql(t.schema,
						       p->options->user,
						       p->findings->arena),
			       "role %s may not create tables in schema %s",
			       p->options->user, t.schema);
	else if (is_denied)
		connector_find(
			p->findings, true, name,
			grant_sql(p, &t, "SELECT, INSERT, UPDATE, DELETE"),
			"role %s lacks the privilege to create the table; the "
			"setup script, run by the owner, creates it and grants "
			"the privileges",
			p->options->user);
	PQclear(r);
	return error;
}

int pg_preflight_new(const struct preflight *p, struct err *e)
{
	struct preflight_server server;

	int error = pg_preflight_server(p, has_source(p), &server, e);
	if (!error)
		error = check_own_table(p, &server, e);
	for (size_t i = 0; i < p->n && !error; i++)
		if (!p->tables[i].needs_ddl)
			error = check_making(p, p->tables[i].side->table, e);
	if (!error)
		error = pg_preflight_created(p, e);
	return error ? error : pg_preflight_ddl(p, true, e);
}
