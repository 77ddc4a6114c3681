/* Webhooks that go out, as their receiver sees them: signed, in order for each
 * key, under one id at each try, and again when a letter is replayed. */
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "tests/e2e/api_rig.h"

#include <jansson.h>

enum { KEYS = 5, CHANGES = 8, ID_MAX = 128 };

/* Change c of key k writes the title "<k:c>". */
struct heard {
	char ids[KEYS][CHANGES][ID_MAX];
	int n_taken[KEYS];
	int n_tries;
};

static void change(struct api_rig *r, int k, int c, const char *note)
{
	link_mustf(r->link,
		   "INSERT INTO item (ref, title, note) VALUES ('k%d', "
		   "'<%d:%d>', '%s') ON CONFLICT (ref) DO UPDATE SET title = "
		   "excluded.title, note = excluded.note",
		   k, k, c, note);
}

/* A message may tell the row as it was, too: the latest title counts. */
static int change_of(const char *body, int k)
{
	int c = CHANGES - 1;

	for (; c >= 0; c--) {
		char title[32];
		(void)snprintf(title, sizeof title, "<%d:%d>", k, c);
		if (strstr(body, title))
			break;
	}
	return c;
}

static void hear(struct heard *h, json_t *owners, const json_t *message)
{
	char *body = json_dumps(json_object_get(message, "body"), 0);
	const char *id = json_string_value(json_object_get(message, "id"));

	assert_true(body && id);
	for (int k = 0; body && id && k < KEYS; k++) {
		int c = change_of(body, k);
		if (c < 0)
			continue;
		if (!h->ids[k][c][0]) {
			assert_null(json_object_get(owners, id));
			json_object_set_new(owners, id, json_true());
			(void)snprintf(h->ids[k][c], ID_MAX, "%s", id);
		}
		assert_string_equal(id, h->ids[k][c]);
		/* It is the next one, or the last one once more. */
		assert_in_range(c + 1, h->n_taken[k], h->n_taken[k] + 1);
		if (json_integer_value(json_object_get(message, "status")) <
		    300)
			h->n_taken[k] = c + 1;
		h->n_tries++;
	}
	free(body);
}

static void listen_again(struct api_rig *r, struct heard *h)
{
	char *text = mock_received(r->mock);
	json_t *messages = json_loads(text, 0, NULL), *owners = json_object();

	*h = (struct heard){0};
	for (size_t i = 0; i < json_array_size(messages); i++)
		hear(h, owners, json_array_get(messages, i));
	json_decref(messages);
	json_decref(owners);
	free(text);
}

static void wait_taken(struct api_rig *r, struct heard *h, int k, int n)
{
	int64_t until = stage_now_ms() + STAGE_WAIT_MS;

	for (listen_again(r, h); h->n_taken[k] < n; listen_again(r, h))
		stage_nap_until(r->stage, until, "key %d: %d of %d messages", k,
				h->n_taken[k], n);
}

static void test_order_and_ids_outlast_lost_answers(void **state)
{
	struct api_rig r;
	struct heard h;

	api_rig_open(&r, SIDE_SQLITE, API_BY_ONCE);
	api_rig_push(&r);
	mock_switch(r.mock, (struct faults){.close_after = 100});

	for (int i = 0; i < KEYS * CHANGES; i++)
		change(&r, i % KEYS, i / KEYS, "good");
	wait_taken(&r, &h, 0, 1);
	mock_switch(r.mock, (struct faults){.close_before = 3,
					    .close_after = 4,
					    .fail_after = 3,
					    .answer_ms = 10});
	wait_taken(&r, &h, 0, CHANGES / 2);
	stage_restart_owner(r.stage, API_TASK);

	for (int k = 0; k < KEYS; k++)
		wait_taken(&r, &h, k, CHANGES);
	assert_true(h.n_tries > KEYS * CHANGES);
	assert_int_equal(mock_truth(r.mock).n_badly_signed, 0);
	api_rig_finish(&r);
}

static void test_refused_message_is_replayed_in_its_place(void **state)
{
	struct api_rig r;
	struct heard h;

	api_rig_open(&r, SIDE_SQLITE, API_BY_ONCE);
	api_rig_push(&r);
	mock_switch(r.mock, (struct faults){.refused = "poison"});

	change(&r, 0, 0, "poison");
	acts_wait_letters(r.stage, 1);
	change(&r, 0, 1, "good");
	change(&r, 1, 0, "good");
	wait_taken(&r, &h, 1, 1);
	assert_int_equal(h.n_taken[0], 0);

	mock_switch(r.mock, (struct faults){0});
	acts_on_letters(r.stage, "pair", true);
	wait_taken(&r, &h, 0, 2);
	acts_wait_letters(r.stage, 0);
	api_rig_finish(&r);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(test_order_and_ids_outlast_lost_answers),
		cmocka_unit_test(test_refused_message_is_replayed_in_its_place),
	};

	cmocka_set_test_filter(getenv("SYNOD_TEST"));
	return cmocka_run_group_tests_name("e2e.api_push", tests, NULL, NULL);
}
