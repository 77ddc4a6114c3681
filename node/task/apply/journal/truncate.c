/* A verification has listed the rows that Synod may not have written. For a
 * TRUNCATE only these are read, so its cost does not grow with the table. */
#include "node/task/apply/journal/internal.h"

static bool is_fired(const struct survey_edge *edge,
		     const struct survey_table *child)
{
	return edge->child == child && edge->parent->is_emptied &&
	       !edge->is_on_update;
}

static bool is_affected(const struct survey *s, const struct survey_table *t)
{
	for (size_t i = 0; i < s->n_edges; i++)
		if (is_fired(&s->edges[i], t))
			return true;
	return t->is_truncated;
}

static void follow_cascades(struct survey *s)
{
	for (size_t i = 0; i < s->n_tables; i++)
		s->tables[i].is_emptied = s->tables[i].is_truncated;
	for (bool has_grown = true; has_grown;) {
		has_grown = false;
		for (size_t i = 0; i < s->n_edges; i++) {
			const struct survey_edge *edge = &s->edges[i];

			if (edge->is_cascade && edge->parent->is_emptied &&
			    !edge->child->is_emptied)
				has_grown = edge->child->is_emptied = true;
		}
	}
}

static bool is_narrowable(const struct apply *a, const struct apply_row *write)
{
	return write->change.op == CHANGE_TRUNCATE &&
	       !scope_covers_row(a, write);
}

static void add_suspects(struct apply *a, const struct apply_row *first)
{
	const struct survey *s = &a->recorder->survey;
	struct collector *c = &a->recorder->collector;
	const struct connector_table *table;
	struct bytes at = {0}, key;

	while ((table = scope_next_suspect(a, &at, &key))) {
		const struct survey_table *t =
			&s->tables[table - a->tables.list];
		struct apply_row write = *first;

		if (!is_affected(s, t))
			continue;
		write.table = table;
		write.change = (struct change){
			.op = CHANGE_DELETE,
			.table_id = table->table->id,
			.key = {arena_copy(&c->keys, key.data, key.len),
				key.len}};
		write.ordinal =
			t->is_truncated ? first->ordinal : CASCADED_ORDINAL;
		c->writes = mem_room(c->writes, c->n_writes, &c->cap_writes,
				     sizeof write);
		c->writes[c->n_writes++] = write;
	}
}

bool truncate_narrow(struct apply *a)
{
	struct survey *s = &a->recorder->survey;
	struct collector *c = &a->recorder->collector;
	struct apply_row first = {0};
	size_t n = 0;

	for (size_t i = 0; i < s->n_tables; i++)
		s->tables[i].is_truncated = false;
	for (size_t i = 0; i < c->n_writes; i++) {
		const struct apply_row *write = &c->writes[i];

		if (!is_narrowable(a, write))
			continue;
		s->tables[write->table - a->tables.list].is_truncated = true;
		if (!first.table || write->nth < first.nth)
			first = *write;
	}
	if (!first.table)
		return false;
	follow_cascades(s);
	for (size_t i = 0; i < a->tables.n; i++)
		if (a->recorder->scope.tables[i].is_guarded &&
		    is_affected(s, &s->tables[i]))
			return false;
	for (size_t i = 0; i < c->n_writes; i++)
		if (!is_narrowable(a, &c->writes[i]))
			c->writes[n++] = c->writes[i];
	c->n_writes = n;
	add_suspects(a, &first);
	return true;
}

static bool has_parent(const struct row_deps_key *key,
		       const struct layout_row *row)
{
	for (size_t i = 0; i < key->n; i++)
		if (key->fields[i] >= row->n_values ||
		    row->values[key->fields[i]].state != VALUE_SET)
			return false;
	return true;
}

/* A table that a cascade reaches counts as emptied, so a row whose parent
 * survives there is journaled without need. */
bool truncate_reaches(struct recorder *r, const struct survey_table *t,
		      const struct layout_row *row, struct value **after)
{
	*after = NULL;
	for (size_t i = 0; row->values && i < r->survey.n_edges; i++) {
		const struct survey_edge *edge = &r->survey.edges[i];

		if (!is_fired(edge, t) || !has_parent(&edge->key, row))
			continue;
		if (edge->is_cascade) {
			*after = NULL;
			return true;
		}
		if (!*after)
			*after = arena_copy(&r->collector.scratch, row->values,
					    row->n_values * sizeof **after);
		for (size_t j = 0; j < edge->key.n; j++)
			(*after)[edge->key.fields[j]] =
				(struct value){.state = VALUE_NULL};
	}
	return *after != NULL;
}
