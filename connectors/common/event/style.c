#include "connectors/common/event/style.h"

#include "connectors/common/value/text.h"
#include "proto/definition.pb-c.h"

const char *const event_words_format[] = {"debezium", "row", "cloudevents",
					  NULL};
const char *const event_words_switch[] = {"false", "true", NULL};
const char *const event_words_decimal[] = {"precise", "string", "double", NULL};
const char *const event_words_time[] = {"adaptive",    "connect",
					"isostring",   "microseconds",
					"nanoseconds", NULL};
const char *const event_words_bytes[] = {"bytes", "base64", "base64-url-safe",
					 "hex", NULL};
const char *const event_words_interval[] = {"numeric", "string", NULL};
const char *const event_words_values[] = {"debezium", "exact", NULL};
const char *const event_words_unknown[] = {"text", "debezium", NULL};
const char *const event_words_deletes[] = {
	"tombstone",           "drop", "rewrite", "rewrite-with-tombstone",
	"delete-to-tombstone", NULL};

struct reading {
	const struct option_source *options;
	int rc;
	struct err *e;
};

static const char *read_text(struct reading *r, const char *name,
			     const char *otherwise)
{
	const char *text = name ? option_find(r->options, name) : NULL;

	if (text && !text_is_utf8(bytes_of_text(text)))
		r->rc = err_set(
			r->e, ERR_INVALID,
			"option %s is not valid UTF-8; correct it in the definition",
			name);
	return text && text[0] ? text : otherwise;
}

static unsigned read_word(struct reading *r, const char *name,
			  const char *const *words)
{
	const char *word = read_text(r, name, words[0]);

	for (unsigned i = 0; words[i]; i++)
		if (strcmp(words[i], word) == 0)
			return i;
	r->rc = err_set(
		r->e, ERR_INVALID,
		"option %s: '%.64s' cannot be used for writing events; try %s",
		name, word, words[0]);
	return 0;
}

static bool is_on(struct reading *r, const char *name)
{
	return read_word(r, name, event_words_switch);
}

/* Where no tombstone can be sent, a delete must not become nothing. */
static unsigned read_deletes(struct reading *r, const struct style *s)
{
	unsigned way = read_word(r, "deletes", event_words_deletes);

	if (way > DELETES_BOTH)
		way = DELETES_TOMBSTONE;
	if (way == DELETES_BOTH && !s->has_tombstones)
		return DELETES_REWRITE;
	return way == DELETES_TOMBSTONE && s->lacks_headers ? DELETES_REWRITE
							    : way;
}

static unsigned read_word_or(struct reading *r, const char *name,
			     const char *const *words, unsigned otherwise)
{
	return option_find(r->options, name) ? read_word(r, name, words)
					     : otherwise;
}

static void read_converters(struct reading *r, struct style *s)
{
	const bool has_schemas = is_on(r, "schemas");

	s->value.encoding = read_word(r, "encoding", convert_encodings);
	s->key.encoding = read_word_or(r, "key_encoding", convert_encodings,
				       s->value.encoding == ENCODING_AVRO
					       ? ENCODING_AVRO
					       : ENCODING_JSON);
	/* A CloudEvent has the schema inside its data. */
	s->value.has_schema = has_schemas && s->format != FORMAT_CLOUDEVENTS;
	s->key.has_schema =
		read_word_or(r, "key_schemas", event_words_switch, has_schemas);
	const bool has_avro = s->key.encoding == ENCODING_AVRO ||
			      s->value.encoding == ENCODING_AVRO;
	const unsigned names =
		has_avro ? SCHEMA_ADJUST_AVRO : SCHEMA_ADJUST_NONE;

	s->has_schemas = has_schemas || s->key.has_schema || has_avro;
	s->schema_names =
		read_word_or(r, "schema_names", convert_adjustments, names);
	s->field_names =
		read_word_or(r, "field_names", convert_adjustments, names);
	s->has_data_schema = has_schemas && s->format == FORMAT_CLOUDEVENTS;
	if (s->format == FORMAT_CLOUDEVENTS &&
	    s->value.encoding != ENCODING_JSON)
		r->rc = err_set(
			r->e, ERR_INVALID,
			"format cloudevents is always JSON; "
			"remove the option encoding, or choose another format");
}

int style_read(const struct option_source *options,
	       const struct event_manner *manner, struct style *out,
	       struct err *e)
{
	struct reading r = {.options = options, .e = e};
	struct style s = {.lacks_headers = manner && manner->lacks_headers};

	s.format = read_word(&r, "format", event_words_format);
	s.decimal = read_word(&r, "decimal", event_words_decimal);
	s.time = read_word(&r, "time", event_words_time);
	s.bytes = read_word(&r, "bytes", event_words_bytes);
	s.is_exact = read_word(&r, "values", event_words_values);
	s.is_interval_text = read_word(&r, "interval", event_words_interval);
	s.has_debezium_types =
		read_word(&r, "unknown_types", event_words_unknown);
	read_converters(&r, &s);
	s.has_tombstones = is_on(&r, "tombstones") && !s.lacks_headers;
	s.has_truncates = is_on(&r, "truncates") && s.format != FORMAT_ROW;
	s.has_transactions = is_on(&r, "transaction_metadata");
	s.has_context = is_on(&r, "context_headers");
	s.deletes = read_deletes(&r, &s);
	s.prefix = read_text(&r, "prefix", options->target->connection->name);
	s.topic =
		read_text(&r, manner ? manner->topic_option : NULL,
			  read_text(&r, "topic", "{prefix}.{schema}.{table}"));
	s.unavailable = read_text(&r, "unavailable", "");
	s.add_fields = read_text(&r, "add_fields", "");
	s.add_headers = read_text(&r, "add_headers", "");
	s.headers = read_text(&r, "headers", "");
	if (r.rc == 0)
		*out = s;
	return r.rc;
}

int style_items(const char *list, char mark, struct arena *arena,
		struct style_item out[STYLE_ITEMS_MAX], struct err *e)
{
	int n = 0;

	while (*(list += strspn(list, ", "))) {
		size_t len = strcspn(list, ",");

		if (n == STYLE_ITEMS_MAX)
			return err_set(
				e, ERR_INVALID,
				"the list has more than %d items; remove some",
				STYLE_ITEMS_MAX);
		while (list[len - 1] == ' ')
			len--;
		char *item = arena_text(arena, list, len);
		char *at = strchr(item, mark);
		if (at)
			*at++ = 0;
		out[n++] = (struct style_item){item, at};
		list += len;
	}
	return n;
}
