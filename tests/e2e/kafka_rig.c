#include "tests/e2e/kafka_rig.h"

#include <stdio.h>
#include <stdlib.h>

#include "connectors/kafka/topic.h"
#include "tests/unit/unit.h"

enum { WAIT_MS = 120000, N_FURTHER = 30, ARENA_BYTES = 65536 };

static char connection_name[] = "events";
static Synod__Definition__Field fields[2];
static Synod__Definition__Table table;
static Synod__Definition__Side side;
static const struct connector_table item = {.table = &table, .side = &side};

static void make_table(void)
{
	static Synod__Definition__Field *list[] = {&fields[0], &fields[1]};
	static Synod__Definition__Side *sides[] = {&side};
	static char id[] = "id", note[] = "note", name[] = "item";
	static char *columns[] = {id, note};

	for (size_t i = 0; i < 2; i++) {
		synod__definition__field__init(&fields[i]);
		fields[i].name = columns[i];
		fields[i].type = i ? VALUE_TEXT : VALUE_INT64;
		fields[i].is_key = !i;
	}
	synod__definition__side__init(&side);
	side.table = name;
	side.is_target = true;
	side.columns = columns;
	side.n_columns = 2;
	synod__definition__table__init(&table);
	table.id = 7;
	table.name = side.table;
	table.fields = list;
	table.n_fields = 2;
	table.sides = sides;
	table.n_sides = 1;
}

void kafka_rig_set(struct kafka_rig *r, const char *name, const char *value)
{
	size_t i = 0;

	while (i < r->connection.n_options &&
	       strcmp(r->options[i].name, name) != 0)
		i++;
	assert_true(i < KAFKA_RIG_OPTIONS_MAX);
	r->connection.n_options += i == r->connection.n_options;
	synod__definition__option__init(&r->options[i]);
	r->options[i].name = (char *)(uintptr_t)name;
	r->options[i].value = (char *)(uintptr_t)value;
	r->option_list[i] = &r->options[i];
}

void kafka_rig_init(struct kafka_rig *r, const char *brokers, const char *topic)
{
	make_table();
	*r = (struct kafka_rig){
		.setup = {
			.target = {.connection = &r->connection,
				   .cluster =
					   "0123456789abcdef0123456789abcdef"},
			.tables = &item,
			.n_tables = 1,
			.task_id = kafka_murmur2(bytes_of_text(topic))}};
	synod__definition__connection__init(&r->connection);
	r->connection.name = connection_name;
	r->connection.options = r->option_list;
	kafka_rig_set(r, "brokers", brokers);
	kafka_rig_set(r, "topic", topic);
	kafka_rig_set(r, "partitions", "3");
}

void kafka_rig_close(struct kafka_rig *r)
{
	connector_kafka.apply.close(r->handle);
	r->handle = NULL;
	apply_rejects_clear(&r->rejects);
}

static int noted(struct kafka_rig *r, int rc)
{
	if (rc)
		print_message("(%s: %s)\n", err_name(rc), r->e.text);
	return rc;
}

int kafka_rig_open(struct kafka_rig *r, uint64_t epoch)
{
	kafka_rig_close(r);
	r->setup.epoch = epoch;
	return noted(r, connector_kafka.apply.open(&r->setup, &r->handle,
						   &r->applied, &r->e));
}

static struct apply_row make_row(struct arena *arena, int id, size_t len)
{
	struct value *values = arena_zero(arena, 2, sizeof *values);
	uint8_t *note = arena_alloc(arena, len);
	struct value_buf key = {0};

	memset(note, 'x', len);
	values[0] = (struct value){
		.state = VALUE_SET, .type = VALUE_INT64, .i64 = id};
	values[1] = (struct value){
		.state = VALUE_SET, .type = VALUE_TEXT, .bytes = {note, len}};
	change_key(&key, values, 1);
	return (struct apply_row){.table = &item,
				  .ordinal = (uint32_t)id,
				  .change = {.op = CHANGE_PUT,
					     .table_id = table.id,
					     .key = value_buf_end(&key, arena),
					     .n_values = 2,
					     .is_insert = true},
				  .values = values};
}

int kafka_rig_write(struct kafka_rig *r, struct kafka_rows rows)
{
	struct arena arena;

	arena_init(&arena, ARENA_BYTES);
	struct apply_row *list =
		arena_zero(&arena, (size_t)rows.last + 1 - (size_t)rows.first,
			   sizeof *list);
	struct apply_group g = {.rows = list,
				.from_index = r->applied,
				.to_index = r->applied + 1,
				.goes_on = rows.goes_on};
	for (int id = rows.first; id <= rows.last; id++) {
		if (id == rows.left_out)
			continue;
		list[g.n] = make_row(&arena, id,
				     id == rows.large ? (size_t)rows.large_bytes
						      : 1);
		list[g.n++].index = g.to_index;
	}
	apply_rejects_clear(&r->rejects);
	int rc =
		connector_kafka.apply.submit(r->handle, &g, &r->rejects, &r->e);
	r->applied += rc == 0 && !rows.goes_on;
	arena_free(&arena);
	return noted(r, rc);
}

const char *kafka_rig_check(struct kafka_rig *r, bool is_fatal)
{
	struct arena arena;
	struct connector_findings found = {.arena = &arena};

	arena_init(&arena, ARENA_BYTES);
	assert_int_equal(noted(r, connector_kafka.check(&r->setup.target, &item,
							1, &found, &r->e)),
			 0);
	r->text[0] = 0;
	for (size_t i = 0; i < found.n; i++) {
		size_t len = strlen(r->text);

		if (found.list[i].is_fatal == is_fatal)
			snprintf(r->text + len, sizeof r->text - len, "%s\n",
				 found.list[i].text);
	}
	arena_free(&arena);
	return r->text;
}

static int id_of(const struct kafka_record *record)
{
	char key[64];

	snprintf(key, sizeof key, "%.*s", (int)record->key.len,
		 record->key.data);
	assert_contains(key, "{\"id\":");
	return (int)strtol(strchr(key, ':') + 1, NULL, 10);
}

void kafka_rig_expect(struct kafka_rig *r, int last, int left_out)
{
	struct kafka_reader *reader = kafka_reader_open(r->options[0].value);
	int newest[3] = {0}, n_old = 0;

	assert_int_equal(
		kafka_rig_write(r,
				(struct kafka_rows){.first = last + 1,
						    .last = last + N_FURTHER}),
		0);
	assert_int_equal(
		kafka_reader_add(reader, r->options[1].value, WAIT_MS, NULL),
		0);
	for (int n_further = 0; n_further < N_FURTHER;) {
		struct kafka_record record;

		assert_int_equal(
			kafka_reader_next(reader, WAIT_MS, &record, NULL), 1);
		int id = id_of(&record);
		assert_in_range(record.partition, 0, 2);
		assert_true(id > newest[record.partition] && id != left_out);
		newest[record.partition] = id;
		n_old += id <= last;
		n_further += id > last;
	}
	assert_int_equal(n_old, last - (left_out != 0));
	kafka_reader_close(reader);
}
