/* connectors/mysql: whatever a server sends as a binlog is refused, or taken
 * apart to the last value within its bytes; the same for texts of statements
 * and GTIDs and for stored positions. */
#include "replay.h"

#include <string.h>

#include "base/check.h"
#include "base/endian.h"
#include "connectors/mysql/cell.h"
#include "connectors/mysql/cell_json.h"
#include "connectors/mysql/json_spell.h"
#include "connectors/mysql/position.h"
#include "connectors/mysql/reshape.h"
#include "proto/definition.pb-c.h"

enum { FUZZ_ROWS_MAX = 64 };

static const enum value_type types[] = {
	VALUE_BOOL, VALUE_INT64,    VALUE_UINT64,    VALUE_DECIMAL,
	VALUE_F64,  VALUE_TEXT,     VALUE_BYTES,     VALUE_DATE,
	VALUE_TIME, VALUE_DATETIME, VALUE_TIMESTAMP, VALUE_UUID,
	VALUE_JSON, VALUE_ENUM,     VALUE_BIT,       VALUE_NATIVE,
};

/* A value that was read can be written: it is canonical. */
static void read_cell(const struct binlog_column *column, size_t seed,
		      struct bytes data, struct arena *arena)
{
	static const char *const charsets[] = {"latin1", "utf8mb4", "ucs2",
					       "cp1251", "gbk"};
	const struct cell_spec plan = {
		.column = column,
		.charset = my_charset_find(charsets[seed % 5]),
		.type = types[seed % (sizeof types / sizeof *types)],
		.native = seed % 2 ? "inet6" : "inet4"};
	struct value_buf buf = {0};
	struct value v;

	if (my_cell_refuses(&plan) ||
	    my_cell_read(&plan, data, arena, &v, NULL))
		return;
	if (v.state == VALUE_UNREAD)
		return;
	CHECK(v.state == VALUE_RAW || v.type == plan.type);
	value_write(&buf, &v);
	struct value_reader r = value_reader((struct bytes){buf.data, buf.len});
	CHECK(value_read(&r, &v) && r.at == r.end);
	value_buf_free(&buf);
}

static void read_cells(const struct binlog_map *m,
		       const struct binlog_cell *cells, size_t seed,
		       struct arena *arena)
{
	for (uint32_t i = 0; i < m->n; i++)
		if (cells[i].state == BINLOG_CELL_SET)
			read_cell(&m->columns[i], seed + i, cells[i].data,
				  arena);
}

static void read_rows(const struct binlog_map *m,
		      const struct binlog_event *event, struct arena *arena)
{
	struct binlog_cell *before = arena_alloc(arena, m->n * sizeof *before);
	struct binlog_cell *after = arena_alloc(arena, m->n * sizeof *after);
	struct bytes at = event->rows.rows;

	for (size_t i = 0; i < FUZZ_ROWS_MAX; i++) {
		size_t left = at.len;
		if (binlog_next_row(m, event, &at, before, after) != 1)
			return;
		CHECK(at.len < left);
		if (event->rows.op != BINLOG_WRITE)
			read_cells(m, before, i, arena);
		if (event->rows.op != BINLOG_DELETE)
			read_cells(m, after, i + 3, arena);
	}
}

static void take_event(const struct binlog_event *event, struct binlog_map *m,
		       struct arena *arena)
{
	struct binlog_gtid gtid;
	struct bytes at;
	uint32_t n = 0;

	switch (event->kind) {
	case BINLOG_GTID_LIST:
		at = event->gtid_list.list;
		while (binlog_next_gtid(&at, &gtid))
			n++;
		CHECK(n == event->gtid_list.n);
		break;
	case BINLOG_TABLE_MAP:
		if (binlog_map_read(event, arena, m))
			m->n = 0;
		break;
	case BINLOG_ROWS:
		if (m->n)
			read_rows(m, event, arena);
		break;
	default:
		break;
	}
}

/* Events one behind the other, as in a file. */
static void read_stream(struct bytes in)
{
	struct binlog_format format = {0};
	struct binlog_map m = {0};
	struct binlog_event event;
	struct arena arena;

	arena_init(&arena, 4096);
	while (in.len >= BINLOG_HEADER_BYTES) {
		size_t len = get_u32(in.data + 9);
		if (len < BINLOG_HEADER_BYTES || len > in.len)
			break;
		if (binlog_decode((struct bytes){in.data, len}, &format, &arena,
				  &event) == 0)
			take_event(&event, &m, &arena);
		in.data += len;
		in.len -= len;
	}
	arena_free(&arena);
}

/* Any text must lead to a layout that can be stored. The input is also tried as
 * a stored layout. */
static void alter_layout(struct bytes text)
{
	const Synod__Definition__Table table = {.id = 1};
	const Synod__Definition__Side side = {0};
	const struct connector_table planned = {.table = &table, .side = &side};
	struct layout_column columns[] = {
		{.column = {.name = "a",
			    .type = VALUE_INT64,
			    .native = "int(11)",
			    .is_key = true,
			    .id = 1}},
		{.column = {
			 .name = "b",
			 .type = VALUE_TEXT,
			 .native =
				 "text character set latin1 collate latin1_bin",
			 .id = 2}}};
	const struct layout was = {.table = &planned,
				   .dialect = &my_layout_dialect,
				   .columns = columns,
				   .n = 2,
				   .last_id = 2};
	const struct statement s = my_statement_read(text);
	struct value_buf buf = {0};
	struct arena arena;

	arena_init(&arena, 4096);
	const struct reshape_input in = {&was, &was, text.len % 2, &arena};
	struct layout next = my_reshape(&in, my_clause_read(&s, &arena));

	layout_succeed(&was, &next, &arena);
	layout_write(&next, &buf);
	const uint64_t digest = layout_digest(&next);

	CHECK(layout_read(&next, value_buf_view(&buf), &arena));
	CHECK(layout_digest(&next) == digest);
	(void)layout_read(&next, text, &arena);
	value_buf_free(&buf);
	arena_free(&arena);
}

static void read_statement(struct bytes text)
{
	struct statement s = my_statement_read(text);
	struct statement_name name;
	bool is_index = false;
	size_t n = 0;

	if (s.kind == STATEMENT_OTHER)
		s = my_statement_read_created(text, &is_index);
	struct bytes at = s.names;

	while (my_statement_next_name(&s, &at, &name)) {
		CHECK(name.name.data >= text.data &&
		      name.name.data + name.name.len <= text.data + text.len);
		CHECK(n++ < text.len);
	}
	at = s.names;
	n = 0;
	for (struct statement_renamed r;
	     my_statement_next_renamed(&s, &at, &r);)
		CHECK(n++ < text.len);
	my_statement_mentions(text, "t");
	my_statement_is_of_server(text, (struct bytes){0});
	alter_layout(text);
}

static void read_position(struct bytes b)
{
	struct position p;
	struct value_buf buf = {0};

	if (my_position_read(&p, b, NULL))
		return;
	my_position_write(&p, &buf);
	value_buf_free(&buf);
	my_position_free(&p);
}

static void read_json(struct bytes b)
{
	struct value_buf buf = {0};

	my_cell_json(b, &buf, NULL);
	CHECK(buf.len <= 8 * b.len + 64);
	buf.len = 0;
	my_json_spell(b, &buf, NULL);
	value_buf_free(&buf);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t len)
{
	struct bytes whole = {data, len};
	struct gtid_set gtids;
	char text[128];

	if (len == 0)
		return 0;
	read_stream(whole);
	read_statement(whole);
	read_position(whole);
	read_json(whole);
	size_t n = len < sizeof text ? len : sizeof text - 1;
	memcpy(text, data, n);
	text[n] = 0;
	if (my_gtid_parse(&gtids, text) == 0)
		my_gtid_free(&gtids);
	return 0;
}
