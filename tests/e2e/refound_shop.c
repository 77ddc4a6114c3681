#include "tests/e2e/refound_shop.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/wait.h>

/* -- programs -------------------------------------------------------------- */
/* In the folder of the fleet; the caller frees the text. */
static struct acts_said shell(struct shop *s, const char *words)
{
	char line[2 * TEXT_MAX], out[FLEET_PATH_MAX + 16];
	const char *const argv[] = {"/bin/sh", "-c", line, NULL};
	const struct process_spec spec = {.argv = argv,
					  .log_path = "/dev/null"};
	const char *dir = fleet_dir(s->stage->fleet);
	struct process p = {0};
	struct err e = {0};
	int status;

	(void)snprintf(out, sizeof out, "%s/said", dir);
	(void)snprintf(line, sizeof line, "cd %s && (%s) >said 2>&1", dir,
		       words);
	if (process_start(&p, &spec, &e) ||
	    process_wait(&p, STAGE_WAIT_MS, &status))
		stage_fail(s->stage, "%s: %s", words, e.text);
	return (struct acts_said){WIFEXITED(status) ? WEXITSTATUS(status) : -1,
				  acts_read_file(out)};
}

void shop_expect(struct shop *s, const char *words, int code, const char *text)
{
	const struct acts_said said = shell(s, words);

	if (said.code != code || !strstr(said.text, text))
		stage_fail(s->stage, "%s: exit %d: %s", words, said.code,
			   said.text);
	free(said.text);
}

void shop_expect_of_cli(struct shop *s, const char *words, const char *text)
{
	char line[TEXT_MAX];

	(void)snprintf(line, sizeof line,
		       SYNODCTL_PATH " %s --timeout 100s --endpoint %s", words,
		       fleet_url(s->stage->fleet, 0));
	shop_expect(s, line, 0, text);
}

void shop_lose_disk(struct shop *s, unsigned node)
{
	char line[TEXT_MAX];

	fleet_kill(s->stage->fleet, node);
	(void)snprintf(line, sizeof line, "rm -r %s",
		       fleet_data(s->stage->fleet, node));
	shop_expect(s, line, 0, "");
}

/* -- the applications ------------------------------------------------------ */
void shop_set_note(const struct side *side, int id, const char *note)
{
	link_oncef(side, "UPDATE sale SET note = '%s' WHERE id = %d", note, id);
}

static void add_sale(const struct side *side, int id)
{
	link_oncef(side, "INSERT INTO sale VALUES (%d, 0, 'new', 'old')", id);
}

void shop_drop_sale(const struct side *side, int id)
{
	link_oncef(side, "DELETE FROM sale WHERE id = %d", id);
}

void shop_count(struct shop *s, const struct side *side)
{
	link_oncef(side, "UPDATE sale SET n = n + 1 WHERE id = %d", COUNTED);
	s->n_counted++;
}

static void start_churning(struct shop *s)
{
	for (unsigned i = 0; i < 2; i++)
		s->writers[i] = load_start(
			&(struct load_spec){.side = i ? &s->rig.b : &s->rig.a,
					    .table = "item",
					    .kind = LOAD_CHURN,
					    .prefix = i ? "b" : "a",
					    .n_keys = CHURN_KEYS,
					    .per_second = PER_SECOND,
					    .seed = rig_seed() + i});
}

void shop_open(struct shop *s, enum side_kind a, enum side_kind b)
{
	struct rig *r = &s->rig;
	char lines[TEXT_MAX];

	s->stage = &r->stage;
	rig_open_with(r, a, b, s->is_encrypted ? SLOW KEYED : SLOW);
	rig_run_both(r, "CREATE TABLE sale (id bigint PRIMARY KEY, n bigint, "
			"note text, other text)");
	rig_run_both(r,
		     "CREATE TABLE offer (id bigint PRIMARY KEY, note text)");
	rig_create_table(r, "item");
	link_want_whole_rows(&r->a, "sale");
	link_want_whole_rows(&r->b, "sale");
	for (int id = UNTOUCHED; id <= KNOWN_ROWS; id++)
		link_oncef(&r->a,
			   "INSERT INTO sale VALUES (%d, 0, 'old', 'old')", id);
	link_once(&r->a, "INSERT INTO offer VALUES (1, 'old'), (2, 'old')");
	(void)snprintf(
		lines, sizeof lines,
		"    between: [a, b]\n"
		"    tables: [item, { table: sale, %s conflicts: { fields: "
		"{ n: { merge: add-deltas } } } }]\n"
		"  copy:\n    from: a\n    to: b\n    tables: [offer]\n",
		s->sale_words ? s->sale_words : "");
	rig_sync(r, lines);
	rig_wait_equal(r, SALES);
	rig_wait_equal(r, OFFERS);
	if (s->churns)
		start_churning(s);
	else
		rig_start_appending(r, PER_SECOND, s->writers);
}

/* The old cluster delivers these; a binlog tells them once more. */
void shop_write_with_the_old_cluster(struct shop *s)
{
	struct rig *r = &s->rig;

	shop_set_note(&r->a, IN_TURNS, "a");
	shop_drop_sale(&r->b, GONE_EARLY);
	add_sale(&r->a, NEW_AND_GONE);
	for (int i = 0; i < 3; i++) {
		shop_count(s, &r->a);
		shop_count(s, &r->b);
	}
	link_once(&r->a, "INSERT INTO offer VALUES (3, 'old')");
	rig_settle(r);
	rig_wait_equal(r, SALES);
}

/* The sources are told to forget these, some time after they were read. */
void shop_write_what_is_lost(struct shop *s)
{
	struct rig *r = &s->rig;

	acts_pause(s->stage, "pair", "", true);
	acts_wait_view(s->stage, &(struct acts_view){"pair", "paused", "", ""});
	shop_set_note(&r->a, LOST_AT_A, "a");
	shop_set_note(&r->b, LOST_AT_B, "b");
	shop_drop_sale(&r->a, LOST_GONE_AT_A);
	shop_drop_sale(&r->b, LOST_GONE_AT_B);
	add_sale(&r->b, LOST_NEW);
	load_await(s->writers, 2,
		   load_confirmed(s->writers[0]) + 2 * PER_SECOND);
}

void shop_write_without_a_cluster(struct shop *s)
{
	struct rig *r = &s->rig;

	shop_set_note(&r->a, BY_A, "a");
	shop_set_note(&r->b, BY_B, "b");
	shop_set_note(&r->b, IN_TURNS, "b");
	shop_set_note(&r->a, BY_BOTH, "a");
	shop_set_note(&r->a, MERGED, "a");
	link_oncef(&r->b, "UPDATE sale SET other = 'b' WHERE id = %d", MERGED);
	shop_count(s, &r->a);
	shop_count(s, &r->b);
	shop_count(s, &r->b);
	link_oncef(&r->a, "UPDATE sale SET n = n + 1 WHERE id = %d", TIED);
	link_oncef(&r->b, "UPDATE sale SET n = n + 1 WHERE id = %d", TIED);
	shop_drop_sale(&r->a, GONE_AT_A);
	shop_drop_sale(&r->b, GONE_AT_B);
	shop_drop_sale(&r->b, NEW_AND_GONE);
	add_sale(&r->a, NEW_AT_A);
	add_sale(&r->b, NEW_AT_B);
	link_once(&r->a, "DELETE FROM offer WHERE id IN (1, 3)");
	link_once(&r->a, "UPDATE offer SET note = 'a'");
	/* MariaDB tells the time in whole seconds. */
	load_await(s->writers, 2,
		   load_confirmed(s->writers[0]) +
			   (r->my_servers[0] || r->my_servers[1]
				    ? 2 * PER_SECOND
				    : OUTAGE_WRITES));
	shop_set_note(&r->b, BY_BOTH, "b");
}

/* -- the outcome ----------------------------------------------------------- */
static int count_healed(struct shop *s)
{
	char *log = acts_read_file(fleet_log(s->stage->fleet, 0));
	const char *from = log;
	int n = 0;

	for (const char *at = log; (at = strstr(at, "event=start ")); at++)
		from = at;
	for (; (from = strstr(from, "event=gap_healed")); from++)
		n++;
	free(log);
	return n;
}

void shop_count_until_healed(struct shop *s)
{
	stage_start(s->stage, 0);
	shop_count_while_healing(s);
}

void shop_count_while_healing(struct shop *s)
{
	const int64_t until_ms = stage_now_ms() + STAGE_WAIT_MS;
	Synod__Admin__Response *status;
	struct err e = {0};

	while (fleet_status(s->stage->fleet, 0, &status, &e))
		stage_nap_until(s->stage, until_ms, "%s", e.text);
	answer_free(status);
	while (count_healed(s) < 2) {
		shop_count(s, &s->rig.a);
		shop_count(s, &s->rig.b);
		stage_nap_until(s->stage, until_ms, "the sides do not heal");
	}
	rig_settle(&s->rig);
	rig_wait_equal(&s->rig, SALES);
}

void shop_expect_note(struct shop *s, int id, const char *note)
{
	char sql[TEXT_MAX];

	(void)snprintf(sql, sizeof sql,
		       "SELECT count(*) FROM sale WHERE id = %d AND note "
		       "LIKE '%s'",
		       id, note ? note : "%");
	if (link_number_once(&s->rig.a, sql) != (note != NULL))
		stage_fail(s->stage, "row %d is not %s", id,
			   note ? note : "gone");
}

int64_t shop_number_of(struct shop *s, int id)
{
	char sql[TEXT_MAX];

	(void)snprintf(sql, sizeof sql, "SELECT n FROM sale WHERE id = %d", id);
	return link_number_once(&s->rig.a, sql);
}

void shop_expect_outage_kept(struct shop *s)
{
	shop_expect_note(s, UNTOUCHED, "old");
	shop_expect_note(s, BY_A, "a");
	shop_expect_note(s, BY_B, "b");
	shop_expect_note(s, IN_TURNS, "b");
	shop_expect_note(s, BY_BOTH, "b");
	shop_expect_note(s, MERGED, "a");
	assert_int_equal(link_number_once(&s->rig.a,
					  "SELECT count(*) FROM sale "
					  "WHERE other = 'b'"),
			 1);
	assert_int_equal(shop_number_of(s, COUNTED), s->n_counted);
	assert_int_equal(shop_number_of(s, TIED), 2);
	shop_expect_note(s, GONE_AT_A, NULL);
	shop_expect_note(s, GONE_AT_B, NULL);
	shop_expect_note(s, GONE_EARLY, NULL);
	shop_expect_note(s, NEW_AND_GONE, NULL);
	shop_expect_note(s, NEW_AT_A, "new");
	shop_expect_note(s, NEW_AT_B, "new");
	shop_expect_of_cli(s, "conflict list --all --rule kept", "sale");
	shop_expect_of_cli(s, "gap list", "healed");
	shop_expect_of_cli(s, "conflict list --all --kind update_update",
			   "sale");
}

void shop_expect_lost_kept(struct shop *s)
{
	shop_expect_note(s, LOST_AT_A, "a");
	shop_expect_note(s, LOST_AT_B, "b");
	shop_expect_note(s, LOST_GONE_AT_A, NULL);
	shop_expect_note(s, LOST_GONE_AT_B, NULL);
	shop_expect_note(s, LOST_NEW, "new");
}

void shop_finish(struct shop *s)
{
	struct rig *r = &s->rig;
	struct err e = {0};

	load_stop(s->writers, 2);
	const uint64_t n_written =
		load_confirmed(s->writers[0]) + load_confirmed(s->writers[1]);

	rig_end_equal(r, ITEMS);
	rig_wait_equal(r, OFFERS);
	if (!s->churns)
		assert_int_equal(
			link_number_once(&r->a,
					 "SELECT count(*) FROM item WHERE uid "
					 "NOT LIKE 'settle%'"),
			n_written);
	if (r->servers[0])
		assert_int_equal(link_number_once(&r->a,
						  "SELECT count(*) FROM "
						  "pg_replication_slots"),
				 1);
	acts_wait_letters(s->stage, 0);
	if (fleet_check_alive(s->stage->fleet, &e))
		stage_fail(s->stage, "%s", e.text);
	load_free(s->writers, 2);
	rig_close(r);
}
