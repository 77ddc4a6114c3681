#include "tests/e2e/oracle.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "base/bytes.h"
#include "base/map.h"

/* -- the journal ----------------------------------------------------------- */
/* The uid of a version: a text for people, in double quotes. False: it is of a
 * row that no writer made. */
static bool uid_of(const Synod__Admin__Version *v, char *out, size_t cap)
{
	if (v->is_delete)
		return true;
	for (size_t i = 0; i < v->n_cells; i++) {
		const char *text = v->cells[i]->value;
		size_t len = strlen(text);
		if (strcmp(v->cells[i]->name, "uid") != 0 || len < 2)
			continue;
		snprintf(out, cap, "%.*s", (int)len - 2, text + 1);
		return true;
	}
	return false;
}

static void take_entry(const Synod__Admin__ConflictInfo *c,
		       struct oracle_journal *out)
{
	struct oracle_entry entry = {.id = c->id, .index = c->index};

	if (!uid_of(c->a, entry.a, sizeof(entry.a)) ||
	    !uid_of(c->b, entry.b, sizeof(entry.b)) ||
	    (!entry.a[0] && !entry.b[0]))
		return;
	snprintf(entry.side_a, sizeof(entry.side_a), "%s", c->a->connection);
	snprintf(entry.side_b, sizeof(entry.side_b), "%s", c->b->connection);
	snprintf(entry.key, sizeof(entry.key), "%s", c->key);
	entry.is_a_winner = c->is_a_winner;
	entry.stamp_a = c->a->stamp_us;
	entry.stamp_b = c->b->stamp_us;
	out->entries =
		mem_grow(out->entries, (out->n + 1) * sizeof(*out->entries));
	out->entries[out->n++] = entry;
}

void oracle_journal(struct stage *s, struct oracle_journal *out)
{
	uint64_t from = 1;

	*out = (struct oracle_journal){0};
	while (from) {
		Synod__Admin__ConflictsRequest body;
		Synod__Admin__Request question;
		synod__admin__conflicts_request__init(&body);
		synod__admin__request__init(&question);
		body.from_id = from;
		body.count = 200;
		question.body_case = SYNOD__ADMIN__REQUEST__BODY_CONFLICTS;
		question.conflicts = &body;
		Synod__Admin__Response *answer = stage_ask(s, &question);
		const Synod__Admin__ConflictsResponse *r = answer->conflicts;
		for (size_t i = 0; i < r->n_conflicts; i++)
			take_entry(r->conflicts[i], out);
		from = r->next_id;
		answer_free(answer);
	}
}

void oracle_journal_free(struct oracle_journal *j)
{
	free(j->entries);
	*j = (struct oracle_journal){0};
}

/* -- who knew of whom ------------------------------------------------------ */
static struct bytes text(const char *s)
{
	return (struct bytes){(const uint8_t *)s, strlen(s)};
}

struct graph {
	struct map *saw;   /* uid -> uid it saw */
	struct map *when;  /* uid -> struct span */
	struct map *built; /* uids that somebody saw */
	struct map *lost;  /* uid -> entries in which it lost, as text */
	struct map *ended; /* uids that the table ended with */
};

/* It was committed between the two. */
struct span {
	int64_t from_us, to_us;
};

static void graph_open(struct graph *g)
{
	*g = (struct graph){map_new(), map_new(), map_new(), map_new(),
			    map_new()};
}

static void graph_close(struct graph *g)
{
	map_free(g->saw);
	map_free(g->when);
	map_free(g->built);
	map_free(g->lost);
	map_free(g->ended);
}

static bool is_ancestor(const struct graph *g, const char *old,
			const char *young)
{
	struct bytes at = text(young), saw;

	while (map_get(g->saw, at, &saw)) {
		if (bytes_compare(saw, text(old)) == 0)
			return true;
		at = saw;
	}
	return false;
}

static void add_write(struct graph *g, const struct load_write *w)
{
	const struct span span = {w->from_us, w->to_us};

	if (w->saw[0])
		map_put(g->built, text(w->saw), text(""));
	if (!w->uid[0])
		return;
	map_put(g->saw, text(w->uid), text(w->saw));
	map_put(g->when, text(w->uid),
		(struct bytes){(const uint8_t *)&span, sizeof(span)});
}

static void add_writes(struct graph *g, const struct oracle_case *c)
{
	for (size_t i = 0; i < c->n_writers; i++) {
		size_t n;
		const struct load_write *w = load_writes(c->writers[i], &n);
		for (size_t k = 0; k < n; k++)
			add_write(g, &w[k]);
	}
}

static void add_end(struct graph *g, const struct side *side, const char *table)
{
	struct side_link *link = link_dial(side);
	struct side_rows rows;
	struct err e = {0};
	char sql[256];

	snprintf(sql, sizeof(sql), "SELECT uid FROM %s", table);
	if (side_query(link, sql, &rows, &e))
		fail_msg("%s", e.text);
	for (size_t i = 0; i < rows.n; i++)
		map_put(g->ended, text(rows.rows[i]), text(""));
	side_rows_free(&rows);
	side_hang_up(link);
}

/* -- the rules ------------------------------------------------------------- */
enum {
	CLOCK_US = 2000, /* some clocks count in milliseconds */
	/* MariaDB stamps a transaction by its first statement, and the others
	 * may have waited for locks. */
	EARLY_US = 5 * 1000 * 1000
};

/* When a version was written, as its writer knows. False: he does not, or it
 * was stamped later: SQLite has one stamp for the transactions that are read
 * together, and what descends is later than what it came from, whatever clocks
 * say. Or earlier by what a transaction takes, never more. */
static bool span_of(struct stage *s, const struct graph *g, const char *uid,
		    int64_t stamp_us, struct span *out)
{
	struct bytes at;

	if (!map_get(g->when, text(uid), &at))
		return false;
	memcpy(out, at.data, sizeof(*out));
	if (stamp_us + EARLY_US < out->from_us)
		stage_fail(s, "%s is stamped %lld us before it was written",
			   uid, (long long)(out->from_us - stamp_us));
	return stamp_us + CLOCK_US >= out->from_us &&
	       stamp_us <= out->to_us + CLOCK_US;
}

/* Which of the two was written later: below 0: b. 0: they do not tell. */
static int later_by_clock(struct stage *s, const struct graph *g,
			  const struct oracle_entry *e)
{
	struct span a, b;
	bool has_a = span_of(s, g, e->a, e->stamp_a, &a);
	bool has_b = span_of(s, g, e->b, e->stamp_b, &b);

	if (!has_a || !has_b)
		return 0;
	/* Either stamp may be off by that much. */
	if (a.to_us + 2 * CLOCK_US < b.from_us)
		return -1;
	return b.to_us + 2 * CLOCK_US < a.from_us ? 1 : 0;
}

static int later_by_stamp(const struct oracle_entry *e)
{
	return (e->stamp_a > e->stamp_b) - (e->stamp_a < e->stamp_b);
}

/* True: the writers' clocks had a say. */
static bool check_winner(struct stage *s, const struct graph *g,
			 const struct oracle_entry *e,
			 const struct oracle_case *c)
{
	const char *prefer = c->prefer;
	bool is_a = prefer && strcmp(e->side_a, prefer) == 0;
	bool is_b = prefer && strcmp(e->side_b, prefer) == 0;
	if (c->has_no_clocks && is_a == is_b)
		return false;
	int by_clock = is_a != is_b ? is_a - is_b : later_by_clock(s, g, e);
	int by_stamp = is_a != is_b ? is_a - is_b : later_by_stamp(e);

	if ((by_clock && (by_clock > 0) != e->is_a_winner) ||
	    (by_stamp && (by_stamp > 0) != e->is_a_winner))
		stage_fail(s,
			   "c-%llu: '%s' of %s (%lld) and '%s' of %s (%lld): "
			   "the %s one won",
			   (unsigned long long)e->id, e->a, e->side_a,
			   (long long)e->stamp_a, e->b, e->side_b,
			   (long long)e->stamp_b,
			   e->is_a_winner ? "first" : "second");
	return by_clock != 0;
}

static void check_pair(struct stage *s, const struct graph *g,
		       struct map *pairs, const struct oracle_entry *e)
{
	bool is_ordered = strcmp(e->a, e->b) < 0;
	struct bytes ignored;
	char pair[64];

	if (!e->a[0] || !e->b[0])
		return;
	snprintf(pair, sizeof(pair), "%s %s", is_ordered ? e->a : e->b,
		 is_ordered ? e->b : e->a);
	if (map_get(pairs, text(pair), &ignored))
		stage_fail(s, "c-%llu: %s is in the journal twice",
			   (unsigned long long)e->id, pair);
	map_put(pairs, text(pair), text(""));
	if (is_ancestor(g, e->a, e->b) || is_ancestor(g, e->b, e->a))
		stage_fail(s, "c-%llu: %s and %s are not concurrent",
			   (unsigned long long)e->id, e->a, e->b);
}

static void check_entries(struct stage *s, struct graph *g,
			  const struct oracle_journal *j,
			  const struct oracle_case *c)
{
	struct map *pairs = map_new();
	struct bytes ignored;
	size_t n_clocked = 0;

	for (size_t i = 0; i < j->n; i++) {
		const struct oracle_entry *e = &j->entries[i];
		const char *loser = e->is_a_winner ? e->b : e->a;
		check_pair(s, g, pairs, e);
		n_clocked += check_winner(s, g, e, c);
		if (!loser[0])
			continue;
		if (map_get(g->lost, text(loser), &ignored))
			stage_fail(s, "c-%llu: %s lost before",
				   (unsigned long long)e->id, loser);
		map_put(g->lost, text(loser), text(""));
	}
	print_message("%zu conflicts, the writers know who won %zu of them\n",
		      j->n, n_clocked);
	map_free(pairs);
}

/* All that is known of the row that a write was about: for people. */
static void tell_row(const struct oracle_case *c,
		     const struct oracle_journal *j, struct bytes uid)
{
	char key[32] = "";

	for (int round = 0; round < 2; round++)
		for (size_t i = 0; i < c->n_writers; i++) {
			size_t n;
			const struct load_write *w =
				load_writes(c->writers[i], &n);
			for (size_t k = 0; k < n; k++) {
				char own[32];
				snprintf(own, sizeof(own), "id=%lld",
					 (long long)w[k].key);
				if (bytes_compare(text(w[k].uid), uid) == 0)
					memcpy(key, own, sizeof(key));
				if (round && strcmp(own, key) == 0)
					print_error("%lld..%lld writer %zu: "
						    "'%s' saw '%s'\n",
						    (long long)w[k].from_us,
						    (long long)w[k].to_us, i,
						    w[k].uid, w[k].saw);
			}
		}
	for (size_t i = 0; i < j->n; i++) {
		const struct oracle_entry *e = &j->entries[i];
		if (strcmp(e->key, key) == 0)
			print_error("%lld, %lld c-%llu at %llu: '%s' of %s, "
				    "'%s' of %s: the %s one\n",
				    (long long)e->stamp_a,
				    (long long)e->stamp_b,
				    (unsigned long long)e->id,
				    (unsigned long long)e->index, e->a,
				    e->side_a, e->b, e->side_b,
				    e->is_a_winner ? "first" : "second");
	}
}

static void check_writes(struct stage *s, const struct graph *g,
			 const struct oracle_case *c,
			 const struct oracle_journal *j)
{
	struct bytes key = {NULL, 0}, value, ignored;
	bool is_behind = false;

	while (map_seek(g->saw, key, is_behind, &key, &value)) {
		is_behind = true;
		if (map_get(g->built, key, &ignored) ||
		    map_get(g->ended, key, &ignored) ||
		    map_get(g->lost, key, &ignored))
			continue;
		tell_row(c, j, key);
		stage_fail(
			s,
			"%.*s, which saw %.*s, is gone: nobody built upon it "
			"and no entry of the journal says that it lost",
			(int)key.len, key.data, (int)value.len, value.data);
	}
}

size_t oracle_check(struct stage *s, const struct oracle_case *c)
{
	struct oracle_journal journal;
	struct graph g;

	graph_open(&g);
	add_writes(&g, c);
	add_end(&g, c->end, c->table);
	oracle_journal(s, &journal);
	check_entries(s, &g, &journal, c);
	check_writes(s, &g, c, &journal);
	size_t n = journal.n;
	oracle_journal_free(&journal);
	graph_close(&g);
	return n;
}
