#include "mysql_events.h"

#include <stdio.h>
#include <string.h>

#include "base/endian.h"
#include "connectors/mysql/reshape.h"
#include "proto/change.h"
#include "proto/definition.pb-c.h"
#include "tests/unit/unit.h"

enum {
	EVENTS_TABLE = 1,
	EVENTS_FILE_BEGIN = 4,
	EVENTS_SERVER = 7,
	EVENTS_TIME_S = 1700000000,
	EVENTS_TABLE_NUMBER = 18,
};

/* -- writing --------------------------------------------------------------- */
static void put_number(struct value_buf *buf, uint64_t n, size_t len)
{
	for (size_t i = 0; i < len; i++) {
		uint8_t byte = i < sizeof n ? (uint8_t)(n >> 8 * i) : 0;
		value_buf_put(buf, &byte, 1);
	}
}

static void put_text(struct value_buf *buf, const char *text)
{
	value_buf_put(buf, text, strlen(text));
}

/* As names stand in a TABLE_MAP. */
static void put_name(struct value_buf *buf, const char *name)
{
	put_number(buf, strlen(name), 1);
	put_text(buf, name);
	put_number(buf, 0, 1);
}

void events_free(struct events *s)
{
	value_buf_free(&s->buf);
}

struct bytes events_at(const struct events *s, size_t i)
{
	return (struct bytes){s->buf.data + s->at[i], s->at[i + 1] - s->at[i]};
}

void events_put(struct events *s, uint8_t type, bool is_within,
		const struct value_buf *body)
{
	uint32_t len = BINLOG_HEADER_BYTES + (uint32_t)body->len;

	assert_true(s->n < EVENTS_MAX);
	if (!s->pos)
		s->pos = EVENTS_FILE_BEGIN;
	s->pos += len;
	put_number(&s->buf, EVENTS_TIME_S, 4);
	put_number(&s->buf, type, 1);
	put_number(&s->buf, EVENTS_SERVER, 4);
	put_number(&s->buf, len, 4);
	put_number(&s->buf, is_within && !s->tells_places ? 0 : s->pos, 4);
	put_number(&s->buf, 0, 2);
	value_buf_put(&s->buf, body->data, body->len);
	s->at[++s->n] = s->buf.len;
}

void events_format(struct events *s)
{
	enum { VERSION_BYTES = 50, KINDS = 171, NO_CHECKSUM = 1 + 4 };
	struct value_buf body = {0};

	put_number(&body, 4, 2);
	put_number(&body, 0, VERSION_BYTES + 4);
	put_number(&body, BINLOG_HEADER_BYTES, 1);
	put_number(&body, 0, KINDS + NO_CHECKSUM);
	events_put(s, 15, false, &body);
	value_buf_free(&body);
}

void events_gtid(struct events *s, uint64_t seq)
{
	struct value_buf body = {0};

	put_number(&body, seq, 8);
	put_number(&body, 0, 4 + 1 + 6); /* domain, flags, nothing */
	events_put(s, 162, false, &body);
	value_buf_free(&body);
}

void events_anonymous(struct events *s, int64_t commit_us, int64_t origin_us)
{
	struct value_buf body = {0};
	uint64_t has_origin = origin_us ? UINT64_C(1) << 55 : 0;

	put_number(&body, 1, 1);
	put_number(&body, 0, 8);
	put_number(&body, 0, 16); /* no UUID, no number */
	put_number(&body, 2, 1);
	put_number(&body, 7, 16); /* the order to apply it in */
	put_number(&body, (uint64_t)commit_us | has_origin, 7);
	if (origin_us)
		put_number(&body, (uint64_t)origin_us, 7);
	put_number(&body, 99, 1); /* how long it is */
	events_put(s, 34, false, &body);
	value_buf_free(&body);
}

void events_xid(struct events *s)
{
	struct value_buf body = {0};

	put_number(&body, 9, 8);
	events_put(s, 16, false, &body);
	value_buf_free(&body);
}

void events_query(struct events *s, const char *database, const char *text)
{
	struct value_buf body = {0};

	put_number(&body, 0, 8);
	put_number(&body, strlen(database), 1);
	put_number(&body, 0, 2 + 2);
	put_text(&body, database);
	put_number(&body, 0, 1);
	put_text(&body, text);
	events_put(s, 2, false, &body);
	value_buf_free(&body);
}

void events_map(struct events *s)
{
	static const uint8_t columns[] = {
		2, 3, 252,                   /* an int and a blob, */
		1, 4,                        /* whose length has four bytes */
		2,                           /* which may be NULL */
		2, 1, 63,                    /* and holds bytes */
		4, 5, 2,   'i', 'd', 1, 'v', /* their names */
		8, 1, 0,                     /* the key */
	};
	struct value_buf body = {0};

	put_number(&body, EVENTS_TABLE_NUMBER, 6);
	put_number(&body, 1, 2);
	put_name(&body, "app");
	put_name(&body, "t");
	value_buf_put(&body, columns, sizeof columns);
	events_put(s, 19, true, &body);
	value_buf_free(&body);
}

void events_odd_map(struct events *s)
{
	static const uint8_t columns[] = {1, 99, 0, 0};
	struct value_buf body = {0};

	put_number(&body, EVENTS_TABLE_NUMBER + 1, 6);
	put_number(&body, 1, 2);
	put_name(&body, "app");
	put_name(&body, "other");
	value_buf_put(&body, columns, sizeof columns);
	events_put(s, 19, true, &body);
	value_buf_free(&body);
}

void events_insert(struct events *s, int32_t id, size_t len)
{
	struct value_buf body = {0};

	put_number(&body, EVENTS_TABLE_NUMBER, 6);
	put_number(&body, 1, 2);
	put_number(&body, 2, 1);    /* columns, */
	put_number(&body, 0xff, 1); /* which are all told, */
	put_number(&body, 0xfc, 1); /* and none is NULL */
	put_number(&body, (uint32_t)id, 4);
	put_number(&body, len, 4);
	for (size_t i = 0; i < len; i++)
		put_number(&body, 'x', 1);
	events_put(s, 23, true, &body);
	value_buf_free(&body);
}

/* -- taking ---------------------------------------------------------------- */
static Synod__Definition__Field id_field, v_field;
static Synod__Definition__Field *fields[] = {&id_field, &v_field};
static char *columns[] = {(char[]){"id"}, (char[]){"v"}};
static Synod__Definition__Side side;
static Synod__Definition__Table table;
static const struct connector_table planned = {.table = &table, .side = &side};
static struct table_name name = {.database = "app", .name = "t"};
static struct my_schema_table schema = {.database = "app", .name = "t"};

static void define_table(void)
{
	static char table_name[] = "t";

	synod__definition__field__init(&id_field);
	synod__definition__field__init(&v_field);
	synod__definition__side__init(&side);
	synod__definition__table__init(&table);
	id_field.name = columns[0];
	id_field.type = VALUE_INT64;
	id_field.is_key = 1;
	v_field.name = columns[1];
	v_field.type = VALUE_BYTES;
	v_field.is_nullable = 1;
	table.id = EVENTS_TABLE;
	table.n_fields = side.n_columns = 2;
	table.fields = fields;
	side.table = table_name;
	side.columns = columns;
}

static void track_table(struct capture_handle *h)
{
	struct layout_column list[] = {{.column = {.name = "id",
						   .type = VALUE_INT64,
						   .native = "int"}},
				       {.column = {.name = "v",
						   .type = VALUE_BYTES,
						   .native = "blob"}}};
	const struct layout catalog = {
		.table = &planned, .columns = list, .n = 2};

	assert_int_equal(tracker_open(&h->tracker, &h->setup,
				      &my_layout_dialect, &h->at.tables, NULL),
			 0);
	tracker_observe(&h->tracker, 0, &catalog, 0);
}

struct capture_handle *events_capture(const struct events *s,
				      struct bytes position)
{
	struct capture_handle *h = mem_zero(1, sizeof *h);

	define_table();
	h->setup.tables = &planned;
	h->setup.n_tables = 1;
	h->names = &name;
	h->schemas = &schema;
	h->spec = (struct table_spec){
		.tables = &planned,
		.names = &name,
		.tracker = &h->tracker,
		.n = 1,
		.checkpoint = {.database = "app", .name = "synod_checkpoint"},
		.charsets = &h->charsets};
	arena_init(&h->schema_arena, 4096);
	arena_init(&h->event_arena, 4096);
	arena_init(&h->arena, 4096);
	my_load_init(h);
	h->bell.fd = -1;
	h->columns = arena_zero(&h->schema_arena, 1, sizeof *h->columns);
	h->stream.session.flavour.is_mariadb = !s->is_mysql;
	if (position.len) {
		assert_int_equal(my_position_read(&h->at, position, NULL), 0);
	} else {
		snprintf(h->at.file, sizeof h->at.file, "bin.000001");
		h->at.pos = EVENTS_FILE_BEGIN;
		position_put(&h->at.tables, EVENTS_TABLE, POSITION_LOADED);
	}
	snprintf(h->now.file, sizeof h->now.file, "%s", h->at.file);
	h->now.pos = h->at.pos;
	track_table(h);
	return h;
}

void events_capture_free(struct capture_handle *h)
{
	my_capture_close(h);
}

void events_poll(struct capture_handle *h, const struct events *s, size_t *next,
		 const struct load_room *room)
{
	struct err e = {0};

	change_writer_clear(room->w);
	while (h->txn.is_open ||
	       change_writer_bytes(room->w) < room->bytes_max) {
		bool is_held = h->in.is_waiting;
		if (!is_held && *next == s->n)
			return;
		int n = is_held ? my_capture_go_on(h, room, &e)
				: my_capture_take(h, events_at(s, *next), room,
						  &e);
		*next += !is_held;
		if (n < 0)
			fail_msg("%s: %s", err_name(n), e.text);
		if (n == 0)
			return;
	}
}
