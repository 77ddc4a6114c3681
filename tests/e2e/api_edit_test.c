/* Both sides edit the same records for SYNOD_STORM_S seconds: all are equal at
 * the end. A guard loses no foreign edit; without one the mock counts what the
 * window cost, and a history brings it into the journal. */
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "base/rng.h"
#include "tests/e2e/api_rig.h"

#define HISTORY                                           \
	"history: { call: 'GET /api/item/{id}/history', " \
	"before: 'before.{name}' }"

enum { RECORDS = 50, PAUSE_MS = 20, INTRUSIONS = 5 };

static void begin(struct api_rig *r, enum side_kind kind,
		  struct api_words words)
{
	api_rig_open(r, kind, API_BY_ONCE);
	api_rig_insert(r, 1, RECORDS);
	api_rig_sync(r, words);
	api_rig_wait_equal(r);
}

static void storm(struct api_rig *r, struct faults faults)
{
	static const char *const fields[] = {"title", "note"};
	int64_t end = stage_now_ms() + 1000 * stage_setting("SYNOD_STORM_S", 6);
	struct rng rng;

	rng_init(&rng, rig_seed());
	mock_switch(r->mock, faults);
	for (int i = 0; stage_now_ms() < end; i++, stage_nap_ms(PAUSE_MS)) {
		char id[16], edit[64];
		link_mustf(r->link,
			   "UPDATE item SET %s = 'ours %d' WHERE ref = 'k%d'",
			   fields[rng_below(&rng, 2)], i,
			   (int)rng_range(&rng, 1, RECORDS));
		(void)snprintf(id, sizeof id, "%d",
			       (int)rng_range(&rng, 1, RECORDS));
		(void)snprintf(edit, sizeof edit, "{\"%s\":\"theirs %d\"}",
			       fields[rng_below(&rng, 2)], i);
		assert_true(mock_edit(r->mock, "item", id, edit));
	}
	api_rig_wait_rest(r);
	assert_int_equal(api_rig_rows(r), RECORDS);
	assert_int_equal(mock_truth(r->mock).n_created, RECORDS);
}

static bool has_intruder(const Synod__Admin__Version *v)
{
	for (size_t i = 0; v && i < v->n_cells; i++)
		if (strstr(v->cells[i]->value, "intruder"))
			return true;
	return false;
}

static int count_intruders(struct api_rig *r)
{
	Synod__Admin__ConflictsRequest body;
	int n = 0;

	synod__admin__conflicts_request__init(&body);
	body.count = 100;
	for (body.from_id = 1; body.from_id;) {
		Synod__Admin__Response *answer =
			acts_conflicts(r->stage, &body);
		const Synod__Admin__ConflictsResponse *page = answer->conflicts;
		for (size_t i = 0; i < page->n_conflicts; i++)
			n += has_intruder(page->conflicts[i]->a) ||
			     has_intruder(page->conflicts[i]->b);
		body.from_id = page->next_id;
		answer_free(answer);
	}
	return n;
}

/* Somebody edits the same field between our read and our write, and nobody else
 * is at work: a history shows only the last change, so that in a storm a later
 * edit may hide what was lost. Returns how many were written over. */
static int64_t intrude(struct api_rig *r)
{
	int64_t until = stage_now_ms() + STAGE_WAIT_MS;
	int64_t n_before = mock_truth(r->mock).n_overwritten;

	for (int i = 1; i <= INTRUSIONS; i++) {
		mock_switch(r->mock, (struct faults){.intrusions = 1,
						     .intruded = "title"});
		link_mustf(r->link,
			   "UPDATE item SET title = 'last' WHERE ref = 'k%d'",
			   i);
		while (count_intruders(r) < i)
			stage_nap_until(r->stage, until,
					"the journal lacks foreign edit %d", i);
		api_rig_wait_equal(r);
	}
	api_rig_wait_rest(r);
	return mock_truth(r->mock).n_overwritten - n_before;
}

static void test_guard_loses_no_foreign_edit(void **state)
{
	struct api_rig r;

	begin(&r, SIDE_POSTGRES, (struct api_words){.update = API_GUARDED});

	storm(&r, (struct faults){.effect_ms = 5});
	intrude(&r);

	assert_int_equal(mock_truth(r.mock).n_overwritten, 0);
	assert_true(mock_truth(r.mock).n_stale >= INTRUSIONS);
	api_rig_check_silent(&r);
	api_rig_finish(&r);
}

static void test_window_has_its_cost_in_the_journal(void **state)
{
	struct api_rig r;

	begin(&r, SIDE_SQLITE, (struct api_words){.table = {HISTORY}});

	storm(&r, (struct faults){.effect_ms = 5});
	struct mock_truth truth = mock_truth(r.mock);
	print_message("%d updates wrote over %d foreign edits unseen\n",
		      (int)truth.n_updated, (int)truth.n_overwritten);

	assert_int_equal(intrude(&r), INTRUSIONS);
	api_rig_check_silent(&r);
	api_rig_finish(&r);
}

static void test_rough_api_ends_equal(void **state)
{
	struct api_rig r;

	begin(&r, SIDE_SQLITE,
	      (struct api_words){.update = API_GUARDED, .table = {"step: 1s"}});

	storm(&r, (struct faults){.close_after = 2,
				  .fail_after = 1,
				  .late_ms = 500,
				  .step_ms = 1000,
				  .page = 20});

	assert_int_equal(mock_truth(r.mock).n_overwritten, 0);
	api_rig_finish(&r);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(test_guard_loses_no_foreign_edit),
		cmocka_unit_test(test_window_has_its_cost_in_the_journal),
		cmocka_unit_test(test_rough_api_ends_equal),
	};

	cmocka_set_test_filter(getenv("SYNOD_TEST"));
	return cmocka_run_group_tests_name("e2e.api_edit", tests, NULL, NULL);
}
