/* What follows from the coverage once the log is read: on which side of the
 * point an event is, and whether the log can answer for the point at all. */
#include <inttypes.h>
#include <stdio.h>

#include "base/clock.h"
#include "node/task/history/inner.h"
#include "proto/definition.pb-c.h"

enum { GAP_TEXT_MAX = 160 };

bool reach_is_after(const struct row_history *h, const struct history_record *r)
{
	const struct history_source *s =
		&h->coverage.sources[r->event.connection_id];

	return r->is_late ||
	       (history_is_captured(&r->event) && s->cut && r->seq >= s->cut);
}

bool reach_is_undecided(const struct row_history *h,
			const struct history_record *r)
{
	const struct history_source *s =
		&h->coverage.sources[r->event.connection_id];

	return !h->q.at.index && r->event.cause == HISTORY_CHANGE && s->cut &&
	       r->seq >= s->cut && (!s->cut_end || r->seq < s->cut_end) &&
	       r->event.time_us <= h->q.at.time_us;
}

static bool has_point(const struct row_history *h)
{
	return h->q.at.index || h->q.at.time_us;
}

/* *is_emptied: a TRUNCATE after the point deleted rows that the log lacks. */
static bool is_complete_at_point(const struct row_history *h, bool *is_emptied)
{
	bool is_complete = false, was_complete = false;

	*is_emptied = false;
	for (size_t i = 0; i < h->coverage.n_marks; i++) {
		const struct history_mark *m = &h->coverage.marks[i];
		const bool is_after =
			has_point(h) && reach_is_after(h, &m->record);

		*is_emptied |=
			is_after && m->kind == MARK_TRUNCATE && !is_complete;
		is_complete = m->kind != MARK_FORGET;
		if (!is_after)
			was_complete = is_complete;
	}
	return was_complete;
}

static int64_t last_blind_truncate_us(const struct row_history *h)
{
	bool is_complete = false;
	int64_t time_us = 0;

	for (size_t i = 0; i < h->coverage.n_marks; i++) {
		const struct history_mark *m = &h->coverage.marks[i];

		if (m->kind == MARK_TRUNCATE && !is_complete)
			time_us = m->record.event.time_us;
		is_complete = m->kind != MARK_FORGET;
	}
	return time_us;
}

void reach_summarize(struct row_history *h)
{
	struct history_summary *s = &h->summary;
	bool is_emptied;

	s->gaps = h->coverage.gaps;
	s->n_gaps = h->coverage.n_gaps;
	s->is_complete = is_complete_at_point(h, &is_emptied);
	s->blindly_emptied_us = last_blind_truncate_us(h);
	s->earliest_us = s->is_cut_off ? h->first_us : 0;
	for (size_t i = 0; i < s->n_gaps; i++) {
		const struct history_gap *gap = &s->gaps[i];

		if (gap->cause != HISTORY_GAP_START &&
		    gap->begin_index > s->first_index)
			continue;
		if (!gap->end_index) {
			s->earliest_us = 0;
			return;
		}
		if (s->earliest_us < gap->end_us)
			s->earliest_us = gap->end_us;
	}
}

const struct history_summary *history_summary(const struct row_history *h)
{
	return &h->summary;
}

static bool begins_with_key_change(const struct row_history *h)
{
	const struct history_form *f = &h->lineage.forms[0];

	return f->is_new && f->table->table->n_predecessor_ids;
}

const char *history_gap_text(const struct row_history *h,
			     const struct history_gap *gap, char *buf,
			     size_t cap)
{
	const char *name =
		catalog_name(h->q.catalog, gap->connection_id, "a source");

	if (gap->cause == HISTORY_GAP_START && begins_with_key_change(h))
		snprintf(buf, cap, "its primary key has changed since");
	else if (gap->cause == HISTORY_GAP_START)
		snprintf(buf, cap, "its initial load from %.63s had not ended",
			 name);
	else if (gap->cause == HISTORY_GAP_RELOAD)
		snprintf(
			buf, cap,
			"a revision had it loaded or compared again from %.63s",
			name);
	else if (gap->cause == HISTORY_GAP_PAUSE)
		snprintf(buf, cap, "it was paused, and %.63s was not captured",
			 name);
	else
		snprintf(
			buf, cap,
			"changes of %.63s may have been missed until it was resynchronized",
			name);
	return buf;
}

static const char *why_incomplete(const struct row_history *h)
{
	const struct history_form *f = &h->lineage.forms[h->lineage.n - 1];

	if (catalog_is_load_off(f->table->sync))
		return "the log has no earlier version: the sync has `load: "
		       "none`";
	if (begins_with_key_change(h))
		return "the log has no earlier version: history begins with the change of the primary key";
	if (h->summary.has_spans)
		return "the log has no earlier version: the initial load bypassed it (`history: true` prevents this)";
	if (h->summary.is_cut_off)
		return "the log has no earlier version: retention has removed the initial load";
	return "the log has no earlier version: no complete load preceded that time";
}

const char *history_unknown_text(const struct row_history *h,
				 enum history_unknown_reason why)
{
	static const char *const texts[HISTORY__UNKNOWN_REASONS] = {
		[HISTORY_NO_VALUE] =
			"the log lacks the old value of a column that has changed since",
		[HISTORY_NO_CONTENT] =
			"the log no longer has a large value of the row",
		[HISTORY_UNREADABLE] =
			"its source had a row that could not be captured",
		[HISTORY_DIFFERING] =
			"the sides had different rows, and no version had won yet",
		[HISTORY_CONCURRENT] =
			"sides changed it concurrently, before and after that time",
		[HISTORY_UNCAPTURED] =
			"it was changed at an unknown time without being captured",
		[HISTORY_GROUPED] =
			"its source does not tell whether the change was committed just before or just after that time",
	};

	return why == HISTORY_NO_VERSION ? why_incomplete(h) : texts[why];
}

/* -- refusals -------------------------------------------------------------- */
static const char *table_name(const struct row_history *h)
{
	return h->lineage.forms[h->lineage.n - 1].table->table->name;
}

static bool covers_point(const struct row_history *h,
			 const struct history_gap *gap)
{
	if (gap->begins_after_point)
		return false;
	return h->q.at.index ? gap->end_index > h->q.at.index
			     : gap->end_us > h->q.at.time_us;
}

static int refuse_in_gap(const struct row_history *h,
			 const struct history_gap *gap, struct err *e)
{
	char why[GAP_TEXT_MAX], begin[CLOCK_TEXT_MAX], end[CLOCK_TEXT_MAX];

	history_gap_text(h, gap, why, sizeof why);
	if (!gap->end_index)
		return err_set(
			e, ERR_GAP,
			"table %.100s: the change log is not complete yet, "
			"because it is paused, loading or being resynchronized on %.63s; "
			"try again when synodctl sync show reports it as followed",
			table_name(h),
			catalog_name(h->q.catalog, gap->connection_id,
				     "a source"));
	clock_format(gap->begin_us, begin);
	clock_format(gap->end_us, end);
	const bool has_before =
		gap->begin_us && gap->cause != HISTORY_GAP_START;

	return err_set(
		e, ERR_GAP,
		"table %.100s: the change log cannot tell its rows at that time, because %s; "
		"use a time %s%s%sfrom %s on",
		table_name(h), why, has_before ? "before " : "",
		has_before ? begin : "", has_before ? " or " : "", end);
}

static int check_retention(const struct row_history *h, struct err *e)
{
	char first[CLOCK_TEXT_MAX];

	if (!h->summary.is_cut_off ||
	    (h->q.at.index ? h->q.at.index + 1 >= h->summary.first_index
			   : h->first_us && h->q.at.time_us >= h->first_us))
		return 0;
	clock_format(h->summary.earliest_us ? h->summary.earliest_us
					    : h->first_us,
		     first);
	return err_set(
		e, ERR_GAP,
		"table %.100s: the change log on this node does not reach back that far, "
		"but begins with entry %" PRIu64 "; use a time from %s on",
		table_name(h), h->summary.first_index, first);
}

int history_check(const struct row_history *h, struct err *e)
{
	const struct history_gap *latest = NULL;
	bool is_emptied;

	if (check_retention(h, e))
		return ERR_GAP;
	if (h->coverage.unfinished_id)
		return err_set(
			e, ERR_GAP,
			"table %.100s: a large transaction of %.63s from before that time is still being captured; "
			"try again when synodctl sync lag shows no lag",
			table_name(h),
			catalog_name(h->q.catalog, h->coverage.unfinished_id,
				     "a source"));
	for (size_t i = 0; i < h->summary.n_gaps; i++) {
		const struct history_gap *gap = &h->summary.gaps[i];

		if (!gap->end_index)
			return refuse_in_gap(h, gap, e);
		if (covers_point(h, gap) &&
		    (!latest || gap->end_index > latest->end_index))
			latest = gap;
	}
	if (latest)
		return refuse_in_gap(h, latest, e);
	const bool is_complete = is_complete_at_point(h, &is_emptied);

	if (is_emptied)
		return err_set(
			e, ERR_GAP,
			"table %.100s was truncated since, and of some rows %s; "
			"use a backup of the database",
			table_name(h), why_incomplete(h));
	if (h->q.wants_all && !is_complete)
		return err_set(
			e, ERR_GAP,
			"table %.100s: all its rows are needed, but of some %s",
			table_name(h), why_incomplete(h));
	return 0;
}
