/* A world: three nodes, several systems that are mocks, and what people have
 * entered into them. Each system has to end with just that, which is more than
 * to end equal. As stage.h: every wait has a deadline and fails the test. */
#ifndef TESTS_E2E_WORLD_H
#define TESTS_E2E_WORLD_H

#include "bench/ports.h"
#include "tests/e2e/api_rig.h"

#include <jansson.h>

/* The nodes have the first as secret://secret, and the second behind "whsec_"
 * as secret://signing. */
#define WORLD_SECRET "secret-of-the-cases"
#define WORLD_SIGNING_KEY "a2V5LW9mLXRoZS10aHJlZS1jYXNlcy0x"

enum { WORLD_SYSTEMS_MAX = 4, WORLD_THINGS_MAX = 64 };
enum { WORLD_FIELDS = 3, WORLD_TEXT_MAX = 48 };

/* Its first field tells the things apart, and never changes. */
struct world_system {
	const char *table, *fields[WORLD_FIELDS];
	struct mock *mock;
	/* Where the records are not those of the mock's table. */
	json_t *(*read)(const struct world_system *s);
	const struct side *side; /* in place of a mock */
};

struct world {
	struct rig rig;
	struct stage *stage;
	struct ports ports;
	struct world_system systems[WORLD_SYSTEMS_MAX + 1];
	/* "" in the first field: there is no such thing. */
	char things[WORLD_THINGS_MAX][WORLD_FIELDS][WORLD_TEXT_MAX];
};

struct world *world_open(void);
/* The system at place i, with a mock of its own. */
struct world_system *world_add(struct world *w, int i, struct world_system s,
			       struct mock_config cfg);
/* The first node starts anew, and takes webhooks at the port returned. */
uint16_t world_listen(struct world *w);
/* By a file of tests/e2e/cases. There $N stands for the address of that system,
 * or for its connection where it is a database. */
void world_define(struct world *w, const char *name);
/* rig_finish; and no log has a secret. Frees it. */
void world_finish(struct world *w);

/* What people do to the things of these numbers, in one system. */
void world_enter(struct world *w, const struct world_system *s, int first,
		 int n);
void world_edit(struct world *w, const struct world_system *s, int i, int field,
		const char *text);
void world_erase(struct world *w, const struct world_system *s, int i);

/* The system holds writes. The owner dies when one has arrived, which has its
 * effect then; the faults are those from there on. */
void world_kill_at_write(struct world *w, const struct world_system *s,
			 const char *task, struct faults faults);
/* At least one request gets a 429. */
void world_turn_away(struct world *w, const struct world_system *s,
		     struct faults then);

/* Each system has each thing once, as it was entered last. */
void world_wait_right(struct world *w);
/* And still so behind some polls of the first system in which nothing was
 * written anywhere. */
void world_wait_rest(struct world *w);
/* By Synod; and it wrote over nothing that it had not seen. */
void world_check_written(const struct world_system *s, int n_created,
			 int n_deleted);
/* "NULL": the record has no such text. */
const char *world_text(const json_t *record, const char *field);

#endif
