/* The scheduling rule of parallel apply, against a model of a database with
 * several sessions. SYNOD_SEED=N repeats a run. */
#include "connectors/postgres/split.h"

#include <stdlib.h>

#include "base/digest.h"
#include "base/rng.h"
#include "tests/unit/unit.h"

enum { ROWS = 96, CELLS = 160, ROUNDS = 1500 };

/* A row computes the cell that it claims exclusively from its old value and
 * from the cell that it shares, so any other order gives another result. */
struct model {
	struct rng rng;
	struct split_row rows[ROWS];
	struct split_claim claims[ROWS][2];
	struct split_row in_order[ROWS];
	size_t n;
	struct split split;
	uint64_t committed[CELLS];
	size_t n_committed;
	struct session {
		uint64_t cells[CELLS];
		bool is_written[CELLS], is_read[CELLS];
		size_t next;
		bool is_late;
	} sessions[SPLIT_PARTS_MAX];
};

static uint64_t new_value(const struct model *m, const struct split_row *row,
			  uint64_t own, uint64_t shared)
{
	const uint64_t in[] = {(uint64_t)(row->claims - m->claims[0]), own,
			       shared};

	return digest64(in, sizeof in);
}

static bool conflict(const struct split_row *a, const struct split_row *b)
{
	return a->claims[0].name == b->claims[0].name ||
	       a->claims[0].name == b->claims[1].name ||
	       a->claims[1].name == b->claims[0].name;
}

static void make_rows(struct model *m)
{
	const uint64_t n_cells = 2 + rng_below(&m->rng, CELLS - 1);
	uint64_t index = 10;

	m->n = 1 + rng_below(&m->rng, ROWS);
	for (size_t i = 0; i < m->n; i++) {
		const bool ends_entry = rng_chance(&m->rng, 0.2);

		m->claims[i][0] =
			(struct split_claim){rng_below(&m->rng, n_cells), true};
		m->claims[i][1] = (struct split_claim){
			rng_below(&m->rng, n_cells), false};
		m->rows[i] = m->in_order[i] = (struct split_row){
			.index = index,
			.is_end = ends_entry && rng_chance(&m->rng, 0.7),
			.must_wait = rng_chance(&m->rng, 0.02),
			.claims = m->claims[i],
			.n_claims = 2};
		index += ends_entry;
	}
	/* The task sorts independent rows across entries. */
	for (size_t k = 0; m->n > 1 && k < 4 * m->n; k++) {
		struct split_row *at = &m->rows[rng_below(&m->rng, m->n - 1)];
		const struct split_row first = at[0];

		if (conflict(at, at + 1))
			continue;
		at[0] = at[1];
		at[1] = first;
	}
}

/* It may take no lock that another open transaction holds. */
static void run_row(struct model *m, const struct split_row *row)
{
	struct session *s = &m->sessions[row->part];
	const uint64_t own = row->claims[0].name, shared = row->claims[1].name;

	for (size_t k = m->n_committed; k < m->split.n_parts; k++) {
		const struct session *other = &m->sessions[k];

		assert_true(other == s ||
			    (!other->is_written[own] && !other->is_read[own] &&
			     !other->is_written[shared]));
	}
	assert_true(!row->must_wait || row->part == m->n_committed);
	s->cells[own] = new_value(
		m, row, (s->is_written[own] ? s->cells : m->committed)[own],
		(s->is_written[shared] ? s->cells : m->committed)[shared]);
	s->is_written[own] = s->is_read[shared] = true;
}

/* A reader then sees exactly the transactions up to the part's index. */
static void commit(struct model *m, size_t part)
{
	const bool is_last = part + 1 == m->split.n_parts;
	const uint64_t end = is_last ? UINT64_MAX : m->split.ends[part];
	uint64_t expected[CELLS] = {0};
	bool is_whole = is_last;

	for (size_t i = 0; i < CELLS; i++)
		if (m->sessions[part].is_written[i])
			m->committed[i] = m->sessions[part].cells[i];
	m->n_committed++;
	for (size_t i = 0; i < m->n && m->in_order[i].index <= end; i++) {
		const struct split_row *row = &m->in_order[i];
		uint64_t *cell = &expected[row->claims[0].name];

		*cell = new_value(m, row, *cell, expected[row->claims[1].name]);
		is_whole |= row->is_end && row->index == end;
	}
	assert_true(is_whole);
	assert_memory_equal(m->committed, expected, sizeof expected);
	assert_true(m->split.n_early[part] + m->split.n_late[part] > 0);
}

static void step(struct model *m, size_t part)
{
	struct session *s = &m->sessions[part];

	while (s->next < m->n) {
		const struct split_row *row = &m->rows[s->next++];

		if (row->part == part && row->is_late == s->is_late) {
			run_row(m, row);
			return;
		}
	}
	if (part != m->n_committed)
		return;
	if (s->is_late)
		commit(m, part);
	s->is_late = true;
	s->next = 0;
}

static void test_any_interleaving_shows_a_prefix(void **state)
{
	const char *text = getenv("SYNOD_SEED");
	struct model *m = test_malloc(sizeof *m);
	size_t n_paying = 0;
	struct arena arena;
	uint64_t seed;

	rng_entropy(&seed, sizeof seed);
	seed = text ? strtoull(text, NULL, 10) : seed % 1000000;
	print_message("SYNOD_SEED=%llu\n", (unsigned long long)seed);
	arena_init(&arena, 65536);
	for (uint64_t round = 0; round < ROUNDS; round++) {
		memset(m, 0, sizeof *m);
		rng_init(&m->rng, seed * ROUNDS + round);
		make_rows(m);
		const size_t most = 1 + rng_below(&m->rng, SPLIT_PARTS_MAX);

		arena_clear(&arena);
		m->split = split_plan(m->rows, m->n, most, &arena);
		assert_in_range(m->split.n_parts, 1, most);
		n_paying += split_pays(&m->split, m->n);
		while (m->n_committed < m->split.n_parts)
			step(m, m->n_committed +
					rng_below(&m->rng,
						  m->split.n_parts -
							  m->n_committed));
	}
	assert_true(n_paying > ROUNDS / 10);
	arena_free(&arena);
	test_free(m);
}

/* 80 rows in 8 entries. Every row shares one name, and has one of its own,
 * except that every `hot`th row has the same. */
static struct split plan_with_hot_row(size_t hot)
{
	struct split_claim claims[80][2];
	struct split_row rows[80];
	struct arena arena;

	for (size_t i = 0; i < 80; i++) {
		claims[i][0] = (struct split_claim){1000, false};
		claims[i][1] = (struct split_claim){i % hot ? i : 0, true};
		rows[i] = (struct split_row){.index = 1 + i / 10,
					     .is_end = i % 10 == 9,
					     .claims = claims[i],
					     .n_claims = 2};
	}
	arena_init(&arena, 4096);
	const struct split s = split_plan(rows, 80, 4, &arena);

	arena_free(&arena);
	return s;
}

static void test_only_conflicting_rows_wait(void **state)
{
	struct split s = plan_with_hot_row(80);

	assert_int_equal(s.n_parts, 4);
	assert_int_equal(s.ends[1], 4);
	assert_int_equal(s.n_critical, 20);
	s = plan_with_hot_row(4);
	assert_int_equal(s.n_late[3], 5);
	assert_int_equal(s.n_critical, 35);
	assert_true(split_pays(&s, 80));
	s = plan_with_hot_row(1);
	assert_false(split_pays(&s, 80));
}

static void test_parts_follow_the_target_and_the_link(void **state)
{
	struct split_pace pace = {0};

	assert_int_equal(split_pace_parts(&pace, 100, 4, 100), 1);
	assert_int_equal(split_pace_parts(&pace, 4000, 4, 100), 4);
	assert_int_equal(split_pace_parts(&pace, 4000, 2, 100), 2);
	assert_int_equal(split_pace_parts(&pace, 4000, 4, 20000), 1);
	/* One slow group is a stall, and two are a slow target. */
	split_pace_note(&pace, 100, 100000);
	assert_int_equal(split_pace_parts(&pace, 100, 4, 100), 1);
	split_pace_note(&pace, 100, 100000);
	assert_int_equal(split_pace_parts(&pace, 100, 4, 100), 4);
}

static void test_the_default_needs_more_than_one_cpu(void **state)
{
	static const size_t sessions[] = {1, 2, 2, 3, 4, 4};

	for (size_t i = 0; i < sizeof sessions / sizeof *sessions; i++)
		assert_int_equal(split_default_sessions(i + 1), sessions[i]);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(test_any_interleaving_shows_a_prefix),
		cmocka_unit_test(test_only_conflicting_rows_wait),
		cmocka_unit_test(test_parts_follow_the_target_and_the_link),
		cmocka_unit_test(test_the_default_needs_more_than_one_cpu),
	};

	return cmocka_run_group_tests_name("connectors.postgres_split", tests,
					   NULL, NULL);
}
