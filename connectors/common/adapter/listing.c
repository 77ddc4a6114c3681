/* Lists records, one page at a time. A listing may be out of date, so it only
 * selects the records to read. Its cursor advances only when all records of the
 * page have been read, because a failover would otherwise skip them.
 *
 *   LOAD     all records, for the initial load of a table
 *   CHANGES  all records once (the survey), and then those that changed
 *   RECENT   those that have just changed, to capture them sooner (polling.h)
 *   DELETED  the records that the API reports as deleted
 *   SWEEP    all records again, to find unreported deletes (detect_deletes.c)
 */
#include "base/check.h"
#include "connectors/common/adapter/absent.h"
#include "connectors/common/adapter/delete_queue.h"
#include "connectors/common/adapter/link.h"
#include "connectors/common/adapter/polling.h"
#include "proto/definition.pb-c.h"

enum {
	/* A cursor that has found nothing is stored only this often, to save
	 * log entries. */
	CURSOR_SAVED_US = 60 * 1000 * 1000,
	/* A table that is only written is listed so long after a create, so
	 * that the next start has little to list. */
	CREATES_LISTED_US = 60 * 1000 * 1000,
	LOADS_LOOK_US = 200 * 1000,
	/*
	 * After more failures, a page is dropped so that other tables can be
	 * listed.
	 */
	FAILURES_KEPT = 2
};

/* A writer must know which records exist, unless a create detects that
 * itself. */
bool adapter_listing_is_owed(const struct resource *s)
{
	return s->table->can_list && !s->table->is_push && !s->is_surveyed &&
	       (s->sources ||
		(s->is_written && s->table->key != SERVICE_KEY_ID));
}

/* -- choosing the next listing --------------------------------------------- */
static struct position_table *position_of(const struct adapter *c,
					  const struct adapter_source *source)
{
	struct position_table *at =
		position_find(&c->tables, source->table->table->id);

	CHECK(at);
	return at;
}

static const struct adapter_source *find_load(const struct adapter *c,
					      const struct resource *s)
{
	const struct adapter_source *found = NULL;

	for (const struct adapter_source *to = s->sources; to; to = to->next) {
		const struct position_table *at = position_of(c, to);

		if (at->state == POSITION_LOADING &&
		    !to->table->is_load_put_off && (!found || at->key_len))
			found = to;
	}
	return found;
}

bool adapter_listing_is_ahead(const struct adapter *c, const struct resource *s)
{
	for (const struct adapter_source *to = s->sources; to; to = to->next) {
		const struct position_table *at = position_of(c, to);

		if (at->state != POSITION_LOADING || at->key_len ||
		    to->table->is_load_put_off)
			return false;
	}
	/* The first page of the load may already have been fetched. */
	return c->pass.resource != s || !c->pass.load;
}

/* Parents are listed before their children. Only a load waits for the parents'
 * loads, which may themselves wait for writes to this table. */
static bool awaits_parents(const struct adapter *c, const struct resource *s,
			   bool is_load)
{
	for (size_t i = 1; i < s->table->n_fields; i++) {
		const struct service_reference *reference =
			translator_reference(&c->translator, s->place, i);

		if (!reference || reference->is_lookup ||
		    (reference->is_cyclic && i != s->table->parent_field))
			continue;
		const struct resource *parent = &c->resources[reference->table];

		if (adapter_listing_is_owed(parent) ||
		    (is_load && find_load(c, parent)))
			return true;
	}
	return false;
}

/*
 * May the load start or continue? Where existing records are linked, it waits
 * for the rows of the other sides, so that only the records which no row
 * matches are loaded as new.
 */
static bool may_load(struct adapter *c, const struct resource *s,
		     const struct adapter_source *load)
{
	const struct capture_callbacks *callbacks = &c->setup.callbacks;

	if (!position_of(c, load)->key_len && awaits_parents(c, s, true))
		return false;
	if (!s->pairs || !s->is_written || !load->table->is_two_way ||
	    position_of(c, load)->key_len)
		return true;
	if (s->is_surveyed && callbacks->have_loads_arrived(
				      callbacks->ctx, load->table->table->id))
		return true;
	adapter_is_due(c, adapter_now(c) + LOADS_LOOK_US);
	return false;
}

/*
 * Must the load precede the listing of changes? It must if it serves as the
 * survey, or captures unmapped records that such a listing would miss.
 */
static bool leads_changes(const struct resource *s)
{
	return !s->is_surveyed || s->pairs;
}

bool adapter_listing_is_polled(const struct adapter *c,
			       const struct resource *s)
{
	return !leads_changes(s) || !find_load(c, s);
}

static bool is_led_by_load(struct adapter *c, const struct resource *s)
{
	return !adapter_listing_is_polled(c, s) &&
	       may_load(c, s, find_load(c, s));
}

static bool wants_changes(struct adapter *c, const struct resource *s)
{
	if (is_led_by_load(c, s))
		return false;
	if (!s->is_surveyed)
		return adapter_listing_is_owed(s) &&
		       !awaits_parents(c, s, false);
	return s->sources || s->is_listing_awaited ||
	       pending_write_has_create(c, s) ||
	       (s->created_us &&
		adapter_is_due(c, s->created_us + CREATES_LISTED_US));
}

/* Returns the lister of a pass that is neither a load nor a sweep. */
static struct lister *lister_of(const struct pass *p)
{
	if (p->kind == PASS_RECENT)
		return &p->resource->recent;
	return p->kind == PASS_DELETED ? &p->resource->deleted
				       : &p->resource->changes;
}

static bool has_lister(const struct pass *p)
{
	return p->kind != PASS_LOAD && p->kind != PASS_SWEEP;
}

static bool wants_lister(struct adapter *c, const struct pass *p)
{
	struct resource *s = p->resource;

	if (p->kind == PASS_RECENT)
		return polling_wants_recent(c, s, is_led_by_load(c, s));
	if (p->kind == PASS_CHANGES)
		return wants_changes(c, s) &&
		       adapter_is_due(c, s->changes.due_us);
	return p->kind == PASS_DELETED && s->sources && s->is_surveyed &&
	       s->table->can_list_deleted &&
	       adapter_is_due(c, s->deleted.due_us);
}

/* Finds the cursor of the pass. Returns false if the pass is not due. */
static bool find_cursor(struct adapter *c, struct pass *p, struct bytes *out)
{
	struct resource *s = p->resource;
	const struct value_buf *cursor = NULL;

	p->load = p->kind == PASS_LOAD ? find_load(c, s) : NULL;
	if (p->load && may_load(c, s, p->load)) {
		const struct position_table *at = position_of(c, p->load);

		*out = (struct bytes){at->key, at->key_len};
		return true;
	}
	if (p->kind == PASS_SWEEP)
		cursor = adapter_sweep_cursor(c, s);
	else if (wants_lister(c, p))
		cursor = &lister_of(p)->cursor;
	if (cursor)
		*out = value_buf_view(cursor);
	return cursor != NULL;
}

static bool choose_pass(struct adapter *c, struct bytes *cursor)
{
	struct pass *p = &c->pass;

	for (size_t i = 0; i < c->n_resources * PASS__N; i++) {
		p->next = (p->next + 1) % (c->n_resources * PASS__N);
		p->resource = &c->resources[p->next / PASS__N];
		p->kind = (enum pass_kind)(p->next % PASS__N);
		if (p->resource->table->can_list &&
		    adapter_may_read(c, p->resource) &&
		    find_cursor(c, p, cursor) &&
		    adapter_is_due(c, p->resource->page_due_us[p->kind]) &&
		    adapter_link_source_is_ready(c, p->resource))
			return true;
	}
	p->resource = NULL;
	return false;
}

/* -- after a page ---------------------------------------------------------- */
static void end_survey(struct adapter *c, struct resource *s)
{
	if (s->is_surveyed)
		return;
	s->is_surveyed = s->is_dirty = true;
	s->swept_us = adapter_wall(c);
}

static void move_load(struct adapter *c, const struct pass *p)
{
	struct resource *s = p->resource;
	struct position_table *at = position_of(c, p->load);

	c->has_moved = true;
	position_reach(at,
		       p->page.is_last ? (struct bytes){0} : p->page.cursor);
	if (!p->page.is_last)
		return;
	at->state = POSITION_LOADED;
	s->n_loaded = 0;
	if (!leads_changes(s))
		return;
	value_buf_set(&s->changes.cursor, p->page.cursor);
	s->is_dirty = true;
	end_survey(c, s);
}

static void end_changes(struct adapter *c, struct resource *s)
{
	end_survey(c, s);
	/*
	 * Only now are all changed parents marked, so their child tables need a
	 * fresh listing before the ID map can be trusted.
	 */
	for (size_t i = 0; s->n_listings_owed == 1 && i < c->n_resources; i++)
		if (c->resources[i].table->has_child_ids &&
		    adapter_parent_resource(c, &c->resources[i]) == s)
			c->resources[i].n_listings_owed = 2;
	s->n_listings_owed -= s->n_listings_owed > 0;
	s->is_listing_awaited &= s->n_listings_owed > 0;
	if (s->is_listing_awaited)
		s->changes.due_us = 0;
	if (s->created_us && s->created_us <= s->changes.done_us) {
		s->created_us = 0;
		s->is_dirty |= !s->sources;
	}
}

static void move_lister(struct adapter *c, const struct pass *p)
{
	struct resource *s = p->resource;
	struct lister *l = lister_of(p);

	s->is_dirty |= p->kind != PASS_RECENT &&
		       bytes_compare(value_buf_view(&l->cursor),
				     p->page.cursor) != 0 &&
		       (!p->page.is_last || c->w->state_edits.len ||
			adapter_now(c) > s->saved_us + CURSOR_SAVED_US);
	value_buf_set(&l->cursor, p->page.cursor);
	if (!p->page.is_last)
		return;
	l->due_us = l->begun_us + (p->kind == PASS_DELETED
					   ? s->table->deleted_every_us
					   : polling_interval_us(c, s));
	l->done_us = l->begun_us;
	l->begun_us = 0;
	l->has_deletes = false;
	if (p->kind == PASS_CHANGES)
		end_changes(c, s);
}

/* Warns of records without an ID, until a complete listing has none. */
static void report_without_id(struct adapter *c, const struct pass *p)
{
	struct resource *s = p->resource;
	struct call_problem *t = &s->problems[CALL_PROBLEM_NO_ID];

	s->n_without_id += p->page.n_without_id;
	if (!p->page.is_last)
		return;
	if (s->n_without_id && !t->err.code)
		adapter_event(c, "record_unread", s, (struct bytes){0},
			      "records without a valid ID were skipped; "
			      "give them an ID in the API");
	t->err.code = 0;
	t->hint =
		"give each record an ID in the API, or leave such records out with the table's `skip`";
	if (s->n_without_id)
		err_set_about(
			&t->err, ERR_CHANGED, s->table->name, NULL,
			"table %s: skipped %llu record%s without a valid ID; "
			"all other records are replicated",
			s->table->name, (unsigned long long)s->n_without_id,
			s->n_without_id == 1 ? "" : "s");
	s->n_without_id = 0;
}

static void move_cursor(struct adapter *c, const struct pass *p)
{
	if (p->kind == PASS_LOAD || p->kind == PASS_CHANGES)
		report_without_id(c, p);
	if (p->kind == PASS_LOAD) {
		move_load(c, p);
	} else if (p->kind != PASS_SWEEP) {
		move_lister(c, p);
	} else if (p->page.is_last) {
		adapter_sweep_listed(c);
	} else {
		value_buf_set(adapter_sweep_cursor(c, p->resource),
			      p->page.cursor);
	}
}

void adapter_listing_take_empty(struct adapter *c, struct resource *s,
				const struct service_page *page,
				int64_t begun_us)
{
	const struct pass p = {
		.resource = s, .kind = PASS_CHANGES, .page = *page};

	s->changes.begun_us = begun_us;
	adapter_problem_take(c, &s->problems[CALL_PROBLEM_READS], 0, NULL);
	polling_take_page(c, &p, true);
	move_cursor(c, &p);
}

/* The cursor has expired, so all records are listed again. */
static void lose_cursor(struct adapter *c, const struct pass *p)
{
	struct resource *s = p->resource;

	if (p->kind == PASS_RECENT) {
		value_buf_free(&s->recent.cursor);
		s->recent = (struct lister){0};
		return;
	}
	adapter_event(
		c, "cursor_lost", s, (struct bytes){0},
		"the API no longer accepts the stored cursor; "
		"Synod compares all records instead, and no action is needed");
	if (p->kind == PASS_LOAD)
		position_reach(position_of(c, p->load), (struct bytes){0});
	else if (p->kind == PASS_SWEEP)
		adapter_sweep_end(c);
	else
		lister_of(p)->cursor.len = 0;
	adapter_sweep_ask(s);
}

static void drop_page(struct pass *p)
{
	p->resource = NULL;
	arena_free(&p->arena);
	arena_init(&p->arena, 4096);
}

/* Counts the deletes and cleared values among records of the current page. */
static void preview_records(struct adapter *c,
			    const struct service_record *records, size_t n)
{
	const struct pass *p = &c->pass;

	adapter_clears_preview(c, p->resource, records, n);
	if (delete_queue_preview(c, p->resource, records, n) &&
	    !p->page.is_last && has_lister(p))
		lister_of(p)->has_deletes = true;
}

static enum request_purpose purpose_of(const struct pass *p)
{
	if (p->kind == PASS_SWEEP)
		return REQUEST_VERIFICATION;
	return p->kind == PASS_LOAD || (p->kind == PASS_CHANGES &&
					!p->resource->is_surveyed)
		       ? REQUEST_LOAD
		       : REQUEST_POLLING;
}

static void take_job_news(struct adapter *c, const struct pass *p)
{
	p->resource->page_due_us[p->kind] =
		p->page.wait_us ? adapter_now(c) + p->page.wait_us : 0;
	if (p->page.job_failure)
		adapter_event(c, "bulk_job_failed", p->resource,
			      (struct bytes){0},
			      "the listing continues without its bulk job, "
			      "which takes more requests but loses nothing: %s",
			      p->page.job_failure);
}

static void fetch_page(struct adapter *c, struct bytes cursor)
{
	struct pass *p = &c->pass;
	struct resource *s = p->resource;
	struct service_call call = adapter_call(c, s);
	struct lister *l = lister_of(p);
	const int64_t now_us = adapter_now(c);
	struct err e = {0};

	call.arena = &p->arena;
	call.purpose = purpose_of(p);
	call.is_background = call.purpose != REQUEST_POLLING;
	call.is_recent = p->kind == PASS_RECENT;
	p->at = 0;
	c->translator.has_open_create[s->place] =
		pending_write_has_create(c, s);
	const int rc = p->kind == PASS_DELETED
			       ? c->service.list_deleted(c->service.ctx, &call,
							 cursor, &p->page, &e)
			       : translator_list(&c->translator, &call, cursor,
						 &p->page, &e);

	const bool is_first = rc > 0 && has_lister(p) && !l->begun_us;

	if (is_first)
		l->begun_us = now_us;
	if (is_first && p->kind == PASS_RECENT)
		s->has_event = false;
	if (rc > 0 && p->kind != PASS_DELETED && p->kind != PASS_SWEEP)
		polling_take_page(c, p, is_first);
	if (rc > 0)
		take_job_news(c, p);
	if (rc == ERR_GAP && cursor.len)
		lose_cursor(c, p);
	else if (rc < 0)
		adapter_problem_take(c, &s->problems[CALL_PROBLEM_READS], rc,
				     &e);
	if (rc <= 0)
		drop_page(p);
	else
		preview_records(c, p->page.records, p->page.n);
}

/* -- the records of a page ------------------------------------------------- */
enum listed_record { LISTED_KNOWN, LISTED_COUNTS, LISTED_TO_READ };

static bool has_unchecked_column(const struct resource *s,
				 const struct service_record *r)
{
	for (const struct adapter_source *to = s->sources;
	     r->unchecked_field && to; to = to->next)
		for (size_t i = 0; i < to->table->table->n_fields; i++)
			if (to->fields[i] == r->unchecked_field)
				return true;
	return false;
}

static enum listed_record judge_mapped(struct adapter *c,
				       const struct service_record *r,
				       const struct id_map_entry *entry)
{
	const struct pass *p = &c->pass;
	const bool is_known = r->state == RECORD_WHOLE &&
			      adapter_observe_is_known(p->resource, entry, r);

	if (delete_queue_has(p->resource, r->id))
		return r->state == RECORD_DELETED ? LISTED_KNOWN
						  : LISTED_TO_READ;
	if (p->load)
		return is_known && !has_unchecked_column(p->resource, r)
			       ? LISTED_COUNTS
			       : LISTED_TO_READ;
	/* A computed field changes without a new version. Polls ignore that,
	 * because a listing may merely format a value differently. */
	const bool trusts_sign = r->state == RECORD_NAMED ||
				 (r->state == RECORD_WHOLE &&
				  (is_known || p->kind != PASS_SWEEP));

	if ((is_known && !adapter_children_are_listed(c, p->resource)) ||
	    !p->resource->sources ||
	    (trusts_sign && id_map_has_sign(entry, r->sign)))
		return LISTED_KNOWN;
	if (!adapter_observe_is_busy(c, p->resource, entry))
		return LISTED_TO_READ;
	adapter_due_add(c, p->resource, r->id);
	return LISTED_KNOWN;
}

/* Until a load has reached a record, only the load may decide how it relates to
 * the rows that the other sides have. */
static bool is_left_to_load(const struct adapter *c,
			    const struct service_record *r)
{
	const struct resource *s = c->pass.resource;
	struct id_map_entry entry;

	return c->pass.kind == PASS_RECENT &&
	       (s->is_two_way || s->pairs || s->takes_keys) &&
	       !adapter_listing_is_polled(c, s) &&
	       !id_map_by_id(&s->entries, r->id, &entry);
}

/*
 * Decides whether a listed record is skipped, used as listed, or read by ID.
 *
 * During the survey an unmapped record can be used as listed. Nothing has been
 * written yet, so a stale listing cannot resurrect a record that Synod deleted,
 * and an outdated record appears in a later listing.
 */
static enum listed_record judge_listed(struct adapter *c,
				       const struct service_record *r)
{
	const struct resource *s = c->pass.resource;
	struct id_map_entry entry;

	if (is_left_to_load(c, r))
		return LISTED_KNOWN;
	if (!s->table->can_get)
		return r->state == RECORD_NAMED ? LISTED_KNOWN : LISTED_COUNTS;
	if (id_map_by_id(&s->entries, r->id, &entry))
		return judge_mapped(c, r, &entry);
	if (r->state == RECORD_DELETED ||
	    (r->sign &&
	     (c->pass.kind == PASS_CHANGES || c->pass.kind == PASS_RECENT) &&
	     adapter_memo_get(c, MEMO_IGNORED, s, r->id) == r->sign))
		return LISTED_KNOWN;
	/* Most records of such a table are ignored, so none is read again. */
	if (r->state == RECORD_WHOLE &&
	    (s->table->is_on_demand || r->is_excluded) &&
	    r->values[0].state == VALUE_NULL && !pending_write_has_create(c, s))
		return LISTED_COUNTS;
	return r->state == RECORD_WHOLE &&
			       (!s->is_surveyed ||
				adapter_link_was_listed(c, s, r)) &&
			       !has_unchecked_column(s, r)
		       ? LISTED_COUNTS
		       : LISTED_TO_READ;
}

static void observe_listed(struct adapter *c, const struct service_record *r,
			   size_t n_later, int64_t asked_us)
{
	const struct pass *p = &c->pass;

	/* An excluded record is not read again, but a restore may know it. */
	if (has_unchecked_column(p->resource, r))
		r->values[r->unchecked_field].state = VALUE_NULL;
	adapter_observe(
		c, &(struct observation){.resource = p->resource,
					 .record = r,
					 .n_later = n_later,
					 .load = p->load,
					 .is_survey = p->kind == PASS_CHANGES &&
						      !p->resource->is_surveyed,
					 .asked_us = asked_us});
}

/* Reads the records at these indexes of the page, and clears the ID of each
 * that is finished. */
static void read_listed(struct adapter *c, const size_t *places, size_t n)
{
	struct pass *p = &c->pass;
	struct service_record *records =
		arena_zero(&c->turn, n, sizeof *records);
	const int64_t asked_us = adapter_now(c);

	for (size_t i = 0; i < n; i++)
		records[i].id = p->page.records[places[i]].id;
	adapter_read(c, p->resource, records, n);
	for (size_t i = 0; i < n; i++)
		if (records[i].state == RECORD_MISSING &&
		    p->page.records[places[i]].state == RECORD_DELETED)
			records[i].state = RECORD_DELETED;
	adapter_observe_missing(c, p->resource, records, n);
	preview_records(c, records, n);
	for (size_t i = 0; i < n && (i == 0 || adapter_has_room(c)); i++) {
		/* Children, such as comments, are captured in listed order. */
		if (records[i].state == RECORD_UNASKED &&
		    p->resource->table->parent_field)
			break;
		if (records[i].state == RECORD_UNASKED)
			continue;
		observe_listed(c, &records[i], n - i - 1, asked_us);
		p->page.records[places[i]].id.len = 0;
	}
}

/* A listing that a job waits for counts as its progress. A table's first
 * listing may in turn wait for that of any other. */
static void advance_jobs(struct adapter *c, const struct resource *s)
{
	for (struct adapter_job *job = c->jobs; job; job = job->next_taken) {
		const struct resource *own =
			job->n_final < job->n_mutations
				? job->mutations[job->n_final].resource
				: NULL;

		job->has_advanced |=
			adapter_listing_is_owed(s) ||
			(s->is_listing_awaited && own &&
			 (own == s || adapter_parent_resource(c, own) == s));
	}
}

static void work_page(struct adapter *c)
{
	struct pass *p = &c->pass;
	size_t places[ADAPTER_READS_MAX], n = 0;

	if (purpose_of(p) != REQUEST_POLLING)
		c->purpose = purpose_of(p);
	for (size_t i = p->at;
	     i < p->page.n && n < ADAPTER_READS_MAX && adapter_has_room(c);
	     i++) {
		struct service_record *r = &p->page.records[i];

		if (r->id.len == 0)
			continue;
		if (p->kind == PASS_DELETED)
			r->state = RECORD_DELETED;
		if (p->kind == PASS_SWEEP && r->state != RECORD_DELETED)
			adapter_sweep_note(c, p->resource, r->id);
		const enum listed_record verdict = judge_listed(c, r);

		/* The listing may be older than its response. */
		r->is_ripe = false;
		if (verdict == LISTED_COUNTS)
			observe_listed(c, r, p->page.n - i - 1, 0);
		if (verdict == LISTED_TO_READ)
			places[n++] = i;
		else
			r->id.len = 0;
	}
	if (n)
		read_listed(c, places, n);
	if (p->at == p->page.n || p->page.records[p->at].id.len == 0)
		advance_jobs(c, p->resource);
	while (p->at < p->page.n && p->page.records[p->at].id.len == 0)
		p->at++;
}

bool adapter_listing_turn(struct adapter *c)
{
	struct pass *p = &c->pass;
	struct bytes cursor = {0};

	if (p->resource &&
	    p->resource->problems[CALL_PROBLEM_READS].n_failures >
		    FAILURES_KEPT &&
	    p->resource->problems[CALL_PROBLEM_READS].due_us > adapter_now(c))
		drop_page(p);
	if (p->resource && !adapter_may_read(c, p->resource))
		return false;
	if (!p->resource) {
		if (!choose_pass(c, &cursor))
			return false;
		if (p->kind == PASS_CHANGES &&
		    polling_check_together(c, p->resource))
			p->resource = NULL;
		else
			fetch_page(c, cursor);
	}
	if (p->resource)
		work_page(c);
	if (p->resource && p->at == p->page.n) {
		adapter_problem_take(
			c, &p->resource->problems[CALL_PROBLEM_READS], 0, NULL);
		move_cursor(c, p);
		drop_page(p);
	}
	return true;
}
