#include "connectors/common/stream/resync.h"

#include "proto/definition.pb-c.h"
#include "proto/level.h"
#include "proto/lookup.h"

/* Once the other sides win, they do so until the resync ends, because the
 * changes of a second gap cannot be distinguished from lost ones. A table that
 * is being loaded is marked too, since emitted rows may have been deleted in
 * the gap. */
int resync_mark_table(struct position_table *t,
		      const struct capture_setup *setup,
		      enum position_resync how, struct err *e)
{
	size_t place = align_place(setup, t->id);
	bool is_paused = place == setup->n_tables;
	const bool needs_load = setup->level < LEVEL_COMPLETE_LOG;

	if (!needs_load && t->state == POSITION_FOLLOWED)
		t->state = POSITION_LOADED;
	if (is_paused && t->state == POSITION_FOLLOWED) {
		/* An older source must not win when it is resumed: align.c. */
		if (how != POSITION_RESYNCING) {
			t->is_missed = false;
			position_reach(t, (struct bytes){0});
		}
		return 0;
	}
	if (needs_load && !is_paused && !setup->tables[place].wants_load) {
		const char *name = setup->tables[place].side->table;

		return err_set_about(
			e, ERR_SCHEMA, name, NULL,
			"table %s: changes were missed; "
			"resume the table and run `synodctl repair run SYNC` or `sync snapshot`, "
			"or remove `load: none` from the sync and then resume it",
			name);
	}
	position_renew(t);
	t->member = 0;
	t->is_missed = false;
	if (t->resync != POSITION_RESTORING &&
	    (t->resync != POSITION_REGAINING || how == POSITION_RESTORING))
		t->resync = how;
	return 0;
}

int resync_mark_all(struct position_tables *p,
		    const struct capture_setup *setup, enum position_resync how,
		    struct err *e)
{
	int rc = 0;

	for (size_t i = 0; i < p->n && rc == 0; i++)
		rc = resync_mark_table(&p->list[i], setup, how, e);
	return rc;
}

bool resync_asks(const struct capture_setup *setup, uint32_t table_id)
{
	const Synod__Definition__Sync *sync =
		setup->definition ? lookup_sync_of(setup->definition, table_id)
				  : NULL;

	return sync && sync->asks_recovery;
}

int resync_mark_in_doubt(struct position_tables *p,
			 const struct capture_setup *setup, struct err *e)
{
	bool has_asking = false;

	for (size_t i = 0; i < p->n; i++) {
		const bool asks = resync_asks(setup, p->list[i].id);
		const int error = resync_mark_table(
			&p->list[i], setup,
			asks ? POSITION_RESTORING : POSITION_RESYNCING, e);

		if (error)
			return error;
		has_asking |= asks;
	}
	return has_asking;
}

void resync_reload_filtered(struct position_tables *p,
			    const struct capture_setup *setup)
{
	for (size_t i = 0; i < setup->n_tables; i++) {
		struct position_table *t =
			position_find(p, setup->tables[i].table->id);

		if (t && position_in_resync(t) && setup->tables[i].wants_load &&
		    connector_has_parts(&setup->tables[i]))
			t->state = POSITION_LOADING;
	}
}

size_t resync_list_marked(const struct position_tables *p,
			  const struct capture_setup *setup,
			  struct capture_healing *out, size_t max)
{
	size_t n = 0;

	for (size_t i = 0; i < p->n && n < max; i++) {
		const struct position_table *t = &p->list[i];
		/* A paused table is listed when it resumes. */
		if (position_in_resync(t) &&
		    align_place(setup, t->id) < setup->n_tables)
			out[n++] = (struct capture_healing){
				.table_id = t->id,
				.copied_at = t->copied_at,
				.is_incomplete = t->is_incomplete,
				.is_rewound = t->resync == POSITION_RESTORING,
				.lacks_tail = t->resync == POSITION_REGAINING};
	}
	return n;
}
