#include "connectors/mysql/binlog_decode.h"

#include <string.h>
#include <zlib.h>

#include "base/endian.h"

/* -- bytes ----------------------------------------------------------------- */

uint64_t binlog_take_packed(struct cursor *c)
{
	uint64_t first = cursor_little(c, 1);

	switch (first) {
	case 251: /* NULL */
	case 255:
		c->is_bad = true;
		return 0;
	case 252:
		return cursor_little(c, 2);
	case 253:
		return cursor_little(c, 3);
	case 254:
		return cursor_little(c, 8);
	default:
		return first;
	}
}

static uint8_t take_u8(struct cursor *c)
{
	return (uint8_t)cursor_little(c, 1);
}

static uint16_t take_u16(struct cursor *c)
{
	return (uint16_t)cursor_little(c, 2);
}

static uint32_t take_u32(struct cursor *c)
{
	return (uint32_t)cursor_little(c, 4);
}

/* -- compressed ------------------------------------------------------------ */
bool binlog_inflate(struct bytes from, bool is_raw, struct arena *arena,
		    struct bytes *out)
{
	z_stream z = {0};

	if (from.len > UINT32_MAX || out->len > BINLOG_INFLATE_BYTES ||
	    inflateInit2(&z, is_raw ? -MAX_WBITS : MAX_WBITS) != Z_OK)
		return false;
	uint8_t *to = arena_alloc(arena, out->len + 1);
	z.next_in = (Bytef *)(uintptr_t)from.data;
	z.avail_in = (uInt)from.len;
	z.next_out = to;
	z.avail_out = (uInt)out->len + 1; /* one more must not come */
	int end = inflate(&z, Z_FINISH);
	size_t len = z.total_out;
	inflateEnd(&z);
	out->data = to;
	return end == Z_STREAM_END && len == out->len;
}

/* The rest of a compressed event: how it is packed, the length, the data. */
static int take_inflated(struct cursor *c, struct arena *arena,
			 struct bytes *out)
{
	uint8_t head = take_u8(c);
	size_t n = head & 0x07;

	if (!(head & 0x80) || (head & 0x70) || n == 0 || n > 4)
		return ERR_CORRUPT;
	out->len = cursor_big(c, n);
	if (out->len > BINLOG_INFLATE_BYTES)
		return ERR_LIMIT;
	struct bytes from = cursor_rest(c);
	if (c->is_bad || !binlog_inflate(from, false, arena, out))
		return ERR_CORRUPT;
	return 0;
}

/* Codes of events; those of MySQL's second version carry more in front. */
enum {
	EVENT_QUERY = 2,
	EVENT_STOP = 3,
	EVENT_ROTATE = 4,
	EVENT_INTVAR = 5, /* what the statement behind it needs: these three, */
	EVENT_RAND = 13,
	EVENT_USER_VAR = 14,
	EVENT_FORMAT = 15,
	EVENT_XID = 16,
	EVENT_BEGIN_LOAD = 17, /* and the lines of a file */
	EVENT_APPEND_BLOCK = 9,
	EVENT_DELETE_FILE = 11,
	EVENT_EXECUTE_LOAD = 18,
	EVENT_TABLE_MAP = 19,
	EVENT_ROWS_V1 = 23, /* write, update, delete */
	EVENT_INCIDENT = 26,
	EVENT_HEARTBEAT = 27,
	EVENT_PARTS_OF_ROWS = 39,
	EVENT_ROWS_V2 = 30,
	EVENT_UUID_GTID = 33,
	EVENT_ANONYMOUS = 34,
	EVENT_PREVIOUS_GTIDS = 35,
	EVENT_CONTEXT = 36, /* of a group of servers, and who is in it */
	EVENT_VIEW_CHANGE = 37,
	EVENT_XA_PREPARE = 38,
	EVENT_HEARTBEAT_V2 = 41,
	EVENT_TAGGED_GTID = 42,
	EVENT_ANNOTATE = 160,
	EVENT_CHECKPOINT = 161,
	EVENT_GTID = 162,
	EVENT_GTID_LIST = 163,
	EVENT_ENCRYPTION = 164,
	EVENT_QUERY_PACKED = 165,
	EVENT_ROWS_V1_PACKED = 166,
	EVENT_ROWS_V2_PACKED = 169,
};

/* -- bodies ---------------------------------------------------------------- */
static int read_format(struct cursor *c, struct binlog_event *out)
{
	/* MariaDB has events of its own from 160 on, and says how long the head
	 * of each is. */
	enum { VERSION_BYTES = 50, MYSQL_EVENTS_MAX = 128 };

	if (take_u16(c) != 4)
		return ERR_CORRUPT;
	cursor_take(c, VERSION_BYTES);
	take_u32(c); /* when the server was started, or 0 */
	if (take_u8(c) != BINLOG_HEADER_BYTES || c->is_bad)
		return ERR_CORRUPT;
	struct bytes rest = cursor_rest(c);
	if (rest.len < 1)
		return ERR_CORRUPT;
	uint8_t algorithm = rest.data[rest.len - 1];
	if (algorithm > 1)
		return ERR_CORRUPT;
	out->format.has_checksum = algorithm == 1;
	out->format.is_mysql = rest.len < MYSQL_EVENTS_MAX;
	return 0;
}

static int read_rotate(struct cursor *c, struct binlog_event *out)
{
	out->rotate.pos = cursor_little(c, 8);
	out->rotate.file = cursor_rest(c);
	return 0;
}

static int read_gtid_event(struct cursor *c, struct binlog_event *out)
{
	out->gtid.xid = (struct bytes){0};
	out->gtid.seq = cursor_little(c, 8);
	out->gtid.domain = take_u32(c);
	out->gtid.flags = take_u8(c);
	if (out->gtid.flags & BINLOG_GTID_GROUP_COMMIT)
		cursor_little(c, 8);
	if (!(out->gtid.flags &
	      (BINLOG_GTID_XA_PREPARED | BINLOG_GTID_XA_COMPLETED))) {
		enum { START_ALTER = 2, ROLLBACK_ALTER = 8 };

		out->gtid.is_tentative =
			c->at < c->end &&
			(*c->at & (START_ALTER | ROLLBACK_ALTER));
		return 0;
	}
	const uint8_t *head = cursor_take(c, 6);
	if (!head)
		return ERR_CORRUPT;
	size_t len = (size_t)head[4] + head[5];
	if (!cursor_take(c, len))
		return ERR_CORRUPT;
	out->gtid.xid = (struct bytes){head, 6 + len};
	return 0;
}

/* Behind the number: in which order transactions may be applied, then when it
 * was committed here, and, where that is another time, at its origin. */
static int64_t commit_time(struct cursor *c)
{
	enum {
		HAS_CLOCK = 2,
		CLOCK_BYTES = 16,
		TIME_BYTES = 7,
		TIME_BITS = 55
	};
	const uint64_t has_origin = UINT64_C(1) << TIME_BITS;

	if (take_u8(c) != HAS_CLOCK || !cursor_take(c, CLOCK_BYTES))
		return 0;
	uint64_t us = cursor_little(c, TIME_BYTES);
	if (us & has_origin)
		us = cursor_little(c, TIME_BYTES);
	return c->is_bad ? 0 : (int64_t)us;
}

static int read_uuid_gtid(struct cursor *c, struct binlog_event *out)
{
	enum { UUID_BYTES = 16 };

	out->uuid_gtid.uuid = NULL;
	out->uuid_gtid.seq = 0;
	out->uuid_gtid.commit_us = 0;
	if (out->type == EVENT_TAGGED_GTID)
		return 0;
	take_u8(c); /* flags */
	const uint8_t *uuid = cursor_take(c, UUID_BYTES);
	uint64_t seq = cursor_little(c, 8);
	if (c->is_bad)
		return ERR_CORRUPT;
	if (out->type == EVENT_UUID_GTID) {
		out->uuid_gtid.uuid = uuid;
		out->uuid_gtid.seq = seq;
	}
	struct cursor more = *c; /* older servers end here */
	out->uuid_gtid.commit_us = commit_time(&more);
	return 0;
}

static int read_gtid_list(struct cursor *c, struct binlog_event *out)
{
	enum { COUNT_MASK = 0xfffffff, GTID_BYTES = 16 };

	out->gtid_list.n = take_u32(c) & COUNT_MASK;
	if (out->gtid_list.n > BINLOG_DOMAINS_MAX)
		return ERR_CORRUPT;
	out->gtid_list.list =
		cursor_bytes(c, (size_t)out->gtid_list.n * GTID_BYTES);
	return 0;
}

bool binlog_next_gtid(struct bytes *at, struct binlog_gtid *out)
{
	struct cursor c = cursor_of(*at);
	struct binlog_gtid g = {.domain = take_u32(&c), .server = take_u32(&c)};

	g.seq = cursor_little(&c, 8);
	if (c.is_bad)
		return false;
	*at = (struct bytes){c.at, (size_t)(c.end - c.at)};
	*out = g;
	return true;
}

/* What the session was like, in this order, as far as it matters here.
 * Returns its collation. */
static uint16_t read_status(struct bytes status, uint64_t *sql_mode)
{
	enum {
		STATUS_FLAGS,
		STATUS_SQL_MODE,
		STATUS_INCREMENT = 3,
		STATUS_CHARSET,
		STATUS_CATALOG = 6,
	};
	struct cursor c = cursor_of(status);

	while (!c.is_bad && c.at < c.end)
		switch (take_u8(&c)) {
		case STATUS_FLAGS:
		case STATUS_INCREMENT:
			take_u32(&c);
			break;
		case STATUS_SQL_MODE:
			*sql_mode = cursor_little(&c, 8);
			break;
		case STATUS_CATALOG:
			cursor_take(&c, take_u8(&c));
			break;
		case STATUS_CHARSET: {
			uint16_t client = take_u16(&c);
			return c.is_bad ? 0 : client;
		}
		default:
			return 0;
		}
	return 0;
}

static int read_query(struct cursor *c, bool is_packed, struct arena *arena,
		      struct binlog_event *out)
{
	out->query.thread_id = take_u32(c);
	take_u32(c); /* seconds */
	size_t database_len = take_u8(c);
	take_u16(c); /* error */
	size_t status_len = take_u16(c);
	out->query.sql_mode = 0;
	out->query.client =
		read_status(cursor_bytes(c, status_len), &out->query.sql_mode);
	out->query.database = cursor_bytes(c, database_len);
	if (take_u8(c) != 0 || c->is_bad)
		return ERR_CORRUPT;
	if (is_packed)
		return take_inflated(c, arena, &out->query.text);
	out->query.text = cursor_rest(c);
	return 0;
}

/* LOAD DATA as a statement: the text is all that matters of it. */
static int read_execute_load(struct cursor *c, struct binlog_event *out)
{
	enum { FILE_BYTES = 13 };

	take_u32(c); /* thread */
	take_u32(c); /* seconds */
	size_t database_len = take_u8(c);
	take_u16(c); /* error */
	size_t status_len = take_u16(c);
	cursor_take(c, FILE_BYTES);
	cursor_take(c, status_len);
	out->query.client = 0;
	out->query.database = cursor_bytes(c, database_len);
	if (take_u8(c) != 0 || c->is_bad)
		return ERR_CORRUPT;
	out->query.text = cursor_rest(c);
	return 0;
}

static int read_map(struct cursor *c, struct binlog_event *out)
{
	out->map.table_id = cursor_little(c, 6);
	take_u16(c); /* flags */
	out->map.body = cursor_rest(c);
	return 0;
}

static int rows_place(uint8_t type, uint8_t first)
{
	return type >= first && type < first + 3 ? type - first : -1;
}

static int read_rows_event(struct cursor *c, struct arena *arena,
			   struct binlog_event *out)
{
	bool is_packed = out->type >= EVENT_ROWS_V1_PACKED;
	bool is_v2 = rows_place(out->type, EVENT_ROWS_V2) >= 0 ||
		     rows_place(out->type, EVENT_ROWS_V2_PACKED) >= 0;
	static const uint8_t firsts[] = {EVENT_ROWS_V1, EVENT_ROWS_V2,
					 EVENT_ROWS_V1_PACKED,
					 EVENT_ROWS_V2_PACKED};
	for (size_t i = 0; i < sizeof firsts; i++)
		if (rows_place(out->type, firsts[i]) >= 0)
			out->rows.op = (enum binlog_op)rows_place(out->type,
								  firsts[i]);
	out->rows.table_id = cursor_little(c, 6);
	out->rows.is_unchecked = take_u16(c) & BINLOG_ROWS_UNCHECKED;
	if (is_v2) {
		uint16_t len = take_u16(c);
		if (len < 2 || !cursor_take(c, len - 2u))
			return ERR_CORRUPT;
	}
	uint64_t n = binlog_take_packed(c);
	if (c->is_bad || n == 0 || n > BINLOG_COLUMNS_MAX)
		return ERR_CORRUPT;
	out->rows.n_columns = (uint32_t)n;
	struct bytes first = cursor_bytes(c, (n + 7) / 8), second = first;
	if (out->rows.op == BINLOG_UPDATE)
		second = cursor_bytes(c, (n + 7) / 8);
	out->rows.has_before = first;
	out->rows.has_after = second;
	if (is_packed && !c->is_bad)
		return take_inflated(c, arena, &out->rows.rows);
	out->rows.rows = cursor_rest(c);
	return 0;
}

/* -- events ---------------------------------------------------------------- */
static bool is_harmless_event(uint8_t type)
{
	static const uint8_t types[] = {
		EVENT_STOP,        EVENT_INTVAR,         EVENT_RAND,
		EVENT_USER_VAR,    EVENT_BEGIN_LOAD,     EVENT_APPEND_BLOCK,
		EVENT_DELETE_FILE, EVENT_PREVIOUS_GTIDS, EVENT_CONTEXT,
		EVENT_VIEW_CHANGE, EVENT_HEARTBEAT_V2,   EVENT_ANNOTATE,
		EVENT_CHECKPOINT,  EVENT_ENCRYPTION};

	return memchr(types, type, sizeof types) != NULL;
}

/* What nobody knows here, and its server does not let a replica skip, may carry
 * rows: MariaDB 12.3 cuts large events of them into pieces of another kind. */
static enum binlog_kind kind_of_event(uint8_t type, uint16_t flags)
{
	if (rows_place(type, EVENT_ROWS_V1) >= 0 ||
	    rows_place(type, EVENT_ROWS_V2) >= 0 ||
	    rows_place(type, EVENT_ROWS_V1_PACKED) >= 0 ||
	    rows_place(type, EVENT_ROWS_V2_PACKED) >= 0)
		return BINLOG_ROWS;
	switch (type) {
	case EVENT_FORMAT:
		return BINLOG_FORMAT;
	case EVENT_ROTATE:
		return BINLOG_ROTATE;
	case EVENT_GTID:
		return BINLOG_GTID;
	case EVENT_UUID_GTID:
	case EVENT_ANONYMOUS:
	case EVENT_TAGGED_GTID:
		return BINLOG_UUID_GTID;
	case EVENT_GTID_LIST:
		return BINLOG_GTID_LIST;
	case EVENT_QUERY:
	case EVENT_QUERY_PACKED:
	case EVENT_EXECUTE_LOAD:
		return BINLOG_QUERY;
	case EVENT_XID:
		return BINLOG_XID;
	case EVENT_TABLE_MAP:
		return BINLOG_TABLE_MAP;
	case EVENT_HEARTBEAT:
		return BINLOG_HEARTBEAT;
	case EVENT_XA_PREPARE:
		return BINLOG_XA_PREPARE;
	case EVENT_INCIDENT:
		return BINLOG_INCIDENT;
	case EVENT_PARTS_OF_ROWS:
		return BINLOG_PARTS;
	default:
		return is_harmless_event(type) ||
				       (flags & BINLOG_FLAG_IGNORABLE)
			       ? BINLOG_OTHER
			       : BINLOG_UNREADABLE;
	}
}

static int read_event_body(struct cursor *c, struct arena *arena,
			   struct binlog_event *out)
{
	switch (out->kind) {
	case BINLOG_FORMAT:
		return read_format(c, out);
	case BINLOG_ROTATE:
		return read_rotate(c, out);
	case BINLOG_GTID:
		return read_gtid_event(c, out);
	case BINLOG_UUID_GTID:
		return read_uuid_gtid(c, out);
	case BINLOG_GTID_LIST:
		return read_gtid_list(c, out);
	case BINLOG_QUERY:
		if (out->type == EVENT_EXECUTE_LOAD)
			return read_execute_load(c, out);
		return read_query(c, out->type == EVENT_QUERY_PACKED, arena,
				  out);
	case BINLOG_TABLE_MAP:
		return read_map(c, out);
	case BINLOG_ROWS:
		return read_rows_event(c, arena, out);
	case BINLOG_PARTS:
		out->rows.table_id = cursor_little(c, 6);
		return 0;
	case BINLOG_XA_PREPARE:
		out->is_one_phase = take_u8(c) != 0;
		return 0;
	case BINLOG_HEARTBEAT:
		out->heartbeat.file = cursor_rest(c);
		return 0;
	default:
		return 0;
	}
}

static bool is_sum_right(struct bytes b)
{
	const uint8_t *sum = b.data + b.len - BINLOG_CHECKSUM_BYTES;
	uLong crc = crc32(0, Z_NULL, 0);

	crc = crc32_z(crc, b.data, b.len - BINLOG_CHECKSUM_BYTES);
	return (uint32_t)crc == get_u32(sum);
}

int binlog_decode(struct bytes b, struct binlog_format *format,
		  struct arena *arena, struct binlog_event *out)
{
	struct cursor c = cursor_of(b);
	struct binlog_event event = {.time_s = take_u32(&c)};

	event.type = take_u8(&c);
	event.server_id = take_u32(&c);
	uint32_t len = take_u32(&c);
	event.next_pos = take_u32(&c);
	event.flags = take_u16(&c);
	event.kind = kind_of_event(event.type, event.flags);
	if (c.is_bad || len != b.len)
		return ERR_CORRUPT;
	/* A FORMAT always has one, and says whether the others do. */
	bool has_sum = format->has_checksum || event.kind == BINLOG_FORMAT;
	if (has_sum) {
		if (b.len < BINLOG_HEADER_BYTES + BINLOG_CHECKSUM_BYTES)
			return ERR_CORRUPT;
		c.end -= BINLOG_CHECKSUM_BYTES;
	}
	if (format->has_checksum && !is_sum_right(b))
		return ERR_CORRUPT;
	int error = read_event_body(&c, arena, &event);
	if (error || c.is_bad)
		return error ? error : ERR_CORRUPT;
	if (event.kind == BINLOG_FORMAT)
		*format = event.format;
	if (event.kind == BINLOG_TABLE_MAP)
		event.map.is_mysql = format->is_mysql;
	*out = event;
	return 0;
}
