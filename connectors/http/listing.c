#include "connectors/http/listing.h"

#include <inttypes.h>
#include <stdio.h>

#include "base/digest.h"
#include "connectors/common/value/text_scan.h"

enum {
	MILLI_US = 1000,
	SECOND_US = 1000000,
	/* A Date has whole seconds, and an answer takes its time. */
	SKEW_MIN_US = 3 * SECOND_US,
	/* Of a query whose pages do not join. Then the listing ends, and the
	 * next one makes up for it. */
	PASSES_MAX = 8,
	/* A page may come again by chance, where new rows push it on. */
	LOOPS_MAX = 3,
	EMPTY_PAGES_MAX = 1000,
	/* So often a listing begins anew for a refused page. Then that is an
	 * error, for so long, before it begins once more. */
	REFUSALS_MAX = 2,
	REFUSED_REST_US = 60 * SECOND_US,
	/* A recent listing looks back this far, at most. */
	RECENT_OVERLAP_US = 30 * SECOND_US
};

static int64_t least(int64_t a, int64_t b)
{
	return a < b ? a : b;
}

static int64_t most(int64_t a, int64_t b)
{
	return a > b ? a : b;
}

static void begin_query(struct http_listing *l)
{
	l->run.query = (struct listing_query){0};
}

void listing_begin(struct http_listing *l, const struct listing_rules *rules)
{
	int64_t now_us = most(rules->wall_us + l->skew_us, l->since_us);

	if (l->run.is_begun)
		return;
	l->run = (struct listing_run){
		.is_begun = true,
		.from_us = l->since_us,
		.ends_us = {now_us - now_us % SECOND_US + SECOND_US},
		.n_ends = 1};
}

struct bytes listing_page(const struct http_listing *l)
{
	const struct listing_query *q = &l->run.query;

	return q->is_checking ? q->doubted.page : q->page;
}

/* -- time ------------------------------------------------------------------ */
static void note_clock(struct http_listing *l,
		       const struct listing_rules *rules, int64_t date_us)
{
	struct listing_run *run = &l->run;
	int64_t skew_us = date_us - rules->wall_us;

	if (run->wall_us)
		return;
	run->wall_us = rules->wall_us;
	run->began_us = date_us;
	if (!date_us)
		return;
	l->skew_us = most(skew_us, -skew_us) < SKEW_MIN_US ? 0 : skew_us;
	/* {now} was a guess, and too early: one more span has the rest. */
	if (rules->has_now && date_us > run->ends_us[0] + SKEW_MIN_US) {
		run->ends_us[run->n_ends++] = run->ends_us[0];
		run->ends_us[0] = date_us + SECOND_US;
	}
}

static void note_times(struct http_listing *l, const struct service_page *rows)
{
	struct listing_query *q = &l->run.query;

	for (size_t i = 0; i < rows->n; i++) {
		int64_t us = rows->records[i].changed_us;
		q->is_unsorted |= us == 0 || us < q->newest_us;
		if (us == 0)
			continue;
		q->oldest_us = q->oldest_us ? least(q->oldest_us, us) : us;
		q->newest_us = most(q->newest_us, us);
		l->run.newest_us = most(l->run.newest_us, us);
	}
}

static int64_t overlap_of(const struct listing_rules *rules, bool is_recent)
{
	/* The second of the Date is not over, and {since} may leave it out. */
	const int64_t us = most(rules->api->overlap_us, SECOND_US);

	return is_recent ? least(us, RECENT_OVERLAP_US) : us;
}

struct http_listing listing_recent(const struct http_listing *l,
				   const struct listing_rules *rules,
				   int64_t date_us)
{
	return (struct http_listing){.form = l->form,
				     .since_us =
					     date_us - overlap_of(rules, true),
				     .is_later = true,
				     .skew_us = l->skew_us,
				     .longest = l->longest,
				     .is_size_wrong = true};
}

/* Where the listing behind this one begins. */
static int64_t next_since(const struct http_listing *l,
			  const struct listing_rules *rules)
{
	const struct listing_run *run = &l->run;
	int64_t overlap_us = overlap_of(rules, rules->is_recent);
	int64_t us = run->began_us;

	if (run->is_unsure || !rules->has_since || rules->api->cursor)
		return l->since_us;
	/* The newest row may have been changed while the listing ran, or have a
	 * time that is yet to come. */
	if (!run->began_us)
		us = least(run->newest_us, rules->wall_us) -
		     most(rules->wall_us - run->wall_us, 0);
	if (rules->has_now)
		us = least(us, run->ends_us[0]);
	return run->began_us ? us - overlap_us
			     : most(us - overlap_us, l->since_us);
}

/* -- the end of a query ---------------------------------------------------- */
static int too_many(const struct listing_rules *rules, const char *why,
		    struct err *e)
{
	return err_set_about(e, ERR_LIMIT, rules->table, NULL,
			     "`%s` of table %s reached its `cap` of %" PRIu64
			     " rows, and %s",
			     rules->word, rules->table, rules->api->cap, why);
}

static int pass_cap(struct http_listing *l, const struct listing_rules *rules,
		    struct err *e)
{
	static const char one_time[] =
		"all of them have the same modification time; "
		"use a request without this limit, "
		"or split the records into several tables with a filter";
	struct listing_run *run = &l->run;
	const struct listing_query *q = &run->query;
	int64_t low_us = run->from_us, high_us = run->ends_us[run->n_ends - 1];

	if (!rules->has_since || (q->is_unsorted && !rules->has_now))
		return too_many(
			rules,
			"cannot continue after them; "
			"make the request start at {since}, "
			"and either end at {now} or sort by `changed`, oldest first",
			e);
	if (!rules->has_now) {
		if (q->oldest_us == q->newest_us || low_us >= q->newest_us)
			return too_many(rules, one_time, e);
		/* Just in front of it, since {since} may not count itself;
		 * where that has brought no new row, it does. */
		run->from_us = q->newest_us - (low_us != q->newest_us - 1);
		begin_query(l);
		return 0;
	}
	/* Halves overlap by a millisecond, so they never get down to two. */
	if (high_us - low_us <= 3LL * MILLI_US ||
	    run->n_ends == LISTING_SPANS_MAX)
		return too_many(rules, one_time, e);
	/* Rows may look sorted by chance, so that only chooses the cut. */
	if (!q->is_unsorted &&
	    least(high_us, q->newest_us) - most(low_us, q->oldest_us) >
		    2LL * SECOND_US) {
		low_us = most(low_us, q->oldest_us);
		high_us = least(high_us, q->newest_us);
	}
	run->ends_us[run->n_ends++] = low_us + (high_us - low_us) / 2;
	begin_query(l);
	return 0;
}

static int end_query(struct http_listing *l, const struct listing_rules *rules,
		     struct service_page *rows, struct err *e)
{
	struct listing_run *run = &l->run;
	bool is_doubted = run->query.is_shaken ||
			  (run->query.has_moved && run->query.is_unsorted &&
			   run->n_passes == 0);

	if (is_doubted && ++run->n_passes < PASSES_MAX) {
		begin_query(l);
		return 0;
	}
	run->n_passes = 0;
	run->is_unsure |= run->query.is_shaken;
	if (run->query.turn == LISTING_CAPPED)
		return pass_cap(l, rules, e);
	if (run->n_ends > 1) {
		/* A row on the border counts, whichever side leaves it out. */
		run->from_us = run->ends_us[--run->n_ends] - MILLI_US;
		run->ends_us[run->n_ends] = 0;
		begin_query(l);
		return 0;
	}
	l->since_us = next_since(l, rules);
	l->is_later |= !run->is_unsure;
	*run = (struct listing_run){0};
	rows->is_last = true;
	return 0;
}

/* -- pages that join ------------------------------------------------------- */
static int64_t anchor_of(const struct service_record *r)
{
	uint64_t digest = digest64_seed(r->id.data, r->id.len, r->sign);

	return (int64_t)(digest >> 17 | 1);
}

static struct listing_page note_page(const struct service_page *rows)
{
	struct listing_page p = {0};
	uint64_t ids = 0;

	for (size_t i = 0; i < rows->n; i++)
		ids = digest64_seed(rows->records[i].id.data,
				    rows->records[i].id.len, ids + 1);
	p.ids = (int64_t)(ids >> 1);
	for (size_t i = 0; rows->n && i < LISTING_ANCHORS; i++) {
		size_t back = i * (rows->n - 1) / (LISTING_ANCHORS - 1);
		p.anchors[i] = anchor_of(&rows->records[rows->n - 1 - back]);
	}
	return p;
}

/* Rows that were not changed keep their order. So whatever stood behind the
 * earlier page stands behind such a row of it. */
static bool joins(const struct listing_page *earlier,
		  const struct service_page *rows)
{
	for (size_t i = 0; i < rows->n; i++) {
		int64_t anchor = anchor_of(&rows->records[i]);
		for (size_t k = 0; k < LISTING_ANCHORS; k++)
			if (earlier->anchors[k] == anchor)
				return true;
	}
	return false;
}

/* A number, or a link with a parameter that numbers pages or rows. */
static bool is_counted(struct bytes page)
{
	static const char *const words[] = {"page",    "offset", "start",
					    "startat", "skip",   "$skip",
					    "%24skip"};
	struct text_scan s = text_scan(page);
	size_t from = 0;

	if (text_scan_digits(&s).len == page.len)
		return true;
	for (size_t i = 0; i + 1 < page.len; i++) {
		if (page.data[i] == '?' || page.data[i] == '&')
			from = i + 1;
		if (page.data[i] != '=' || page.data[i + 1] < '0' ||
		    page.data[i + 1] > '9')
			continue;
		struct bytes name = {page.data + from, i - from};
		for (size_t k = 0; k < sizeof words / sizeof *words; k++)
			if (text_is_word(name, words[k]))
				return true;
	}
	return false;
}

static void check_page(struct listing_query *q, struct service_page *rows)
{
	bool is_same = note_page(rows).ids == q->doubted.ids;

	q->has_moved |= !is_same;
	if (is_same)
		rows->n = 0;
	else if (q->doubted.anchors[0] && !joins(&q->doubted, rows))
		q->is_shaken = true;
	q->is_checking = false;
	q->doubted = (struct listing_page){0};
	if (q->turn != LISTING_ON && q->is_loose && !q->is_shaken) {
		q->is_loose = false;
		q->is_checking = true;
		q->doubted = q->last;
	}
}

/* -- the next page --------------------------------------------------------- */
static bool counts_itself(const struct listing_rules *rules)
{
	return rules->api->next == API_NEXT_COUNT ||
	       rules->api->next == API_NEXT_OFFSET;
}

/* Systems give fewer rows than they are asked for, or than they used to,
 * without a word. Such a limit is a round number, mostly. */
static bool is_round(int64_t n)
{
	return n % 10 == 0 || n % 25 == 0;
}

/* A first listing does not trust the size that its request asks for at all. */
static bool is_short(const struct http_listing *l,
		     const struct listing_rules *rules, int64_t n)
{
	if (is_round(n))
		return n == 0;
	return n < l->longest ||
	       (n < rules->size && l->is_later && !l->is_size_wrong);
}

static struct bytes number_text(int64_t n, struct arena *arena)
{
	char text[24];

	snprintf(text, sizeof text, "%" PRId64, n);
	return bytes_of_text(arena_strdup(arena, text));
}

/* Counts the page, and gives the one behind it; empty: there is none. */
static struct bytes count_page(struct http_listing *l,
			       const struct listing_rules *rules,
			       const struct listing_answer *a,
			       struct arena *arena)
{
	struct listing_query *q = &l->run.query;
	bool is_offset = rules->api->next == API_NEXT_OFFSET;
	int64_t n = (int64_t)a->rows.n, at = 0;
	struct text_scan s = text_scan(q->page);
	bool is_end =
		a->is_last || (a->tells_last ? n == 0 : is_short(l, rules, n));

	if (counts_itself(rules) && q->n_pages && n > is_offset &&
	    l->longest < rules->size)
		l->is_size_wrong = true;
	if (is_offset && text_scan_number(&s, 1, 18, &at))
		q->n_rows = at;
	q->n_rows += n;
	q->n_pages++;
	q->n_empty = n ? 0 : q->n_empty + 1;
	l->longest = most(l->longest, n);
	if (!counts_itself(rules)) {
		bool is_stuck = n == 0 && bytes_compare(a->next, q->page) == 0;
		return a->is_last || is_stuck ? (struct bytes){0} : a->next;
	}
	if (is_end)
		return (struct bytes){0};
	/* One row is read twice, which joins the pages without a request. */
	return number_text(is_offset ? q->n_rows - (n > 1) : q->n_pages + 1,
			   arena);
}

/* Brent's way to find a cycle with one page in mind. */
static int watch_loop(struct listing_query *q,
		      const struct listing_rules *rules, struct bytes token,
		      struct err *e)
{
	int64_t seen = (int64_t)(digest64_seed(token.data, token.len,
					       (uint64_t)q->last.ids) >>
				 1);

	q->n_loops += seen == q->loop;
	if ((q->n_pages & (q->n_pages - 1)) == 0)
		q->loop = seen;
	if (q->n_loops < LOOPS_MAX && q->n_empty < EMPTY_PAGES_MAX)
		return 0;
	return err_set_about(
		e, ERR_DATA, rules->table, NULL,
		"`%s` of table %s keeps returning identical or empty pages; "
		"check `next`, `last`, and {page} or {cursor} in the request",
		rules->word, rules->table);
}

static int take_page(struct http_listing *l, const struct listing_rules *rules,
		     struct listing_answer *a, struct arena *arena,
		     struct err *e)
{
	struct listing_query *q = &l->run.query;
	struct listing_page earlier = q->last;
	bool may_shift = q->n_pages && is_counted(q->page);
	struct bytes next = count_page(l, rules, a, arena);

	q->last = note_page(&a->rows);
	/* Some systems give their last page under any higher number. */
	int64_t n = (int64_t)a->rows.n;
	if (counts_itself(rules) && q->last.ids == earlier.ids &&
	    (n < l->longest || (n < rules->size && !is_round(n))))
		next.len = 0;
	if (is_counted(q->page))
		q->last.page = q->page;
	bool was_loose = q->is_loose;
	may_shift = may_shift && (q->n_pages == 2 || earlier.page.len);
	q->is_loose = may_shift && !joins(&earlier, &a->rows);
	if (may_shift && !q->is_shaken && (q->is_loose || was_loose)) {
		q->is_checking = true;
		q->doubted = earlier;
	}
	if (may_shift && a->rows.n &&
	    anchor_of(a->rows.records) == earlier.anchors[0]) {
		a->rows.records++;
		a->rows.n--;
	}
	note_times(l, &a->rows);
	q->page = next;
	q->refused_us = 0;
	q->turn = next.len ? LISTING_ON : LISTING_END;
	if (rules->api->cap && (uint64_t)q->n_rows >= rules->api->cap)
		q->turn = LISTING_CAPPED;
	if (q->turn != LISTING_ON)
		return 0;
	return watch_loop(q, rules, is_counted(next) ? bytes_of_text("") : next,
			  e);
}

/* An API may return fewer records than were asked for, with a token for the
 * rest. */
static bool has_more_ids(const struct api_listing *api,
			 const struct listing_answer *a)
{
	if (a->rows.n == 0 || a->is_last)
		return false;
	return a->next.len || (api->by_id.max ? a->rows.n >= api->by_id.max
					      : api->next != API_NEXT_PATH);
}

static int take_by_id(struct http_listing *l, const struct listing_rules *rules,
		      const struct listing_answer *a, struct err *e)
{
	struct listing_query *q = &l->run.query;
	size_t n = a->rows.n;

	note_times(l, &a->rows);
	if (!has_more_ids(rules->api, a)) {
		q->turn = LISTING_END;
		return 0;
	}
	while (n && !a->rows.records[n - 1].id.len)
		n--;
	if (!n || bytes_compare(a->rows.records[n - 1].id, q->page) == 0)
		return err_set_about(
			e, ERR_DATA, rules->table, NULL,
			"`by_id` of table %s does not advance; "
			"check that it sorts by ID, and selects the IDs after {page}",
			rules->table);
	q->page = a->rows.records[n - 1].id;
	q->n_pages++;
	return watch_loop(q, rules, q->page, e);
}

/* Of a feed, whose cursor moves with the last page of each query. */
static int take_feed(struct http_listing *l, const struct listing_rules *rules,
		     struct listing_answer *a, struct arena *arena,
		     struct err *e)
{
	struct listing_query *q = &l->run.query;
	bool has_moved = a->feed.len && bytes_compare(a->feed, l->feed) != 0;

	q->page = count_page(l, rules, a, arena);
	q->last.ids = note_page(&a->rows).ids;
	if (q->page.len)
		return watch_loop(q, rules, q->page, e);
	if (!a->feed.len && a->rows.n && !a->is_last)
		return err_set_about(
			e, ERR_DATA, rules->table, NULL,
			"the response to `%s` of table %s has no value at %s; "
			"set `cursor` to the path of the cursor",
			rules->word, rules->table, rules->api->cursor);
	if (has_moved)
		l->feed = a->feed;
	if (a->tells_last ? a->is_last
			  : !has_moved || a->rows.n == 0 ||
				    rules->api->next != API_NEXT_NONE)
		q->turn = LISTING_END;
	else if (counts_itself(rules) && has_moved)
		begin_query(l);
	else
		return watch_loop(q, rules, l->feed, e);
	return 0;
}

int listing_take(struct http_listing *l, const struct listing_rules *rules,
		 struct listing_answer *a, struct arena *arena, struct err *e)
{
	struct listing_query *q = &l->run.query;
	int rc = 0;

	note_clock(l, rules, a->date_us);
	if (q->is_checking)
		check_page(q, &a->rows);
	else if (rules->api->by_id.method)
		rc = take_by_id(l, rules, a, e);
	else if (rules->api->cursor)
		rc = take_feed(l, rules, a, arena, e);
	else
		rc = take_page(l, rules, a, arena, e);
	if (rc || q->is_checking || q->turn == LISTING_ON)
		return rc;
	return end_query(l, rules, &a->rows, e);
}

int listing_refused(struct http_listing *l, const struct listing_rules *rules,
		    struct err *e)
{
	struct listing_query *q = &l->run.query;
	struct service_page none = {0};

	/* The page would have reached beyond the cap. */
	if (rules->api->cap && !rules->api->cursor && !q->is_checking &&
	    (uint64_t)(q->n_rows + l->longest) > rules->api->cap) {
		q->turn = LISTING_CAPPED;
		int rc = end_query(l, rules, &none, e);
		return rc ? rc : 1;
	}
	/* The token has expired, but the records so far need not come again. */
	if (rules->is_sorted && rules->has_since && !rules->api->cursor &&
	    !q->is_unsorted && !q->is_shaken && !q->is_loose &&
	    !q->is_checking && q->newest_us - 1 > l->run.from_us) {
		l->run.from_us = q->newest_us - 1;
		begin_query(l);
		return 1;
	}
	if (l->run.n_refusals >= REFUSALS_MAX) {
		if (!q->refused_us) {
			q->refused_us = rules->wall_us;
			return 1;
		}
		if (rules->wall_us - q->refused_us < REFUSED_REST_US)
			return 0;
	}
	l->run.n_refusals++;
	begin_query(l);
	return 1;
}
