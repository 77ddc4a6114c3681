/* Responses and documents of OpenSearch: any bytes can be read, and an array or
 * an ID that is written is read back as it was. */
#include "replay.h"

#include "base/check.h"
#include "connectors/common/value/json.h"
#include "connectors/search/array.h"
#include "connectors/search/document.h"
#include "connectors/search/response_decode.h"
#include "proto/definition.pb-c.h"

enum { N_KEYS = 2, N_COLUMNS = N_KEYS + VALUE__N + 1 };

static void read_response(struct bytes json)
{
	struct search_result result;

	search_decode_error(400, json, &result);
	CHECK(result.outcome != SEARCH_DONE);
	if (search_decode_item(json, &result))
		CHECK(result.outcome != SEARCH_DONE || result.status < 300 ||
		      result.status == 404);
}

static void round_trip_array(struct bytes text)
{
	struct value_buf json = {0}, back = {0};

	search_array_to_json(text, VALUE_F64, &json);
	CHECK(json.data[0] == '"'
		      ? json_unquote(value_buf_view(&json), &back)
		      : search_array_from_json(value_buf_view(&json), &back));
	CHECK(bytes_compare(value_buf_view(&back), text) == 0);
	(void)search_array_from_json(text, &back);
	value_buf_free(&json);
	value_buf_free(&back);
}

/* The columns a and b are the key, and the next letters have one type each. */
static void make_columns(struct search_column columns[N_COLUMNS],
			 struct arena *arena)
{
	for (size_t i = 0; i < N_COLUMNS; i++) {
		const char name = (char)('a' + i);
		const size_t type = i < N_KEYS ? VALUE_TEXT : i - N_KEYS + 1;

		columns[i] = (struct search_column){
			.name = arena_text(arena, &name, 1),
			.field = i,
			.type = type < VALUE__N ? (enum value_type)type
						: VALUE_NATIVE,
			.is_flat = true};
	}
	columns[N_COLUMNS - 2].form = SEARCH_FORM_ARRAY;
	columns[N_COLUMNS - 1].form = SEARCH_FORM_UNTYPED;
}

/* A whole row without values keeps what the document has, and adds no null. */
static void write_absent(const struct search_table *t)
{
	const struct bytes previous = bytes_of_text("{\"d\":7}");
	const struct apply_row row = {
		.change = {.op = CHANGE_PUT, .key = bytes_of_text("")}};
	struct value_buf out = {0};

	CHECK(search_document_is_partial(t, &row));
	CHECK(!search_document_put(t, &row, previous, &out, NULL));
	CHECK(!bytes_compare(value_buf_view(&out), previous));
	value_buf_free(&out);
}

static void read_document(struct bytes data, struct arena *arena)
{
	Synod__Definition__Field field = {0};
	Synod__Definition__Field *fields[N_COLUMNS];
	const Synod__Definition__Table table = {.n_fields = N_COLUMNS,
						.fields = fields};
	const struct connector_table of = {.table = &table};
	struct search_column columns[N_COLUMNS];
	const char *names[N_COLUMNS];
	const struct search_table t = {
		.of = &of,
		.owned = {.names = names, .n = N_COLUMNS},
		.index = "t",
		.columns = columns,
		.n_columns = N_COLUMNS,
		.n_keys = N_KEYS};
	const size_t half = data.len / 2;
	const struct value parts[N_KEYS] = {
		{VALUE_SET, VALUE_TEXT, .bytes = {data.data, half}},
		{VALUE_SET, VALUE_TEXT,
		 .bytes = {data.data + half, data.len - half}}};
	struct value_buf key = {0}, id = {0};
	struct value values[N_COLUMNS];

	make_columns(columns, arena);
	for (size_t i = 0; i < N_COLUMNS; i++) {
		fields[i] = &field;
		names[i] = columns[i].name;
	}
	write_absent(&t);
	(void)search_document_read(&t, &(struct search_document){data, data, 0},
				   arena, values);
	change_key(&key, parts, N_KEYS);
	if (search_document_put_id(value_buf_view(&key), &id) &&
	    !memmem(id.data, id.len, SEARCH_HASHED_ID_PREFIX,
		    strlen(SEARCH_HASHED_ID_PREFIX))) {
		const struct search_document document = {
			.id = value_buf_view(&id)};

		CHECK(!bytes_compare(
			search_document_read(&t, &document, arena, values),
			value_buf_view(&key)));
	}
	value_buf_free(&key);
	value_buf_free(&id);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t len)
{
	const struct bytes input = {data, len};
	struct arena arena;

	if (len == 0)
		return 0;
	arena_init(&arena, 4096);
	read_response(input);
	round_trip_array(input);
	read_document(input, &arena);
	arena_free(&arena);
	return 0;
}
