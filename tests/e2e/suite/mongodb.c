/* The adapter of MongoDB: a replica set of one member. */
#include <stdio.h>

#include "tests/e2e/suite/suite.h"

#include <mongoc/mongoc.h>

static void prepare_server(struct suite *s)
{
	peer_open(&s->peer, BUILD_DIR "/mongodb/bin/mongod");
	mongoc_init();
}

static mongoc_client_t *connect_client(const struct suite *s)
{
	char uri[SUITE_TEXT_BYTES];

	(void)snprintf(uri, sizeof uri,
		       "mongodb://127.0.0.1:%u/?directConnection=true&w=1",
		       s->peer.port);
	return mongoc_client_new(uri);
}

/* Frees the command. Returns the reply's Boolean `field`, such as "ok". */
static bool run_command(const struct suite *s, const char *database,
			bson_t *command, const char *field)
{
	mongoc_client_t *client = connect_client(s);
	bson_iter_t found;
	bson_t reply;

	(void)mongoc_client_command_simple(client, database, command, NULL,
					   &reply, NULL);
	const bool is_true = bson_iter_init_find(&found, &reply, field) &&
			     bson_iter_as_bool(&found);

	bson_destroy(&reply);
	bson_destroy(command);
	mongoc_client_destroy(client);
	return is_true;
}

static void wait_for_primary(struct suite *s)
{
	const int64_t until_ms = stage_now_ms() + STAGE_WAIT_MS;

	while (!run_command(s, "admin", BCON_NEW("hello", BCON_INT32(1)),
			    "isWritablePrimary"))
		stage_nap_until(&s->rig.stage, until_ms, "a primary");
}

static void open_server(struct suite *s)
{
	peer_start(&s->peer,
		   ". %u --replSet suite --wiredTigerCacheSizeGB 0.25 "
		   "--setParameter "
		   "shutdownTimeoutMillisForSignaledShutdown=0 %s",
		   s->peer.port,
		   s->is_tight ? "--oplogSize 1 --maxConns 30 --setParameter "
				 "transactionLifetimeLimitSeconds=1 "
				 "--setParameter cursorTimeoutMillis=1000"
			       : "");
	assert_true(run_command(s, "admin",
				BCON_NEW("replSetInitiate", "{", "}"), "ok"));
	wait_for_primary(s);
	assert_true(run_command(s, "shop", BCON_NEW("create", "item"), "ok"));
	suite_connect(s,
		      "{ type: mongodb, host: '127.0.0.1:%u', database: shop, "
		      "tls: disable }",
		      s->peer.port);
}

static void put_documents(struct suite *s, int first, int last)
{
	mongoc_client_t *client = connect_client(s);
	mongoc_collection_t *item =
		mongoc_client_get_collection(client, "shop", "item");
	mongoc_bulk_operation_t *bulk =
		mongoc_collection_create_bulk_operation_with_opts(item, NULL);
	bson_error_t error;

	for (int ref = first; ref <= last; ref++) {
		bson_t *document = BCON_NEW("_id", BCON_INT32(ref), "n",
					    BCON_INT32(SUITE_FACTOR * ref));

		mongoc_bulk_operation_insert(bulk, document);
		bson_destroy(document);
	}
	if (!mongoc_bulk_operation_execute(bulk, NULL, &error))
		stage_fail(&s->rig.stage, "%s", error.message);
	mongoc_bulk_operation_destroy(bulk);
	mongoc_collection_destroy(item);
	mongoc_client_destroy(client);
}

static int64_t number_of(const bson_t *document, const char *name)
{
	bson_iter_t field;

	assert_true(bson_iter_init_find(&field, document, name));
	return bson_iter_as_int64(&field);
}

static void read_documents(struct suite *s)
{
	mongoc_client_t *client = connect_client(s);
	mongoc_collection_t *item =
		mongoc_client_get_collection(client, "shop", "item");
	const bson_t all = BSON_INITIALIZER;
	mongoc_cursor_t *cursor =
		mongoc_collection_find_with_opts(item, &all, NULL, NULL);

	for (const bson_t *document; mongoc_cursor_next(cursor, &document);)
		suite_see(s, number_of(document, "_id"),
			  number_of(document, "n"));
	mongoc_cursor_destroy(cursor);
	mongoc_collection_destroy(item);
	mongoc_client_destroy(client);
}

static void set_server_down(struct suite *s, bool is_down)
{
	suite_set_peer_down(s, is_down);
	if (!is_down)
		wait_for_primary(s);
}

const struct suite_adapter suite_mongodb = {
	.name = "mongodb",
	.type = "mongodb",
	.prepare = prepare_server,
	.open = open_server,
	.put = put_documents,
	.read = read_documents,
	.set_down = set_server_down,
	.set_frozen = suite_set_peer_frozen,
};
