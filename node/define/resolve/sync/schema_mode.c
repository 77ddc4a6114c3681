/* The settings of `schema: mirror`, and which side of a sync follows which
 * one's schema (docs/internals/design/migrations.md). */
#include <string.h>

#include "cluster/core/delivery/write_gate.h"
#include "connectors/interface/connector.h"
#include "node/define/resolve/internal.h"
#include "proto/level.h"

bool mirror_creates(const struct compile *c, const struct define_sync *s)
{
	return c->env->creates ||
	       (s->schema == DEFINE_SCHEMA_MIRROR && !define_is_shadow(s) &&
		!c->is_partial && !c->text->is_diff && !c->env->n_created);
}

bool mirror_wants_boolean(const struct connector *into,
			  const struct connector_column *c)
{
	return into->kind == NATIVE_POSTGRES && c->type == VALUE_BOOL &&
	       strcmp(c->native, "tinyint(1)") == 0;
}

void resolve_schema_mode(struct compile *c, const struct define_sync *s,
			 Synod__Definition__Sync *out)
{
	out->schema = define_evolves_schema(s)
			      ? SYNOD__DEFINITION__SYNC__SCHEMA__EVOLVE
			      : (Synod__Definition__Sync__Schema)s->schema;
	if (s->schema != DEFINE_SCHEMA_MIRROR || c->text->is_diff)
		return;
	const struct compile_connection *k =
		compile_connection(c, define_mirrored_name(s));

	if (c->env->level < LEVEL_COMPLETE_LOG)
		define_report_conflict(
			c->problems, s->schema_key,
			"'schema: mirror' requires all nodes to be upgraded",
			"finish the upgrade, or use 'schema: evolve'");
	else if ((k->connector && !k->connector->alter.read) ||
		 k->definition->list[0])
		define_report_conflict(
			c->problems, s->schema_key,
			"'schema: mirror' requires one SQL database as its source",
			"use 'schema: evolve' or 'schema: follow'");
	else if (s->schema_code && c->env->level < LEVEL_DEPLOYS)
		define_report_conflict(
			c->problems, s->schema_code_key,
			"'schema_code: allow' requires all nodes to be upgraded",
			"finish the upgrade, or remove the setting");
	out->mirrors_code = s->schema_code;
	out->mirrored_id = k->definition->id;
	out->allows_drops = s->schema_drops;
	out->takes_schemas = define_takes_schemas(s);
}

uint32_t mirror_origin_id(const Synod__Definition__Sync *s)
{
	/* The target of many sites would follow the first one that migrates. */
	if (s->schema != SYNOD__DEFINITION__SYNC__SCHEMA__EVOLVE ||
	    sync_is_shadow(s) || s->share_of[0])
		return 0;
	return s->is_two_way ? s->mirrored_id : s->connection_ids[0];
}

/* Under `evolve`, a table that a plan has left out stays out. */
bool mirror_creates_table(const Synod__Definition__Sync *s, const char *table)
{
	const Synod__Definition__LeftOut *l = absent_find_left_out(s, table);

	return mirror_origin_id(s) &&
	       (s->mirrored_id ||
		(s->patterns && !(l && define_is_local_table(l))));
}
