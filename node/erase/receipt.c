/* The receipt of an erasure. The state stores its final findings as an
 * EraseResponse; everything else is checked each time that it is shown. */
#include <inttypes.h>

#include "cluster/core/delivery/hold.h"
#include "cluster/core/ledger/ledger.h"
#include "cluster/core/storage/purge.h"
#include "node/erase/inner.h"
#include "proto/definition.pb-c.h"
#include "proto/unpack.h"

#define VERIFIED_GONE "verified gone"
#define TOMBSTONE_SENT "tombstone sent"
#define PENDING "pending"

enum { ERASURES_LISTED = 200, WARNINGS_STORED = 32 };

struct receipt {
	struct erase_work *w;
	struct arena *arena;
	int64_t now_us;
	const Synod__Command__ErasureRecord *record;
	Synod__Admin__EraseResponse *stored;
	struct purge_status purge;
	struct tasks tasks;
	struct erase_scopes own, all, own_kept, all_kept;
	bool is_under_way, has_news;
	/* Of the sides with kept rows. */
	bool has_undelivered, has_unverified, has_pending;
};

/* -- the stored part ------------------------------------------------------- */
static bool is_final(const Synod__Admin__EraseItem *item)
{
	return strcmp(item->state, VERIFIED_GONE) == 0 ||
	       strcmp(item->state, ERASE_VERIFIED_CURRENT) == 0 ||
	       strcmp(item->state, ERASE_VERIFIED_CLEARED) == 0 ||
	       strcmp(item->state, ERASE_NOT_FOUND) == 0 ||
	       strcmp(item->state, TOMBSTONE_SENT) == 0 ||
	       strcmp(item->state, ERASE_BEYOND_REACH) == 0;
}

/* Other items are stored by name only, in case their sync is removed. Items
 * that do not fit are checked again next time. So are kept rows until the
 * erasure is closed, because one side can pass old values to another. */
static struct bytes pack_findings(struct erase_work *w,
				  Synod__Admin__EraseResponse out,
				  bool is_closed)
{
	if (out.n_warnings > WARNINGS_STORED)
		out.n_warnings = WARNINGS_STORED;
	out.n_items = 0;
	for (size_t i = 0; i < 2 * w->result.n_items; i++) {
		Synod__Admin__EraseItem item =
			*w->result.items[i % w->result.n_items];
		const bool is_of_sync = item.sync[0] != '\0';

		if (is_of_sync != (i >= w->result.n_items) ||
		    (!is_of_sync && !is_final(&item)))
			continue;
		if (!is_final(&item) || (item.is_kept && !is_closed))
			item.state = item.detail = command_text("");
		ERASE_APPEND(&w->arena, out.items, out.n_items,
			     arena_copy(&w->arena, &item, sizeof item));
	}
	while (synod__admin__erase_response__get_packed_size(&out) >
	       ERASURE_RECEIPT_BYTES)
		out.n_items -= out.n_items / 16 + 1;
	uint8_t *data = arena_alloc(&w->arena, ERASURE_RECEIPT_BYTES);

	return (struct bytes){data,
			      synod__admin__erase_response__pack(&out, data)};
}

struct bytes erase_pack_receipt(struct erase_work *w)
{
	Synod__Admin__EraseResponse out;

	synod__admin__erase_response__init(&out);
	out.text = command_text(w->root ? w->root->def->name : "(reapplied)");
	out.n_rows = w->result.n_rows;
	out.warnings = w->result.warnings;
	out.n_warnings = w->result.n_warnings;
	return pack_findings(w, out, false);
}

static void load_findings(struct receipt *r, const struct kv *kv)
{
	r->stored =
		unpack_into(r->arena, &synod__admin__erase_response__descriptor,
			    erasure_receipt(kv, r->record->id));
	if (!r->stored) {
		r->stored = arena_alloc(r->arena, sizeof *r->stored);
		synod__admin__erase_response__init(r->stored);
	}
	purge_status(kv, r->record->purge_index, r->now_us, &r->purge);
}

static void read_receipt(const struct kv *kv, void *arg)
{
	struct receipt *r = arg;

	r->now_us = r->w->ports.wall_us(r->w->ports.ctx);
	r->record = erasure_get(kv, r->w->id, r->arena);
	tasks_load(&r->tasks, kv);
	if (r->record)
		load_findings(r, kv);
}

static void read_scopes(const struct kv *kv, void *arg)
{
	struct receipt *r = arg;
	Synod__Command__ErasureScope *s;

	for (uint32_t at = 0;
	     (s = erasure_export(kv, r->w->id, &at, r->arena));)
		ERASE_APPEND(r->arena, r->own.list, r->own.n, s);
	for (uint32_t at = 0; (s = erasure_export(kv, 0, &at, r->arena));)
		ERASE_APPEND(r->arena, r->all.list, r->all.n, s);
	if (!r->record || !r->record->has_kept)
		return;
	for (uint32_t at = 0;
	     (s = erasure_export_kept(kv, r->w->id, &at, r->arena));)
		ERASE_APPEND(r->arena, r->own_kept.list, r->own_kept.n, s);
	for (uint32_t at = 0; (s = erasure_export_kept(kv, 0, &at, r->arena));)
		ERASE_APPEND(r->arena, r->all_kept.list, r->all_kept.n, s);
}

static struct receipt *open_receipt(struct erase_work *w, struct arena *arena)
{
	struct receipt *r = arena_zero(arena, 1, sizeof *r);

	r->w = w;
	r->arena = arena;
	erase_read_state(w, read_receipt, r);
	return r;
}

static bool is_same_place(const Synod__Admin__EraseItem *a,
			  const Synod__Admin__EraseItem *b)
{
	return a->sync[0] && a->is_kept == b->is_kept &&
	       strcmp(a->sync, b->sync) == 0 &&
	       strcmp(a->system, b->system) == 0 &&
	       strcmp(a->table, b->table) == 0;
}

static const Synod__Admin__EraseItem *
find_item(const Synod__Admin__EraseResponse *in,
	  const Synod__Admin__EraseItem *item)
{
	for (size_t i = 0; i < in->n_items; i++)
		if (is_same_place(in->items[i], item))
			return in->items[i];
	return NULL;
}

/* -- the summary ----------------------------------------------------------- */
static bool is_swept(const struct receipt *r)
{
	return r->record->swept_index && erasure_is_settled(r->record);
}

static bool is_purged(const struct receipt *r)
{
	return is_swept(r) && r->purge.phase == PURGE_DONE;
}

static Synod__Admin__ErasureInfo *summarize(const struct receipt *r)
{
	Synod__Admin__ErasureInfo *info = arena_alloc(r->arena, sizeof *info);
	const char *state = is_purged(r) ? "purged" : "awaiting purge";

	if (!erasure_is_settled(r->record))
		state = "unverified";
	for (size_t i = 0; i < r->stored->n_items; i++)
		if (!is_final(r->stored->items[i]))
			state = "unverified";
	synod__admin__erasure_info__init(info);
	info->id = r->record->id;
	info->time_us = r->record->time_us;
	info->author = r->record->author;
	info->due_us = r->record->due_us;
	info->table = r->stored->text;
	info->n_rows = r->stored->n_rows;
	info->state =
		command_text(r->record->is_complete ? state : "incomplete");
	return info;
}

void erase_list(const struct kv *kv, void *query)
{
	struct erase_query *q = query;
	struct receipt *r = arena_zero(q->arena, 1, sizeof *r);
	Synod__Admin__EraseResponse *out = &q->response;
	uint64_t id = q->request->id;

	r->arena = q->arena;
	r->now_us = q->now_us;
	while (out->n_erasures < ERASURES_LISTED &&
	       (r->record = erasure_next(kv, id, q->arena))) {
		id = r->record->id;
		load_findings(r, kv);
		ERASE_APPEND(q->arena, out->erasures, out->n_erasures,
			     summarize(r));
	}
	out->id = r->record ? id : 0;
}

/* -- targets --------------------------------------------------------------- */
/* NULL: the side has been sent all deletes that it will get. */
static const char *why_undelivered(struct receipt *r,
				   const struct erase_side *s)
{
	const uint32_t sync_id = s->table->entry->sync->id,
		       table_id = s->table->def->id;
	const struct task *task = tasks_find(
		&r->tasks, task_apply_id(sync_id, s->side->connection_id));

	if (!task || !s->side->is_target ||
	    holds_position(&r->tasks, task->id, table_id, task->upto) >=
		    r->record->rows_index)
		return NULL;
	if (tasks_is_paused(&r->tasks, sync_id, table_id))
		return s->table->is_kept ? "its changes wait for sync resume"
					 : "the deletes wait for sync resume";
	if (task->state == SYNOD__COMMAND__TASK_REPORT__STATE__BLOCKED)
		return "the target is blocked; see synodctl status";
	r->is_under_way = true;
	return s->table->is_kept ? "its changes have not been delivered yet"
				 : "the deletes have not been delivered yet";
}

static void note_delivery(const struct erase_side *s, void *ctx)
{
	if (s->table->is_current && erase_side_kind(s) != SIDE_FILES)
		(void)why_undelivered(ctx, s);
}

bool erase_is_under_way(struct erase_work *w, bool awaits_all)
{
	arena_clear(&w->scratch);
	struct receipt *r = open_receipt(w, &w->scratch);

	if (r->record)
		erase_each_side(w, note_delivery, r);
	tasks_clear(&r->tasks);
	if (!r->record || !r->record->swept_index)
		return true;
	return awaits_all &&
	       (r->is_under_way ||
		(!r->record->within_us && is_swept(r) && !is_purged(r)));
}

/* Counts the erased rows that a side has, or has rejected the delete of. */
struct remains {
	const struct erase_side *side;
	struct erase_scopes scopes;
	uint64_t n_rows, n_letters;
};

static void count_remaining(void *ctx, const struct reader_row *row)
{
	struct remains *m = ctx;

	/* A key that a new row has taken is in no scope. */
	m->n_rows += erase_scopes_have(&m->scopes, row->key);
}

static void count_rejected(const struct kv *kv, void *arg)
{
	struct remains *m = arg;
	struct ledger_letter l = {0};

	while (ledger_next_letter(kv, l.id + 1, &l))
		if (l.table_id == m->side->table->def->id &&
		    l.connection_id == m->side->side->connection_id &&
		    erase_scopes_have(&m->scopes, l.key))
			m->n_letters++;
}

static void set_state(Synod__Admin__EraseItem *item, const char *state,
		      const char *detail)
{
	item->state = command_text(state);
	item->detail = command_text(detail);
}

/* The job that has erased the rows knows their keys. A later one has only
 * digests, and so reads the whole table. */
static bool look_up_rows(const struct erase_side *s, struct remains *m)
{
	const struct reader_sink sink = {m, count_remaining};

	return s->table->n_rows ? erase_side_find(s, ROW_ACCEPTED, &sink)
				: erase_side_scan(s, &sink);
}

static struct erase_scopes all_scopes_of(const struct receipt *r,
					 const struct erase_table *t)
{
	return erase_scopes_of(r->w, t->is_kept ? &r->all_kept : &r->all, t);
}

/* A later erasure of the same rows takes over their digests. Then the side is
 * checked for the rows of all erasures. */
static struct erase_scopes scopes_to_verify(const struct receipt *r,
					    const struct erase_table *t)
{
	const struct erase_scopes own =
		erase_scopes_of(r->w, t->is_kept ? &r->own_kept : &r->own, t);
	size_t n = 0;

	for (size_t i = 0; i < own.n; i++)
		n += own.list[i]->digests.len / ERASURE_DIGEST_BYTES;
	return n >= t->n_accepted ? own : all_scopes_of(r, t);
}

static void verify_side(struct receipt *r, const struct erase_side *s,
			Synod__Admin__EraseItem *item)
{
	const bool is_readable = erase_side_kind(s) == SIDE_READABLE;
	const char *unwritten = erase_why_unwritten(s),
		   *undelivered = why_undelivered(r, s);
	struct remains m = {.side = s, .scopes = scopes_to_verify(r, s->table)};

	erase_read_state(s->w, count_rejected, &m);
	if (!is_readable && unwritten) {
		set_state(item, ERASE_BEYOND_REACH, unwritten);
	} else if (undelivered || !r->record->is_complete) {
		set_state(item, PENDING, undelivered ? undelivered : "");
	} else if (m.n_letters) {
		item->n_rows = m.n_letters;
		set_state(
			item, ERASE_STILL_THERE,
			erase_text(s->w,
				   "the delete was rejected; "
				   "see synodctl dlq list %s, then erase again",
				   s->table->entry->sync->name));
	} else if (!is_readable) {
		set_state(
			item, TOMBSTONE_SENT,
			"earlier messages remain until the system drops them");
	} else if (!look_up_rows(s, &m)) {
		set_state(item, "not checked", "it could not be read");
	} else if (s->table->deactivating &
		   catalog_bit(s->side->connection_id)) {
		set_state(item, ERASE_BEYOND_REACH, erase_why_unwritten(s));
	} else if (m.n_rows) {
		item->n_rows = m.n_rows;
		set_state(item, ERASE_STILL_THERE,
			  unwritten ? unwritten : "run the erasure again");
	} else {
		set_state(item, item->n_rows ? VERIFIED_GONE : ERASE_NOT_FOUND,
			  "");
	}
	s->w->result.n_pending += !is_final(item) && !unwritten;
}

static void verify_kept_side(struct receipt *r, const struct erase_side *s,
			     Synod__Admin__EraseItem *item)
{
	const char *why = erase_why_versions_stay(s);
	const char *undelivered =
		s->table->is_current && erase_side_kind(s) != SIDE_FILES
			? why_undelivered(r, s)
			: NULL;

	if (undelivered || !r->record->is_complete)
		set_state(item, PENDING, undelivered ? undelivered : "");
	else if (why)
		set_state(item, ERASE_BEYOND_REACH, why);
	else
		erase_verify_kept(s, r->record, scopes_to_verify(r, s->table),
				  item);
	const bool is_pending = !is_final(item) && !erase_why_unwritten(s);

	r->has_undelivered |= strcmp(item->state, PENDING) == 0;
	r->has_unverified |= !is_final(item);
	r->has_pending |= is_pending;
	s->w->findings.may_change |=
		is_pending && strcmp(item->state, ERASE_NOT_CLEARED) == 0;
	s->w->result.n_pending += is_pending;
}

static void report_side(const struct erase_side *s, void *ctx)
{
	struct receipt *r = ctx;
	Synod__Admin__EraseItem *item = erase_add_item(s, "", "");
	const Synod__Admin__EraseItem *stored = find_item(r->stored, item);

	if (stored && is_final(stored)) {
		*item = *stored;
		return;
	}
	/* What the plan has found, which can be fewer rows than keys. */
	if (stored)
		item->n_rows = stored->n_rows;
	if (s->table->is_kept)
		verify_kept_side(r, s, item);
	else
		verify_side(r, s, item);
	item->time_us = r->now_us;
	r->has_news |= stored && is_final(item) &&
		       (!item->is_kept || r->record->kept_index);
}

/* By name too, because a table can get a new ID. */
static void reach_recorded_tables(const struct receipt *r)
{
	for (size_t i = r->record->n_tables; i-- > 0;) {
		const Synod__Command__ErasureRecord__Table *in =
			r->record->tables[i];

		for (size_t k = 0; k < r->w->n_tables; k++) {
			struct erase_table *t = r->w->tables[k];

			if (in->is_kept)
				t = erase_referrers_of(r->w, t);
			if (t->def->id != in->table_id &&
			    (strcmp(t->def->name, in->name) != 0 ||
			     strcmp(t->entry->sync->name, in->sync) != 0 ||
			     !all_scopes_of(r, t).n))
				continue;
			erase_reach(r->w, t);
			t->n_accepted = in->n_rows;
		}
	}
}

static void add_stored_items(const struct receipt *r)
{
	Synod__Admin__EraseResponse *out = &r->w->result;

	for (size_t i = 0; i < r->stored->n_items; i++) {
		Synod__Admin__EraseItem *item = r->stored->items[i];

		if (find_item(out, item))
			continue;
		const char *why = item->is_kept ? ERASE_KEPT_NOT_REPLICATED
						: ERASE_NOT_REPLICATED;

		if (!is_final(item))
			set_state(item, "not checked",
				  r->record->is_complete ? why : "");
		ERASE_APPEND(r->arena, out->items, out->n_items, item);
	}
}

/* -- nodes ----------------------------------------------------------------- */
static const char *why_unpurged(const struct receipt *r,
				const struct purge_member *m)
{
	const uint32_t obstacles = r->record->obstacles;

	if (obstacles & ERASURE_OPEN_CONFLICT)
		return "an open conflict has earlier versions of kept rows; "
		       "find it with synodctl conflict list, and resolve it with --keep";
	if (obstacles & ERASURE_DEAD_LETTER)
		return "a dead letter has a version of a kept row; "
		       "replay or discard it";
	if (!erasure_is_settled(r->record))
		return "earlier versions of kept rows stay until all targets have passed them";
	return m->problem[0] ? m->problem : r->purge.obstacle;
}

static void report_node(const struct receipt *r, const struct purge_member *m)
{
	struct erase_work *w = r->w;
	Synod__Admin__EraseItem *item =
		erase_new_item(w, erase_text(w, "node %s", m->name), PENDING,
			       why_unpurged(r, m));

	if (m->purged_us && is_swept(r)) {
		set_state(item, "purged", "");
		item->time_us = m->purged_us;
	} else if (m->is_removed) {
		set_state(
			item, ERASE_BEYOND_REACH,
			"it is no longer a member; delete its data directory");
	} else if (is_swept(r) && r->purge.phase == PURGE_SCHEDULED) {
		set_state(item, "purge scheduled", "");
		item->time_us = r->purge.due_us;
	} else {
		w->result.n_pending++;
	}
	ERASE_APPEND(&w->arena, w->result.items, w->result.n_items, item);
}

static void warn_of_record(struct erase_work *w,
			   const Synod__Command__ErasureRecord *record)
{
	w->result.n_pending += !record->is_complete;
	if (!record->is_complete)
		erase_warn(
			w,
			command_text("not all rows have been submitted; "
				     "if the command has ended, run it again"));
	if (record->n_suppressed)
		erase_warn(
			w,
			erase_text(
				w,
				"later changes of erased rows that were suppressed: %" PRIu64,
				record->n_suppressed));
	if (record->n_reused)
		erase_warn(
			w,
			erase_text(
				w,
				"erased keys that new rows have taken: %" PRIu64,
				record->n_reused));
}

/* An anonymizing update can lose against one that has the old values. */
static void warn_of_conflicts(struct erase_work *w,
			      const Synod__Command__ErasureRecord *record)
{
	for (size_t i = 0; i < record->n_tables; i++)
		if (!record->tables[i]->is_kept)
			return;
	if (record->n_conflicts)
		erase_warn(
			w,
			erase_text(
				w,
				"conflicts of kept rows that were removed from the journal: %" PRIu64
				"; check that the anonymized values have won",
				record->n_conflicts));
}

static void choose_next_step(const struct receipt *r)
{
	const Synod__Command__ErasureRecord *record = r->record;
	struct erase_findings *out = &r->w->findings;

	if (!record->has_kept || !record->is_complete || r->has_undelivered) {
		*out = (struct erase_findings){0};
		return;
	}
	out->closes = !record->kept_index && !r->has_unverified;
	out->idles =
		!record->kept_index && r->has_unverified && !r->has_pending;
	out->is_new = out->closes || (out->idles && !record->is_idle);
	out->settles = out->closes || !erasure_is_settled(record);
	out->is_stuck |= (record->obstacles &
			  (ERASURE_DEAD_LETTER | ERASURE_OPEN_CONFLICT)) != 0;
}

static struct bytes fill_receipt(struct receipt *r)
{
	struct erase_work *w = r->w;
	struct bytes update = {0};

	for (size_t i = 0; i < r->stored->n_warnings; i++)
		erase_warn(w, r->stored->warnings[i]);
	erase_each_side(w, report_side, r);
	add_stored_items(r);
	choose_next_step(r);
	if (r->has_news || w->findings.closes)
		update = pack_findings(w, *r->stored,
				       r->record->kept_index ||
					       w->findings.closes);
	r->stored->items = w->result.items;
	r->stored->n_items = w->result.n_items;
	ERASE_APPEND(&w->arena, w->result.erasures, w->result.n_erasures,
		     summarize(r));
	for (size_t i = 0; i < r->purge.n_members; i++)
		report_node(r, &r->purge.members[i]);
	warn_of_record(w, r->record);
	warn_of_conflicts(w, r->record);
	return update;
}

int erase_make_receipt(struct erase_work *w, struct bytes *update,
		       struct err *e)
{
	struct receipt *r = open_receipt(w, &w->arena);

	synod__admin__erase_response__init(&w->result);
	w->findings = (struct erase_findings){0};
	w->unreachable = 0;
	for (size_t i = 0; i < w->n_reached; i++)
		w->reached[i]->unread = 0;
	erase_read_state(w, read_scopes, r);
	if (r->record && w->request->action == ERASE_ACTION(SHOW))
		reach_recorded_tables(r);
	if (r->record)
		*update = fill_receipt(r);
	tasks_clear(&r->tasks);
	return r->record ? 0
			 : err_set(e, ERR_NOTFOUND,
				   "erasure %" PRIu64
				   " does not exist; see synodctl erasure show",
				   w->id);
}
