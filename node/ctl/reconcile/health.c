/* The verification of a sync in sentences, for `status` and `doctor`. */
#include <inttypes.h>
#include <stdlib.h>

#include "base/phrase.h"
#include "base/shell.h"
#include "node/ctl/reconcile/reconcile.h"

/* Tables that a sentence names. */
enum { NAMED_MAX = 3 };

void reconcile_count_states(const struct reconcile_table *list, size_t n,
			    char *buf, size_t cap)
{
	size_t counts[PARITY__N] = {0};
	const char *separator = "";

	for (size_t i = 0; i < n; i++)
		counts[parity_state_of(list[i].state)]++;
	for (enum parity_state s = 0; s < PARITY__N; s++) {
		if (counts[s] == 0)
			continue;
		phrase_add(buf, cap, "%s%zu %s", separator, counts[s],
			   parity_name(s));
		separator = ", ";
	}
}

static struct reconcile_tables sorted_tables(const Synod__Admin__SyncInfo *sync)
{
	struct reconcile_tables t = {0};

	reconcile_add_tables(&t, sync);
	reconcile_sort(&t);
	return t;
}

static const char violation_advice[] =
	"find the rows on the target with WHERE (COLUMNS) NOT IN (SELECT COLUMNS FROM PARENT); "
	"correct them on the source if their values are replicated, and otherwise on the target; "
	"or drop the foreign key on the target";

int reconcile_fail_violation(struct ctl *c, const char *table, const char *text)
{
	return ctl_error(c, ERR_REFUSED, violation_advice, "table %s: %s",
			 table, text);
}

static void judge_foreign_keys(struct health *h,
			       const Synod__Admin__SyncInfo *sync,
			       const struct reconcile_tables *t)
{
	char next[HEALTH_NEXT_MAX] = "";

	phrase_add(next, sizeof next, "synodctl verify run %s",
		   SHELL_Q(sync->name));
	for (size_t i = 0, n = 0; i < t->n && n < NAMED_MAX; i++) {
		const Synod__Admin__TableVerification *v = t->list[i].state;

		if (!v->violation[0])
			continue;
		health_add(h, HEALTH_WARN, next, "%.63s: table %.80s: %.300s",
			   sync->name, v->table, v->violation);
		n++;
	}
}

void reconcile_judge(struct health *h, const Synod__Admin__SyncInfo *sync)
{
	struct reconcile_tables t = sorted_tables(sync);
	char next[HEALTH_NEXT_MAX] = "", names[HEALTH_TEXT_MAX] = "";
	uint64_t n_rows = 0;
	size_t n = 0;

	for (; n < t.n && parity_differing(t.list[n].state); n++) {
		n_rows += parity_differing(t.list[n].state);
		if (n < NAMED_MAX)
			phrase_add(names, sizeof names, "%s%.80s",
				   n ? ", " : "", t.list[n].state->table);
	}
	judge_foreign_keys(h, sync, &t);
	free(t.list);
	if (n == 0)
		return;
	if (n > NAMED_MAX)
		phrase_add(names, sizeof names, " and %zu more", n - NAMED_MAX);
	phrase_add(next, sizeof next, "synodctl verify report %s",
		   SHELL_Q(sync->name));
	health_add(h, HEALTH_WARN, next,
		   "%.63s: %" PRIu64
		   " row%s between the sides, in table%s %.300s",
		   sync->name, n_rows, n_rows == 1 ? " differs" : "s differ",
		   phrase_s(n), names);
}

/* `replicate` and a cutover compare rows without recording the result, so a
 * table without one may well have been verified. */
static void describe_first_run(const Synod__Admin__TableVerification *v,
			       int64_t now_us, char *buf, size_t cap)
{
	char wait[OUTPUT_TEXT_MAX];

	if (v->is_running) {
		phrase_add(buf, cap, ", being verified now");
	} else if (v->next_us > now_us) {
		output_put_duration((uint64_t)(v->next_us - now_us), wait);
		phrase_add(buf, cap, ", scheduled verification starts in %s",
			   wait);
	} else if (v->next_us) {
		phrase_add(buf, cap, ", scheduled verification starts soon");
	} else {
		phrase_add(buf, cap, ", no result is recorded yet");
	}
}

static void describe_table(const Synod__Admin__TableVerification *v,
			   int64_t now_us, char *buf, size_t cap)
{
	char ago[OUTPUT_TEXT_MAX];

	phrase_add(buf, cap, "%s%.60s: %s", buf[0] ? "; " : "", v->table,
		   parity_name(parity_state_of(v)));
	if (!v->verified_us) {
		describe_first_run(v, now_us, buf, cap);
		return;
	}
	output_put_duration(now_us > v->verified_us
				    ? (uint64_t)(now_us - v->verified_us)
				    : 0,
			    ago);
	phrase_add(buf, cap, ", verified %s ago", ago);
}

bool reconcile_describe(const Synod__Admin__SyncInfo *sync, int64_t now_us,
			char *buf, size_t cap)
{
	struct reconcile_tables t = sorted_tables(sync);
	const bool differs = t.n && parity_differing(t.list[0].state);

	buf[0] = '\0';
	for (size_t i = 0; i < t.n && i < NAMED_MAX; i++)
		describe_table(t.list[i].state, now_us, buf, cap);
	if (t.n > NAMED_MAX) {
		phrase_add(buf, cap, "; other tables: ");
		reconcile_count_states(t.list + NAMED_MAX, t.n - NAMED_MAX, buf,
				       cap);
	}
	free(t.list);
	return differs;
}
