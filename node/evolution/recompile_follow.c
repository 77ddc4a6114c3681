/* Follows a migration that an application runs on each side at a different
 * time, without altering any table. A column is replicated once all sides have
 * it, and retired once all have dropped it. */
#include "base/check.h"
#include "cluster/core/definitions/definition.h"
#include "connectors/common/types/column_default.h"
#include "connectors/interface/connector.h"
#include "node/evolution/internal.h"
#include "proto/lookup.h"
#include "proto/resend.h"

/* Did the ALTER give existing rows a value? No captured change carries it. */
static bool has_values(const struct evolve_side *s, const char *column)
{
	const struct connector_column *c =
		resolve_find_column(&s->schema, column);

	return c && (preset_is(c) || !c->is_nullable);
}

connection_set evolve_sides_to_load(const struct evolve *v,
				    const Synod__Definition__Table *t)
{
	connection_set elders = 0, first = 0;
	bool is_told = true;

	for (size_t i = 0; i < t->n_sides && i < v->n_sides; i++) {
		const Synod__Definition__Side *s = t->sides[i];
		connection_set bit =
			s->is_source ? catalog_bit(s->connection_id) : 0;
		first = first ? first : bit;
		for (size_t j = 0; j < t->n_fields; j++) {
			if (inherit_has_field(v->was, t->fields[j]))
				continue;
			if (lookup_is_ignored(v->sides[i].was, s->columns[j]))
				elders |= bit;
			/*
			 * The new column may be a missing one under another
			 * name.
			 */
			is_told &= !v->is_gone || lookup_rowless(t);
			is_told &= !has_values(&v->sides[i], s->columns[j]);
			/*
			 * A type change does not pause a table with an event
			 * target, so no resynchronization would pick up the
			 * converted values.
			 */
			is_told &= !s->origin ||
				   !lookup_field(v->was, t->fields[j]->name);
		}
	}
	return elders || is_told ? elders : first;
}

void evolve_compare_replaced(const struct evolve *v,
			     Synod__Definition__Table *t)
{
	bool has_new_name = false;

	for (size_t i = 0; v->is_lost && i < t->n_fields; i++)
		has_new_name |= !t->fields[i]->is_retired &&
				!lookup_field(v->was, t->fields[i]->name);
	for (size_t i = 0; has_new_name && i < v->n_sides; i++) {
		const struct connector *k = v->sides[i].connector;

		if (k->traits.takes_what_comes && k->read.open)
			resend_request_comparison(t->sides[i], v->env->level);
	}
}

/* -- handling a request ---------------------------------------------------- */

static bool is_everywhere(const struct evolve *v)
{
	for (size_t i = 0; i < v->n_new_columns; i++)
		for (size_t j = 0; j < v->n_sides; j++)
			if (!resolve_find_column(
				    &v->sides[j].schema,
				    v->new_columns[i].column->name))
				return false;
	return true;
}

int evolve_follow(struct evolve *v, struct err *e)
{
	bool follows =
		v->sync->schema == SYNOD__DEFINITION__SYNC__SCHEMA__FOLLOW;
	bool is_known = true;

	/* An approval can assign a new ID, which the fallback at the end of
	 * this function would not undo. */
	CHECK(v->ask->goal != EVOLVE_APPROVE);
	if ((v->is_lost && (v->is_uneven || v->n_down)) ||
	    (!follows && !is_everywhere(v)))
		return err_set(
			e, ERR_SCHEMA,
			"the schema change has not been made on all sides yet; "
			"make it on the others (synodctl schema pending)");
	for (size_t i = 0; i < v->n_sides; i++)
		is_known &= definition_knows_columns(v->sync, v->sides[i].was);
	/*
	 * If the unreplicated columns were never recorded, old ones cannot be
	 * distinguished from new ones. Leave them to the next `config apply`.
	 */
	if (!is_known && !v->is_lost)
		return evolve_ignore_new_columns(v, NULL, e);
	int rc = evolve_find_text(v, e);
	if (v->n_down)
		rc = ERR_NETWORK;
	if (!rc)
		rc = evolve_resolve_table(v, e);
	if (!rc || v->is_lost || !follows)
		return rc;
	return evolve_ignore_new_columns(v, rc == ERR_SCHEMA ? e->text : NULL,
					 e);
}
