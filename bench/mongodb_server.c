#include "bench/mongodb_server.h"

#include <inttypes.h>
#include <limits.h>
#include <stdio.h>
#include <stdlib.h>
#include <unistd.h>

#include "bench/kafka_server.h"
#include "bench/servers/launchers.h"

enum { FILL_BATCH = 1000, NOTE_BYTES = 97 };

/* Looks in the directories above this program, as for Kafka's jars. */
static bool find_installed(const char *name, char *out, size_t cap)
{
	char path[PATH_MAX];

	if (!realpath("/proc/self/exe", path))
		path[0] = 0;
	for (char *end; (end = strrchr(path, '/'));) {
		*end = 0;
		if ((size_t)snprintf(out, cap, "%s/%s", path, name) < cap &&
		    access(out, R_OK) == 0)
			return true;
	}
	out[0] = 0;
	return false;
}

int mongodb_server_choose_jars(struct err *e)
{
	char jars[PATH_MAX];

	if (!find_installed("debezium-mongodb/jars", jars, sizeof jars))
		return err_set(
			e, ERR_NOTFOUND,
			"Debezium's MongoDB connector was not found; "
			"download it with debezium_mongodb_install in tests/servers.sh");
	/* The benchmark has no other thread yet. */
	/* NOLINTNEXTLINE(concurrency-mt-unsafe) */
	(void)setenv(KAFKA_SERVER_JARS, jars, 1);
	return 0;
}

static int fail(const bson_error_t *error, struct err *e)
{
	return err_set(e, ERR_SYSTEM, "MongoDB: %s", error->message);
}

/* Destroys the command. */
static int run_admin(struct mongodb_server *s, bson_t *command, struct err *e)
{
	bson_error_t error;
	const bool is_done = mongoc_client_command_simple(
		s->client, "admin", command, NULL, NULL, &error);

	bson_destroy(command);
	return is_done ? 0 : fail(&error, e);
}

/* The driver would not try a server again for 5 s after it has failed. */
static bool accepts_writes(void *ctx)
{
	struct mongodb_server *s = ctx;
	char host[32], uri[96];

	snprintf(host, sizeof host, "127.0.0.1:%u", s->service.port);
	snprintf(uri, sizeof uri, "mongodb://%s/?directConnection=true&w=1",
		 host);
	mongoc_client_destroy(s->client);
	s->client = mongoc_client_new(uri);
	(void)run_admin(s,
			BCON_NEW("replSetInitiate", "{", "_id", "bench",
				 "members", "[", "{", "_id", BCON_INT32(0),
				 "host", BCON_UTF8(host), "}", "]", "}"),
			NULL);
	return mongodb_server_hold(s, false, NULL) == 0;
}

int mongodb_server_open(struct mongodb_server *s, struct err *e)
{
	char mongod[PATH_MAX], port[8];

	*s = (struct mongodb_server){0};
	if (!find_installed("mongodb/bin/mongod", mongod, sizeof mongod))
		return err_set(
			e, ERR_NOTFOUND,
			"mongod was not found; "
			"download it with mongodb_install in tests/servers.sh");
	mongoc_init();
	/* Another user might not be allowed to run the program. */
	const int rc = service_open(&s->service, "root", "KILL", e);

	if (rc)
		return rc;
	snprintf(port, sizeof port, "%u", s->service.port);
	/* Flow control would throttle the writes while they are held. */
	/* clang-format off */
	const char *const argv[] = {
		LAUNCHER(mongodb), mongod, s->service.data, port,
		"--replSet", "bench", "--oplogSize", "8192",
		"--wiredTigerCacheSizeGB", "2",
		"--setParameter", "enableTestCommands=1",
		"--setParameter", "enableFlowControl=false", NULL};
	/* clang-format on */

	return service_start(&s->service, argv, accepts_writes, s, e);
}

void mongodb_server_close(struct mongodb_server *s)
{
	mongoc_client_destroy(s->client);
	if (s->service.death)
		service_close(&s->service);
	*s = (struct mongodb_server){0};
}

/* The fail point stops the snapshot that majority reads see, and the next write
 * after it moves that snapshot again. */
int mongodb_server_hold(struct mongodb_server *s, bool is_held, struct err *e)
{
	const int rc = run_admin(
		s,
		BCON_NEW("configureFailPoint", "disableSnapshotting", "mode",
			 BCON_UTF8(is_held ? "alwaysOn" : "off")),
		e);

	return rc || is_held
		       ? rc
		       : run_admin(s,
				   BCON_NEW("appendOplogNote", BCON_INT32(1),
					    "data", "{", "}"),
				   e);
}

/* -- the workload ---------------------------------------------------------- */
static void append_fields(bson_t *out, int64_t i, const char *state,
			  const char *note)
{
	char digits[32];
	bson_decimal128_t price;

	snprintf(digits, sizeof digits, "%" PRId64 ".%02d", i / 4,
		 (int)(labs(i) % 4 * 25));
	bson_decimal128_from_string(digits, &price);
	BSON_APPEND_UTF8(out, "state", state);
	BSON_APPEND_DECIMAL128(out, "price", &price);
	BSON_APPEND_UTF8(out, "note", note);
	bson_append_now_utc(out, "changed", -1);
}

static void add_insert(mongoc_bulk_operation_t *bulk, int64_t id,
		       const char *note)
{
	bson_t *document = BCON_NEW("_id", BCON_INT64(id), "customer",
				    BCON_INT32((int32_t)(id % 1000)));

	append_fields(document, id, "open", note);
	mongoc_bulk_operation_insert(bulk, document);
	bson_destroy(document);
}

/* The mix of the procedure churn: 7 updates, 2 inserts and 1 delete in 10. */
static void add_change(mongoc_bulk_operation_t *bulk, const struct churn *c,
		       int64_t i)
{
	const int64_t rows = (int64_t)churn_rows(c);
	const int64_t dead = (int64_t)(c->n_changes + 9) / 10;
	const bool is_delete = i % 10 == 9;
	char note[NOTE_BYTES];

	snprintf(note, sizeof note, "changed for the time %" PRId64, i);
	if (i % 10 == 3 || i % 10 == 7) {
		add_insert(bulk, rows + i + 1, note);
		return;
	}
	bson_t *filter = BCON_NEW(
		"_id",
		BCON_INT64(is_delete ? i / 10 + 1
				     : dead + 1 + i * 7919 % (rows - dead)));
	bson_t update = BSON_INITIALIZER, set;

	BSON_APPEND_DOCUMENT_BEGIN(&update, "$set", &set);
	append_fields(&set, i, "changed", note);
	bson_append_document_end(&update, &set);
	if (is_delete)
		mongoc_bulk_operation_remove_one(bulk, filter);
	else
		mongoc_bulk_operation_update_one(bulk, filter, &update, false);
	bson_destroy(&update);
	bson_destroy(filter);
}

static mongoc_bulk_operation_t *begin_bulk(struct mongodb_server *s,
					   mongoc_client_session_t *session)
{
	mongoc_collection_t *item =
		mongoc_client_get_collection(s->client, s->database, "item");
	bson_t options = BSON_INITIALIZER;

	if (session)
		(void)mongoc_client_session_append(session, &options, NULL);
	mongoc_bulk_operation_t *bulk =
		mongoc_collection_create_bulk_operation_with_opts(item,
								  &options);

	bson_destroy(&options);
	mongoc_collection_destroy(item);
	return bulk;
}

static bool end_bulk(mongoc_bulk_operation_t *bulk, bson_error_t *error)
{
	const bool is_done = mongoc_bulk_operation_execute(bulk, NULL, error);

	mongoc_bulk_operation_destroy(bulk);
	return is_done;
}

int mongodb_server_fill(struct mongodb_server *s, int64_t first, int64_t last,
			struct err *e)
{
	char note[NOTE_BYTES];
	bson_error_t error;

	while (first <= last) {
		mongoc_bulk_operation_t *bulk = begin_bulk(s, NULL);

		for (int i = 0; i < FILL_BATCH && first <= last; i++, first++) {
			snprintf(note, sizeof note, "%096" PRId64, first);
			add_insert(bulk, first, note);
		}
		if (!end_bulk(bulk, &error))
			return fail(&error, e);
	}
	return 0;
}

/* With one change in each, they are ordinary writes rather than transactions.
 */
int mongodb_server_churn(struct mongodb_server *s, const struct churn *c,
			 struct err *e)
{
	const bool has_transactions = c->per_transaction > 1;
	const uint64_t step =
		has_transactions ? c->per_transaction : FILL_BATCH;
	bson_error_t error;
	mongoc_client_session_t *session =
		mongoc_client_start_session(s->client, NULL, &error);
	bool is_done = session != NULL;

	for (uint64_t i = 0; is_done && i < c->n_changes; i += step) {
		if (has_transactions &&
		    !mongoc_client_session_start_transaction(session, NULL,
							     &error)) {
			is_done = false;
			break;
		}
		mongoc_bulk_operation_t *bulk = begin_bulk(s, session);

		for (uint64_t j = i; j < i + step && j < c->n_changes; j++)
			add_change(bulk, c, (int64_t)j);
		is_done = end_bulk(bulk, &error) &&
			  (!has_transactions ||
			   mongoc_client_session_commit_transaction(
				   session, NULL, &error));
	}
	mongoc_client_session_destroy(session);
	return is_done ? 0 : fail(&error, e);
}

int mongodb_server_totals(struct mongodb_server *s, int64_t *n, int64_t *sum,
			  struct err *e)
{
	/* clang-format off */
	bson_t *command = BCON_NEW("aggregate", "item", "pipeline", "[",
		"{", "$group", "{", "_id", BCON_NULL,
			"n", "{", "$sum", BCON_INT32(1), "}",
			"sum", "{", "$sum", "$_id", "}", "}", "}", "]",
		"cursor", "{", "}");
	/* clang-format on */
	bson_t reply;
	bson_iter_t it, found;
	bson_error_t error;
	const bool is_done = mongoc_client_command_simple(
		s->client, s->database, command, NULL, &reply, &error);

	if (bson_iter_init(&it, &reply) &&
	    bson_iter_find_descendant(&it, "cursor.firstBatch.0.n", &found))
		*n = bson_iter_as_int64(&found);
	if (bson_iter_init(&it, &reply) &&
	    bson_iter_find_descendant(&it, "cursor.firstBatch.0.sum", &found))
		*sum = bson_iter_as_int64(&found);
	bson_destroy(&reply);
	bson_destroy(command);
	return is_done ? 0 : fail(&error, e);
}
