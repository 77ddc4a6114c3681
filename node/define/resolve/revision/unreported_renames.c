/* A definition may be applied before capture has reported a migration. A column
 * that seems new may then be an excluded or masked one under another name. */
#include "cluster/core/definitions/definition.h"
#include "connectors/common/table/reshape.h"
#include "connectors/interface/connector.h"
#include "node/define/resolve/table/table.h"
#include "proto/level.h"
#include "proto/lookup.h"

/* Returns the active side if its capture reports column changes, or NULL. */
static const Synod__Definition__Side *find_reporter(const struct table_work *w,
						    size_t side)
{
	const struct define_env *env = w->c->env;
	const struct compile_connection *k = w->sides[side].connection;
	const Synod__Definition__Side *was =
		lookup_side(w->was, k->definition->id);

	if (!was || !was->is_source || env->level < LEVEL_COMPLETE_LOG ||
	    k->connector->kind == NATIVE_NONE ||
	    k->connector->traits.gives_what_fits ||
	    k->connector->traits.has_documents || w->c->text->is_diff ||
	    !define_takes_unlisted(w->text))
		return NULL;
	return definition_knows_columns(
		       lookup_sync_of(env->current, w->was->id), was)
		       ? was
		       : NULL;
}

static bool is_listed(const struct table_work *w, size_t side, const char *name,
		      const Synod__Definition__Column *record)
{
	const char *connection = w->sides[side].name;

	for (size_t i = 0; record && i < record->n_formers; i++)
		if (resolve_is_excluded(w->text, connection,
					record->formers[i]))
			return true;
	return (record && record->state == COLUMN_STATE(REJECTED)) ||
	       resolve_is_excluded(w->text, connection, name);
}

/* If a new column has taken the old name, it comes after the renamed one. */
static bool may_have_become(const struct connector_schema *schema,
			    const char *name, const struct connector_column *c)
{
	const struct connector_column *named =
		resolve_find_column(schema, name);

	return name[0] && (!named || named > c);
}

/* An excluded or masked column that c may be, or NULL. */
static const char *find_hidden(const struct table_work *w, size_t side,
			       const Synod__Definition__Side *was,
			       const struct connector_column *c)
{
	const struct connector_schema *schema = &w->sides[side].schema;

	for (size_t i = 0; i < was->n_ignored; i++) {
		const char *name = was->ignored[i];

		if (may_have_become(schema, name, c) &&
		    is_listed(w, side, name, reshape_find_ignored(was, name)))
			return name;
	}
	for (size_t i = 0; i < was->n_columns; i++) {
		const char *name = was->columns[i];

		if (may_have_become(schema, name, c) &&
		    (define_excludes_column(w->text, name) ||
		     (lookup_is_mapped(w->was, i) &&
		      is_listed(w, side, name, lookup_altered(was, i)))))
			return name;
	}
	return NULL;
}

static void refuse_column(struct table_work *w, const struct table_side *s,
			  const char *column, const char *hidden)
{
	const char *text = line_format(
		w->c->plan,
		"column %.64s of %.100s may be the excluded or masked column %.64s under a new name, "
		"and capture has not reached that change; "
		"try again after the event schema_evolved, or list it in 'except' or 'fields'",
		column, s->schema.table, hidden);

	table_refuse(w, s, text);
}

bool unreported_check(struct table_work *w)
{
	for (size_t i = 0; i < w->n_sides; i++) {
		const Synod__Definition__Side *was = find_reporter(w, i);
		const struct table_side *s = &w->sides[i];

		for (size_t j = 0; was && j < s->schema.n; j++) {
			const struct connector_column *c =
				&s->schema.columns[j];

			if (lookup_is_synced(was, c->name) ||
			    lookup_is_ignored(was, c->name) ||
			    is_listed(w, i, c->name, NULL))
				continue;
			const char *hidden = find_hidden(w, i, was, c);

			if (hidden) {
				refuse_column(w, s, c->name, hidden);
				return false;
			}
		}
	}
	return true;
}

void unreported_retain(struct table_work *w, Synod__Definition__Table *t)
{
	for (size_t i = 0; i < w->n_sides; i++) {
		const Synod__Definition__Side *was = find_reporter(w, i);

		for (size_t j = 0; was && j < was->n_ignored; j++) {
			const char *name = was->ignored[j];
			const Synod__Definition__Column *record =
				reshape_find_ignored(was, name);

			if (!name[0] || !is_listed(w, i, name, record) ||
			    resolve_find_column(&w->sides[i].schema, name))
				continue;
			reshape_ignore(t->sides[i], name, w->c->arena);
			if (record)
				*reshape_record_ignored(t->sides[i], name,
							w->c->arena) = *record;
		}
	}
}
