#include "tests/e2e/gap.h"

#include <stdio.h>
#include <stdlib.h>

#include "tests/e2e/acts.h"

enum {
	BASE_ROWS = 3000,
	FIRST_NEW = 500000, /* ids of the inserted ones */
	FIRST_DELETED = 101,
	FIRST_A = 1000000,
	FIRST_B = 100000000,
	PROGRESS_ROWS = 30,
	HEAL_MS = 120000,
	/* Changed in the gap: inserted, updated and deleted, each so many. */
	CHANGED = 40,
};

/* -- what happens to the application's rows -------------------------------- */
const char *gap_changes(const char *uid)
{
	static char sql[8192];
	size_t n = 0;

	for (int i = 0; i < CHANGED; i++)
		n += (size_t)snprintf(
			sql + n, sizeof(sql) - n,
			"INSERT INTO item VALUES (%d,'%s-i',NULL,0,NULL);",
			FIRST_NEW + i, uid);
	(void)snprintf(sql + n, sizeof(sql) - n,
		       "UPDATE item SET saw=uid, uid='%s-u' WHERE id <= %d;"
		       "DELETE FROM item WHERE id >= %d AND id < %d;",
		       uid, CHANGED, FIRST_DELETED, FIRST_DELETED + CHANGED);
	return sql;
}

/* They are there, on this side. n_deleted: rows that were deleted and are
 * there. */
static bool has_changes(struct side_link *at, const char *uid, int n_deleted)
{
	char sql[256];

	(void)snprintf(sql, sizeof(sql),
		       "SELECT count(*) FROM item WHERE uid IN ('%s-i','%s-u')",
		       uid, uid);
	if (link_number(at, sql) != 2L * CHANGED)
		return false;
	(void)snprintf(sql, sizeof(sql),
		       "SELECT count(*) FROM item WHERE id >= %d AND id < %d",
		       FIRST_DELETED, FIRST_DELETED + CHANGED);
	return link_number(at, sql) == n_deleted;
}

static void wait_changes(struct gap_round *r, struct side_link *at,
			 const char *uid)
{
	int64_t until = stage_now_ms() + STAGE_WAIT_MS;

	while (!has_changes(at, uid, 0))
		stage_nap_until(&r->rig.stage, until,
				"changes '%s' do not arrive", uid);
}

void gap_change(struct gap_round *r)
{
	link_must(r->at_a, "BEGIN");
	link_must(r->at_a, gap_changes("gap"));
	link_must(r->at_a, "COMMIT");
}

/* -- writers --------------------------------------------------------------- */
static void start_writer(struct gap_round *r, int which)
{
	const struct load_spec plan = {
		.side = which ? &r->rig.b : &r->rig.a,
		.table = "item",
		.kind = LOAD_APPEND,
		.prefix = which ? "b-" : "a-",
		.first_key = which ? FIRST_B : FIRST_A,
		.per_second = 50,
		.seed = rig_seed() + (uint64_t)which,
	};

	r->writers[which] = load_start(&plan);
}

/* Rows of the other side that are here. */
static int64_t arrived(struct gap_round *r, bool at_b)
{
	return link_numberf(
		at_b ? r->at_b : r->at_a,
		"SELECT count(*) FROM item WHERE id >= %d AND id < %d",
		at_b ? FIRST_A : FIRST_B, at_b ? FIRST_B : 2000000000);
}

static void must_progress(struct gap_round *r, bool at_b)
{
	int64_t until = stage_now_ms() + STAGE_WAIT_MS;
	int64_t wanted = arrived(r, at_b) + PROGRESS_ROWS;

	while (arrived(r, at_b) < wanted)
		stage_nap_until(&r->rig.stage, until, "nothing arrives at %s",
				at_b ? "b" : "a");
}

/* -- nodes and links ------------------------------------------------------- */
/* Nobody writes to a side that becomes an older one. */
static uint64_t confirmed_at_a(const struct gap_round *r)
{
	return r->writers[0] ? load_confirmed(r->writers[0]) : 0;
}

void gap_nodes_down(struct gap_round *r)
{
	r->a_unseen = confirmed_at_a(r);
	stage_kill_all(&r->rig.stage);
}

void gap_nodes_up(struct gap_round *r)
{
	stage_start_all(&r->rig.stage);
	stage_wait_ready(&r->rig.stage);
	r->a_unseen = confirmed_at_a(r) - r->a_unseen;
}

void gap_dial_again(struct gap_round *r)
{
	side_hang_up(r->at_a);
	r->at_a = link_dial(&r->rig.a);
}

/* -- a round --------------------------------------------------------------- */
static void setup(struct gap_round *r, const struct gap *gap)
{
	*r = (struct gap_round){.gap = gap};
	rig_open(&r->rig, gap->a, gap->b);
	rig_create_table(&r->rig, "item");
	r->at_a = link_dial(&r->rig.a);
	r->at_b = link_dial(&r->rig.b);
	link_must(r->at_a, "BEGIN");
	for (int i = 1; i <= BASE_ROWS; i++)
		link_mustf(r->at_a,
			   "INSERT INTO item VALUES (%d,'base',NULL,0,'')", i);
	link_must(r->at_a, "COMMIT");
	rig_sync(&r->rig, "    between: [a, b]\n    tables: [item]\n"
			  "    initial: { authority: a }\n");
	rig_wait_equal(&r->rig, "SELECT id,uid FROM item ORDER BY id");
	start_writer(r, 1);
	must_progress(r, false);
}

/* Of what a's capture counts. */
static int64_t metric(struct gap_round *r, const char *name)
{
	char series[128];

	(void)snprintf(series, sizeof series, "%s{side=\"a\"}", name);
	return acts_metric(&r->rig.stage, series);
}

static void make_gap(struct gap_round *r)
{
	if (r->gap->before) {
		r->gap->before(r);
		r->b_at_backup = load_confirmed(r->writers[1]);
		gap_change(r);
		wait_changes(r, r->at_b, "gap");
		must_progress(r, false);
	} else {
		start_writer(r, 0);
		must_progress(r, true);
		r->b_at_backup = load_confirmed(r->writers[1]);
	}
	r->gap->happen(r);
	if (!r->writers[0])
		start_writer(r, 0);
}

/* Both directions go on while it heals. */
static void wait_healed(struct gap_round *r)
{
	must_progress(r, false);
	must_progress(r, true);
	acts_wait_event(&r->rig.stage, "gap_healed");
	r->b_at_gap = load_confirmed(r->writers[1]);
}

/* What is on its way when it is compared may be told again, too; what a backup
 * does not have of b's rows differed. */
static void check_sent(struct gap_round *r)
{
	int64_t differed = 3L * CHANGED + (int64_t)r->a_unseen;
	int64_t until = stage_now_ms() + HEAL_MS, sent;

	/* Of changes that go on while it heals some are left for the next. */
	while ((sent = metric(r, "synod_heal_rows_total")) < 3L * CHANGED &&
	       stage_now_ms() < until)
		stage_nap_ms(20);

	if (r->gap->is_restore)
		differed += (int64_t)(r->b_at_gap - r->b_at_backup);
	print_message("%s: %lld rows differed, %lld were told again\n",
		      r->gap->name, (long long)differed, (long long)sent);
	if (sent > 2 * differed)
		stage_fail(&r->rig.stage, "%lld rows for %lld that differed",
			   (long long)sent, (long long)differed);
	assert_true(sent >= 3L * CHANGED);
}

static void check_rows(struct gap_round *r)
{
	load_stop(r->writers, 2);
	rig_settle(&r->rig);
	rig_wait_equal(&r->rig,
		       "SELECT id,uid,saw,n,note FROM item ORDER BY id");
	/* A row that only the older copy has: nobody can tell whether it was
	 * deleted before or came behind, and it is kept. */
	int n_deleted = r->gap->is_restore ? CHANGED : 0;
	assert_true(has_changes(r->at_a, "gap", n_deleted));
	assert_true(has_changes(r->at_b, "gap", n_deleted));
	assert_int_equal(arrived(r, false), load_confirmed(r->writers[1]));
	assert_int_equal(arrived(r, true), load_confirmed(r->writers[0]));
	rig_check(&r->rig);
}

static void finish(struct gap_round *r)
{
	side_hang_up(r->at_a);
	side_hang_up(r->at_b);
	load_free(r->writers, 2);
	rig_close(&r->rig);
}

void gap_heals(const struct gap *gap)
{
	struct gap_round r;

	setup(&r, gap);
	make_gap(&r);
	acts_wait_event(&r.rig.stage, "gap_found");
	wait_healed(&r);
	assert_true(metric(&r, "synod_capture_gaps_total") >= 1);
	assert_true(metric(&r, "synod_heal_last_success_timestamp_seconds") >
		    0);
	check_sent(&r);
	check_rows(&r);
	/* Of those that were looked up, what the stream told meanwhile is not
	 * told again. */
	size_t n_listed = stage_gap_rows(&r.rig.stage, "a");
	assert_in_range(n_listed, 3L * CHANGED,
			metric(&r, "synod_heal_rows_total"));
	finish(&r);
}

void gap_heals_behind_a_tail(const struct gap *gap)
{
	struct gap_round r;

	setup(&r, gap);
	make_gap(&r);
	acts_wait_event(&r.rig.stage, "source_promoted");
	wait_healed(&r);
	check_rows(&r);
	finish(&r);
}

void gap_heals_without_its_owner(const struct gap *gap)
{
	struct gap_round r;

	setup(&r, gap);
	make_gap(&r);
	acts_wait_event(&r.rig.stage, "gap_left");
	unsigned owner = stage_owner(&r.rig.stage, "a/capture");
	fleet_kill(r.rig.stage.fleet, owner);
	*fleet_asked(r.rig.stage.fleet) = (owner + 1) % STAGE_NODES;
	must_progress(&r, true);
	stage_start(&r.rig.stage, owner);
	stage_wait_ready(&r.rig.stage);
	wait_healed(&r);
	check_rows(&r);
	finish(&r);
}
