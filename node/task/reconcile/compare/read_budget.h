/* The read budget of a capture task limits the time that its scheduled
 * comparisons spend in queries (`reconcile.share`).
 *
 * Reading for a second at a share of 5% incurs a debt of 20 seconds. Time pays
 * the debts off, and is split evenly among the kinds of reader that have one.
 * So all of them together keep to the share, and none can starve another.
 *
 * Any thread may call these functions. Times are monotonic. */
#ifndef NODE_TASK_RECONCILE_COMPARE_READ_BUDGET_H
#define NODE_TASK_RECONCILE_COMPARE_READ_BUDGET_H

#include <pthread.h>
#include <stdint.h>

enum read_kind { READ_VERIFICATION, READ_CASCADES, READ_TRIGGERS, READ__N };

struct read_budget {
	pthread_mutex_t lock; /* of the rest */
	int64_t paid_us;      /* the debts are as of this time */
	int64_t debts_us[READ__N];
};

/* The terms on which one reader uses a budget. */
struct read_share {
	struct read_budget *budget; /* NULL: it reads without pauses */
	enum read_kind kind;
	uint32_t percent;
	/* So many tasks read the same databases for this purpose, and each gets
	 * an equal part of the share. At least 1. */
	uint32_t n_readers;
	int64_t credit_us; /* it pauses only while its debt is larger */
};

void read_budget_init(struct read_budget *b);
void read_budget_clear(struct read_budget *b);
int64_t read_budget_debt_us(struct read_budget *b, enum read_kind kind,
			    int64_t now_us);
/* Raises a debt to what the task's former owner had left. */
void read_budget_restore(struct read_budget *b, enum read_kind kind,
			 int64_t debt_us, int64_t now_us);

/* Returns 0 if the reader may read now, or else when to ask again. */
int64_t read_budget_wait_us(const struct read_share *s, int64_t now_us);
/* The reader has been reading from start_us until now_us. */
void read_budget_charge(const struct read_share *s, int64_t start_us,
			int64_t now_us);

#endif
