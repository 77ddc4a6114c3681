#include "connectors/common/adapter/delete_queue.h"

#include <inttypes.h>

#include "base/backoff.h"
#include "base/endian.h"
#include "connectors/common/adapter/child_check.h"
#include "proto/level.h"

#define DELETES_HOUR_US (3600 * INT64_C(1000000))

enum {
	QUEUE_WALK_MAX = 2000, /* entries of one turn */
	QUEUE_LOOK_US = 50 * 1000,
	CHECK_AGAIN_US = 10 * 1000 * 1000,
	/* A table of so few records may be emptied without a decision. */
	RECORDS_FEW = 3,
	/* A hold reads this many of its records, at growing intervals. */
	SAMPLE_RECORDS = 4,
	SAMPLE_MIN_US = 1000 * 1000,
	SAMPLE_MAX_US = 300 * 1000 * 1000,
	/* A delete waits this long for children in the read queue, and a write
	 * to its record waits this long for the delete. */
	CHILDREN_WAIT_US = 10 * 1000 * 1000,
	WRITE_WAIT_US = 30 * 1000 * 1000,
	ID_SHOWN = 64
};

/* -- the stored queue ------------------------------------------------------ */
static struct state_key name_queued(const struct resource *s, struct bytes id)
{
	return state_key(PREFIX_DELETED, s->entries.number, id);
}

/* The time may be from another node's clock. Any listing of this task began
 * after such a delete, so it only matters that the result is not in the future.
 */
static int64_t queued_us(const struct resource *s, struct bytes value)
{
	const int64_t us = (int64_t)get_u64(value.data);

	return us < s->deletes.latest_us ? us : s->deletes.latest_us;
}

static bool find_queued(const struct resource *s, struct bytes id,
			int64_t *at_us)
{
	struct bytes value;

	if (s->deletes.n == 0)
		return false;
	const struct state_key name = name_queued(s, id);

	if (!state_view_get(s->entries.view, &name, s->entries.arena, &value))
		return false;
	*at_us = queued_us(s, value);
	return true;
}

bool delete_queue_has(const struct resource *s, struct bytes id)
{
	return find_queued(s, id, &(int64_t){0});
}

static void add_queued(struct adapter *c, struct resource *s, struct bytes id)
{
	const struct state_key name = name_queued(s, id);
	uint8_t time[8];

	s->deletes.n++;
	s->deletes.latest_us = adapter_now(c);
	put_u64(time, (uint64_t)s->deletes.latest_us);
	state_view_put(&c->view, &name, (struct bytes){time, sizeof time});
}

void delete_queue_remove(struct resource *s, struct bytes id)
{
	if (!delete_queue_has(s, id))
		return;
	const struct state_key name = name_queued(s, id);

	state_view_delete(s->entries.view, &name);
	s->deletes.n--;
	s->deletes.is_doubted = false;
	s->deletes.must_reread &= s->deletes.n > 0;
}

void delete_queue_doubt(struct resource *s)
{
	s->deletes.is_doubted = s->table->max_deletes < 0 &&
				s->deletes.n > RECORDS_FEW &&
				s->deletes.n >= s->n_records;
}

void delete_queue_read(struct adapter *c, struct resource *s)
{
	struct state_key at = name_queued(s, (struct bytes){0});
	struct delete_queue *q = &s->deletes;
	struct bytes value;

	if (q->checking_us)
		child_check_end(c);
	*q = (struct delete_queue){.latest_us = adapter_now(c), .at = at};
	while (state_view_next(&c->view, &at, STATE_KEY_HEAD, &c->turn, &value))
		q->n++;
	q->must_reread = q->n > 0;
	if (s->table->can_list)
		delete_queue_doubt(s);
}

/* Continues the walk over the queue, and returns up to n_max records whose
 * deletes were queued before until_us. */
static size_t gather_queued(struct adapter *c, struct resource *s,
			    int64_t until_us, struct service_page *out)
{
	struct delete_queue *q = &s->deletes;
	const size_t n_max = out->n;
	struct bytes value;

	out->records = arena_zero(&c->turn, n_max, sizeof *out->records);
	out->n = 0;
	for (size_t i = 0; i < QUEUE_WALK_MAX && out->n < n_max; i++) {
		if (!state_view_next(&c->view, &q->at, STATE_KEY_HEAD, &c->turn,
				     &value)) {
			q->at = name_queued(s, (struct bytes){0});
			break;
		}
		const struct bytes id = state_key_rest(&q->at);

		if (queued_us(s, value) < until_us)
			out->records[out->n++].id = (struct bytes){
				arena_copy(&c->turn, id.data, id.len), id.len};
	}
	return out->n;
}

/* -- the limit ------------------------------------------------------------- */
static uint64_t count_recent(const struct adapter *c, const struct resource *s)
{
	return adapter_wall(c) - s->captured_deletes_us > DELETES_HOUR_US
		       ? 0
		       : s->n_captured_deletes;
}

static void count_captured(struct adapter *c, struct resource *s)
{
	s->n_captured_deletes = count_recent(c, s) + 1;
	if (s->n_captured_deletes == 1)
		s->captured_deletes_us = adapter_wall(c);
	s->is_dirty = true;
}

static bool exceeds_limit(const struct adapter *c, const struct resource *s,
			  uint64_t n_more)
{
	const uint64_t n_recent = count_recent(c, s);

	return s->deletes.is_doubted || n_recent + s->deletes.n + n_more >
						resource_allowance(s, n_recent);
}

bool delete_queue_is_held(const struct adapter *c, const struct resource *s)
{
	return s->deletes.n && exceeds_limit(c, s, 0);
}

bool delete_queue_preview(struct adapter *c, struct resource *s,
			  const struct service_record *records, size_t n)
{
	struct id_map_entry entry;
	uint64_t n_deleted = 0;

	for (size_t i = 0; s->sources && i < n; i++)
		n_deleted += records[i].state == RECORD_DELETED &&
			     id_map_by_id(&s->entries, records[i].id, &entry) &&
			     !delete_queue_has(s, records[i].id);
	s->deletes.has_too_many |= n_deleted && exceeds_limit(c, s, n_deleted);
	return n_deleted > 0;
}

/* May a listing that is in progress find more of the same deletes? */
static bool is_being_counted(const struct adapter *c, const struct resource *s)
{
	return s->changes.has_deletes || s->recent.has_deletes ||
	       s->deleted.has_deletes || adapter_sweep_is_checking(c, s);
}

/* -- children -------------------------------------------------------------- */
/* Returns a captured field by which the table refers to s, or NULL. */
static const struct service_field *find_referrer(const struct resource *child,
						 const struct resource *s)
{
	for (size_t i = 1; i < child->table->n_fields; i++)
		if (child_check_refers(child, i, s))
			return &child->table->fields[i];
	return NULL;
}

bool delete_queue_needs_decision(const struct adapter *c,
				 const struct resource *s)
{
	for (size_t i = 0; i < c->n_resources; i++) {
		const struct resource *child = &c->resources[i];
		const struct service_field *f = find_referrer(child, s);

		if (f && !f->is_cyclic && child->deletes.n &&
		    (child->deletes.is_blocked ||
		     delete_queue_is_held(c, child)))
			return true;
	}
	return delete_queue_is_held(c, s);
}

static bool has_children(const struct adapter *c, const struct resource *s)
{
	for (size_t i = 0; i < c->n_resources; i++)
		if (find_referrer(&c->resources[i], s))
			return true;
	return false;
}

/* Returns when the last complete listing began. If that was not after since_us,
 * the next one becomes due. */
static int64_t listed_us(struct lister *l, int64_t since_us)
{
	if (l->done_us <= since_us)
		l->due_us = 0;
	return l->done_us;
}

/* Returns the time up to which the changes of a child table are captured,
 * including its deletes. */
static int64_t child_read_us(struct adapter *c, struct resource *child,
			     const struct resource *s)
{
	const int64_t since_us = s->deletes.latest_us;
	int64_t us = listed_us(&child->changes, since_us);

	if (child->n_listings_owed) {
		child->changes.due_us = 0;
		return 0;
	}
	if (child->table->can_list_deleted &&
	    listed_us(&child->deleted, since_us) < us)
		us = child->deleted.done_us;
	if (child->has_due && child->table->can_get &&
	    adapter_now(c) - CHILDREN_WAIT_US < us)
		us = adapter_now(c) - CHILDREN_WAIT_US;
	return us;
}

static int64_t children_read_us(struct adapter *c, const struct resource *s)
{
	int64_t until_us = INT64_MAX;

	for (size_t i = 0; i < c->n_resources; i++) {
		struct resource *child = &c->resources[i];
		const struct service_field *f = find_referrer(child, s);

		if (!f)
			continue;
		const int64_t us = child_read_us(c, child, s);

		/* A cascade would bypass the limit on the child's deletes. */
		if (child->deletes.n && !f->is_cyclic)
			until_us = 0;
		until_us = us < until_us ? us : until_us;
	}
	return until_us > 0 ? until_us : INT64_MIN;
}

/* Adds the deletes that are not checked yet to a new check. */
static void begin_check(struct adapter *c, struct resource *s, int64_t until_us)
{
	struct state_key at = name_queued(s, (struct bytes){0});
	struct delete_queue *q = &s->deletes;
	struct bytes value;

	while (state_view_next(&c->view, &at, STATE_KEY_HEAD, &c->turn, &value))
		if (queued_us(s, value) >= q->checked_us &&
		    queued_us(s, value) < until_us)
			child_check_add(c, s, state_key_rest(&at));
	if (c->child_check)
		q->checking_us = until_us;
	else
		q->checked_us = until_us;
}

/* Continues the table's check. Returns false if it has none. */
static bool continue_check(struct adapter *c, struct resource *s)
{
	struct delete_queue *q = &s->deletes;

	if (!q->checking_us)
		return false;
	const enum child_check_step step = child_check_step(c);

	if (step == CHILD_CHECK_GOES_ON)
		return true;
	if (step == CHILD_CHECK_DONE)
		q->checked_us = q->checking_us;
	else
		q->due_us = adapter_now(c) + CHECK_AGAIN_US;
	q->checking_us = 0;
	child_check_end(c);
	return true;
}

/* Returns the time before which no delete waits for its children. */
static int64_t await_children(struct adapter *c, struct resource *s)
{
	const struct delete_queue *q = &s->deletes;
	const int64_t until_us = children_read_us(c, s);

	if (!has_children(c, s))
		return until_us;
	if (!c->child_check && q->checked_us <= q->latest_us &&
	    q->checked_us < until_us)
		begin_check(c, s, until_us);
	return until_us < q->checked_us ? until_us : q->checked_us;
}

/* -- admitting a delete ---------------------------------------------------- */
/* Does the record exist only within a parent whose delete has passed? */
static bool follows_parent(const struct adapter *c, const struct resource *s,
			   struct bytes id)
{
	struct id_map_entry parent;

	return s->table->has_child_ids &&
	       !id_map_by_id(&adapter_parent_resource(c, s)->entries,
			     adapter_child_id_split(id).parent, &parent);
}

static bool may_pass(struct adapter *c, const struct observation *seen)
{
	const struct resource *s = seen->resource;
	int64_t at_us = adapter_now(c);
	const bool is_queued = find_queued(s, seen->record->id, &at_us);

	if (exceeds_limit(c, s, !is_queued))
		return false;
	if (seen->cannot_wait)
		return !has_children(c, s) ||
		       (adapter_now(c) - at_us > WRITE_WAIT_US &&
			!delete_queue_needs_decision(c, s));
	return !s->deletes.n && !s->deletes.has_too_many &&
	       !is_being_counted(c, s) && !has_children(c, s);
}

/* An older node that takes over the task does not read the queue. It would find
 * again only what a sweep has found. */
static bool can_queue(const struct adapter *c, const struct resource *s,
		      struct bytes id)
{
	return c->setup.level >= LEVEL_API_BUDGET ||
	       adapter_sweep_is_checking(c, s) || delete_queue_has(s, id);
}

bool delete_queue_admit(struct adapter *c, const struct observation *seen)
{
	struct resource *s = seen->resource;
	const struct bytes id = seen->record->id;

	if (!s->sources || seen->is_row_deleted || follows_parent(c, s, id) ||
	    !can_queue(c, s, id))
		return true;
	if (seen->is_released || may_pass(c, seen)) {
		count_captured(c, s);
		return true;
	}
	if (!delete_queue_has(s, id))
		add_queued(c, s, id);
	return false;
}

/* -- holding and releasing ------------------------------------------------- */
static void report_hold(struct adapter *c, struct resource *s)
{
	struct state_key first = name_queued(s, (struct bytes){0});
	struct bytes value;

	(void)state_view_next(&c->view, &first, STATE_KEY_HEAD, &c->turn,
			      &value);
	const struct bytes id = state_key_rest(&first);

	err_set_about(
		&s->problems[CALL_PROBLEM_DELETES].err, ERR_CHANGED,
		s->table->name, NULL,
		"table %s: %" PRIu64 " of %" PRIu64
		" records were deleted or are no longer visible, such as %.*s; "
		"max_deletes keeps their rows and those of deleted parents; "
		"check whether the account has lost a permission, or a filter hides them; "
		"to delete the rows, set the table's max_deletes to %" PRIu64,
		s->table->name, s->deletes.n,
		s->n_records > s->deletes.n ? s->n_records : s->deletes.n,
		(int)(id.len < ID_SHOWN ? id.len : ID_SHOWN),
		(const char *)id.data, count_recent(c, s) + s->deletes.n);
	s->deletes.n_reported = s->deletes.n;
}

/* A restored permission changes no record, so no poll would show it. A few of
 * the held records are therefore read, and all of them if one has returned. */
static bool sample_held(struct adapter *c, struct resource *s)
{
	struct delete_queue *q = &s->deletes;
	struct service_page page = {.n = q->n_samples ? SAMPLE_RECORDS
						      : ADAPTER_READS_MAX};
	const uint64_t n_before = q->n;

	if (!s->table->can_get || !adapter_is_due(c, q->sample_us) ||
	    !adapter_may_read(c, s))
		return false;
	if (gather_queued(c, s, INT64_MAX, &page))
		adapter_read(c, s, page.records, page.n);
	for (size_t i = 0; i < page.n; i++)
		if (page.records[i].state == RECORD_WHOLE)
			adapter_observe(c, &(struct observation){
						   .resource = s,
						   .record = &page.records[i]});
	q->n_samples = q->n < n_before ? 0 : q->n_samples + 1;
	if (q->n_samples)
		q->sample_us = adapter_now(c) + backoff_delay(SAMPLE_MIN_US,
							      SAMPLE_MAX_US,
							      q->n_samples - 1);
	return true;
}

static bool hold_deletes(struct adapter *c, struct resource *s)
{
	struct delete_queue *q = &s->deletes;

	if (!s->problems[CALL_PROBLEM_DELETES].err.code) {
		q->n_samples = 1;
		q->sample_us = adapter_now(c) + SAMPLE_MIN_US;
		q->n_reported = 0;
	}
	if (q->n_reported != q->n)
		report_hold(c, s);
	q->must_reread = true;
	return sample_held(c, s);
}

static bool release_deletes(struct adapter *c, struct resource *s)
{
	struct delete_queue *q = &s->deletes;
	struct service_page page = {.n = ADAPTER_READS_MAX};
	const bool must_read =
		s->table->can_get && (q->must_reread || has_children(c, s));
	const uint64_t n_before = q->n;

	if (!adapter_is_due(c, q->due_us) ||
	    (must_read && !adapter_may_read(c, s)))
		return false;
	if (gather_queued(c, s, await_children(c, s), &page) && must_read)
		adapter_read(c, s, page.records, page.n);
	for (size_t i = 0; i < page.n && adapter_has_room(c); i++) {
		struct service_record *r = &page.records[i];

		/* The delete had its witness when it was queued. */
		if (!must_read || r->state == RECORD_MISSING)
			r->state = RECORD_DELETED;
		if (r->state != RECORD_UNASKED &&
		    adapter_observe(c,
				    &(struct observation){.resource = s,
							  .record = r,
							  .is_released = true}))
			delete_queue_remove(s, r->id);
	}
	if (q->n == n_before)
		q->due_us = adapter_now(c) + QUEUE_LOOK_US;
	return true;
}

static bool work_queue(struct adapter *c, struct resource *s)
{
	const bool is_held = delete_queue_is_held(c, s);

	if (!is_held)
		s->problems[CALL_PROBLEM_DELETES].err.code = 0;
	s->deletes.is_blocked =
		s->deletes.n && delete_queue_needs_decision(c, s);
	if (continue_check(c, s))
		return true;
	if (c->pass.resource == s)
		return false;
	s->deletes.has_too_many = false;
	if (!s->deletes.n || is_being_counted(c, s))
		return false;
	return is_held ? hold_deletes(c, s) : release_deletes(c, s);
}

bool delete_queue_turn(struct adapter *c)
{
	for (size_t i = 0; i < c->n_resources; i++) {
		struct resource *s =
			&c->resources[(c->batch + i) % c->n_resources];

		if (s->sources && work_queue(c, s))
			return true;
	}
	return false;
}
