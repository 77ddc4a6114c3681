#include "connectors/mongodb/stream.h"

#include <stdlib.h>

#include "connectors/mongodb/checkpoint.h"
#include "connectors/mongodb/element.h"

enum { BATCH_EVENTS = 2000, FULL_BYTES = 8 << 20, ARENA_BYTES = 4096 };

enum {
	/* The server splits an event only between its top-level fields, each of
	 * which must fit in 16 MiB together with the resume token. */
	DESCRIPTION_BYTES_MAX = 15 << 20,
	ELEMENT_BYTES = 32, /* at most, around a path */
};

#define STREAM_COLLECTION "$cmd.aggregate"

/* `type_bits` is empty if the token has none. */
static void append_start(bson_t *stage, const struct mongodb_position *from,
			 struct bytes type_bits)
{
	bson_t token;

	if (from->is_by_time) {
		element_append_time(stage, "startAtOperationTime", from->time);
		return;
	}
	/* Unlike resumeAfter, this also continues after an invalidate event. */
	BSON_APPEND_DOCUMENT_BEGIN(stage, "startAfter", &token);
	bson_append_utf8(&token, "_data", -1, (const char *)from->token.data,
			 (int)from->token.len);
	if (type_bits.len)
		BSON_APPEND_BINARY(&token, "_typeBits", BSON_SUBTYPE_BINARY,
				   type_bits.data, (uint32_t)type_bits.len);
	bson_append_document_end(stage, &token);
}

/* The server must see the event of the resume token again, although its
 * collection may no longer be watched. */
static bson_t *make_filter(const struct mongodb_watch *watch, uint64_t time)
{
	bson_t names = BSON_INITIALIZER;

	BSON_APPEND_UTF8(&names, "0", MONGODB_CHECKPOINTS);
	for (uint32_t i = 0; i < watch->n_collections; i++)
		bson_append_utf8(&names, ELEMENT_INDEX(i + 1), -1,
				 watch->collections[i], -1);
	/* clang-format off */
	bson_t *filter = BCON_NEW("$or", "[",
		"{", "ns.coll", "{", "$in", BCON_ARRAY(&names), "}", "}",
		"{", "operationType", "{", "$in", "[",
			"rename", "dropDatabase", "invalidate", "]", "}", "}",
		"{", "clusterTime",
			BCON_TIMESTAMP((int32_t)(time >> 32), (int32_t)time),
		"}", "]");
	/* clang-format on */

	bson_destroy(&names);
	return filter;
}

/* clang-format off */
/* An expression for the sum of `size` over the items of a list. */
#define SUM_OF(list, size)                                                    \
	"{", "$sum", "{", "$map", "{", "input", list,                         \
		"in", "{", "$add", "[", size, BCON_INT32(ELEMENT_BYTES), "]", \
	"}", "}", "}", "}"

/* An updateDescription repeats the whole path for each element that changed, so
 * it can be many times larger than its document. The expression adds up its
 * parts, because $bsonSize of the whole fails above the server's limits. */
static bson_t *make_description_size(void)
{
	bson_t *fields = BCON_NEW("$objectToArray",
		"$updateDescription.updatedFields");
	bson_t *item = BCON_NEW("$bsonSize", "$$this");
	bson_t *path = BCON_NEW("$strLenBytes", "$$this");
	bson_t *size = BCON_NEW("$add", "[",
		SUM_OF(BCON_DOCUMENT(fields), BCON_DOCUMENT(item)),
		SUM_OF("$updateDescription.removedFields", BCON_DOCUMENT(path)),
		SUM_OF("$updateDescription.truncatedArrays", BCON_DOCUMENT(item)),
		"]");

	bson_destroy(path);
	bson_destroy(item);
	bson_destroy(fields);
	return size;
}

/* The value of updateDescription that is sent instead of the server's. */
static bson_t *make_description(const struct mongodb_watch *watch)
{
	bson_t names = BSON_INITIALIZER;
	bson_t *size = make_description_size();

	for (uint32_t i = 0; i < watch->n_described; i++)
		bson_append_utf8(&names, ELEMENT_INDEX(i), -1,
				 watch->described[i], -1);
	bson_t *description = BCON_NEW("$switch", "{", "branches", "[",
		"{", "case", "{", "$ne", "[", "$operationType", "update", "]", "}",
			"then", "$$REMOVE", "}",
		"{", "case", "{", "$and", "[",
			"{", "$in", "[", "$ns.coll",
				"{", "$literal", BCON_ARRAY(&names), "}", "]", "}",
			"{", "$lte", "[", BCON_DOCUMENT(size),
				BCON_INT32(DESCRIPTION_BYTES_MAX), "]", "}",
			"]", "}",
			"then", "$updateDescription", "}", "]",
		"default", "{",
			MONGODB_DESCRIPTION_OMITTED, "{", "$literal", BCON_BOOL(true), "}",
			"updatedFields", "{", MONGODB_LOCK_FIELD,
				"$updateDescription.updatedFields." MONGODB_LOCK_FIELD, "}",
			"removedFields", "{", "$slice", "[",
				"$updateDescription.removedFields", BCON_INT32(1), "]", "}",
		"}", "}");

	bson_destroy(size);
	bson_destroy(&names);
	return description;
}
/* clang-format on */

static bson_t *make_command(const struct mongodb_watch *watch,
			    const struct mongodb_position *from,
			    struct bytes type_bits)
{
	bson_t stage = BSON_INITIALIZER;
	bson_t *filter = watch->filter ? bson_copy(watch->filter)
				       : make_filter(watch, from->time);
	bson_t *description = make_description(watch);

	append_start(&stage, from, type_bits);
	if (watch->wants_after)
		BSON_APPEND_UTF8(&stage, "fullDocument", "whenAvailable");
	if (watch->wants_before)
		BSON_APPEND_UTF8(&stage, "fullDocumentBeforeChange",
				 "whenAvailable");
	/* clang-format off */
	bson_t *command = BCON_NEW("aggregate", BCON_INT32(1),
		"pipeline", "[",
			"{", "$changeStream", BCON_DOCUMENT(&stage), "}",
			"{", "$match", BCON_DOCUMENT(filter), "}",
			"{", "$set", "{", "updateDescription",
				BCON_DOCUMENT(description), "}", "}",
			"{", "$changeStreamSplitLargeEvent", "{", "}", "}", "]",
		"cursor", "{", "batchSize", BCON_INT32(0), "}");
	/* clang-format on */

	bson_destroy(&stage);
	bson_destroy(description);
	bson_destroy(filter);
	return command;
}

/* No stream gets past an event that the server cannot build or split: one with
 * an updateDescription of about 64 MB, or with 16 MiB and a very long _id. */
static bool is_event_too_large(uint32_t code)
{
	return code == 146 ||   /* ExceededMemoryLimit */
	       code == 10334 || /* BSONObjectTooLarge */
	       code == 16490 || /* "Tried to make oversized document" */
	       code == 7182500; /* a field is too large for a fragment */
}

/* A getMore returns only at a matching event or at the end of the oplog,
 * however many writes of other collections come first. */
static int run_command(struct mongodb_stream *s, bson_t *command,
		       struct mongodb_cursor *cursor, struct err *e)
{
	bson_destroy(s->reply);
	s->n_events = 0;
	s->end_token = (struct bytes){0};
	int rc = mongodb_long_command(s->client, command, s->reply, e);

	rc = rc ? rc : mongodb_cursor_read(s->reply, cursor, e);
	s->cursor_id = rc ? 0 : cursor->id;
	if (rc == ERR_GAP)
		err_wrap(e, "the change stream cannot be resumed");
	if (rc && is_event_too_large(s->client->error_code))
		return err_set(
			e, ERR_GAP,
			"MongoDB cannot send a change event that is too large even in parts (error %u)",
			s->client->error_code);
	/* No row is at fault, so the task must not take it for one's. */
	return rc == ERR_DATA ? err_reword(e, ERR_SYSTEM, "%s", e->text) : rc;
}

static void kill_cursor(struct mongodb_stream *s)
{
	mongodb_cursor_kill(
		s->client,
		&(struct mongodb_cursor){.id = s->cursor_id,
					 .collection = STREAM_COLLECTION});
	s->cursor_id = 0;
}

/* Asks for the token of the first event that is not before the position. The
 * last stage is that of make_command(), so that the tokens have one format. */
static bson_t *make_token_query(const struct mongodb_position *from)
{
	bson_t range = BSON_INITIALIZER;

	bson_append_utf8(&range, "$gte", -1, (const char *)from->token.data,
			 (int)from->token.len);
	/* clang-format off */
	bson_t *command = BCON_NEW("aggregate", BCON_INT32(1),
		"pipeline", "[",
			"{", "$changeStream", "{", "startAtOperationTime",
				BCON_TIMESTAMP((int32_t)(from->time >> 32),
					       (int32_t)from->time), "}", "}",
			"{", "$match", "{", "_id._data", BCON_DOCUMENT(&range), "}", "}",
			"{", "$project", "{", "_id", BCON_INT32(1), "}", "}",
			"{", "$changeStreamSplitLargeEvent", "{", "}", "}", "]",
		"cursor", "{", "batchSize", BCON_INT32(1), "}");
	/* clang-format on */

	bson_destroy(&range);
	return command;
}

static struct bytes reply_text(const struct mongodb_stream *s, const char *path)
{
	bson_iter_t it;

	return bytes_of_text(
		element_find(s->reply, path, &it) ? element_text(&it) : "");
}

/* A token's _data contains the _id of its document, but the types of the
 * numbers in it are in _typeBits. Without those, the server reads each number
 * as an int32: it rejects a fraction, and does not find the event of a large
 * integer (ResumeToken::getData() in MongoDB's resume_token.cpp). A position
 * stores only _data, so this reads the rest from the event. `out` borrows from
 * the reply, and stays empty if the oplog does not have the event. */
static int find_type_bits(struct mongodb_stream *s,
			  const struct mongodb_position *from,
			  struct bytes *out, struct err *e)
{
	struct mongodb_cursor cursor;
	bson_iter_t bits;
	const int rc = run_command(s, make_token_query(from), &cursor, e);

	if (rc)
		return rc;
	kill_cursor(s);
	const struct bytes found =
		reply_text(s, "cursor.firstBatch.0._id._data");
	const struct bytes end =
		reply_text(s, "cursor.postBatchResumeToken._data");

	/* A new primary can learn late what a majority has committed. */
	if (!found.len && mongodb_token_time(end) <= from->time)
		return err_set(
			e, ERR_BUSY,
			"the primary has not committed the replication position yet");
	if (bytes_compare(found, value_buf_view(&from->token)) == 0 &&
	    element_find(s->reply, "cursor.firstBatch.0._id._typeBits", &bits))
		*out = element_binary(&bits);
	return 0;
}

int mongodb_stream_open(struct mongodb_stream *s, struct mongodb_client *c,
			const struct mongodb_watch *watch,
			const struct mongodb_position *from, struct err *e)
{
	struct mongodb_cursor cursor;
	struct bytes type_bits = {0};

	*s = (struct mongodb_stream){
		.client = c,
		.reply = bson_aligned_alloc(_Alignof(bson_t), sizeof(bson_t))};
	bson_init(s->reply);
	arena_init(&s->joined, ARENA_BYTES);
	int rc = mongodb_client_pin(c, e);

	if (rc == 0 && !from->is_by_time &&
	    mongodb_token_has_id(value_buf_view(&from->token)))
		rc = find_type_bits(s, from, &type_bits, e);
	if (rc)
		return rc;
	rc = run_command(s, make_command(watch, from, type_bits), &cursor, e);
	/* The token needs _typeBits, and its event was not found. Many error
	 * codes share this text. */
	if (rc == ERR_SYSTEM && strstr(e->text, "KeyString format error")) {
		c->error_code = MONGODB_STREAM_FATAL;
		return err_set(
			e, ERR_GAP,
			"the change stream cannot be resumed: "
			"the oplog does not have the event of the resume token");
	}
	return rc;
}

/* Returns true once `event` is the whole event. */
static bool join_fragment(struct mongodb_stream *s, struct bytes encoded,
			  struct mongodb_event *event)
{
	bson_t fragment;

	if (!s->fragments)
		s->fragments = bson_new();
	if (element_view(encoded, &fragment))
		bson_concat(s->fragments, &fragment);
	if (event->fragment < event->n_fragments)
		return false;
	encoded = element_encoded(s->fragments);
	encoded.data = arena_copy(&s->joined, encoded.data, encoded.len);
	bson_destroy(s->fragments);
	s->fragments = NULL;
	(void)mongodb_event_decode(encoded, event);
	return true;
}

static int read_events(struct mongodb_stream *s, bson_iter_t *batch,
		       struct err *e)
{
	s->is_empty = true;
	while (bson_iter_next(batch)) {
		const struct bytes encoded = element_document_bytes(batch);

		s->is_empty = false;
		s->events = mem_room(s->events, s->n_events, &s->cap_events,
				     sizeof *s->events);
		struct mongodb_event *event = &s->events[s->n_events];

		if (!mongodb_event_decode(encoded, event))
			return err_set(e, ERR_CORRUPT,
				       "MongoDB sent an invalid change event");
		s->n_events +=
			!event->n_fragments || join_fragment(s, encoded, event);
	}
	return 0;
}

int mongodb_stream_fetch(struct mongodb_stream *s, int wait_ms, struct err *e)
{
	struct mongodb_cursor cursor;
	bson_iter_t token;

	arena_free(&s->joined);
	arena_init(&s->joined, ARENA_BYTES);
	/* With maxTimeMS 0 the server would wait for a second. */
	int rc = run_command(s,
			     BCON_NEW("getMore", BCON_INT64(s->cursor_id),
				      "collection", STREAM_COLLECTION,
				      "batchSize", BCON_INT32(BATCH_EVENTS),
				      "maxTimeMS",
				      BCON_INT32(wait_ms > 0 ? wait_ms : 1)),
			     &cursor, e);

	rc = rc ? rc : read_events(s, &cursor.batch, e);
	if (rc)
		return rc;
	s->is_full = s->n_events >= BATCH_EVENTS || s->reply->len > FULL_BYTES;
	if (!s->fragments &&
	    element_find(s->reply, "cursor.postBatchResumeToken._data", &token))
		s->end_token = bytes_of_text(element_text(&token));
	return 0;
}

void mongodb_stream_close(struct mongodb_stream *s)
{
	if (!s->client)
		return;
	kill_cursor(s);
	bson_destroy(s->reply);
	bson_free(s->reply);
	bson_destroy(s->fragments);
	arena_free(&s->joined);
	free(s->events);
	*s = (struct mongodb_stream){0};
}
