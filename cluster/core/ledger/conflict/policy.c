#include "cluster/core/ledger/conflict/policy.h"

#include <inttypes.h>
#include <stdio.h>

static const char *name_of_maker(const struct catalog *catalog, uint32_t id)
{
	return id ? catalog_name(catalog, id, "a removed connection")
		  : "an operator";
}

/* Returns a connection's rank in the sync. An operator (ID 0) ranks first, and
 * a removed connection last. */
static size_t place_in_sync(const Synod__Definition__Sync *sync, uint32_t id)
{
	if (id == 0)
		return 0;
	for (size_t i = 0; i < sync->n_connection_ids; i++)
		if (sync->connection_ids[i] == id)
			return i + 1;
	return sync->n_connection_ids + 1;
}

static const char *const rules[] = {
	[SYNOD__DEFINITION__POLICY__RULE__LAST_WRITE_WINS] = "last-write-wins",
	[SYNOD__DEFINITION__POLICY__RULE__PREFER] = "prefer",
	[SYNOD__DEFINITION__POLICY__RULE__QUEUE] = "queue",
	[SYNOD__DEFINITION__POLICY__RULE__FIRST_WRITE_WINS] =
		"first-write-wins",
	[SYNOD__DEFINITION__POLICY__RULE__ADD_DELTAS] = "add-deltas",
	[SYNOD__DEFINITION__POLICY__RULE__UNION] = "union",
	[SYNOD__DEFINITION__POLICY__RULE__MIN] = "min",
	[SYNOD__DEFINITION__POLICY__RULE__MAX] = "max",
	[SYNOD__DEFINITION__POLICY__RULE__LONGEST] = "longest",
	[SYNOD__DEFINITION__POLICY__RULE__SCRIPT] = "script",
};

const char *policy_rule_name(Synod__Definition__Policy__Rule rule)
{
	return (size_t)rule < sizeof(rules) / sizeof(rules[0]) ? rules[rule]
							       : "unknown";
}

const Synod__Definition__Policy *policy_of(const struct catalog_table *t)
{
	static char none[] = "";
	static const Synod__Definition__Policy preset = {
		.base = PROTOBUF_C_MESSAGE_INIT(
			&synod__definition__policy__descriptor),
		.by = none,
		.script = none,
	};

	if (t->table->policy)
		return t->table->policy;
	return t->sync->policy ? t->sync->policy : &preset;
}

/* -- by time --------------------------------------------------------------- */
static bool is_timed(const struct policy_side *s)
{
	return s->by && s->by->state == VALUE_SET;
}

/* Sets *order below 0 if a is earlier. Returns false if the times are equal or
 * unreliable. */
static bool compare_times(const struct policy_side *a,
			  const struct policy_side *b, int *order, char *reason)
{
	const char *what = "its timestamp field";

	if (is_timed(a) && is_timed(b) && a->by->type == b->by->type) {
		*order = value_compare(a->by, b->by);
		snprintf(reason, POLICY_REASON_MAX, "%s", what);
		return *order != 0;
	}
	if (a->stamp_us == POLICY_NO_STAMP || b->stamp_us == POLICY_NO_STAMP ||
	    a->stamp_us == b->stamp_us)
		return false;
	*order = a->stamp_us < b->stamp_us ? -1 : 1;
	/* The difference of two i64 fits into u64. */
	uint64_t us = *order < 0
			      ? (uint64_t)b->stamp_us - (uint64_t)a->stamp_us
			      : (uint64_t)a->stamp_us - (uint64_t)b->stamp_us;
	snprintf(reason, POLICY_REASON_MAX, "%" PRIu64 " us", us);
	return true;
}

static void by_order(const struct policy_case *k, const struct policy_side *a,
		     const struct policy_side *b, struct policy_verdict *out)
{
	bool is_off = a->stamp_us == POLICY_NO_STAMP ||
		      b->stamp_us == POLICY_NO_STAMP;
	const char *why = is_off ? "a clock is wrong" : "equal timestamps";

	if (a->connection_id == b->connection_id) {
		out->is_a_winner = false;
		snprintf(out->reason, sizeof(out->reason),
			 "%s: the later change from %s wins", why,
			 name_of_maker(k->catalog, b->connection_id));
		return;
	}
	out->is_a_winner = place_in_sync(k->sync, a->connection_id) <=
			   place_in_sync(k->sync, b->connection_id);
	snprintf(out->reason, sizeof(out->reason),
		 "%s: %s is listed first in the sync", why,
		 name_of_maker(k->catalog,
			       (out->is_a_winner ? a : b)->connection_id));
}

static void by_time(const struct policy_case *k, const struct policy_side *a,
		    const struct policy_side *b, struct policy_verdict *out)
{
	bool is_first = k->policy->rule ==
			SYNOD__DEFINITION__POLICY__RULE__FIRST_WRITE_WINS;
	char by[POLICY_REASON_MAX];
	int order;

	out->rule = rules
		[is_first ? SYNOD__DEFINITION__POLICY__RULE__FIRST_WRITE_WINS
			  : SYNOD__DEFINITION__POLICY__RULE__LAST_WRITE_WINS];
	if (!compare_times(a, b, &order, by)) {
		by_order(k, a, b, out);
		return;
	}
	out->is_a_winner = is_first ? order < 0 : order > 0;
	snprintf(out->reason, sizeof(out->reason), "%.63s is %s by %.80s",
		 name_of_maker(k->catalog,
			       (out->is_a_winner ? a : b)->connection_id),
		 is_first ? "earlier" : "later", by);
}

/* -- the other rules ------------------------------------------------------- */
static void by_preference(const struct policy_case *k,
			  const struct policy_side *a,
			  const struct policy_side *b,
			  struct policy_verdict *out)
{
	uint32_t id = k->policy->prefer_id;

	if ((a->connection_id == id) == (b->connection_id == id)) {
		by_time(k, a, b, out);
		return;
	}
	out->rule = rules[SYNOD__DEFINITION__POLICY__RULE__PREFER];
	out->is_a_winner = a->connection_id == id;
	snprintf(out->reason, sizeof(out->reason), "%s is preferred",
		 name_of_maker(k->catalog, id));
}

const char policy_one_number[] =
	"two new rows were given the same generated key";

/* conflict_reason in synodctl looks for "needs manual resolution". */
void policy_queue(struct policy_verdict *out, const char *why)
{
	out->rule = rules[SYNOD__DEFINITION__POLICY__RULE__QUEUE];
	out->is_a_winner = true;
	out->is_open = true;
	snprintf(out->reason, sizeof(out->reason),
		 "%s%sneeds manual resolution; "
		 "until then, the version that reached the log first is used",
		 why, why[0] ? ": " : "");
}

static void by_script(const struct policy_case *k, struct policy_verdict *out)
{
	out->rule = rules[SYNOD__DEFINITION__POLICY__RULE__SCRIPT];
	out->is_a_winner = true;
	out->is_open = out->is_script = true;
	snprintf(out->reason, sizeof(out->reason),
		 "waiting for script %.63s; "
		 "until then, the version that reached the log first is used",
		 k->policy->script);
}

void policy_choose(const struct policy_case *k, const struct policy_side *a,
		   const struct policy_side *b, struct policy_verdict *out)
{
	*out = (struct policy_verdict){.a_stamp_us = a->stamp_us};
	switch (k->policy->rule) {
	case SYNOD__DEFINITION__POLICY__RULE__QUEUE:
		policy_queue(out, "");
		break;
	case SYNOD__DEFINITION__POLICY__RULE__PREFER:
		by_preference(k, a, b, out);
		break;
	case SYNOD__DEFINITION__POLICY__RULE__SCRIPT:
		by_script(k, out);
		break;
	default:
		by_time(k, a, b, out);
	}
}

/* -- whole rows ------------------------------------------------------------ */
static int delete_rule(const Synod__Definition__Policy *p,
		       const struct policy_side *gone)
{
	if (gone->is_key_changed && p->key_vs_update)
		return (int)p->key_vs_update;
	return (int)p->delete_vs_update;
}

/* Exactly one of the two is a delete. */
static void by_delete_rule(const struct policy_case *k,
			   const struct policy_side *a,
			   const struct policy_side *b,
			   struct policy_verdict *out)
{
	const struct policy_side *update = a->is_delete ? b : a;
	int rule = delete_rule(k->policy, a->is_delete ? a : b);

	if (!update->is_whole) {
		out->rule = "delete-wins";
		out->is_a_winner = a->is_delete;
		snprintf(out->reason, sizeof(out->reason),
			 "some values of the update are unknown");
	} else if (rule ==
		   SYNOD__DEFINITION__POLICY__DELETE_RULE__DELETE_WINS) {
		out->rule = "delete-wins";
		out->is_a_winner = a->is_delete;
		snprintf(out->reason, sizeof(out->reason),
			 "a delete wins over an update");
	} else if (rule ==
		   SYNOD__DEFINITION__POLICY__DELETE_RULE__UPDATE_WINS) {
		out->rule = "update-wins";
		out->is_a_winner = !a->is_delete;
		snprintf(out->reason, sizeof(out->reason),
			 "an update wins over a delete");
	} else if (rule ==
		   SYNOD__DEFINITION__POLICY__DELETE_RULE__DELETE_QUEUE) {
		policy_queue(out, "");
	} else {
		policy_choose(k, a, b, out);
	}
}

void policy_decide(const struct catalog *catalog, const struct catalog_table *t,
		   const struct policy_side *a, const struct policy_side *b,
		   struct policy_verdict *out)
{
	const struct policy_case k = {catalog, t->sync, policy_of(t)};

	*out = (struct policy_verdict){.a_stamp_us = a->stamp_us};
	if (a->is_delete != b->is_delete)
		by_delete_rule(&k, a, b, out);
	else
		policy_choose(&k, a, b, out);
}

/* -- rows that were read --------------------------------------------------- */
/* Ranks a row by the reason for which it was read. The higher rank wins. */
static int rank_of_origin(enum policy_origin origin)
{
	switch (origin) {
	case ORIGIN_HEAL:
		return 2;
	case ORIGIN_LOAD:
		return 1;
	default:
		return 0;
	}
}

/* Applies the rules for a lost replication position. Returns false on a tie. */
static bool by_gap(const struct catalog *catalog, const struct policy_read *a,
		   const struct policy_read *b, struct policy_verdict *out)
{
	const struct policy_read *winner;

	if (rank_of_origin(a->origin) != rank_of_origin(b->origin)) {
		out->is_a_winner =
			rank_of_origin(a->origin) > rank_of_origin(b->origin);
		out->rule = a->origin == ORIGIN_HEAL || b->origin == ORIGIN_HEAL
				    ? "heal"
				    : "restore";
	} else if (a->is_absent != b->is_absent) {
		out->is_a_winner = b->is_absent;
		out->rule = "there";
	} else {
		return false;
	}
	winner = out->is_a_winner ? a : b;
	snprintf(
		out->reason, sizeof(out->reason),
		"the rows differed after a replication position was lost: %s wins by rule %s",
		name_of_maker(catalog, winner->connection_id), out->rule);
	return true;
}

void policy_initial(const struct catalog *catalog,
		    const Synod__Definition__Sync *sync,
		    const struct policy_read *a, const struct policy_read *b,
		    struct policy_verdict *out)
{
	uint32_t authority = sync->initial ? sync->initial->authority_id : 0;
	uint32_t a_id = a->connection_id, b_id = b->connection_id;
	uint32_t preferred =
		sync->policy && sync->policy->rule ==
					SYNOD__DEFINITION__POLICY__RULE__PREFER
			? sync->policy->prefer_id
			: 0;

	*out = (struct policy_verdict){0};
	if (by_gap(catalog, a, b, out))
		return;
	if (authority && (a_id == authority) != (b_id == authority)) {
		out->rule = "authority";
		out->is_silent = a->origin == ORIGIN_LOAD;
		out->is_a_winner = a_id == authority;
	} else if (preferred && (a_id == preferred) != (b_id == preferred)) {
		out->rule = "prefer";
		out->is_a_winner = a_id == preferred;
	} else if (a->is_fuller != b->is_fuller) {
		out->rule = "values";
		out->is_a_winner = a->is_fuller;
	} else {
		out->rule = "order";
		out->is_a_winner =
			place_in_sync(sync, a_id) <= place_in_sync(sync, b_id);
	}
	snprintf(
		out->reason, sizeof(out->reason), "%s: %s wins by rule %s",
		a->origin == ORIGIN_LOAD
			? "both rows existed before the sync"
			: "both rows were re-read after lost replication positions",
		name_of_maker(catalog, out->is_a_winner ? a_id : b_id),
		out->rule);
}
