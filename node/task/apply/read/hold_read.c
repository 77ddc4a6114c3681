/* A held change is skipped at its own entry, and is read again as a part of its
 * release. Both depend only on the replicated steps, so every owner of the task
 * writes it at the same index and ordinal. */
#include <inttypes.h>

#include "node/task/apply/read/internal.h"
#include "proto/keyless.h"

enum {
	SURVEY_ENTRIES = 4096,
	/* A replayed dead letter may expand to this many rows. */
	REPLAY_ORDINALS = 1 << 16,
};

/* -- releases -------------------------------------------------------------- */
static const struct hold_step *release_at(const struct hold *h, uint64_t index)
{
	for (size_t i = h ? h->n_steps : 0;
	     i-- > 0 && h->steps[i].index >= index;)
		if (h->steps[i].index == index && h->steps[i].is_release)
			return &h->steps[i];
	return NULL;
}

uint64_t holding_next_release(const struct apply *a, uint64_t after)
{
	const struct tasks *known = &a->read->holding.known;
	uint64_t first = UINT64_MAX;

	for (size_t i = 0; i < known->n_holds; i++) {
		const struct hold *h = &known->holds[i];

		for (size_t j = h->n_steps;
		     j-- > 0 && h->steps[j].index > after;)
			if (h->steps[j].is_release && h->steps[j].index < first)
				first = h->steps[j].index;
	}
	return first;
}

int holding_next_entry(struct apply *a, uint64_t after, struct task_entry *out,
		       uint64_t *upto, struct err *e)
{
	const int rc = a->ports->next_entry(a->ports->ctx, after, out, upto, e);

	if (rc < 0)
		return rc;
	const uint64_t reached = rc ? out->index : *upto;

	holding_refresh(a, reached);
	if (after >= a->read->holding.end)
		return rc;
	if (after < a->read->holding.horizon)
		return err_set(
			e, ERR_NOTFOUND,
			"the held changes that were written after log entry %" PRIu64
			" are no longer known",
			after);
	const uint64_t release = holding_next_release(a, after);

	if (release > reached)
		return rc;
	*out = (struct task_entry){.index = release, .is_release = true};
	return 1;
}

struct held_reader holding_open_release(const struct apply *a, uint64_t index)
{
	const struct tasks *known = &a->read->holding.known;
	struct held_reader r = {.at = index, .release = index};

	for (size_t i = 0; i < known->n_holds; i++) {
		const struct hold_step *s = release_at(&known->holds[i], index);

		if (!s)
			continue;
		r.at = s->from < r.at ? s->from : r.at;
		r.end = s->to > r.end ? s->to : r.end;
		r.is_last |= !s->is_held;
	}
	r.end = r.end < index ? r.end : index;
	return r;
}

static int place_in_release(struct apply *a, struct held_reader *r,
			    struct task_entry *entry, struct err *e)
{
	struct delivery_reader in;
	struct delivery d;
	int rc = group_deliveries(a, entry, &in);

	entry->held_index = entry->index;
	entry->index = r->release;
	entry->first_ordinal = r->next_ordinal;
	/* Their own topic got them when they were captured. */
	entry->schema_changes = (struct bytes){0};
	/* Erased rows count, so that an erasure shifts no ordinals. */
	while (rc >= 0 && (rc = delivery_next(&in, &d)) > 0)
		if (!holding_is_skipped(a, entry, &d.change))
			r->next_ordinal =
				entry->first_ordinal + d.ordinal +
				(entry->is_replay ? REPLAY_ORDINALS : 1);
	return rc ? group_fail_entry(entry, rc, e) : 1;
}

int holding_read(struct apply *a, struct held_reader *r, struct task_entry *out,
		 struct err *e)
{
	while (r->at < r->end) {
		uint64_t upto = r->at;
		const int rc = a->ports->next_entry(a->ports->ctx, r->at, out,
						    &upto, e);

		if (rc < 0)
			return rc;
		if (rc > 0 && out->index <= r->end) {
			r->at = out->index;
			return r->release ? place_in_release(a, r, out, e) : 1;
		}
		if (rc == 0 && upto <= r->at)
			return group_fail_entry(
				&(struct task_entry){.index = r->end}, ERR_BUSY,
				e);
		r->at = rc > 0 || upto > r->end ? r->end : upto;
	}
	return 0;
}

bool holding_is_cut(const struct apply *a, uint64_t index)
{
	const struct tasks *known = &a->read->holding.known;

	if (index >= a->read->holding.end || index <= a->cut_upto)
		return false;
	for (size_t i = 0; i < known->n_holds; i++) {
		const struct hold_step *s =
			hold_step_at(&known->holds[i], index);

		if (s && s->is_part)
			return true;
	}
	return false;
}

/* -- held changes ---------------------------------------------------------- */
bool holding_removes_key(const struct change *c)
{
	return c->op == CHANGE_DELETE || c->op == CHANGE_ABSENT ||
	       c->op == CHANGE_TRUNCATE || c->op == CHANGE_MOVE;
}

static void note_change(struct held_table *t, uint64_t index, bool is_removal)
{
	if (index > t->change_index)
		t->change_index = index;
	if (is_removal && index > t->removal_index)
		t->removal_index = index;
}

/* A span cannot wait, because its source's snapshot does not. The task refuses
 * it instead (span.c), and its rows then come through the log. */
bool holding_is_skipped(struct apply *a, const struct task_entry *entry,
			const struct change *c)
{
	const struct hold *h =
		c->op == CHANGE_SPAN ? NULL : holding_find(a, c->table_id);

	if (entry->held_index) {
		const struct hold_step *s = release_at(h, entry->index);

		return !s || entry->held_index <= s->from ||
		       entry->held_index > s->to;
	}
	const struct hold_step *s = hold_step_at(h, entry->index - 1);

	if (!s || !s->is_held)
		return false;
	note_change(holding_table(a, c->table_id), entry->index,
		    holding_removes_key(c));
	return true;
}

int holding_next_delivery(struct apply *a, const struct task_entry *entry,
			  struct delivery_reader *r, struct delivery *out)
{
	int rc;

	do
		rc = delivery_next(r, out);
	while (rc > 0 && ((entry->index <= a->read->holding.end &&
			   holding_is_skipped(a, entry, &out->change)) ||
			  !erased_admit(a, entry, out)));
	return rc;
}

static size_t weigh_removal(const struct change *c)
{
	if (c->op == CHANGE_TRUNCATE || c->op == CHANGE_ABSENT)
		return LIMIT_REFILL_ROWS_MIN;
	return c->op == CHANGE_DELETE && !c->is_key_changed;
}

int holding_find_cursor(struct apply *a, struct held_table *t,
			const uint64_t *floor, struct err *e)
{
	const struct hold *h = holding_find(a, t->id);
	const uint64_t from = floor ? hold_position(h, *floor) : 0;
	struct held_reader r = {.at = from, .end = hold_position(h, a->upto)};
	struct delivery_reader in;
	struct task_entry entry;
	struct delivery d;
	size_t run = 0;
	int rc = 0;

	t->cursor = 0;
	if (!floor || keyless_is(catalog_table(a->spec->catalog, t->id)->table))
		return 0;
	while (!t->cursor && (rc = holding_read(a, &r, &entry, e)) > 0) {
		rc = group_deliveries(a, &entry, &in);
		while (rc >= 0 && (rc = delivery_next(&in, &d)) > 0) {
			const size_t weight = weigh_removal(&d.change);

			if (d.change.table_id == t->id)
				run = weight ? run + weight : 0;
			if (run >= LIMIT_REFILL_ROWS_MIN)
				t->cursor = from;
		}
		if (rc)
			return group_fail_entry(&entry, rc, e);
	}
	/* The log is only removed where no refill is open. */
	return rc == ERR_NOTFOUND ? 0 : rc;
}

static int survey_from(struct apply *a, uint64_t from)
{
	struct held_reader r = {.at = from, .end = a->upto};
	struct delivery_reader in;
	struct task_entry entry;
	struct delivery d;
	struct err e = {0};
	int rc = 0;

	while (rc == 0 && (rc = holding_read(a, &r, &entry, &e)) > 0) {
		rc = group_deliveries(a, &entry, &in);
		while (rc >= 0 && (rc = delivery_next(&in, &d)) > 0)
			if (holding_find(a, d.change.table_id))
				note_change(holding_table(a, d.change.table_id),
					    entry.index,
					    holding_removes_key(&d.change));
	}
	return rc;
}

void holding_survey(struct apply *a)
{
	const struct tasks *known = &a->read->holding.known;
	uint64_t from = a->upto;

	for (size_t i = 0; i < known->n_holds; i++) {
		const uint64_t at = hold_position(&known->holds[i], a->upto);

		if (at < from && a->upto - at <= SURVEY_ENTRIES)
			from = at;
	}
	if (survey_from(a, from))
		from = a->upto;
	for (size_t i = 0; i < known->n_holds; i++)
		if (hold_position(&known->holds[i], a->upto) < from)
			note_change(holding_table(a, known->holds[i].table_id),
				    a->upto, true);
}
