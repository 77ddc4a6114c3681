#include "node/diff/asof.h"

#include <stdio.h>
#include <string.h>

#include "base/check.h"
#include "cluster/core/control/command.h"
#include "connectors/common/value/canonical.h"
#include "node/diff/answer.h"
#include "node/task/reconcile/compare/compare_part.h"
#include "proto/definition.pb-c.h"

enum { ASOF_NOTE_BYTES = 256 };

/* The result of comparing one version with the target. */
struct match {
	Synod__Admin__CompareRow *difference; /* NULL: none is known */
	const char *doubt; /* why there may be one all the same, or NULL */
};

void asof_init(struct asof *a, const struct catalog *catalog,
	       struct describe *d)
{
	*a = (struct asof){.catalog = catalog, .describe = d};
	arena_init(&a->scratch, 65536);
}

void asof_clear(struct asof *a)
{
	arena_free(&a->scratch);
}

const char *asof_time(int64_t time_us, char buf[CLOCK_TEXT_MAX])
{
	clock_format(time_us, buf);
	return buf;
}

/* -- what is left to the job ----------------------------------------------- */
static const Synod__Definition__Table *asof_table(const struct asof *a)
{
	return a->describe->table->table;
}

bool asof_covers(const struct asof *a, struct bytes key)
{
	return compare_scope_has_key(&a->describe->sides.list[0], key);
}

/* False: only some of its fields are. */
static bool is_row_off(const struct asof *a, struct bytes key)
{
	struct compare_side source = a->describe->sides.list[0];

	if (source.scope == COMPARE_ALL)
		return true;
	source.scope = COMPARE_ON;
	return !compare_scope_has_key(&source, key);
}

/* -- one version ----------------------------------------------------------- */
/* One value for each field, in the scratch arena. */
static struct value *decode_version(struct asof *a,
				    const struct asof_version *v)
{
	const size_t n = asof_table(a)->n_fields;
	struct value *values = arena_zero(&a->scratch, n, sizeof *values);
	struct value_reader in = value_reader(v->values);

	for (size_t i = 0; i < n && in.at != in.end; i++)
		CHECK(value_read(&in, &values[i]));
	return values;
}

/* The log has only a fingerprint of a large value, which says nothing about
 * another form of it. */
static bool has_other_form(const struct asof *a, size_t field)
{
	const Synod__Definition__Side *side = a->describe->sides.tables[1].side;
	const Synod__Definition__Field *f = asof_table(a)->fields[field];

	for (size_t i = 0; i < side->n_mappings; i++)
		if (side->mappings[i]->field == field)
			return true;
	return f->type == VALUE_JSON || f->is_lossy;
}

/* Makes both values absent unless they can be compared. Returns why they may
 * differ nevertheless, or NULL. */
static const char *drop_if_unknown(const struct asof *a, size_t field,
				   struct value *source, struct value *target)
{
	const bool is_large =
		source->state == VALUE_SET && source->type == VALUE_CARGO;
	const char *doubt = NULL;

	if (!value_is_told(source) && value_is_told(target))
		doubt = "the change log lacks a value of this version";
	else if (value_is_told(source) && !is_large)
		return NULL;
	else if (is_large && !cargo_is(source, target)) {
		if (!has_other_form(a, field))
			return NULL;
		doubt = "the change log has only the fingerprint of a large value of this version";
	}
	*source = *target = (struct value){.state = VALUE_ABSENT};
	return doubt;
}

/* It leaves out the fields that a cascade may have changed in the period of
 * version `unsure`; row->n: none. */
static struct match match_version(struct asof *a, const struct asof_row *row,
				  const struct asof_version *v, size_t unsure,
				  struct arena *arena)
{
	const uint32_t n = (uint32_t)asof_table(a)->n_fields;
	const bool both_have =
		v->state == ASOF_PRESENT && row->target.state == ASOF_PRESENT;
	struct match m = {0};

	/* Where only fields are off, Synod inserts and deletes the row. */
	if (!is_row_off(a, row->key) &&
	    (v->state == ASOF_ABSENT || row->target.state == ASOF_ABSENT))
		return m;
	if (v->state == ASOF_UNKNOWN)
		return (struct match){.doubt = v->why};
	arena_clear(&a->scratch);
	struct value *source = decode_version(a, v);
	struct value *target = decode_version(a, &row->target);

	/* Values that do not count need not be known. */
	if (both_have) {
		compare_scope_mask(&a->describe->sides.list[0], row->key,
				   source, n);
		compare_scope_mask(&a->describe->sides.list[0], row->key,
				   target, n);
	}
	for (uint32_t i = 0; i < n && both_have; i++) {
		if (unsure < row->n &&
		    unlogged_may_change(&a->unlogged, row, unsure, i))
			source[i] = target[i] =
				(struct value){.state = VALUE_ABSENT};
		const char *doubt =
			drop_if_unknown(a, i, &source[i], &target[i]);

		m.doubt = doubt ? doubt : m.doubt;
	}
	const struct reader_row sides[] = {
		{row->key, source, n, !v->is_outside},
		{row->key, target, n, !row->target.is_outside}};
	const struct reader_row *const present[] = {
		v->state == ASOF_PRESENT ? &sides[0] : NULL,
		row->target.state == ASOF_PRESENT ? &sides[1] : NULL};

	m.difference = describe_given(a->describe, present, arena);
	if (m.difference)
		m.doubt = NULL;
	return m;
}

/* Its difference lives until the next call. */
static struct match try_version(struct asof *a, const struct asof_row *row,
				size_t i)
{
	return match_version(a, row, &row->versions[i], row->n, &a->scratch);
}

/* Like match_version for the row v in the period of version `at`, but what an
 * unlogged cascade explains is a doubt and not a difference. */
static struct match match_certainly(struct asof *a, const struct asof_row *row,
				    const struct asof_version *v, size_t at,
				    struct arena *arena)
{
	const struct unlogged *u = &a->unlogged;
	struct match m = match_version(a, row, v, row->n, arena);

	if (!m.difference || !u->may_set)
		return m;
	if (!m.difference->n_lacking)
		m = match_version(a, row, v, at, arena);
	else if (row->target.state == ASOF_PRESENT
			 ? unlogged_may_have(u, row, at)
			 : unlogged_may_lack(u, row, at))
		m.difference = NULL;
	if (!m.difference)
		m.doubt = unlogged_doubt;
	return m;
}

static bool seems_equal(struct asof *a, const struct asof_row *row, size_t i)
{
	return row->versions[i].state != ASOF_UNKNOWN &&
	       !try_version(a, row, i).difference;
}

static int64_t version_end_us(const struct asof_row *row, size_t i)
{
	return i + 1 < row->n ? row->versions[i + 1].time_us : INT64_MAX;
}

/* -- inferring the run ----------------------------------------------------- */
void asof_vote(struct asof *a, const struct asof_row *row, struct vote *vote)
{
	bool is_first = true;

	vote_begin_row(vote);
	for (size_t i = 0; i < row->n; i++) {
		const struct asof_version *v = &row->versions[i];

		if (!seems_equal(a, row, i))
			continue;
		vote_add(vote, (struct vote_period){v->time_us,
						    version_end_us(row, i)});
		/* An unknown version may have had the same values. */
		if (is_first && v->state == ASOF_PRESENT && !v->is_found &&
		    i > 0 && row->versions[0].state != ASOF_UNKNOWN &&
		    v->time_us > a->newest_us)
			a->newest_us = v->time_us;
		is_first = false;
	}
}

/* -- since when ------------------------------------------------------------ */
static int64_t row_since_us(const struct asof_row *row, size_t at)
{
	const struct asof_version *v = row->versions;

	while (at > 0 && v[at - 1].state == v[at].state)
		at--;
	/* A row that is updated or deleted has existed before. */
	return at > 0 && (v[at].state == ASOF_ABSENT ||
			  v[at - 1].state == ASOF_ABSENT)
		       ? v[at].time_us
		       : 0;
}

static int64_t field_since_us(struct asof *a, const struct asof_row *row,
			      size_t at, size_t field)
{
	for (; at > 0 && row->versions[at].state == ASOF_PRESENT; at--) {
		const struct asof_version *v = &row->versions[at];

		if (v[-1].state != ASOF_PRESENT)
			return v[-1].state == ASOF_ABSENT ? v->time_us : 0;
		arena_clear(&a->scratch);
		const struct value *now = decode_version(a, v) + field;
		const struct value *before = decode_version(a, v - 1) + field;

		if (!canonical_equal(now, before))
			return value_is_told(before) ? v->time_us : 0;
	}
	return 0;
}

static void add_since(struct asof *a, const struct asof_row *row, size_t at,
		      Synod__Admin__Difference *d)
{
	const Synod__Definition__Table *t = asof_table(a);

	if (d->n_lacking && (row->versions[at].state == ASOF_ABSENT) ==
				    (row->target.state == ASOF_PRESENT))
		d->since_us = row_since_us(row, at);
	for (size_t i = 0; i < d->n_fields; i++)
		for (size_t k = 0; k < t->n_fields; k++)
			if (strcmp(t->fields[k]->name, d->fields[i]->name) == 0)
				d->fields[i]->since_us =
					field_since_us(a, row, at, k);
}

/* Tells a stale row, and a wrong time of the run, from a wrong value. */
static char *note_other_version(struct asof *a, const struct asof_row *row,
				size_t at, struct arena *arena)
{
	char note[ASOF_NOTE_BYTES] = "", time[CLOCK_TEXT_MAX];

	for (size_t i = at; i > 0 && !note[0]; i--)
		if (seems_equal(a, row, i - 1))
			(void)snprintf(
				note, sizeof note,
				"stale: the source had this version until %s",
				asof_time(row->versions[i].time_us, time));
	for (size_t i = at + 1; i < row->n && !note[0]; i++)
		if (seems_equal(a, row, i))
			(void)snprintf(
				note, sizeof note,
				"newer than the run: the source got this version at %s",
				asof_time(row->versions[i].time_us, time));
	return arena_strdup(arena, note);
}

/* -- judging --------------------------------------------------------------- */
bool asof_is_later(const struct asof *a, const struct asof_row *row)
{
	return row->versions[row->n - 1].time_us > a->run.to_us;
}

static bool is_unchanged_since_run(const struct asof *a,
				   const struct asof_row *row)
{
	return row->n == 1 || row->versions[row->n - 1].time_us <
				      a->run.from_us - ASOF_TOLERANCE_US;
}

bool asof_may_differ(const struct asof *a, const struct asof_row *row)
{
	return row->current || !is_unchanged_since_run(a, row);
}

/* True: the target has a version of the run. Otherwise *doubt says why it may
 * have one, or is left alone. */
static bool has_version_of_run(struct asof *a, const struct asof_row *row,
			       const char **doubt)
{
	for (size_t i = 0; i < row->n; i++) {
		const struct asof_version *v = &row->versions[i];
		const bool is_after =
			v->time_us > a->run.to_us + ASOF_TOLERANCE_US;

		if (version_end_us(row, i) < a->run.from_us - ASOF_TOLERANCE_US)
			continue;
		if (is_after && !v->is_found)
			break;
		const struct match m =
			match_certainly(a, row, v, i, &a->scratch);

		if (!m.difference && !m.doubt)
			return true;
		if (m.doubt)
			*doubt = m.doubt;
		if (v->is_found && v->time_us > a->run.from_us)
			*doubt =
				"the row changed while the replication position was lost";
		if (is_after)
			break;
	}
	return false;
}

static Synod__Admin__DiffRow *new_diff_row(Synod__Admin__Difference *d,
					   struct arena *arena)
{
	Synod__Admin__DiffRow *out = arena_alloc(arena, sizeof *out);

	synod__admin__diff_row__init(out);
	out->difference = d;
	return out;
}

static Synod__Admin__DiffRow *unknown_row(struct asof *a, struct bytes key,
					  const char *why, struct arena *arena)
{
	Synod__Admin__Difference *d = arena_alloc(arena, sizeof *d);
	Synod__Admin__DiffRow *out = new_diff_row(d, arena);
	const struct compare_side *sides = a->describe->sides.list;

	synod__admin__difference__init(d);
	d->key = describe_key(a->describe, key, arena);
	d->kind = command_text("unknown");
	d->having = arena_copy(arena, &sides[0].target.connection->name,
			       sizeof(char *));
	d->differing = arena_copy(arena, &sides[1].target.connection->name,
				  sizeof(char *));
	d->n_having = d->n_differing = 1;
	out->note = arena_strdup(arena, why);
	return out;
}

Synod__Admin__DiffRow *asof_judge(struct asof *a, const struct asof_row *row,
				  struct arena *arena)
{
	const bool is_unchanged = is_unchanged_since_run(a, row);
	const char *doubt = a->doubt;
	size_t at = row->n - 1;

	if (is_unchanged ? !row->current : has_version_of_run(a, row, &doubt))
		return NULL;
	while (at > 0 && row->versions[at].time_us > a->run.to_us)
		at--;
	const struct match m = match_certainly(
		a, row, is_unchanged ? row->current : &row->versions[at], at,
		arena);
	Synod__Admin__CompareRow *found = m.difference;

	if (is_unchanged && found && !a->is_bidirectional &&
	    seems_equal(a, row, at))
		doubt = "the source changed the row without logging it, so the time is not known";
	if (m.doubt == unlogged_doubt)
		return unknown_row(a, row->key, m.doubt, arena);
	if (doubt && (found || !is_unchanged))
		return unknown_row(a, row->key, doubt, arena);
	if (!found)
		return NULL;
	Synod__Admin__DiffRow *out = new_diff_row(
		answer_difference(a->catalog, asof_table(a), found, arena),
		arena);

	add_since(a, row, at, out->difference);
	if (!found->n_lacking)
		out->note = note_other_version(a, row, at, arena);
	return out;
}
