/* A shop: two sides whose applications write before, at and behind the end of
 * a cluster, and what a new one has to make of that. As stage.h: every wait has
 * a deadline and fails the test. */
#ifndef TESTS_E2E_REFOUND_SHOP_H
#define TESTS_E2E_REFOUND_SHOP_H

#include "tests/e2e/acts.h"
#include "tests/e2e/load.h"
#include "tests/e2e/rig.h"

enum { TEXT_MAX = 1024, PER_SECOND = 20, OUTAGE_WRITES = 5, CHURN_KEYS = 2000 };

/* What becomes of the rows. "Lost": the old cluster has read it, and died
 * before it wrote it. The others happen while no cluster runs. */
enum {
	UNTOUCHED = 1,
	BY_A,
	BY_B,
	IN_TURNS, /* by a with the old cluster, then by b */
	BY_BOTH,  /* the same column; b is later */
	MERGED,   /* another column each */
	COUNTED,  /* on both sides, in all phases */
	TIED,     /* counted once on each side, so they are equal */
	GONE_AT_A,
	GONE_AT_B,
	GONE_EARLY, /* with the old cluster */
	LOST_AT_A,
	LOST_AT_B,
	LOST_GONE_AT_A,
	LOST_GONE_AT_B,
	KNOWN_ROWS = LOST_GONE_AT_B,
	NEW_AT_A = 101,
	NEW_AT_B,
	LOST_NEW,
	NEW_AND_GONE, /* made with the old cluster */
};

#define SLOW "raft: { election: 1s }\n"
#define KEYED "encryption: { command: \"printf %064d 7\" }\n"
#define SALES "SELECT id, n, note, other FROM sale ORDER BY id"
#define ITEMS "SELECT id, uid FROM item ORDER BY id"
#define OFFERS "SELECT id, note FROM offer ORDER BY id"

struct shop {
	struct rig rig;
	struct stage *stage;
	struct load *writers[2];
	int64_t n_counted;
	bool is_encrypted;
	bool churns; /* the writers change few rows, and do not append */
	const char *sale_words; /* more of them for that table */
};

void shop_expect(struct shop *s, const char *words, int code, const char *text);
void shop_expect_of_cli(struct shop *s, const char *words, const char *text);
void shop_lose_disk(struct shop *s, unsigned node);
void shop_set_note(const struct side *side, int id, const char *note);
void shop_drop_sale(const struct side *side, int id);
void shop_count(struct shop *s, const struct side *side);
void shop_open(struct shop *s, enum side_kind a, enum side_kind b);
void shop_write_with_the_old_cluster(struct shop *s);
void shop_write_what_is_lost(struct shop *s);
void shop_write_without_a_cluster(struct shop *s);
void shop_count_until_healed(struct shop *s);
/* The same when the first node runs already. */
void shop_count_while_healing(struct shop *s);
void shop_expect_note(struct shop *s, int id, const char *note);
int64_t shop_number_of(struct shop *s, int id);
void shop_expect_outage_kept(struct shop *s);
void shop_expect_lost_kept(struct shop *s);
void shop_finish(struct shop *s);

#endif
