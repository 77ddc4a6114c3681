/* Exactly once: the processes that read a source and write a target are killed
 * again and again. Nothing is lost, nothing is written twice, and no
 * transaction is ever seen in part. */
#include "tests/it/connector/suite.h"

#include <poll.h>
#include <signal.h>
#include <stdatomic.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/mman.h>
#include <sys/prctl.h>
#include <sys/wait.h>
#include <unistd.h>

#include "base/check.h"
#include "base/rng.h"
#include "connectors/interface/connector.h"

enum {
	KILLS = 8,
	KILLS_TRANSFERS = 12,
	KILLS_ENTRIES = 4096,
	KILLS_BATCH = 300
};

/* The log: memory that the processes share. An entry counts when n says so. */
struct entry {
	size_t position_len, changes_len;
	uint8_t position[1024], changes[3072];
};
static struct shared {
	atomic_size_t n, n_applied;
	struct entry entries[KILLS_ENTRIES];
} * shared;
static struct rig source;

static void die_of(int error, const struct err *e)
{
	if (error == 0)
		return;
	fprintf(stderr, "%s: %s\n", err_name(error), e->text);
	_exit(1);
}

static void run_capture(uint64_t epoch)
{
	struct change_writer w;
	struct err e = {0};
	size_t n = shared->n;

	if (n) {
		const struct entry *last = &shared->entries[n - 1];
		source.position.len = 0;
		value_buf_put(&source.position, last->position,
			      last->position_len);
	}
	die_of(rig_try_start(&source, epoch, &e), &e);
	change_writer_init(&w);
	for (;; change_writer_clear(&w)) {
		struct entry *to = &shared->entries[n];
		die_of(rig_poll_into(&source, KILLS_BATCH, 100, &w, &e), &e);
		if (w.buf.len == 0)
			continue;
		CHECK(n < KILLS_ENTRIES && w.buf.len <= sizeof to->changes);
		CHECK(source.position.len <= sizeof to->position);
		memcpy(to->changes, w.buf.data, to->changes_len = w.buf.len);
		memcpy(to->position, source.position.data,
		       to->position_len = source.position.len);
		shared->n = ++n;
		die_of(rig_confirm(&source, &e), &e);
	}
}

static bool ends_with_part(const struct entry *entry)
{
	struct change_reader reader;
	struct change_txn txn = {0};

	change_reader_init(&reader,
			   (struct bytes){entry->changes, entry->changes_len});
	while (change_next_txn(&reader, &txn) == 1)
		continue;
	return txn.kind == TXN_SEGMENT;
}

/* Entries up to the end of a transaction are a group, and each is a call. */
static void run_apply(uint64_t epoch)
{
	die_of(sink_open_apply(epoch, &sink.apply), &sink.why);
	for (size_t end = sink.applied;; sink.applied = end) {
		shared->n_applied = end;
		do
			while (end == shared->n)
				(void)poll(NULL, 0, 1);
		while (ends_with_part(&shared->entries[end++]));
		for (size_t i = sink.applied; i < end; i++) {
			const struct entry *entry = &shared->entries[i];
			struct rig_group g;
			rig_group(rig,
				  (struct bytes){entry->changes,
						 entry->changes_len},
				  true, &g);
			g.group.from_index = sink.applied;
			g.group.to_index = end;
			g.group.has_begun = i > sink.applied;
			g.group.goes_on = i + 1 < end;
			die_of(rig_kind.connector->apply.submit(
				       sink.apply, &g.group, &suite_rejects,
				       &sink.why),
			       &sink.why);
			free(g.rows);
		}
	}
}

static pid_t spawn(void (*run)(uint64_t epoch), uint64_t epoch)
{
	pid_t pid = fork();

	assert_true(pid >= 0);
	if (pid == 0) {
		(void)prctl(PR_SET_PDEATHSIG, SIGKILL);
		run(epoch);
	}
	return pid;
}

/* It had not ended by itself. */
static void kill_now(pid_t pid)
{
	int status = 0;

	(void)kill(pid, SIGKILL);
	assert_int_equal(waitpid(pid, &status, 0), pid);
	assert_true(WIFSIGNALED(status) && WTERMSIG(status) == SIGKILL);
}

/* Each adds an item between the two halves of a transfer; every fourth so many
 * that it is cut. */
static void transfer(struct rng *rng, int round)
{
	void *session = rig_kind.dial(&source);
	char sql[512];

	for (int i = 0; i < KILLS_TRANSFERS; i++) {
		snprintf(sql, sizeof sql,
			 "begin; update t set n = n - 7 where id = %d; insert "
			 "into item select %d + seq from seq_1_to_%d; update t "
			 "set n = n + 7 where id = %d; commit",
			 (int)rng_below(rng, 5) + 1,
			 (round * KILLS_TRANSFERS + i) * 100, i % 4 ? 1 : 60,
			 (int)rng_below(rng, 5) + 1);
		rig_run_in(&source, session, sql);
	}
	rig_kind.hang_up(session);
}

static void open_side(struct rig *r, const char *database)
{
	rig_open(r, database);
	rig_run(r, "create table t(id bigint primary key, n bigint); create "
		   "table item(id bigint primary key); create table audit(id "
		   "bigint); insert into t select seq, 100 from seq_1_to_5");
	rig_plan(r, 1, "t", false);
	rig_plan(r, 2, "item", false);
}

/* Something got through since, so that the kill meets work under way. */
static void await_more(const atomic_size_t *n, size_t before)
{
	int64_t end_ms = rig_now_ms() + RIG_WAIT_MS;

	while (*n <= before) {
		assert_true(rig_now_ms() < end_ms);
		(void)poll(NULL, 0, 1);
	}
}

static void await_equal(const char *sql)
{
	const char *rows = arena_strdup(&rig->arena, rig_rows(&source, sql));
	int64_t end_ms = rig_now_ms() + RIG_WAIT_MS;

	while (strcmp(rig_rows(rig, sql), rows) != 0) {
		assert_true(rig_now_ms() < end_ms);
		sink_expect("select sum(n) from t", "500");
	}
}

static void test_kills_lose_nothing_and_write_nothing_twice(void **state)
{
	struct rng rng;

	shared = mmap(NULL, sizeof *shared, PROT_READ | PROT_WRITE,
		      MAP_SHARED | MAP_ANONYMOUS, -1, 0);
	assert_true(shared != MAP_FAILED);
	rng_init(&rng, 42);
	open_side(&source, "source");
	open_side(rig, NULL);
	rig_run(rig, rig_kind.sql.audit);
	rig_start(&source, 1);
	while (source.position.len == 0)
		assert_int_equal(rig_poll(&source, RIG_BATCH, 20, NULL), 0);
	rig_stop(&source);

	for (int i = 0; i < KILLS; i++) {
		transfer(&rng, i);
		size_t n = shared->n, n_applied = shared->n_applied;
		pid_t capture = spawn(run_capture, 2 + (uint64_t)i);
		pid_t apply = spawn(run_apply, 2 + (uint64_t)i);
		await_more(&shared->n, n + rng_below(&rng, 3));
		await_more(&shared->n_applied, n_applied);
		kill_now(capture);
		kill_now(apply);
		sink_expect("select sum(n) from t", "500");
	}

	pid_t capture = spawn(run_capture, 100), apply = spawn(run_apply, 100);
	await_equal("select id from item order by id");
	await_equal("select id, n from t order by id");
	kill_now(capture);
	kill_now(apply);
	/* Three transfers of a round have 60 items, the nine others one. */
	assert_string_equal(
		rig_rows(rig, "select count(*), count(distinct id) from audit"),
		"1512=1512");
	rig_close(&source);
	assert_int_equal(munmap(shared, sizeof *shared), 0);
}

const struct CMUnitTest suite_kills[] = {
	cmocka_unit_test(test_kills_lose_nothing_and_write_nothing_twice),
	{0},
};
