#include "tests/unit/connectors/event_bed.h"

#include <string.h>

#include "tests/unit/unit.h"
#include "tests/unit/values.h"

struct bed bed;

struct bytes bed_key_of(int64_t id)
{
	struct value_buf b = {0};
	const struct value v = int_value(id);

	change_key(&b, &v, 1);
	return value_buf_end(&b, &bed.arena);
}

int bed_clear(void **state)
{
	event_close(bed.maker);
	arena_free(&bed.arena);
	bed = (struct bed){0};
	return 0;
}

void bed_lay_table(enum native_kind kind, enum value_type type,
		   const char *native)
{
	static char id[] = "id", v[] = "v", name[] = "public.item";
	static char *names[] = {id, v};

	bed_clear(NULL);
	arena_init(&bed.arena, 4096);
	for (size_t i = 0; i < N_FIELDS; i++) {
		bed.fields[i] = (Synod__Definition__Field){
			.type = i ? type : VALUE_INT64, .is_key = !i};
		bed.field_list[i] = &bed.fields[i];
		bed.columns[i] =
			(struct origin_column){.native = i ? native : "integer",
					       .is_nullable = i,
					       .place = (uint32_t)i};
		bed.sides[i] = (Synod__Definition__Side){.table = name,
							 .columns = names,
							 .n_columns = N_FIELDS,
							 .is_target = i > 0};
		bed.side_list[i] = &bed.sides[i];
	}
	bed.definition = (Synod__Definition__Table){.fields = bed.field_list,
						    .n_fields = N_FIELDS,
						    .sides = bed.side_list,
						    .n_sides = 2};
	bed.origin = (struct origin_table){
		native_kind_name(kind),     kind,   "app",
		kind == PG ? "public" : "", "item", bed.columns};
	bed.table = (struct connector_table){.table = &bed.definition,
					     .side = &bed.sides[1],
					     .origin = &bed.origin};
	bed.values[0] = int_value(1);
	bed.place = (struct origin_place){
		.txn_id = 9, .at = 200, .commit_before = 100, .order = 1};
	bed.row = (struct apply_row){.table = &bed.table,
				     .index = 40,
				     .ordinal = 2,
				     .commit_us = 1000002,
				     .change = {.op = CHANGE_PUT,
						.key = bed_key_of(1),
						.n_values = N_FIELDS,
						.is_insert = true},
				     .values = bed.values,
				     .origin = &bed.place};
}

int bed_open_maker(const char *options)
{
	static const struct connector_option list[] = {EVENT_OPTIONS, {0}};
	char *text = arena_strdup(&bed.arena, options), *rest;
	size_t n = 0;

	for (char *at; (at = strtok_r(text, " ", &rest)); text = NULL, n++) {
		char *value = strchr(at, '=');

		*value++ = 0;
		bed.options[n] =
			(Synod__Definition__Option){.name = at, .value = value};
		bed.option_list[n] = &bed.options[n];
	}
	bed.connection = (Synod__Definition__Connection){
		.name = arena_strdup(&bed.arena, "shop"),
		.options = bed.option_list,
		.n_options = n};
	bed.setup = (struct apply_setup){
		.target = {.connection = &bed.connection,
			   .cluster = "0123456789abcdef0123456789abcdef"},
		.tables = &bed.table,
		.n_tables = 1,
		.task_id = 7};
	bed.source = (struct option_source){&bed.setup.target, list};
	event_close(bed.maker);
	bed.maker = NULL;
	return event_open(&bed.setup, &bed.source, &bed.manner, &bed.maker,
			  &bed.e);
}

int bed_make(void)
{
	return event_make(bed.maker, &bed.row, &bed.arena, &bed.made, &bed.e);
}

const char *bed_text_of(struct bytes b)
{
	return b.data ? arena_text(&bed.arena, b.data, b.len) : "(none)";
}

const char *bed_told(const char *options)
{
	assert_int_equal(bed_open_maker(options), 0);
	return bed_make() ? bed.e.text : bed_text_of(bed.made.list[0].value);
}

const char *bed_header_of(size_t nth, const char *name)
{
	const struct event_message *m = &bed.made.list[nth];

	for (size_t i = 0; i < m->n_headers; i++)
		if (strcmp(m->headers[i].name, name) == 0)
			return bed_text_of(m->headers[i].value);
	return "(none)";
}
