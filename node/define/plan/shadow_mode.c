/* Describes a switch between shadow mode and live mode. */
#include "cluster/core/delivery/write_gate.h"
#include "node/define/plan/internal.h"
#include "proto/keyless.h"
#include "proto/lookup.h"

static void put_resynchronization(struct plan_text *l,
				  const Synod__Definition__Sync *s)
{
	size_t n_keeping = 0, n_keyless = 0, n_filtered = 0;

	for (size_t i = 0; i < s->n_tables; i++) {
		const Synod__Definition__Side *source = s->tables[i]->sides[0];

		n_filtered += (source->n_where || source->condition[0]) &&
			      !source->keeps_left &&
			      !s->tables[i]->keeps_deleted;
		n_keeping += s->tables[i]->keeps_deleted != 0;
		n_keyless += keyless_is(s->tables[i]);
	}
	line_put(
		l,
		", and each table is resynchronized with its source: rows that differ are overwritten, "
		"and rows that only the target has are ");
	line_put(l, n_keeping == 0 ? "DELETED"
		    : n_keeping < s->n_tables
			    ? "DELETED, except with `deletes: "
			      "keep`"
			    : "kept");
	if (n_filtered)
		line_put(l, "; rows that `where` excludes are DELETED too");
	if (n_keyless)
		line_put(l, "; all rows of tables without a key are replaced");
}

static void add_cut_over(struct plan_comparison *k,
			 const Synod__Definition__Sync *s)
{
	struct plan_text l = {0};

	line_put(
		&l,
		"mode  shadow  ->  live: changes after this revision are written");
	if (!catalog_is_load_off(s) && s->is_two_way)
		line_put(
			&l,
			", and the sides are merged as in a new sync, "
			"so a row whose delete the old job has not copied comes back");
	else if (!catalog_is_load_off(s))
		put_resynchronization(&l, s);
	line_put(&l, "; stop the job that writes these tables first");
	line_add(k->plan, LINE_LOAD, of_sync(s->name), "%s", l.text);
	if (catalog_is_load_off(s))
		line_add(
			k->plan, LINE_WARNING, of_sync(s->name),
			"with `load: none` the cut-over resynchronizes nothing, "
			"so changes that the old job has not copied remain missing; "
			"remove `load: none` to make the target equal");
}

/* A live sync would refuse such a target table unless it is empty. */
static void warn_keyless(struct plan_comparison *k,
			 const Synod__Definition__Sync *was,
			 const Synod__Definition__Sync *s)
{
	for (size_t i = 0; i < s->n_tables; i++) {
		const Synod__Definition__Table *t = s->tables[i];

		if (keyless_is(t) && !(was && lookup_table(was, t->id)))
			line_warn(
				k->plan, of_sync(s->name), t->name,
				"it has no key, so it cannot be compared, "
				"and the cut-over replaces all its rows in the target");
	}
}

void compare_shadow_mode(struct plan_comparison *k,
			 const Synod__Definition__Sync *was,
			 const Synod__Definition__Sync *s)
{
	if (sync_is_shadow(s) && !catalog_is_load_off(s))
		warn_keyless(k, was, s);
	if (sync_is_shadow(was) == sync_is_shadow(s))
		return;
	if (!sync_is_shadow(s))
		add_cut_over(k, s);
	else if (!was)
		line_add(
			k->plan, LINE_NOTE, of_sync(s->name),
			"mode: shadow: changes are captured and checked, and nothing is written to the target");
	else
		line_add(
			k->plan, LINE_RESTART, of_sync(s->name),
			"mode  live  ->  shadow: changes up to this revision are written, and none after it; "
			"keep the write privileges, "
			"and do not start the old job, until synodctl sync show says that writing has stopped");
}
