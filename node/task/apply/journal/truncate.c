/* A verification has listed the rows that Synod may not have written. For a
 * TRUNCATE only these are read, so its cost does not grow with the table. */
#include <string.h>

#include "node/task/apply/journal/internal.h"

static bool is_fired(const struct journal_survey *s,
		     const struct cascade_edge *edge, size_t child)
{
	return edge->child == child && s->is_emptied[edge->parent] &&
	       !edge->is_on_update;
}

static bool is_affected(const struct journal_survey *s, size_t table)
{
	for (size_t i = 0; i < s->graph.edges.n; i++)
		if (is_fired(s, &s->graph.edges.list[i], table))
			return true;
	return s->is_truncated[table];
}

static bool is_narrowable(const struct apply *a, const struct apply_row *write)
{
	return write->change.op == CHANGE_TRUNCATE &&
	       !scope_covers_row(a, write);
}

static void add_suspects(struct apply *a, const struct apply_row *first)
{
	const struct journal_survey *s = &a->recorder->survey;
	struct journal_collector *c = &a->recorder->collector;
	const struct connector_table *table;
	struct bytes at = {0}, key;

	while ((table = scope_next_suspect(a, &at, &key))) {
		const size_t place = (size_t)(table - a->tables.list);
		struct apply_row write = *first;

		if (!is_affected(s, place))
			continue;
		write.table = table;
		write.change = (struct change){
			.op = CHANGE_DELETE,
			.table_id = table->table->id,
			.key = {arena_copy(&c->keys, key.data, key.len),
				key.len}};
		write.ordinal = s->is_truncated[place] ? first->ordinal
						       : CASCADED_ORDINAL;
		c->writes = mem_room(c->writes, c->n_writes, &c->cap_writes,
				     sizeof write);
		c->writes[c->n_writes++] = write;
	}
}

bool truncate_narrow(struct apply *a)
{
	struct journal_survey *s = &a->recorder->survey;
	struct journal_collector *c = &a->recorder->collector;
	struct apply_row first = {0};
	size_t n = 0;

	memset(s->is_truncated, 0, s->graph.n_tables * sizeof(bool));
	for (size_t i = 0; i < c->n_writes; i++) {
		const struct apply_row *write = &c->writes[i];

		if (!is_narrowable(a, write))
			continue;
		s->is_truncated[write->table - a->tables.list] = true;
		if (!first.table || write->nth < first.nth)
			first = *write;
	}
	if (!first.table)
		return false;
	memcpy(s->is_emptied, s->is_truncated,
	       s->graph.n_tables * sizeof(bool));
	cascade_graph_add_deleted(&s->graph, s->is_emptied);
	for (size_t i = 0; i < a->tables.n; i++)
		if (a->recorder->scope.tables[i].is_guarded &&
		    is_affected(s, i))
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
bool truncate_reaches(struct recorder *r, size_t table,
		      const struct layout_row *row, struct value **after)
{
	*after = NULL;
	for (size_t i = 0; row->values && i < r->survey.graph.edges.n; i++) {
		const struct cascade_edge *edge =
			&r->survey.graph.edges.list[i];

		if (!is_fired(&r->survey, edge, table) ||
		    !has_parent(&edge->key, row))
			continue;
		if (cascade_edge_deletes(edge)) {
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
