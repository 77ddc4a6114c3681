#include "connectors/common/avro/deserializer.h"

#include <inttypes.h>
#include <stdlib.h>

#include "base/advice.h"
#include "base/map.h"
#include "connectors/common/avro/datum.h"
#include "connectors/common/event/put.h"

enum {
	/* When there are more, all are forgotten and fetched again. */
	CACHED_MAX = 1000,
	/* Of one schema, including the indirect ones. */
	REFERENCES_MAX = 1000,
};

/* A schema that messages were written with. */
struct writer {
	struct type_scope scope;
	const struct avro_type *type;
	struct bytes connect;
};

struct deserializer {
	struct registry *registry;
	bool has_avro_keys, has_avro_values;
	struct map *indexes; /* in `writers`, by schema ID */
	struct writer writers[CACHED_MAX];
	size_t n_writers;
	struct value_buf key, value;
	struct err why;
};

struct deserializer *deserializer_new(const struct option_source *options,
				      struct registry *registry)
{
	if (!registry)
		return NULL;
	struct deserializer *d = mem_zero(1, sizeof *d);
	const char *values = option_find(options, "encoding");
	const char *keys = option_find(options, "key_encoding");

	d->registry = registry;
	d->has_avro_values = strcmp(values, "avro") == 0;
	d->has_avro_keys = strcmp(keys ? keys : values, "avro") == 0;
	d->indexes = map_new();
	return d;
}

static void forget_writers(struct deserializer *d)
{
	while (d->n_writers)
		type_scope_clear(&d->writers[--d->n_writers].scope);
	map_free(d->indexes);
}

void deserializer_free(struct deserializer *d)
{
	if (!d)
		return;
	forget_writers(d);
	value_buf_free(&d->key);
	value_buf_free(&d->value);
	free(d);
}

/* -- schemas --------------------------------------------------------------- */
/* Adds the address to the set. True: it was not there. */
static bool visit(struct map *visited, const struct registry_address *a)
{
	struct value_buf name = {0};
	const size_t n = map_count(visited);

	put_i64(&name, a->number);
	put_char(&name, ' ');
	put_raw(&name, a->subject);
	map_put(visited, value_buf_view(&name), bytes_of_text(""));
	value_buf_free(&name);
	return map_count(visited) > n;
}

/* Parses the schema after those that it references. */
static int load(struct deserializer *d, const struct registry_address *address,
		struct map *visited, struct writer *w)
{
	struct registry_schema s = {0};

	if (map_count(visited) > REFERENCES_MAX)
		return err_set(&d->why, ERR_DATA,
			       "it references more than %d schemas",
			       REFERENCES_MAX);
	int rc = registry_fetch(d->registry, address, &w->scope.arena, &s,
				&d->why);

	for (size_t i = 0; rc == 0 && i < s.n_references; i++)
		if (visit(visited, &s.references[i]))
			rc = load(d, &s.references[i], visited, w);
	return rc ? rc
		  : type_parse(&w->scope, bytes_of_text(s.text), &w->type,
			       &d->why);
}

static int add_writer(struct deserializer *d, uint32_t id)
{
	struct writer *w = &d->writers[d->n_writers];
	struct map *visited = map_new();
	struct value_buf connect = {0};

	type_scope_init(&w->scope);
	const int rc =
		load(d, &(struct registry_address){.number = id}, visited, w);

	map_free(visited);
	if (rc) {
		type_scope_clear(&w->scope);
		return rc;
	}
	type_put_connect(w->type, &connect);
	w->connect = value_buf_end(&connect, &w->scope.arena);
	map_put(d->indexes, (struct bytes){(const uint8_t *)&id, sizeof id},
		(struct bytes){(const uint8_t *)&d->n_writers, sizeof(size_t)});
	d->n_writers++;
	return 0;
}

/* -- messages -------------------------------------------------------------- */
static int read_part(struct deserializer *d, bool is_key, struct bytes *data,
		     struct bytes *schema)
{
	struct value_buf *json = is_key ? &d->key : &d->value;
	size_t index = d->n_writers;
	struct bytes known;
	const uint32_t id = (uint32_t)datum_schema_id(*data);
	int rc = 0;

	if (map_get(d->indexes, (struct bytes){(const uint8_t *)&id, sizeof id},
		    &known))
		memcpy(&index, known.data, sizeof index);
	else
		rc = add_writer(d, id);
	json->len = 0;
	if (rc == 0)
		rc = datum_decode(
			d->writers[index].type,
			(struct bytes){data->data + DATUM_HEADER_BYTES,
				       data->len - DATUM_HEADER_BYTES},
			json, &d->why);
	if (rc == ERR_DATA)
		return err_reword(
			&d->why, rc,
			"could not decode the %s with Avro schema %" PRIu32
			": %.200s%s",
			is_key ? "key" : "value", id, d->why.text,
			is_key ? "; if keys are not Avro, set key_encoding: "
				 "bytes on the connection"
			       : ADVICE_RESEND);
	if (rc == 0) {
		*data = value_buf_view(json);
		*schema = d->writers[index].connect;
	}
	return rc;
}

/* Plain keys often accompany Avro values, and a topic may have had JSON before
 * it had Avro. Both pass unchanged. */
int deserializer_read(struct deserializer *d, struct ingest_message *m,
		      struct err *e)
{
	const bool is_avro = d->has_avro_values && m->value.data &&
			     !(m->value.len && m->value.data[0] == '{');
	int rc = 0;

	if (d->n_writers + 2 > CACHED_MAX) {
		forget_writers(d);
		d->indexes = map_new();
	}
	if (d->has_avro_keys && datum_schema_id(m->key) >= 0)
		rc = read_part(d, true, &m->key, &m->key_schema);
	if (rc == 0 && is_avro)
		rc = datum_schema_id(m->value) >= 0
			     ? read_part(d, false, &m->value, &m->value_schema)
			     : err_set(&d->why, ERR_DATA,
				       "the value is not in Confluent's wire format, "
				       "which starts with a zero byte and a schema ID" ADVICE_RESEND);
	if (rc == ERR_DATA)
		m->unreadable = d->why.text;
	return rc && rc != ERR_DATA ? err_copy(e, &d->why) : 0;
}
