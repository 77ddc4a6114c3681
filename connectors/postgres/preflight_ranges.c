/* A migration creates a table on both sides, and both applications insert into
 * it before Synod has seen it. Only an event trigger can give its sequence this
 * side's key range in time (docs/internals/design/numbers.md). */
#include <inttypes.h>
#include <string.h>

#include "connectors/common/constraint/key_ranges.h"
#include "connectors/common/schema/model.h"
#include "connectors/postgres/preflight.h"
#include "connectors/postgres/sql.h"
#include "proto/definition.pb-c.h"

/* It runs as the user who creates the sequence, and never fails
 * the statement. */
static const char *write_body(const struct preflight *p,
			      struct name_list schemas, uint64_t start)
{
	struct sql s = {0};

	sql_add(&s,
		"DECLARE s regclass; BEGIN "
		"FOR s IN SELECT seqrelid FROM pg_event_trigger_ddl_commands() "
		"JOIN pg_sequence ON seqrelid = objid "
		"WHERE command_tag = 'CREATE SEQUENCE' AND seqstart = 1 "
		"AND seqincrement > 0 AND seqmax >= 2147483647 "
		"AND pg_sequence_last_value(seqrelid) IS NULL "
		"AND schema_name IN (");
	for (size_t i = 0; i < schemas.n; i++)
		pg_sql_add(&s, "%s{'%s'}", i ? ", " : "", schemas.names[i]);
	sql_add(&s,
		") LOOP PERFORM setval(s, %" PRIu64
		", false); END LOOP; EXCEPTION WHEN others THEN NULL; END",
		start);
	return sql_finish(&s, p->findings->arena);
}

static const char *write_repair(const struct preflight *p, const char *body)
{
	const char *schema = p->options->schema;

	return pg_sql_print(
		p->findings->arena,
		"%s DO $synod$ BEGIN "
		"DROP FUNCTION IF EXISTS {%s}.key_ranges() CASCADE; "
		"CREATE FUNCTION {%s}.key_ranges() RETURNS event_trigger "
		"LANGUAGE plpgsql "
		"SET search_path = pg_catalog, pg_temp AS $body$%s$body$; "
		"CREATE EVENT TRIGGER {%s} ON ddl_command_end WHEN TAG IN "
		"('CREATE TABLE', 'CREATE SEQUENCE') "
		"EXECUTE FUNCTION {%s}.key_ranges(); EXCEPTION WHEN "
		"insufficient_privilege THEN "
		"RAISE WARNING 'skipping the event trigger for key ranges: "
		"%%', SQLERRM; END $synod$;",
		pg_preflight_schema_sql(schema, p->options->user,
					p->findings->arena),
		schema, schema, body,
		schema_text(p->findings->arena, "%s_key_ranges", schema),
		schema);
}

int pg_preflight_ranges(const struct preflight *p, struct err *e)
{
	struct arena *arena = p->findings->arena;
	struct name_list schemas = {0};
	struct sql_path path;
	uint64_t start = 0, n_found = 0;

	for (size_t i = 0; i < p->n; i++) {
		const Synod__Definition__Side *side = p->tables[i].side;

		if (!p->tables[i].wants_new_ranges ||
		    !pg_sql_parse_path(side->table, arena, &path) ||
		    !path.schema || strchr(path.schema, '$') ||
		    name_list_has(schemas, path.schema))
			continue;
		name_list_add(&schemas, path.schema, arena);
		start = numbers_first_key(side->connection_id);
	}
	if (!start)
		return 0;
	const char *body = write_body(p, schemas, start);
	const int error =
		pg_session_numberf(p->session, &n_found, e,
				   "select count(*) from pg_event_trigger "
				   "join pg_proc p on p.oid = evtfoid "
				   "where prosrc = {'%s'}",
				   body);

	if (error || n_found)
		return error;
	connector_find(
		p->findings, false, NULL, write_repair(p, body),
		"a new table gets this side's key range when it joins the sync, "
		"and rows that both sides insert before then can collide; "
		"the setup script prevents that if its user may create event triggers");
	connector_find_label(p->findings, FINDING_NOTE | FINDING_ALL_TABLES);
	return 0;
}
