#include "node/task/reconcile/compare/read_budget.h"

#include "base/check.h"
#include "base/thread.h"

void read_budget_init(struct read_budget *b)
{
	*b = (struct read_budget){0};
	CHECK(pthread_mutex_init(&b->lock, NULL) == 0);
}

void read_budget_clear(struct read_budget *b)
{
	pthread_mutex_destroy(&b->lock);
}

static int64_t count_debtors(const struct read_budget *b)
{
	int64_t n = 0;

	for (size_t i = 0; i < READ__N; i++)
		n += b->debts_us[i] > 0;
	return n;
}

/* Takes the lock. What a small debt does not need goes to the larger ones. */
static void lock_and_pay(struct read_budget *b, int64_t now_us)
{
	thread_lock(&b->lock);
	for (int64_t n; now_us > b->paid_us && (n = count_debtors(b));) {
		const int64_t part_us = (now_us - b->paid_us + n - 1) / n;

		for (size_t i = 0; i < READ__N; i++) {
			const int64_t us = b->debts_us[i] < part_us
						   ? b->debts_us[i]
						   : part_us;

			b->debts_us[i] -= us;
			b->paid_us += us;
		}
	}
	if (now_us > b->paid_us)
		b->paid_us = now_us;
}

int64_t read_budget_debt_us(struct read_budget *b, enum read_kind kind,
			    int64_t now_us)
{
	lock_and_pay(b, now_us);
	const int64_t debt_us = b->debts_us[kind];

	thread_unlock(&b->lock);
	return debt_us;
}

void read_budget_restore(struct read_budget *b, enum read_kind kind,
			 int64_t debt_us, int64_t now_us)
{
	lock_and_pay(b, now_us);
	if (b->debts_us[kind] < debt_us)
		b->debts_us[kind] = debt_us;
	thread_unlock(&b->lock);
}

int64_t read_budget_wait_us(const struct read_share *s, int64_t now_us)
{
	if (!s->budget)
		return 0;
	const int64_t debt_us = read_budget_debt_us(s->budget, s->kind, now_us);

	return debt_us > s->credit_us ? debt_us - s->credit_us : 0;
}

void read_budget_charge(const struct read_share *s, int64_t start_us,
			int64_t now_us)
{
	struct read_budget *b = s->budget;
	const int64_t read_us = now_us - start_us;

	if (!b || read_us <= 0)
		return;
	CHECK(s->percent > 0);
	CHECK(s->n_readers > 0);
	lock_and_pay(b, now_us);
	/* The time of the reading itself pays too, unless other debts took it.
	 */
	const int64_t paid_us = count_debtors(b) ? 0 : read_us;

	b->debts_us[s->kind] +=
		read_us * 100 * s->n_readers / s->percent - paid_us;
	thread_unlock(&b->lock);
}
