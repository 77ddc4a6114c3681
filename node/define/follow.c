/* Follow: an application's migration runs on one side, and minutes later on the
 * others. What all sides have by then is synced, what all have lost is not, and
 * nobody has to say so. Until then each side keeps for itself what it has more
 * than the others. */
#include <string.h>

#include "cluster/core/definition.h"
#include "connectors/preset.h"
#include "node/define/compile.h"
#include "node/define/evolve.h"
#include "proto/lookup.h"
#include "proto/resend.h"

/* Rows that are there got a value by the ALTER, and nobody tells of them. */
static bool has_values(const struct evolve_side *s, const char *column)
{
	const struct connector_column *c =
		compile_find_column(&s->schema, column);

	return c && (preset_is(c) || !c->is_nullable);
}

connection_set evolve_elders(const struct evolve *v,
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
			if (compile_has_field(v->was, t->fields[j]))
				continue;
			if (lookup_is_ignored(v->sides[i].was, s->columns[j]))
				elders |= bit;
			is_told &= !has_values(&v->sides[i], s->columns[j]);
			/* Another type pauses no table of events, so nothing
			 * else looks at the values that it has brought. */
			is_told &= !s->origin ||
				   !lookup_field(v->was, t->fields[j]->name);
		}
	}
	return elders || is_told ? elders : first;
}

/* -- columns that were renamed ----------------------------------------------
 * No system tells that a column is the one that was called otherwise. All of
 * them put a new one behind those that are there. */

static bool was_known(const Synod__Definition__Side *was, const char *column)
{
	return (column[0] && lookup_is_synced(was, column)) ||
	       lookup_is_ignored(was, column);
}

/* Stands a column behind it, on every side, that was there before? */
static bool is_between(const struct evolve *v,
		       const Synod__Definition__Table *t, size_t field)
{
	for (size_t i = 0; i < v->n_sides; i++) {
		const struct connector_schema *now = &v->sides[i].schema;
		const char *column = t->sides[i]->columns[field];
		bool is_behind = false, has_known = false;

		for (size_t j = 0; j < now->n; j++) {
			const char *name = now->columns[j].name;
			has_known |=
				is_behind && was_known(v->sides[i].was, name);
			is_behind |= strcmp(name, column) == 0;
		}
		if (!has_known)
			return false;
	}
	return true;
}

static bool is_field_gone(const struct evolve *v, size_t field)
{
	const Synod__Definition__Field *f = v->was->fields[field];

	/* Changes from before have one name for it, whoever made them. */
	for (size_t i = 0; i < v->n_sides; i++)
		if (strcmp(v->was->sides[i]->columns[field], f->name) != 0 ||
		    compile_find_column(&v->sides[i].schema, f->name))
			return false;
	return !f->is_retired;
}

static bool may_be(const Synod__Definition__Field *was,
		   const Synod__Definition__Field *f)
{
	return was->type == f->type && was->is_key == f->is_key &&
	       !f->former[0] &&
	       (f->type != VALUE_NATIVE || strcmp(was->native, f->native) == 0);
}

/* Does a column that is still there stand behind the place that the field had?
 * Only the source of events has its places written down. */
static bool was_between(const struct evolve *v, size_t field)
{
	const Synod__Definition__Side *s = v->sides[0].was;

	for (size_t i = 0; field < s->n_declared && i < s->n_declared; i++)
		if (!v->was->fields[i]->is_retired &&
		    s->declared[i]->place > s->declared[field]->place &&
		    compile_find_column(&v->sides[0].schema, s->columns[i]))
			return true;
	return false;
}

/* The only one of its type that came, unless it stands elsewhere; or the only
 * one that came between others. NULL: nobody can tell. */
static Synod__Definition__Field *
find_renamed_field(const struct evolve *v, const Synod__Definition__Table *t,
		   size_t field)
{
	const Synod__Definition__Field *was = v->was->fields[field];
	Synod__Definition__Field *any = NULL, *between = NULL;
	size_t n = 0, n_between = 0;

	for (size_t i = 0; i < t->n_fields; i++) {
		if (compile_has_field(v->was, t->fields[i]) ||
		    !may_be(was, t->fields[i]))
			continue;
		any = t->fields[i];
		n++;
		if (!is_between(v, t, i))
			continue;
		between = t->fields[i];
		n_between++;
	}
	if (n == 1 && !was_between(v, field))
		return any;
	return n_between == 1 ? between : NULL;
}

void evolve_find_renamed(const struct evolve *v, Synod__Definition__Table *t)
{
	for (size_t i = 0; i < v->was->n_fields && v->is_lost; i++) {
		if (!is_field_gone(v, i))
			continue;
		Synod__Definition__Field *f = find_renamed_field(v, t, i);
		if (f)
			f->former = v->was->fields[i]->name;
	}
}

void evolve_doubt_renamed(const struct evolve *v, Synod__Definition__Table *t)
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

/* -- the whole ------------------------------------------------------------- */

static bool is_everywhere(const struct evolve *v)
{
	for (size_t i = 0; i < v->n_news; i++)
		for (size_t j = 0; j < v->n_sides; j++)
			if (!compile_find_column(&v->sides[j].schema,
						 v->news[i].column->name))
				return false;
	return true;
}

int evolve_follow(struct evolve *v, struct err *e)
{
	bool follows =
		v->sync->schema == SYNOD__DEFINITION__SYNC__SCHEMA__FOLLOW;
	bool is_known = true;

	if ((v->is_lost && (v->is_uneven || v->n_down)) ||
	    (!follows && !is_everywhere(v)))
		return err_set(
			e, ERR_SCHEMA,
			"the schema change has not been made on all sides yet; "
			"make it on the others (synodctl schema pending)");
	for (size_t i = 0; i < v->n_sides; i++)
		is_known &= definition_knows_columns(v->sync, v->sides[i].was);
	/* Of old ones nobody knows since when they stand there: a text that is
	 * applied takes them. */
	if (!is_known && !v->is_lost)
		return evolve_leave_out(v, NULL, e);
	int rc = evolve_find_text(v, e);
	if (v->n_down)
		rc = ERR_NETWORK;
	if (!rc)
		rc = evolve_compile(v, e);
	if (!rc || v->is_lost || !follows)
		return rc;
	return evolve_leave_out(v, rc == ERR_SCHEMA ? e->text : NULL, e);
}
