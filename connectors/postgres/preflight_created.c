/* Tables that the setup script creates belong to the administrator. The same
 * script grants and publishes them, so that no second script is needed. */
#include <inttypes.h>
#include <string.h>

#include "connectors/common/constraint/key_ranges.h"
#include "connectors/postgres/checkpoint.h"
#include "connectors/postgres/preflight.h"
#include "connectors/postgres/publication.h"
#include "connectors/postgres/sql.h"
#include "connectors/postgres/writable.h"
#include "proto/definition.pb-c.h"

/* 1 if the table gets no key range. */
static uint64_t first_key(const struct connector_table *t)
{
	struct numbers own;

	if (!t->table || !numbers_of(t, INT64_MAX, &own))
		return 1;
	return numbers_range(&own, 0) + 1;
}

static const char *list_tables(const struct preflight *p, bool is_source)
{
	struct arena *arena = p->findings->arena;
	struct sql list = {0};
	struct sql_path path;

	for (size_t i = 0; i < p->n; i++) {
		const Synod__Definition__Side *side = p->tables[i].side;

		if (p->tables[i].needs_ddl || !side->is_source == is_source ||
		    strcasestr(side->table, "$synod$") ||
		    !pg_sql_parse_path(side->table, arena, &path))
			continue;
		pg_sql_add(&list, "%s({'%s'}, {'%s'}, %" PRIu64 ")",
			   list.len ? ", " : "",
			   path.schema ? path.schema : "public", path.name,
			   first_key(&p->tables[i]));
	}
	return list.len ? sql_finish(&list, arena) : NULL;
}

/* Statements that publish the table t.name. */
static int write_publish(const struct preflight *p, const char **out,
			 struct err *e)
{
	struct arena *arena = p->findings->arena;
	const struct publication_spec spec = {.options = p->options};
	const char *missing = NULL;
	struct sql proof = {0};
	bool has_checkpoint = false;
	int error = pg_checkpoint_exists(p->session, p->options,
					 &has_checkpoint, e);

	if (!error)
		error = pg_publication_missing(p->session, &spec, arena,
					       &missing, e);
	pg_writable_block(p->options, "ARRAY[t.name]", &proof);
	*out = pg_sql_print(
		arena,
		"%s BEGIN %s EXCEPTION WHEN duplicate_object THEN NULL; END; "
		"BEGIN EXECUTE {'%s'} || t.name; %s; "
		"EXCEPTION WHEN duplicate_object THEN NULL; END; ",
		has_checkpoint ? "" : pg_checkpoint_repair(p->options, arena),
		missing ? missing : "",
		pg_sql_print(arena, "ALTER PUBLICATION {%s} ADD TABLE ",
			     p->options->publication),
		sql_finish(&proof, arena));
	return error;
}

/* Moves the unused sequence s of a primary key into this side's key range. */
/* clang-format off */
static const char set_range[] =
	"IF pg_sequence_last_value(s) IS NULL AND EXISTS ("
		"SELECT FROM pg_sequence "
		"JOIN pg_depend ON objid = seqrelid "
		"JOIN pg_index ON indrelid = refobjid AND indkey[0] = refobjsubid "
		"WHERE seqrelid = s AND indisprimary AND indnkeyatts = 1 AND seqincrement > 0 "
		"AND t.first_key BETWEEN seqstart + 1 AND seqmax) "
	"THEN "
		"EXECUTE format('ALTER SEQUENCE %s START %s RESTART', s, t.first_key); "
	"END IF; ";
/* clang-format on */

/* The block skips tables that do not exist. */
static int add_note(const struct preflight *p, bool is_source, struct err *e)
{
	const char *tables = list_tables(p, is_source);
	const char *publish = "";
	const int error = tables && is_source && p->options->is_own_publication
				  ? write_publish(p, &publish, e)
				  : 0;

	if (error || !tables)
		return error;
	/* clang-format off */
	const char *repair = pg_sql_print(
		p->findings->arena,
		"DO $synod$ DECLARE t record; s regclass; grantee name := {'%s'}; "
		"BEGIN "
			"SET LOCAL client_min_messages = warning; "
			"FOR t IN SELECT c.oid::regclass AS name, nspname, first_key "
				"FROM pg_class c "
				"JOIN pg_namespace n ON n.oid = relnamespace "
				"NATURAL JOIN (VALUES %s) v (nspname, relname, first_key) "
			"LOOP "
				"EXECUTE format('GRANT USAGE ON SCHEMA %%I TO %%I; "
					"GRANT SELECT, INSERT, UPDATE, DELETE ON %%s TO %%I', "
					"t.nspname, grantee, t.name, grantee); "
				"FOR s IN SELECT seqrelid FROM pg_depend "
					"JOIN pg_sequence ON seqrelid = objid "
					"WHERE refobjid = t.name "
				"LOOP "
					"EXECUTE format('GRANT SELECT, UPDATE ON %%s TO %%I', s, grantee); "
				"%sEND LOOP; "
			"%sEND LOOP; "
		"END $synod$;",
		p->options->user, tables, is_source ? set_range : "", publish);
	/* clang-format on */

	connector_find(
		p->findings, false, NULL, repair,
		"if the setup script creates the tables, it also %s role %s access",
		publish[0] ? "publishes them and gives" : "gives",
		p->options->user);
	connector_find_label(p->findings, FINDING_NOTE | FINDING_LAST);
	return 0;
}

int pg_preflight_created(const struct preflight *p, struct err *e)
{
	/* The owner of the database needs no script to create tables. */
	const int is_owner = pg_session_count(
		p->session,
		"select from pg_database where datname = current_database() "
		"and pg_has_role(datdba, 'USAGE')",
		e);

	if (is_owner)
		return is_owner < 0 ? is_owner : 0;
	const int error = add_note(p, false, e);

	return error ? error : add_note(p, true, e);
}
