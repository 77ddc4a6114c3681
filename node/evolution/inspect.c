/* Compares the current catalog of each side with the active definition. */
#include <inttypes.h>
#include <stdio.h>
#include <string.h>
#include <strings.h>

#include "base/digest.h"
#include "connectors/common/constraint/slice.h"
#include "connectors/common/table/mapping.h"
#include "connectors/common/tracking/tracking.h"
#include "connectors/interface/connector.h"
#include "node/evolution/internal.h"
#include "proto/keyless.h"
#include "proto/lookup.h"

enum { TEXT_MAX_BYTES = 400 };

int evolve_find_connector(struct evolve *v, struct evolve_side *s,
			  struct err *e)
{
	s->connection =
		lookup_connection(v->env->current, s->was->connection_id);
	s->connector = s->connection ? connector_in(v->env->connector,
						    s->connection->type)
				     : NULL;
	s->connector = tracking_connector(s->connector, s->connection);
	if (!s->connector)
		return err_set(
			e, ERR_INVALID,
			"this node has no connector for connection %.64s; "
			"use a node that has it (--endpoint URL)",
			s->connection ? s->connection->name : "(removed)");
	s->target = define_target(v->env, s->connection);
	return 0;
}

/* The definition may have renamed the source's columns for this side. */
static void take_own_names(const struct evolve *v, struct evolve_side *s)
{
	const struct evolve_side *source = &v->sides[0];

	for (size_t i = 0;
	     s->connector->traits.replaces_rows && i < s->was->n_columns; i++) {
		const struct connector_column *c = evolve_column(source, i);

		if (c && s->was->columns[i][0])
			s->schema.columns[c - source->schema.columns].name =
				s->was->columns[i];
	}
}

static int describe_side(struct evolve *v, struct evolve_side *s, struct err *e)
{
	int rc = evolve_find_connector(v, s, e);

	if (rc)
		return rc;
	if (s->was->is_source ? s->connector->traits.gives_what_fits
			      : s->connector->traits.has_documents) {
		s->schema = resolve_schemaless_columns(v->was, s->was,
						       &v->out->arena);
		return 0;
	}
	bool takes = s->was->is_target && s->connector->traits.takes_what_comes;
	rc = takes ? 0
		   : s->connector->describe(&s->target, s->was->table,
					    &v->out->arena, &s->schema, e);
	if (rc)
		return err_wrap(e, s->connection->name);
	if (s->connector->traits.has_documents)
		s->schema = resolve_schemaless_columns(v->was, s->was,
						       &v->out->arena);
	if (takes || s->schema.takes_what_comes) {
		s->schema = connector_schema_like(
			&v->sides[0].schema, s->was->table, &v->out->arena);
		take_own_names(v, s);
		return v->sides[0].is_down
			       ? err_set(e, ERR_NETWORK,
					 "the source is unreachable, so its schema cannot be checked; "
					 "see synodctl doctor")
			       : 0;
	}
	slice_hide(s->was, &s->schema, &v->out->arena);
	return 0;
}

static void add_line(struct evolve *v, const struct evolve_side *s, char mark,
		     const char *text)
{
	struct evolution *out = v->out;

	out->lines[out->n_lines++] = (struct evolve_line){
		.mark = mark,
		.connection = s->connection->name,
		.text = arena_strdup(&out->arena, text),
	};
}

static bool knows_column(const struct evolve_side *s, const char *name)
{
	return lookup_is_synced(s->was, name) ||
	       lookup_is_ignored(s->was, name);
}

const struct connector_column *evolve_column(const struct evolve_side *s,
					     size_t field)
{
	return resolve_find_column(&s->schema, s->was->columns[field]);
}

const struct evolve_new_column *evolve_find_new_column(const struct evolve *v,
						       const char *column)
{
	for (size_t i = 0; i < v->n_new_columns; i++)
		if (strcasecmp(v->new_columns[i].column->name, column) == 0)
			return &v->new_columns[i];
	return NULL;
}

static void look_for_news(struct evolve *v, size_t at)
{
	const struct evolve_side *s = &v->sides[at];
	char text[TEXT_MAX_BYTES];

	for (size_t i = 0; i < s->schema.n; i++) {
		const struct connector_column *c = &s->schema.columns[i];
		if (c->is_generated || knows_column(s, c->name))
			continue;
		snprintf(text, sizeof text,
			 "%.100s has a new column %.60s %.60s%s%s%.80s",
			 s->was->table, c->name, c->native ? c->native : "",
			 c->is_nullable ? "" : " not null",
			 c->preset ? " default " : "",
			 c->preset ? c->preset : "");
		add_line(v, s, '+', text);
		if (s->was->is_source && !evolve_find_new_column(v, c->name))
			v->new_columns[v->n_new_columns++] =
				(struct evolve_new_column){.column = c,
							   .from = at,
							   .is_told = true};
	}
}

/*
 * Returns why the side's column no longer fits the field, or NULL if it does.
 */
static const char *find_loss(const struct evolve *v,
			     const struct evolve_side *s, size_t field)
{
	/* A target that copies its source's columns also loses them with it. */
	if (!s->was->is_source && s->connector->traits.takes_what_comes)
		s = &v->sides[0];
	const Synod__Definition__Field *f = s->table->fields[field];
	const struct connector_column *c = evolve_column(s, field);

	if (f->is_retired)
		return NULL;
	return c ? s->connector->refuses(c, (enum value_type)f->type, f->native)
		 : "gone";
}

static void look_at_both(struct evolve *v)
{
	for (size_t i = 0; i < v->was->n_fields; i++) {
		size_t n = 0;
		for (size_t j = 0; j < v->n_sides; j++)
			n += !v->sides[j].is_down &&
			     find_loss(v, &v->sides[j], i);
		v->is_lost |= n > 0;
		v->is_key_lost |= n > 0 && v->was->fields[i]->is_key;
		v->is_uneven |= n > 0 && n < v->n_sides;
	}
}

static void look_for_losses(struct evolve *v, const struct evolve_side *s)
{
	char text[TEXT_MAX_BYTES];

	for (size_t i = 0; i < s->was->n_columns; i++) {
		const Synod__Definition__Field *f = v->was->fields[i];
		const struct connector_column *c = evolve_column(s, i);
		if (f->is_retired)
			continue;
		const char *why = find_loss(v, s, i);
		if (!why)
			continue;
		v->is_gone |= !c;
		if (c)
			snprintf(text, sizeof text,
				 "column %.60s of %.100s now has type %.60s: "
				 "%.150s",
				 c->name, s->was->table,
				 c->native ? c->native : "?", why);
		else
			snprintf(text, sizeof text,
				 "column %.60s of %.100s was dropped",
				 s->was->columns[i], s->was->table);
		add_line(v, s, c ? '~' : '-', text);
	}
}

/*
 * Warns if a dropped column exists again. A paused table catches up by a
 * comparison, to which a re-created column looks as if a user had cleared it.
 */
static void look_for_return(struct evolve *v, const struct evolve_side *s)
{
	const char *name = v->ask->column;
	char text[TEXT_MAX_BYTES];

	if (s->was->connection_id != v->ask->gone_at || !s->was->is_source)
		return;
	for (size_t i = 0; i < s->was->n_columns; i++) {
		if (strcmp(s->was->columns[i], name) != 0 ||
		    v->was->fields[i]->is_retired || find_loss(v, s, i))
			continue;
		snprintf(
			text, sizeof text,
			"column %.60s was dropped and exists again. "
			"If it was re-created, resuming also clears it on the other sides, "
			"so fill it in %.63s first. "
			"The old values %s",
			name, s->connection->name,
			v->sync->is_two_way
				? "would remain only in the conflict journal (kind gap)"
				: "would be lost");
		add_line(v, s, '!', text);
		return;
	}
}

/* Does the error mean that this node cannot reach the side right now? */
static bool is_out_of_reach(int code)
{
	return code == ERR_NETWORK || code == ERR_TIMEOUT || code == ERR_BUSY ||
	       code == ERR_PERMISSION || code == ERR_IO;
}

/* This must agree with table_take_generated(). */
static void take_generated(struct evolve *v)
{
	bool are_told = v->sides[0].connector->traits.tells_generated;
	bool are_computed = !keyless_is(v->was);

	for (size_t i = 1; i < v->n_sides; i++) {
		are_told &= v->sides[i].connector->traits.wants_events;
		are_computed &= generated_wants_computed(v->sides[i].connector);
	}
	are_computed =
		are_computed && !evolve_find_text(v, &(struct err){0}) &&
		generated_can_compute(v->sides[0].connector, v->text_table);
	for (size_t i = 0; (are_told || are_computed) && i < v->n_sides; i++)
		resolve_clear_generated(&v->sides[i].schema, &v->out->arena);
}

static uint64_t digest_text(const char *text, uint64_t seed)
{
	return digest64_seed(text ? text : "", text ? strlen(text) + 1 : 0,
			     seed);
}

void evolve_make_hash(struct evolve *v)
{
	uint64_t digest = (uint64_t)v->ask->revision << 32 | v->was->id;

	for (size_t i = 0; i < v->n_sides; i++) {
		const struct evolve_side *s = &v->sides[i];
		digest = digest_text(s->connection->name, digest);
		for (size_t j = 0; j < s->schema.n; j++) {
			const struct connector_column *c =
				&s->schema.columns[j];
			const bool flags[] = {c->is_key, c->is_nullable,
					      c->is_generated};
			digest = digest_text(c->name, digest);
			digest = digest_text(c->native, digest);
			digest = digest_text(c->declared, digest);
			digest = digest_text(c->preset, digest);
			digest = digest64_seed(flags, sizeof flags, digest);
		}
	}
	(void)snprintf(v->out->hash, sizeof v->out->hash, "%016" PRIx64,
		       digest);
}

int evolve_inspect(struct evolve *v, struct err *e)
{
	struct arena *arena = &v->out->arena;
	size_t n_columns = 0;

	v->n_sides = v->was->n_sides;
	v->sides = arena_zero(arena, v->n_sides, sizeof(v->sides[0]));
	for (size_t i = 0; i < v->n_sides; i++) {
		v->sides[i].was = v->was->sides[i];
		v->sides[i].table =
			mapping_raw(v->was, v->was->sides[i], arena);
		int rc = describe_side(v, &v->sides[i], e);
		v->sides[i].is_down = rc && v->ask->goal == EVOLVE_FOLLOW &&
				      is_out_of_reach(rc);
		v->n_down += v->sides[i].is_down;
		if (rc && !v->sides[i].is_down)
			return rc;
		n_columns += v->sides[i].schema.n + v->was->n_fields;
	}
	take_generated(v);
	v->new_columns =
		arena_zero(arena, n_columns + 1, sizeof(v->new_columns[0]));
	v->out->lines =
		arena_zero(arena, n_columns + 1, sizeof(v->out->lines[0]));
	for (size_t i = 0; i < v->n_sides; i++)
		look_for_news(v, i);
	for (size_t i = 0; i < v->n_sides; i++)
		if (!v->sides[i].is_down) {
			look_for_losses(v, &v->sides[i]);
			look_for_return(v, &v->sides[i]);
		}
	look_at_both(v);
	v->out->is_partial = v->n_down > 0;
	if (!v->out->is_partial)
		evolve_make_hash(v);
	return 0;
}
