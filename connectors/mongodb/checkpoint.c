#include "connectors/mongodb/checkpoint.h"

#include <inttypes.h>
#include <stdio.h>
#include <string.h>

#include "connectors/mongodb/element.h"

enum { ID_BYTES = 64 };

#define DURABLE                                                     \
	"writeConcern", "{", "w", "majority", "j", BCON_BOOL(true), \
		"wtimeout", BCON_INT32(MONGODB_SERVER_WAIT_MS), "}"

struct stored {
	int64_t epoch, applied;
	bson_t *session; /* of its owner, or NULL */
};

static bool find_number(const bson_t *document, const char *name, int64_t *out)
{
	bson_iter_t field;

	if (!bson_iter_init_find(&field, document, name) ||
	    !BSON_ITER_HOLDS_NUMBER(&field))
		return false;
	*out = bson_iter_as_int64(&field);
	return *out >= 0;
}

bool mongodb_checkpoint_echo(const bson_t *document, const char *cluster,
			     struct mongodb_echo *out)
{
	bson_iter_t field;
	int64_t task = 0, applied = 0;

	if (!bson_iter_init_find(&field, document, "cluster") ||
	    !BSON_ITER_HOLDS_UTF8(&field) ||
	    strcmp(bson_iter_utf8(&field, NULL), cluster) != 0 ||
	    !find_number(document, "task", &task) || task > UINT32_MAX ||
	    !find_number(document, "applied", &applied))
		return false;
	*out = (struct mongodb_echo){.task_id = (uint32_t)task,
				     .index = (uint64_t)applied};
	if (bson_iter_init_find(&field, document, "mark") &&
	    BSON_ITER_HOLDS_BINARY(&field)) {
		uint32_t len = 0;

		bson_iter_binary(&field, NULL, &len, &out->mark.data);
		out->mark.len = len;
	}
	return true;
}

static const char *format_id(const struct fence_owner *owner, char id[ID_BYTES])
{
	(void)snprintf(id, ID_BYTES, "%s/%" PRIu32, owner->cluster,
		       owner->task);
	return id;
}

/* A write command succeeds as a command even if its write has failed. */
static int run_write(struct mongodb_client *c, bson_t *command, bson_t *reply,
		     struct err *e)
{
	const int rc = mongodb_command(c, command, reply, e);
	bson_iter_t it;
	bson_t failure;

	if (rc || !(element_find(reply, "writeErrors.0", &it) ||
		    element_find(reply, "writeConcernError", &it)))
		return rc;
	const bool has_text = element_document(&it, &failure) &&
			      element_find(&failure, "errmsg", &it);

	return err_set(
		e, ERR_BUSY,
		"could not write " MONGODB_CHECKPOINTS
		": %.300s; check that a majority of the replica set is up",
		has_text ? element_text(&it) : "no reason was given");
}

static int take_stored(void *ctx, const bson_t *document, struct err *e)
{
	struct stored *out = ctx;
	bson_iter_t it;
	bson_t session;

	if (!find_number(document, "epoch", &out->epoch) ||
	    !find_number(document, "applied", &out->applied))
		return err_set(
			e, ERR_CORRUPT,
			"a document in " MONGODB_CHECKPOINTS
			" was edited; restore its fields epoch and applied");
	if (!out->session && element_find(document, "session", &it) &&
	    element_document(&it, &session))
		out->session = bson_copy(&session);
	return 0;
}

/* The caller destroys out->session, also after a failure. */
static int read_stored(struct mongodb_client *c,
		       const struct fence_owner *owner, struct stored *out,
		       struct err *e)
{
	char id[ID_BYTES];

	*out = (struct stored){0};
	return mongodb_query(c,
			     BCON_NEW("find", MONGODB_CHECKPOINTS, "filter",
				      "{", "_id",
				      BCON_UTF8(format_id(owner, id)), "}"),
			     take_stored, out, e);
}

int mongodb_checkpoint_read(struct mongodb_client *c,
			    const struct fence_owner *owner, uint64_t *applied,
			    struct err *e)
{
	struct stored stored;
	const int rc = read_stored(c, owner, &stored, e);

	if (rc == 0)
		*applied = (uint64_t)stored.applied;
	bson_destroy(stored.session);
	return rc;
}

/* The server keeps the transaction of a dead client, and its locks, until
 * transactionLifetimeLimitSeconds. Any user may kill its own sessions. */
static int kill_earlier_owner(struct mongodb_client *c,
			      const struct fence_owner *owner, struct err *e)
{
	struct stored stored;
	int rc = read_stored(c, owner, &stored, e);

	if (rc == 0 && (uint64_t)stored.epoch > owner->epoch)
		rc = fence_refuse_take(owner, e);
	if (rc == 0 && stored.session) {
		const char *database = c->database;

		c->database = "admin";
		rc = mongodb_command(c,
				     BCON_NEW("killSessions", "[",
					      BCON_DOCUMENT(stored.session),
					      "]"),
				     NULL, e);
		c->database = database;
		/* If the server refuses, the transaction times out instead. */
		if (c->error_code)
			rc = 0;
	}
	bson_destroy(stored.session);
	return rc;
}

/* The nonce makes the write differ from the stored document. MongoDB would
 * otherwise skip it, and neither lock the document nor report an event. */
static void append_owner(const struct mongodb_client *c,
			 const struct fence_owner *owner, bson_t *out)
{
	bson_oid_t nonce;

	bson_oid_init(&nonce, NULL);
	BCON_APPEND(out, "cluster", BCON_UTF8(owner->cluster), "task",
		    BCON_INT64(owner->task), "epoch",
		    BCON_INT64((int64_t)owner->epoch), "nonce",
		    BCON_OID(&nonce));
	BSON_APPEND_DOCUMENT(out, "session",
			     libmongoc.client_session_get_lsid(c->session));
}

int mongodb_checkpoint_take(struct mongodb_client *c,
			    const struct fence_owner *owner, uint64_t *applied,
			    struct err *e)
{
	bson_t fields = BSON_INITIALIZER, reply;
	bson_iter_t it;
	char id[ID_BYTES];
	int rc = kill_earlier_owner(c, owner, e);

	if (rc)
		return rc;
	append_owner(c, owner, &fields);
	rc = run_write(c,
		       BCON_NEW("findAndModify", MONGODB_CHECKPOINTS, "query",
				"{", "_id", BCON_UTF8(format_id(owner, id)),
				"epoch", "{", "$lte",
				BCON_INT64((int64_t)owner->epoch), "}", "}",
				"update", "{", "$set", BCON_DOCUMENT(&fields),
				"$setOnInsert", "{", "applied", BCON_INT64(0),
				"}", "}", "upsert", BCON_BOOL(true), "new",
				BCON_BOOL(true), "maxTimeMS",
				BCON_INT32(MONGODB_SERVER_WAIT_MS), DURABLE),
		       &reply, e);
	if (c->error_code == MONGODB_DUPLICATE_KEY)
		rc = fence_refuse_take(owner, e);
	else if (rc == 0 && !element_find(&reply, "value.applied", &it))
		rc = err_set(e, ERR_CORRUPT,
			     "MongoDB did not return the checkpoint");
	else if (rc == 0)
		*applied = (uint64_t)bson_iter_as_int64(&it);
	bson_destroy(&reply);
	bson_destroy(&fields);
	return rc;
}

int mongodb_checkpoint_move(struct mongodb_client *c,
			    const struct fence_owner *owner,
			    const struct apply_group *g, struct err *e)
{
	bson_t document = BSON_INITIALIZER, reply;
	char id[ID_BYTES];
	int64_t n_matched = 0;

	append_owner(c, owner, &document);
	BSON_APPEND_INT64(&document, "applied", (int64_t)g->to_index);
	if (g->mark.len)
		BSON_APPEND_BINARY(&document, "mark", BSON_SUBTYPE_BINARY,
				   g->mark.data, (uint32_t)g->mark.len);
	int rc = run_write(
		c,
		BCON_NEW("update", MONGODB_CHECKPOINTS, "updates", "[", "{",
			 "q", "{", "_id", BCON_UTF8(format_id(owner, id)),
			 "epoch", BCON_INT64((int64_t)owner->epoch), "applied",
			 BCON_INT64((int64_t)g->from_index), "}", "u",
			 BCON_DOCUMENT(&document), "}", "]"),
		&reply, e);

	if (rc == 0 && (!find_number(&reply, "n", &n_matched) || !n_matched))
		rc = fence_refuse_move(owner, g->from_index, e);
	bson_destroy(&reply);
	bson_destroy(&document);
	return rc;
}

/* A capture task has no checkpoint, and may have an account that cannot delete
 * one. */
int mongodb_forget(const struct connector_target *t, uint32_t task_id,
		   struct err *e)
{
	const struct fence_owner owner = {t->cluster, task_id, 0};
	struct mongodb_client c;
	struct stored stored = {0};
	char id[ID_BYTES];
	int rc = mongodb_client_open(&c, t, e);

	rc = rc ? rc : read_stored(&c, &owner, &stored, e);
	if (rc == 0 && stored.session) {
		bson_t reply;

		rc = run_write(&c,
			       BCON_NEW("delete", MONGODB_CHECKPOINTS,
					"deletes", "[", "{", "q", "{", "_id",
					BCON_UTF8(format_id(&owner, id)), "}",
					"limit", BCON_INT32(1), "}", "]",
					DURABLE),
			       &reply, e);
		bson_destroy(&reply);
	}
	bson_destroy(stored.session);
	mongodb_client_close(&c);
	return rc;
}
