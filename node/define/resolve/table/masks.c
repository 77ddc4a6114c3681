/* Plans capture masks (proto/capture_mask.h). */
#include <string.h>

#include "connectors/common/table/reshape.h"
#include "connectors/interface/connector.h"
#include "node/define/common/lend.h"
#include "node/define/resolve/table/table.h"
#include "proto/capture_mask.h"
#include "proto/keyless.h"
#include "proto/level.h"
#include "proto/lookup.h"

static const char *find_mask(const struct table_work *w,
			     const struct define_field *f)
{
	static const char prefix[] = "from_";

	for (size_t i = 0; f && i < f->sides.n; i++) {
		const struct yaml_node *key = f->sides.keys[i];

		if (define_is_mapping(w->sync, key->text) &&
		    strncmp(key->text, prefix, strlen(prefix)) == 0 &&
		    strcmp(key->text + strlen(prefix), w->sides[0].name) == 0)
			return key->value->text;
	}
	return NULL;
}

void masks_take(struct table_work *w, Synod__Definition__Table *t)
{
	for (size_t i = 0; i < w->n_fields; i++) {
		const char *text = find_mask(w, w->fields[i].text);
		Synod__Definition__Mapping m;

		if (!text)
			continue;
		synod__definition__mapping__init(&m);
		m.from = lend(text);
		m.type = t->fields[i]->type;
		m.native = t->fields[i]->native;
		reshape_set_mapping(t->sides[0], i, &m, w->c->arena);
	}
}

static bool is_filtered_by(const Synod__Definition__Side *s, size_t field)
{
	for (size_t i = 0; i < s->n_where; i++)
		if (s->where[i]->field == field)
			return true;
	return false;
}

static const char *find_obstacle(const struct table_work *w,
				 const Synod__Definition__Table *t,
				 size_t field)
{
	const struct connector *k = w->sides[0].connection->connector;

	if (w->c->env->level < LEVEL_COMPLETE_LOG && !w->c->text->is_diff)
		return "not all nodes support it; finish the upgrade first";
	if (k->kind == NATIVE_NONE || k->traits.has_documents ||
	    k->traits.gives_what_fits)
		return "the source is not an SQL database, so nodes may store its raw records; "
		       "use a to_ expression";
	if (t->fields[field]->is_key)
		return "it is part of the key, which nodes must store; "
		       "choose another key";
	if (keyless_is(t))
		return "the table has no key, so all its values identify a row; "
		       "add a key";
	if (is_filtered_by(t->sides[0], field))
		return "the row filter uses it; filter by another column";
	return NULL;
}

bool masks_captures_in_clear(const Synod__Definition__Side *s,
			     const char *column)
{
	for (size_t i = 0; s && s->is_source && i < s->n_columns; i++)
		if (strcmp(s->columns[i], column) == 0 &&
		    !capture_mask_is_on(s, i))
			return true;
	return false;
}

void masks_check(struct table_work *w, const Synod__Definition__Table *t)
{
	const Synod__Definition__Side *s = t->sides[0];

	for (size_t i = 0; i < w->n_fields && !w->is_bad; i++) {
		if (!capture_mask_is_on(s, i) || !s->columns[i][0])
			continue;
		const char *obstacle = find_obstacle(w, t, i);

		if (obstacle)
			table_report(
				w, w->fields[i].place, PROBLEM_CONFLICT,
				"column '%.64s' cannot be masked at capture: %s",
				s->columns[i], obstacle);
		else if (masks_captures_in_clear(
				 lookup_side(w->was, s->connection_id),
				 s->columns[i]))
			line_add(
				w->c->plan, LINE_WARNING,
				of_connection(w->sides[0].name),
				"column %s of %s was captured in clear until now; "
				"those values stay in the change log, journals and dead letters until they expire",
				s->columns[i], s->table);
	}
}
