/* Streams as a target. A hash has the epoch and `at`: the checkpoint, and the
 * place of the last message. One script compares both, adds entries and moves
 * `at`, so they are kept and lost together; what stands in front of that place
 * is not sent again.
 *
 * The id of an entry is BASE+INDEX-ORDINAL*2^32+PIECE. A stream that others
 * have filled has ids of milliseconds, and its base leads beyond them. Lua has
 * only doubles, so all of that is counted here.
 *
 * For each stream that was written, the hash has the ID of a table that writes
 * to it. Trimming keeps a stream and its last entry ID. So if such a stream has
 * no last ID, it was evicted or deleted. Nothing is added to it until the
 * cluster has stored a notice, because that would destroy the evidence. */
#include <ctype.h>
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>

#include "base/advice.h"
#include "connectors/common/event/notice.h"
#include "connectors/common/event/parcel.h"
#include "connectors/redis/redis.h"
#include "proto/definition.pb-c.h"

enum {
	/* Of one script, during which the server answers nobody. */
	SCRIPT_BYTES = 1 << 20,
	/* Its preset of proto-max-bulk-len, for a server that does not tell. */
	BULK_BYTES = 512 << 20,
	/* With appendfsync everysec a write may wait two seconds. Else it waits
	 * for the kernel, or for a snapshot, which a busy server makes so
	 * often. */
	AOF_SYNC_S = 2,
	OTHER_SYNC_S = 300,
	/* The interval at which idle streams are checked. */
	WATCH_MS = 5000,
	NOTICE_BYTES = 256,
};
/* So long a flush waits for a replica. */
#define REPLICA_MS "200"

#define READ_HASH                                                   \
	"local was = redis.call('HMGET', KEYS[1], 'epoch', 'at') "  \
	"if tonumber(was[1] or 0) > tonumber(ARGV[1]) then return " \
	"redis.error_reply('FENCED the task has a newer owner') end "

/* lost(key) returns the ID of the table if its stream is gone. XINFO copies the
 * first and the last entry, which may be large, so XLEN is asked first if the
 * user may run it. */
#define DEFINE_LOST                                                          \
	"local function lost(key) "                                          \
	" local id = redis.call('HGET', KEYS[1], 'table:' .. key) "          \
	" if not id or id == '0' then return nil end "                       \
	" if redis.call('EXISTS', key) == 0 then return id end "             \
	" if redis.acl_check_cmd and redis.acl_check_cmd('XLEN', key) and "  \
	"  redis.pcall('XLEN', key) ~= 0 then return nil end "               \
	" local info = redis.pcall('XINFO', 'STREAM', key) "                 \
	" for i = 1, #info, 2 do "                                           \
	"  if info[i] == 'last-generated-id' and info[i + 1] == '0-0' then " \
	"   return id end "                                                  \
	" end "                                                              \
	"end "

/* Of the hash and streams. Returns the place of the first stream that is gone,
 * and its table; or nothing. */
static const char lost_script[] =
	DEFINE_LOST "for i = 2, #KEYS do "
		    " local id = lost(KEYS[i]) "
		    " if id then return {i - 2, id} end "
		    "end "
		    "return {}";

/* Of the hash; the epoch. */
static const char open_script[] = READ_HASH
	"local at = was[2] or '0 0 0 0' "
	"redis.call('HSET', KEYS[1], 'epoch', ARGV[1], 'at', at) return at";

/* Of the hash and a stream. Gives its last id and its base. Only Redis 7 can be
 * asked for a right. */
static const char look_script[] =
	"if redis.acl_check_cmd and "
	" not redis.acl_check_cmd('XADD', KEYS[2], '*', 'k', 'v') then return "
	" redis.error_reply('NOPERM this user may not run xadd there') end "
	"local last = '0-0' "
	"if redis.call('EXISTS', KEYS[2]) == 1 then "
	" local info = redis.pcall('XINFO', 'STREAM', KEYS[2]) "
	" if info.err then return info end "
	" for i = 1, #info, 2 do "
	"  if info[i] == 'last-generated-id' then last = info[i + 1] end "
	" end "
	"end "
	"return {last, redis.call('HGET', KEYS[1], 'base:' .. KEYS[2]) or '0'}";

/* Of the hash and the streams; the epoch, `at` before and behind, and for each
 * entry the place of its key, `at` behind it, its table, and the words of its
 * XADD with their number. Nothing is undone where a script fails: so the hash
 * is written first, which shows that it can be, and says how far it came. If a
 * stream is gone, it writes nothing, and answers like lost_script. */
static const char add_script[] = DEFINE_LOST READ_HASH
	"if was[1] ~= ARGV[1] or was[2] ~= ARGV[2] then return "
	" redis.error_reply('CHANGED the checkpoint is another one') end "
	"local at, i, unmarked = ARGV[2], 4, {} "
	"if #ARGV == 3 and at == ARGV[3] then return {} end "
	"while i <= #ARGV do "
	" local key = KEYS[ARGV[i] + 2] "
	" local id = not unmarked[key] and lost(key) "
	" if id then return {ARGV[i], id} end "
	" unmarked[key], i = true, i + 4 + ARGV[i + 3] "
	"end "
	"i = 4 "
	"redis.call('HSET', KEYS[1], 'at', at) "
	"while i <= #ARGV do "
	" local key, last = KEYS[ARGV[i] + 2], i + 3 + ARGV[i + 3] "
	" local said = redis.pcall('XADD', key, unpack(ARGV, i + 4, last)) "
	" if type(said) == 'table' then "
	"  redis.call('HSET', KEYS[1], 'at', at) return said end "
	" if unmarked[key] then "
	"  redis.call('HSET', KEYS[1], 'table:' .. key, ARGV[i + 2]) end "
	" at, i, unmarked[key] = ARGV[i + 1], last + 1, nil "
	"end "
	"redis.call('HSET', KEYS[1], 'at', ARGV[3]) return {}";

struct redis_stream {
	char *key;
	uint64_t base;
	uint32_t table_id; /* as in event_lost_topic */
};

struct standing {
	uint64_t index;
	struct event_place place;
};

struct apply_handle {
	struct apply_setup setup;
	struct option_source options;
	struct redis_link link;
	struct event_maker *maker;
	char hash[REDIS_WORD_BYTES];
	const char *keep; /* NULL: all */
	bool is_extended;
	uint64_t bulk_bytes_max, sync_s;
	struct standing at;
	struct redis_stream *streams;
	size_t n_streams, streams_cap;
	int64_t watched_ms; /* when all streams were last checked; 0: never */
};

/* Exactly n numbers, with `between` between them. */
static bool read_numbers(struct bytes text, char between, uint64_t *out,
			 size_t n)
{
	for (size_t i = 0; i + 1 < n; i++) {
		const uint8_t *end = memchr(text.data, between, text.len);
		const size_t len = end ? (size_t)(end - text.data) : 0;

		if (!resp_decode_number((struct bytes){text.data, len},
					&out[i]))
			return false;
		text = (struct bytes){end + 1, text.len - len - 1};
	}
	return resp_decode_number(text, &out[n - 1]);
}

static void add_standing(struct redis_words *w, struct standing at)
{
	char text[REDIS_WORD_BYTES];

	snprintf(text, sizeof text, "%" PRIu64 " %" PRIu64 " %u %u", at.index,
		 at.place.index, at.place.ordinal, at.place.piece);
	redis_words_text(w, text);
}

static uint64_t sequence_of(struct event_place p)
{
	return (uint64_t)p.ordinal << 32 | p.piece;
}

/* -- streams --------------------------------------------------------------- */
/* Sets the field of the hash that has this prefix before the stream's key. */
static int store_field(struct apply_handle *h, const char *prefix,
		       const char *key, uint64_t number, struct err *e)
{
	struct value_buf field = {0};
	struct redis_words w = {0};

	value_buf_put(&field, prefix, strlen(prefix));
	value_buf_put(&field, key, strlen(key));
	redis_words_add(&w, value_buf_view(&field));
	redis_words_number(&w, number);
	const int rc = redis_link_ask(
		&h->link, (const char *[]){"HSET", h->hash, NULL}, &w, e);
	value_buf_free(&field);
	value_buf_free(&w.buf);
	return rc;
}

int redis_look_at_stream(struct redis_link *l, const char *hash,
			 const char *key, struct err *e)
{
	const char *const look[] = {"EVAL", look_script, "2", hash, key, NULL};

	return redis_link_ask(l, look, NULL, e) ? err_wrap(e, key) : 0;
}

static int find_base(struct apply_handle *h, const char *key, uint64_t *base,
		     struct err *e)
{
	const struct event_place ours = h->at.place;
	uint64_t last[2];

	if (redis_look_at_stream(&h->link, h->hash, key, e))
		return e->code;
	if (!read_numbers(redis_link_next(&h->link), '-', last, 2) ||
	    !resp_decode_number(redis_link_next(&h->link), base) ||
	    last[0] > INT64_MAX)
		return err_set(
			e, ERR_INVALID,
			"stream %.200s has run out of entry IDs; "
			"set the connection's option stream to another key",
			key);
	if (last[0] < *base + ours.index ||
	    (last[0] == *base + ours.index && last[1] <= sequence_of(ours)))
		return 0;
	*base = last[0] + 1 - ours.index;
	return store_field(h, "base:", key, *base, e);
}

static uint32_t table_of_stream(const struct apply_handle *h, const char *key)
{
	uint32_t id = 0;

	for (size_t i = 0; i < h->setup.n_tables; i++)
		if (h->setup.tables[i].table->id > id &&
		    strcmp(event_topic(h->maker, i), key) == 0)
			id = h->setup.tables[i].table->id;
	return id;
}

static int find_stream(struct apply_handle *h, const char *key, size_t *nth,
		       struct err *e)
{
	uint64_t base = 0;

	for (*nth = 0; *nth < h->n_streams; ++*nth)
		if (strcmp(h->streams[*nth].key, key) == 0)
			return 0;
	const int rc = find_base(h, key, &base, e);
	if (rc)
		return rc;
	h->streams = mem_room(h->streams, h->n_streams, &h->streams_cap,
			      sizeof *h->streams);
	h->streams[h->n_streams++] = (struct redis_stream){
		mem_strdup(key), base, table_of_stream(h, key)};
	return 0;
}

/* -- streams that are gone ------------------------------------------------- */
struct lost_stream {
	uint64_t place, table_id;
};

/* False: the script that has just answered found no such stream among its n. */
static bool read_lost(struct apply_handle *h, size_t n, struct lost_stream *out)
{
	return resp_decode_number(redis_link_next(&h->link), &out->place) &&
	       resp_decode_number(redis_link_next(&h->link), &out->table_id) &&
	       out->place < n;
}

static int report_lost(struct apply_handle *h, const char *key,
		       uint64_t table_id, struct err *e)
{
	char text[NOTICE_BYTES];

	(void)snprintf(
		text, sizeof text,
		"earlier entries are gone, because stream %.80s was evicted or deleted; "
		"send the rows again with an incremental snapshot",
		key);
	const int rc = event_report_lost_topic(
		h->maker, &(struct event_lost_topic){key, table_id, text}, e);

	return rc ? rc : store_field(h, "table:", key, 0, e);
}

/* Checks the streams of the tables from this place on. */
static int ask_for_lost(struct apply_handle *h, size_t first, struct err *e)
{
	struct redis_words w = {0};

	redis_words_number(&w, 1 + h->setup.n_tables - first);
	redis_words_text(&w, h->hash);
	for (size_t i = first; i < h->setup.n_tables; i++)
		redis_words_text(&w, event_topic(h->maker, i));
	const int rc = redis_link_ask(
		&h->link, (const char *[]){"EVAL", lost_script, NULL}, &w, e);

	value_buf_free(&w.buf);
	return rc;
}

/* A missing permission is reported by the write that needs it. */
static int watch_streams(struct apply_handle *h, struct err *e)
{
	const size_t n = h->setup.n_tables;
	struct err why = {0};
	int rc = 0;

	if (h->watched_ms && wait_now_ms() - h->watched_ms < WATCH_MS)
		return 0;
	for (size_t at = 0; rc == 0 && at < n; at++) {
		struct lost_stream lost;

		rc = ask_for_lost(h, at, &why);
		if (rc || !read_lost(h, n - at, &lost))
			break;
		at += lost.place;
		rc = report_lost(h, event_topic(h->maker, at), lost.table_id,
				 &why);
	}
	h->watched_ms = wait_now_ms();
	return rc && rc != ERR_PERMISSION ? err_copy(e, &why) : 0;
}

/* -- entries --------------------------------------------------------------- */
/* Redis has no null; this is Debezium Server's word for it. */
static struct bytes or_default(struct bytes b)
{
	return b.data ? b : bytes_of_text("default");
}

static void add_extended(struct redis_words *w, const struct event_message *m)
{
	redis_words_text(w, "key");
	redis_words_add(w, or_default(m->key));
	redis_words_text(w, "value");
	redis_words_add(w, or_default(m->value));
	for (size_t i = 0; i < m->n_headers; i++) {
		const size_t len = strlen(m->headers[i].name);

		redis_words_text(w, m->headers[i].name);
		uint8_t *name = w->buf.data + w->buf.len - strlen("\r\n") - len;
		for (size_t k = 0; k < len; k++)
			name[k] = (uint8_t)toupper(name[k]);
		redis_words_add(w, m->headers[i].value);
	}
}

static int add_entry(struct apply_handle *h, const struct event_message *m,
		     struct redis_words *w, struct err *e)
{
	const size_t n_fields = h->is_extended ? 2 + m->n_headers : 1;
	char id[REDIS_WORD_BYTES];
	size_t nth;
	const int rc = find_stream(h, m->topic, &nth, e);

	if (rc)
		return rc;
	redis_words_number(w, nth);
	add_standing(w, (struct standing){h->at.index, m->place});
	redis_words_number(w, h->streams[nth].table_id);
	redis_words_number(w, (h->keep ? 4 : 1) + 2 * n_fields);
	if (h->keep) {
		redis_words_text(w, "MAXLEN");
		redis_words_text(w, "~");
		redis_words_text(w, h->keep);
	}
	snprintf(id, sizeof id, "%" PRIu64 "-%" PRIu64,
		 h->streams[nth].base + m->place.index, sequence_of(m->place));
	redis_words_text(w, id);
	if (h->is_extended) {
		add_extended(w, m);
	} else {
		redis_words_add(w, or_default(m->key));
		redis_words_add(w, or_default(m->value));
	}
	return 0;
}

static int run_add_script(struct apply_handle *h, const struct redis_words *w,
			  struct err *e)
{
	const char *const texts[] = {"EVAL", add_script, NULL};
	struct lost_stream lost;
	int rc;

	while (!(rc = redis_link_ask(&h->link, texts, w, e)) &&
	       read_lost(h, h->n_streams, &lost))
		if (report_lost(h, h->streams[lost.place].key, lost.table_id,
				e))
			return e->code;
	return rc;
}

/* entries may be NULL. */
static int move_to(struct apply_handle *h, struct standing to,
		   const struct redis_words *entries, struct err *e)
{
	struct redis_words w = {0};

	redis_words_number(&w, 1 + h->n_streams);
	redis_words_text(&w, h->hash);
	for (size_t i = 0; i < h->n_streams; i++)
		redis_words_text(&w, h->streams[i].key);
	redis_words_number(&w, h->setup.epoch);
	add_standing(&w, h->at);
	add_standing(&w, to);
	if (entries) {
		value_buf_put(&w.buf, entries->buf.data, entries->buf.len);
		w.n += entries->n;
	}
	const int rc = run_add_script(h, &w, e);
	value_buf_free(&w.buf);
	if (rc == 0)
		h->at = to;
	return rc;
}

static int send_parcel(void *ctx, struct parcel *p, struct err *e)
{
	struct apply_handle *h = ctx;
	struct redis_words entries = {0};
	struct standing to = h->at;
	int rc = 0;

	for (size_t i = 0; rc == 0 && i < p->n; i++) {
		if (entries.buf.len >= SCRIPT_BYTES) {
			rc = move_to(h, to, &entries, e);
			entries.n = entries.buf.len = 0;
		}
		if (rc == 0)
			rc = add_entry(h, &p->list[i], &entries, e);
		to.place = p->list[i].place;
	}
	if (p->ends_group)
		to.index = p->group->to_index;
	if (rc == 0)
		rc = move_to(h, to, entries.n ? &entries : NULL, e);
	value_buf_free(&entries.buf);
	return rc;
}

static int weigh(void *ctx, const struct event_message *m, struct err *e)
{
	const struct apply_handle *h = ctx;
	size_t len = m->key.len > m->value.len ? m->key.len : m->value.len;

	for (size_t i = 0; h->is_extended && i < m->n_headers; i++)
		if (m->headers[i].value.len > len)
			len = m->headers[i].value.len;
	if (len <= h->bulk_bytes_max)
		return 0;
	return err_set(
		e, ERR_DATA,
		"the message is %zu bytes, but Redis accepts at most %" PRIu64
		"; raise proto-max-bulk-len, then replay the dead letter",
		len, h->bulk_bytes_max);
}

int redis_apply_write(struct apply_handle *h, const struct apply_group *g,
		      struct apply_rejects *rejects, struct err *e)
{
	const struct parcel_sink sink = {.ctx = h,
					 .behind = &h->at.place,
					 .weigh = weigh,
					 .send = send_parcel};

	return parcel_write(h->maker, &sink, g, rejects, e);
}

/* Where a replica may take over, it has to have all that the log forgets. */
int redis_apply_flush(struct apply_handle *h, struct err *e)
{
	const char *const wait[] = {"WAIT", "1", REPLICA_MS, NULL};
	char n_replicas[REDIS_WORD_BYTES];
	uint64_t n = 0;
	struct err why = {0};
	int rc = move_to(h, h->at, NULL, &why);

	/* It may have been emptied, which only a new handle finds out. */
	if (rc)
		return rc == ERR_BUSY ? err_set(e, ERR_CHANGED, "%s", why.text)
				      : err_copy(e, &why);
	if ((rc = watch_streams(h, e)))
		return rc;
	redis_link_info(&h->link, "connected_slaves", n_replicas);
	if (!resp_decode_number(bytes_of_text(n_replicas), &n) || n == 0)
		return 0;
	if ((rc = redis_link_ask(&h->link, wait, NULL, e)))
		return rc;
	return resp_decode_number(redis_link_next(&h->link), &n) && n
		       ? 0
		       : err_set(e, ERR_BUSY,
				 "no replica of %s has the latest entries yet" ADVICE_RETRY,
				 socket_name(h->link.socket));
}

bool redis_apply_has_partial_group(const struct apply_handle *h)
{
	return h->at.place.index > h->at.index;
}

int64_t redis_apply_unsynced_us(const struct apply_handle *h)
{
	return 2 * (int64_t)h->sync_s * 1000 * 1000;
}

/* -- the handle ------------------------------------------------------------ */
static uint64_t find_sync_s(struct apply_handle *h)
{
	const char *given = option_find(&h->options, "sync_s");
	char has_aof[REDIS_WORD_BYTES], policy[REDIS_WORD_BYTES];
	uint64_t seconds;

	if (given && resp_decode_number(bytes_of_text(given), &seconds))
		return seconds;
	redis_link_info(&h->link, "aof_enabled", has_aof);
	redis_link_setting(&h->link, "appendfsync", policy);
	return strcmp(has_aof, "1") == 0 && (strcmp(policy, "everysec") == 0 ||
					     strcmp(policy, "always") == 0)
		       ? AOF_SYNC_S
		       : OTHER_SYNC_S;
}

static int raise_epoch(struct apply_handle *h, struct err *e)
{
	char epoch[REDIS_WORD_BYTES];
	const char *const texts[] = {"EVAL",  open_script, "1",
				     h->hash, epoch,       NULL};
	uint64_t at[4];

	snprintf(epoch, sizeof epoch, "%" PRIu64, h->setup.epoch);
	const int rc = redis_link_ask(&h->link, texts, NULL, e);
	if (rc)
		return rc;
	if (!read_numbers(redis_link_next(&h->link), ' ', at, 4))
		return err_set(
			e, ERR_CORRUPT,
			"checkpoint hash %s was modified by another client; "
			"delete that key in Redis to re-send everything in the change log (consumers may get duplicates)",
			h->hash);
	h->at = (struct standing){at[0],
				  {at[1], (uint32_t)at[2], (uint32_t)at[3]}};
	return 0;
}

int redis_apply_open(const struct apply_setup *setup, struct apply_handle **out,
		     uint64_t *applied_index, struct err *e)
{
	struct apply_handle *h = mem_zero(1, sizeof *h);
	char bulk[REDIS_WORD_BYTES];
	int rc;

	h->setup = *setup;
	h->options = (struct option_source){&h->setup.target,
					    connector_redis.options};
	h->keep = option_find(&h->options, "keep");
	h->is_extended =
		strcmp(option_find(&h->options, "entry"), "extended") == 0;
	redis_name_hash(&setup->target, setup->task_id, h->hash);
	if ((rc = event_open(&h->setup, &h->options, &redis_manner, &h->maker,
			     e)) ||
	    (rc = redis_link_open(&h->link, &h->options, e)) ||
	    (rc = raise_epoch(h, e))) {
		redis_apply_close(h);
		return rc;
	}
	redis_link_setting(&h->link, "proto-max-bulk-len", bulk);
	if (!resp_decode_number(bytes_of_text(bulk), &h->bulk_bytes_max))
		h->bulk_bytes_max = BULK_BYTES;
	h->sync_s = find_sync_s(h);
	*applied_index = h->at.index;
	*out = h;
	return 0;
}

void redis_apply_interrupt(struct apply_handle *h)
{
	wait_bell_ring(&h->link.bell);
}

void redis_apply_close(struct apply_handle *h)
{
	if (!h)
		return;
	redis_link_close(&h->link);
	event_close(h->maker);
	for (size_t i = 0; i < h->n_streams; i++)
		free(h->streams[i].key);
	free(h->streams);
	free(h);
}
