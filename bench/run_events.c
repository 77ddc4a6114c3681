/* synod-bench events: from a database to a consumer of Kafka that reads what is
 * committed. One run loads a table, drains a backlog, and then measures single
 * commits, when a Java among the relays is warm. */
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "base/clock.h"
#include "bench/churn.h"
#include "bench/contest.h"
#include "bench/kafka_reader.h"
#include "bench/kafka_server.h"
#include "bench/kafka_warm.h"
#include "bench/mongodb_server.h"
#include "bench/pace.h"
#include "bench/run.h"

enum { MARK_LAST = 1, LOOK_MS = 100, SILENT_MS = 120000, KEY_BYTES = 32 };

static struct mongodb_server mongodb; /* with --source mongodb */

/* The topic has one partition, so a mark comes behind all else. */
struct consumer {
	struct kafka_reader *reader;
	bool is_avro;
	uint64_t n_changes;     /* loaded rows among them */
	int64_t n_rows, id_sum; /* of the table that they make */
	int64_t last_id;
};

/* These two use no parser, because the consumer shares the machine with what is
 * measured. They return the event's op, or 0 if the record is not an event. */
static char read_json(const struct kafka_record *r, int64_t *id)
{
	static const char field[] = "\"op\":\"";
	char key[KEY_BYTES] = "";

	if (r->key.data && r->key.len < sizeof key)
		memcpy(key, r->key.data, r->key.len);
	const char *colon = strchr(key, ':');
	const char *op =
		memmem(r->value.data, r->value.len - (r->value.len > 0), field,
		       strlen(field));
	if (!colon || !op)
		return 0;
	*id = strtoll(colon + 1 + (colon[1] == '"'), NULL, 10);
	return op[strlen(field)];
}

/* The key is a header and one long. In the value, three optional longs follow
 * op: each is a union index and a varint, whose last byte alone is below 128.
 */
static char read_avro(const struct kafka_record *r, int64_t *id)
{
	enum { HEADER_BYTES = 5, N_TIMES = 3 };
	size_t end = r->value.len;
	uint64_t zigzag = 0;

	for (size_t i = r->key.len; i > HEADER_BYTES; i--)
		zigzag = zigzag << 7 | (r->key.data[i - 1] & 0x7fU);
	*id = (int64_t)(zigzag >> 1 ^ -(zigzag & 1));
	for (int i = 0; i < N_TIMES && end > HEADER_BYTES; i++) {
		end--;
		while (end > HEADER_BYTES && r->value.data[end - 1] >= 0x80)
			end--;
		end--;
	}
	if (end <= HEADER_BYTES || r->value.data[0] != 0 ||
	    r->value.data[end - 2] != 2)
		return 0;
	return (char)r->value.data[end - 1];
}

static int consume(struct consumer *c, const struct kafka_record *r,
		   struct err *e)
{
	if (!r->value.data)
		return 0;
	const char op = (c->is_avro ? read_avro : read_json)(r, &c->last_id);

	if (!op)
		return err_set(e, ERR_CORRUPT,
			       "record %" PRId64 " is not a row change",
			       r->offset);
	const int64_t more = op == 'd' ? -1 : op != 'u';
	c->n_changes++;
	c->n_rows += more;
	c->id_sum += more * c->last_id;
	return 0;
}

/* 0 also where none came. */
static int consume_one(struct consumer *c, int wait_ms, bool *has_come,
		       struct err *e)
{
	struct kafka_record record;
	int n = kafka_reader_next(c->reader, wait_ms, &record, e);

	*has_come = n > 0;
	return n > 0 ? consume(c, &record, e) : n;
}

/* Until so many changes have come, or the mark. */
static int consume_until(struct consumer *c, uint64_t n_changes, struct err *e)
{
	bool has_come = true;
	int rc = 0;

	while (rc == 0 && has_come && c->n_changes < n_changes &&
	       c->last_id != -MARK_LAST)
		rc = consume_one(c, SILENT_MS, &has_come, e);
	if (rc == 0 && c->n_changes != n_changes)
		return err_set(e, has_come ? ERR_CORRUPT : ERR_TIMEOUT,
			       "%" PRIu64 " of %" PRIu64 " changes arrived",
			       c->n_changes, n_changes);
	return rc;
}

/* As many changes came as were made; they have to be the right ones, too. */
static int compare(struct heat *h, const struct consumer *c, struct err *e)
{
	struct side_link *from = h->relay.links[0];
	int64_t n_rows = 0, id_sum = 0;

	int rc = from ? side_number(from, "SELECT count(*) FROM item", &n_rows,
				    e)
		      : mongodb_server_totals(&mongodb, &n_rows, &id_sum, e);
	if (rc == 0 && from)
		rc = side_number(from, "SELECT sum(id) FROM item", &id_sum, e);
	if (rc == 0 && (n_rows != c->n_rows || id_sum != c->id_sum))
		return err_set(
			e, ERR_CORRUPT,
			"the rows rebuilt from the topic differ from the table: %" PRId64
			" and %" PRId64,
			c->n_rows, n_rows);
	return rc;
}

static int open_topic(const struct heat *h, struct consumer *c,
		      const char *schema, struct err *e)
{
	char topic[64];

	snprintf(topic, sizeof(topic), "%s.%s.item", h->relay.spec.database,
		 schema);
	const int rc = kafka_reader_make_topic(c->reader, topic, 1, e);

	return rc ? rc : kafka_reader_add(c->reader, topic, SILENT_MS, e);
}

static int load_table(struct heat *h, struct consumer *c, uint64_t n_rows,
		      struct err *e)
{
	int rc = open_topic(h, c, "public", e);
	if (rc == 0)
		rc = churn_fill(h->relay.links[0], n_rows, e);
	if (rc == 0)
		rc = relay_begin(&h->relay, e);
	if (rc == 0)
		rc = consume_until(c, n_rows, e);
	return rc ? rc : relay_wait_loaded(&h->relay, e);
}

static int drain_backlog(struct heat *h, struct consumer *c,
			 struct reading *out, struct err *e)
{
	const struct clock clock = clock_system();
	const struct churn *churn = h->param;
	const uint64_t n_rows = churn_rows(churn);

	int rc = relay_hold(&h->relay, e);
	if (rc == 0)
		rc = churn_write(h->relay.links[0], churn, n_rows, e);
	if (rc == 0)
		rc = churn_mark(h->relay.links[0], MARK_LAST, e);
	if (rc == 0)
		rc = heat_measure(h, e);
	const int64_t begin_us = clock_mono_us(&clock);
	relay_go(&h->relay);
	if (rc == 0)
		rc = consume_until(c, n_rows + churn->n_changes + 1, e);
	out->v[GAUGE_RATE] = (double)churn->n_changes * 1e6 /
			     (double)(clock_mono_us(&clock) - begin_us);
	return rc ? rc : heat_take(h, out, e);
}

static int look_at_topic(void *ctx, int64_t *highest, struct err *e)
{
	struct consumer *c = ctx;
	bool has_come;

	int rc = consume_one(c, LOOK_MS, &has_come, e);
	*highest = c->last_id;
	return rc;
}

static int time_commits(struct heat *h, struct consumer *c, struct reading *out,
			struct err *e)
{
	static struct latency l;
	const struct args *a = h->contest->args;
	const struct pace p = {
		.from = h->relay.links[0],
		.insert = "INSERT INTO item VALUES (",
		.rest = ", 1, 'live', 1, 'a note', now())",
		.look = look_at_topic,
		.ctx = c,
		.first_id = c->n_changes + 1,
		.n = (uint64_t)((double)a->rates[0] * a->seconds) + 1,
		.rate = a->rates[0]};
	uint64_t n_written;

	int rc = pace_run(&p, &l, &n_written, e);
	out->v[GAUGE_P50] = latency_ms(&l, 0.5);
	out->v[GAUGE_P95] = latency_ms(&l, 0.95);
	out->v[GAUGE_P99] = latency_ms(&l, 0.99);
	out->v[GAUGE_MAX] = latency_max_ms(&l);
	return rc;
}

/* The last document comes by the change stream, which shows that it is open. */
static int load_collection(struct heat *h, struct consumer *c, struct err *e)
{
	const int64_t n = (int64_t)churn_rows(h->param);
	int rc = open_topic(h, c, mongodb.database, e);

	rc = rc ? rc : mongodb_server_fill(&mongodb, 1, n - 1, e);
	rc = rc ? rc : relay_begin(&h->relay, e);
	rc = rc ? rc : consume_until(c, (uint64_t)n - 1, e);
	rc = rc ? rc : mongodb_server_fill(&mongodb, n, n, e);
	return rc ? rc : consume_until(c, (uint64_t)n, e);
}

static int drain_oplog(struct heat *h, struct consumer *c, struct reading *out,
		       struct err *e)
{
	const struct clock clock = clock_system();
	const struct churn *churn = h->param;
	const uint64_t n_all = churn_rows(churn) + churn->n_changes + 1;
	int rc = mongodb_server_hold(&mongodb, true, e);

	rc = rc ? rc : mongodb_server_churn(&mongodb, churn, e);
	rc = rc ? rc : mongodb_server_fill(&mongodb, -MARK_LAST, -MARK_LAST, e);
	if (rc == 0) {
		bool has_come;

		rc = consume_one(c, LOOK_MS, &has_come, e);
		if (has_come)
			return err_set(e, ERR_CORRUPT,
				       "the server did not hold the backlog");
	}
	rc = rc ? rc : heat_measure(h, e);
	const int64_t begin_us = clock_mono_us(&clock);

	rc = rc ? rc : mongodb_server_hold(&mongodb, false, e);
	rc = rc ? rc : consume_until(c, n_all, e);
	out->v[GAUGE_RATE] = (double)churn->n_changes * 1e6 /
			     (double)(clock_mono_us(&clock) - begin_us);
	return rc ? rc : heat_take(h, out, e);
}

static int measure_mongodb(struct heat *h, struct reading *out, struct err *e)
{
	struct consumer c = {.reader = kafka_reader_open(
				     kafka_server_brokers(h->contest->kafka))};

	mongodb.database = h->relay.spec.database;
	int rc = load_collection(h, &c, e);

	rc = rc ? rc : drain_oplog(h, &c, out, e);
	rc = rc ? rc : compare(h, &c, e);
	kafka_reader_close(c.reader);
	return rc;
}

static int measure_events(struct heat *h, struct reading *out, struct err *e)
{
	struct consumer c = {.reader = kafka_reader_open(
				     kafka_server_brokers(h->contest->kafka)),
			     .is_avro = h->relay.spec.kind == RELAY_AVRO};

	int rc = load_table(h, &c, churn_rows(h->param), e);
	if (rc == 0)
		rc = drain_backlog(h, &c, out, e);
	if (rc == 0)
		rc = time_commits(h, &c, out, e);
	if (rc == 0)
		rc = compare(h, &c, e);
	kafka_reader_close(c.reader);
	return rc;
}

static int run_delivery(struct contest *contest, const char *delivery,
			struct err *e)
{
	const struct args *a = contest->args;
	const struct churn churn = {a->n_changes, a->per_transaction[0]};
	char title[160], latency[48] = "";

	if (!a->is_from_mongodb)
		snprintf(latency, sizeof(latency),
			 "; then %" PRIu64 " commits a second", a->rates[0]);
	snprintf(title, sizeof(title),
		 "events%s, delivery %s: %" PRIu64 " changes, %" PRIu64
		 " per transaction%s",
		 a->is_from_mongodb ? " from MongoDB" : "", delivery,
		 churn.n_changes, churn.per_transaction, latency);
	const struct contest_case k = {
		.run = a->is_from_mongodb ? measure_mongodb : measure_events,
		.param = &churn,
		.gauge = GAUGE_RATE,
		.title = title,
		.delivery = delivery,
		.row = json_pack("{s:s, s:s*, s:s, s:I, s:I, s:I}", "scenario",
				 "events", "source",
				 a->is_from_mongodb ? "mongodb" : NULL,
				 "delivery", delivery, "changes",
				 (json_int_t)churn.n_changes, "per_transaction",
				 (json_int_t)churn.per_transaction, "commits_s",
				 (json_int_t)a->rates[0])};

	return contest_run(contest, &k, e);
}

int run_events(const struct args *a)
{
	struct contest contest;
	struct err e = {0};

	if (a->is_from_mongodb && a->has_rival && relay_is_debezium(a->rival) &&
	    mongodb_server_choose_jars(&e))
		return run_error(&e);
	int rc = contest_open(&contest, a, &e);

	if (rc == 0 && a->is_from_mongodb) {
		rc = mongodb_server_open(&mongodb, &e);
		contest.mongodb = &mongodb.service;
	}
	if (rc == 0 && a->n_warm) {
		fprintf(stderr,
			"warming the broker: %" PRIu64 " transactions\n",
			a->n_warm);
		rc = kafka_warm(kafka_server_brokers(contest.kafka), a->n_warm,
				&e);
	}
	for (unsigned i = 0; rc == 0 && i < DELIVERY__N; i++)
		if (a->deliveries & 1U << i)
			rc = run_delivery(&contest,
					  delivery_name((enum delivery)i), &e);
	contest_close(&contest, rc == 0);
	mongodb_server_close(&mongodb);
	return rc ? run_error(&e) : RUN_OK;
}
