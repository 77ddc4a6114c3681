/* Records the virtual tables of SQLite that a pattern matches as left out
 * (proto/virtual_table.h). */
#include "node/define/check/internal.h"
#include "node/define/common/names.h"
#include "proto/level.h"
#include "proto/virtual_table.h"

static void leave_out_virtual(struct compile *c, Synod__Definition__Sync *s,
			      const char *table)
{
	if (absent_find_left_out(s, table))
		return;
	/* Each of its tables may still be excluded too. */
	s->left_out = arena_widen(c->arena, s->left_out, s->n_left_out,
				  s->n_tables + 1, sizeof s->left_out[0]);
	resolve_exclude_table(c, s, table, VIRTUAL_TABLE_REASON);
	s->left_out[s->n_left_out - 1]->cause =
		SYNOD__DEFINITION__LEFT_OUT__CAUSE__SINGLE;
}

static bool is_virtual_selected(struct compile *c,
				const struct define_sync *text,
				const char *name)
{
	const struct names_table table = names_parse_table(c->arena, name);
	bool is_selected = false;

	for (size_t i = 0; i < text->n_tables; i++) {
		const struct define_table *t = &text->tables[i];

		is_selected |= t->is_pattern &&
			       (t->is_all ||
				names_match_table(
					define_table_name(
						t, text->members[0].text, NULL),
					table));
	}
	for (size_t i = 0; i < text->n_except; i++)
		is_selected &= !text->except[i].text ||
			       !names_match_table(text->except[i].text, table);
	return is_selected;
}

static void take_virtual_table(struct compile *c, uint32_t connection_id,
			       const char *table)
{
	for (size_t i = 0; i < c->out->n_syncs; i++) {
		Synod__Definition__Sync *s = c->out->syncs[i];

		for (size_t j = 0; s->n_connection_ids && j < c->text->n_syncs;
		     j++)
			if (s->connection_ids[0] == connection_id &&
			    strcmp(c->text->syncs[j].name, s->name) == 0 &&
			    is_virtual_selected(c, &c->text->syncs[j], table))
				leave_out_virtual(c, s, table);
	}
}

void check_virtual_tables(struct compile *c, struct connector_findings *found)
{
	const bool is_recorded =
		c->env->level >= LEVEL_WAREHOUSE && !c->only_sync;

	for (size_t i = 0; i < c->out->n_connections; i++) {
		size_t n = 0;

		for (size_t j = 0; j < found[i].n; j++) {
			const struct connector_finding *f = &found[i].list[j];

			if (!virtual_table_is_reason(f->text))
				found[i].list[n++] = *f;
			else if (is_recorded)
				take_virtual_table(
					c, c->connections[i].definition->id,
					f->table);
		}
		found[i].n = n;
	}
}
