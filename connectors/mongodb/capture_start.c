/* Where a capture starts: at its position, for the first time, or after the
 * position was lost. */
#include "connectors/mongodb/capture_inner.h"
#include "connectors/mongodb/checkpoint.h"
#include "connectors/mongodb/element.h"
#include "proto/definition.pb-c.h"

int mongodb_capture_reopen(struct capture_handle *h, struct err *e)
{
	mongodb_stream_close(&h->stream);
	h->next_event = h->images_end = h->images_held = 0;
	return mongodb_stream_open(&h->stream, &h->client, &h->watch, &h->at,
				   e);
}

static int greet_primary(struct capture_handle *h, struct mongodb_hello *hello,
			 struct err *e)
{
	int rc = mongodb_client_pin(&h->client, e);

	rc = rc ? rc : mongodb_hello(&h->client, hello, e);
	if (rc == 0 && !hello->replica_set[0])
		return err_set(e, ERR_INVALID,
			       "the server is not a member of a replica set, "
			       "which capture requires");
	if (rc == 0 && (!hello->is_primary || !hello->majority_write))
		return err_set(
			e, ERR_BUSY,
			"the replica set has no primary with a committed write yet");
	return rc;
}

static void move_to_now(struct mongodb_position *p,
			const struct mongodb_hello *hello)
{
	p->time = hello->majority_write;
	p->term = hello->term;
	p->token.len = 0;
	p->n_open = 0;
	p->is_by_time = true;
}

/* A member that is cut off from the others claims to be the primary for some
 * seconds more. Only the real one can complete a linearizable read. */
static int confirm_primary(struct mongodb_client *c, struct err *e)
{
	const int rc = mongodb_command(
		c,
		BCON_NEW("find", MONGODB_CHECKPOINTS, "filter", "{", "_id", "",
			 "}", "readConcern", "{", "level", "linearizable", "}",
			 "maxTimeMS", BCON_INT32(MONGODB_SERVER_WAIT_MS)),
		NULL, e);

	return rc == ERR_PERMISSION ? 0 : rc;
}

/* A primary has every write that a majority has committed. */
static int check_not_older(struct capture_handle *h,
			   const struct mongodb_hello *hello, struct err *e)
{
	if (hello->term >= h->at.term && hello->last_write >= h->at.time)
		return 0;
	const int rc = confirm_primary(&h->client, e);

	return rc ? rc
		  : err_set(e, ERR_GAP,
			    "the replica set is older than the replication position, "
			    "so it was restored or replaced");
}

/* -- the identity of collections ------------------------------------------- */
static int take_uuid(void *ctx, const bson_t *document, struct err *e)
{
	bson_iter_t name, uuid;

	if (element_find(document, "name", &name) &&
	    element_find(document, "info.uuid", &uuid)) {
		const struct bytes b = element_binary(&uuid);
		uint32_t digest = 0;

		/* The first bytes of a version 4 UUID are random. */
		if (b.len >= sizeof digest)
			memcpy(&digest, b.data, sizeof digest);
		digest |= 1;
		map_put(ctx, bytes_of_text(element_text(&name)),
			(struct bytes){(const uint8_t *)&digest,
				       sizeof digest});
	}
	return 0;
}

static int check_collection(struct capture_handle *h, const struct map *uuids,
			    const struct connector_table *t, struct err *e)
{
	struct position_table *at = position_find(&h->at.tables, t->table->id);
	const char *name = t->side->table;
	struct bytes found;
	uint32_t digest;

	if (!map_get(uuids, bytes_of_text(name), &found))
		return err_set_about(
			e, ERR_SCHEMA, name, NULL,
			"collection %s no longer exists, and was not captured to its end",
			name);
	memcpy(&digest, found.data, sizeof digest);
	if (at->member && at->member != digest)
		return err_set_about(
			e, ERR_SCHEMA, name, NULL,
			"collection %s was dropped and created again, or restored from a dump",
			name);
	at->member = digest;
	return 0;
}

/* A new replica set accepts any resume token from before it existed, so only
 * the UUIDs show that these are not the collections that were read. */
static int check_collections(struct capture_handle *h, struct err *e)
{
	struct map *uuids = map_new();
	int rc = mongodb_query(&h->client,
			       BCON_NEW("listCollections", BCON_INT32(1)),
			       take_uuid, uuids, e);

	for (size_t i = 0; rc == 0 && i < h->setup.n_tables; i++)
		rc = check_collection(h, uuids, &h->setup.tables[i], e);
	map_free(uuids);
	return rc;
}

/* -- starting -------------------------------------------------------------- */
static int find_start(struct capture_handle *h, struct bytes position,
		      const struct mongodb_hello *hello, struct err *e)
{
	const struct option_source options = mongodb_options(&h->setup.target);
	const char *token = option_find(&options, "after_token");

	if (position.len) {
		const int rc = mongodb_position_read(&h->at, position, e);

		return rc ? rc : check_not_older(h, hello, e);
	}
	mongodb_position_free(&h->at);
	move_to_now(&h->at, hello);
	return token ? mongodb_position_after(&h->at, token, e) : 0;
}

int mongodb_capture_start(struct capture_handle *h, struct bytes position,
			  struct err *e)
{
	struct mongodb_hello hello;

	loader_reset(&h->loader);
	mongodb_stream_close(&h->stream);
	h->echo_time = 0;
	h->is_read_turn = false;
	h->is_position_due = true;
	int rc = greet_primary(h, &hello, e);

	rc = rc ? rc : find_start(h, position, &hello, e);
	if (rc == 0) {
		h->at.term = hello.term;
		align_tables(&h->at.tables, &h->setup);
		rc = check_collections(h, e);
	}
	rc = rc ? rc : mongodb_capture_reopen(h, e);
	h->is_failed = rc != 0;
	return rc;
}

/* -- after a gap ----------------------------------------------------------- */
/* Reads the position into h->at. ERR_GAP: the stream cannot continue there. */
static int try_position(struct capture_handle *h, struct bytes position,
			struct mongodb_hello *hello, bool *is_rewound,
			struct err *e)
{
	int rc = mongodb_position_read(&h->at, position, e);

	h->is_failed = true; /* until it is started */
	rc = rc ? rc : greet_primary(h, hello, e);
	rc = rc ? rc : check_not_older(h, hello, e);
	*is_rewound = rc == ERR_GAP;
	if (rc)
		return rc;
	rc = mongodb_capture_reopen(h, e);
	rc = rc ? rc : mongodb_stream_fetch(&h->stream, 0, e);
	/* The oplog reaches back that far, but does not have the event. */
	*is_rewound =
		rc == ERR_GAP && h->client.error_code == MONGODB_STREAM_FATAL;
	return rc;
}

int mongodb_capture_leave_gap(struct capture_handle *h, struct bytes position,
			      struct value_buf *out, bool *is_rewound,
			      struct err *e)
{
	struct mongodb_hello hello = {0};
	int rc = try_position(h, position, &hello, is_rewound, e);

	if (rc && rc != ERR_GAP)
		return rc;
	move_to_now(&h->at, &hello);
	rc = resync_mark_all(
		&h->at.tables, &h->setup,
		*is_rewound ? POSITION_RESTORING : POSITION_RESYNCING, e);
	if (rc == 0)
		mongodb_position_write(&h->at, out);
	return rc;
}

int mongodb_capture_take_over(struct capture_handle *h, struct bytes position,
			      bool wants_past, struct value_buf *out,
			      struct err *e)
{
	struct mongodb_hello hello = {0};
	bool is_rewound;
	int rc = try_position(h, position, &hello, &is_rewound, e);
	const bool has_past = wants_past && rc == 0;

	if (rc && (rc != ERR_GAP || is_rewound))
		return rc;
	if (!has_past)
		move_to_now(&h->at, &hello);
	rc = resync_mark_all(&h->at.tables, &h->setup, POSITION_RESYNCING, e);
	if (rc)
		return rc;
	resync_reload_filtered(&h->at.tables, &h->setup);
	mongodb_position_write(&h->at, out);
	return has_past;
}

size_t mongodb_capture_healing(struct capture_handle *h,
			       struct capture_healing *out, size_t max)
{
	return resync_list_marked(&h->at.tables, &h->setup, out, max);
}
