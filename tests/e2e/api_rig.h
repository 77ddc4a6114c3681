/* An API rig: a rig whose side "a" is kept equal with the connection "api", a
 * mock in this process, by the sync "pair". Both have the table "item" with a
 * key and title, note, qty and body. As stage.h: every wait has a deadline and
 * fails the test. */
#ifndef TESTS_E2E_API_RIG_H
#define TESTS_E2E_API_RIG_H

#include "bench/api/mock.h"
#include "tests/e2e/acts.h"
#include "tests/e2e/rig.h"

#define API_RIG_TOKEN "token-of-the-api-rig"
#define API_TASK "api/capture"
#define API_GUARDED "update: { call: 'PATCH /api/item/{id}', guard: If-Match }"
enum { API_EVERY_MS = 200 };

/* What keeps a create whose answer was lost from making a twin. */
enum api_way {
	API_BY_UPSERT,
	API_BY_ONCE,
	API_BY_FIND,
	API_BY_ID,
	API_BY_MARK, /* in body */
	API_BY__N
};

struct api_rig {
	struct rig rig;
	struct stage *stage;
	struct mock *mock;
	struct side_link *link; /* to a */
	enum api_way way;
	const char *key; /* its column */
};

/* Each is a key with its value, as it stands in a definition; NULL: none, or
 * for update one without a guard. */
struct api_words {
	const char *connection;
	const char *update;
	const char *table[2];
	/* In place of those of its way; and of all fields beside the key. */
	const char *key, *fields;
	bool is_one_way; /* from a to the API */
};

void api_rig_open(struct api_rig *r, enum side_kind kind, enum api_way way);
/* Declares the sync, and waits until it runs. */
void api_rig_sync(struct api_rig *r, struct api_words words);
/* One way, to a table that pushes to /receive/item with signatures. */
void api_rig_push(struct api_rig *r);
/* rig_finish; and no log has a secret. */
void api_rig_finish(struct api_rig *r);
/* To each node, as secret://NAME. */
void api_rig_give_secret(struct stage *s, const char *name, const char *text);

/* In one transaction, the rows "k<i>" with the title "row <i>". */
void api_rig_insert(struct api_rig *r, int first, int n);
/* By somebody else, the records with the title "record <i>". */
void api_rig_create(struct api_rig *r, int first, int n);
int64_t api_rig_rows(struct api_rig *r);

/* As many records as rows, with the same title, note and qty, and the same key
 * where a record has it in a field. */
void api_rig_wait_equal(struct api_rig *r);
void api_rig_wait_records(struct api_rig *r, size_t n_min);
/* Until so many more pages of a list were asked for. Returns the truth then. */
struct mock_truth api_rig_wait_polls(struct api_rig *r, int n);
/* Equal, and still so behind some polls in which nothing was written. */
void api_rig_wait_rest(struct api_rig *r);
/* Behind two polls nothing but polls is asked, one an interval. */
void api_rig_check_silent(struct api_rig *r);

#endif
