#include "connectors/common/avro/serializer.h"

#include <stdlib.h>

#include "base/map.h"
#include "base/shell.h"
#include "connectors/common/avro/datum.h"
#include "connectors/common/avro/options.h"
#include "connectors/common/avro/translate.h"
#include "connectors/common/event/maker.h"
#include "connectors/common/event/put.h"
#include "proto/definition.pb-c.h"

enum { ARENA_BYTES = 16 << 10 };

const char *const avro_subject_words[] = {"topic", "record", "topic-record",
					  NULL};
const char *const avro_rejected_words[] = {"pause", "wait", NULL};

struct serializer {
	const struct option_source *options;
	struct registry *registry;
	struct map *ids; /* by schema, key or value, and topic */
	struct value_buf name;
	struct event_maker *maker;
	char *failed_topic; /* of the last schema that got no ID; or NULL */
};

static bool option_is(const struct option_source *options, const char *name,
		      const char *word)
{
	const char *value = option_find(options, name);

	return value && strcmp(value, word) == 0;
}

bool serializer_may_register(const struct option_source *options)
{
	return !option_is(options, "auto_register", "false");
}

int serializer_describe(const struct option_source *options,
			const struct event_datum *datum, struct arena *arena,
			struct registry_entry *out, struct err *e)
{
	const char *option = datum->is_key ? "key_subject" : "subject";
	const char *part = datum->is_key ? "key" : "value";
	const char *record = translate_record_name(&datum->schema->root);
	const bool is_by_topic = option_is(options, option, "topic");
	struct value_buf b = {0};

	if (!is_by_topic && !record)
		return err_set(
			e, ERR_INVALID,
			"the %ss for topic %s are not records, so they have no name for a subject; "
			"set %s: topic",
			part, datum->topic, option);
	if (translate_schema(&datum->schema->root, &b, e)) {
		value_buf_free(&b);
		return ERR_DATA;
	}
	out->schema = value_buf_end(&b, arena);
	if (!option_is(options, option, "record")) {
		put_raw(&b, datum->topic);
		put_char(&b, '-');
	}
	put_raw(&b, is_by_topic ? part : record);
	put_char(&b, 0);
	out->subject = (const char *)value_buf_end(&b, arena).data;
	return 0;
}

/* The first field of `s` that `old` lacks, and that old data cannot supply. */
static const char *find_new_required(const struct schema *s,
				     const struct avro_type *old)
{
	const char *found = NULL;

	old = type_without_null(old);
	if (s->type != SCHEMA_STRUCT || old->base != TYPE_RECORD)
		return NULL;
	for (size_t i = 0; !found && i < s->n_children; i++) {
		const struct schema *f = &s->children[i];
		size_t k = 0;

		while (k < old->n_members &&
		       bytes_compare(old->members[k].label, f->label) != 0)
			k++;
		if (k < old->n_members)
			found = find_new_required(f, old->members[k].type);
		else if (!f->is_optional && translate_has_null_first(f))
			found = f->field;
	}
	return found;
}

void serializer_explain(struct registry *registry, const char *subject,
			const struct event_datum *datum, struct err *why)
{
	const struct registry_address latest = {subject, REGISTRY_LATEST};
	struct registry_schema fetched = {0};
	const struct avro_type *old = NULL;
	const char *field = NULL;
	struct type_scope scope;
	struct err ignored = {0};

	type_scope_init(&scope);
	if (!registry_fetch(registry, &latest, &scope.arena, &fetched,
			    &ignored) &&
	    !type_parse(&scope, bytes_of_text(fetched.text), &old, &ignored))
		field = find_new_required(&datum->schema->root, old);
	type_scope_clear(&scope);
	if (field)
		err_reword(why, why->code,
			   "new field %.64s has no default: %.240s", field,
			   why->text);
}

static int request_id(struct serializer *s, const struct event_datum *datum,
		      struct arena *arena, uint32_t *id, struct err *e)
{
	const int rejected = option_is(s->options, "rejected_schema", "wait")
				     ? ERR_SCHEMA
				     : ERR_UNFIT;
	/* Waiting would let one row block all others for good. */
	const int invalid = datum->is_inferred ? ERR_DATA : rejected;
	struct registry_entry entry = {0};
	struct err why = {0};
	int rc = serializer_describe(s->options, datum, arena, &entry, &why);

	if (rc)
		return err_set(e, rc == ERR_DATA ? invalid : rejected, "%s",
			       why.text);
	rc = serializer_may_register(s->options)
		     ? registry_register(s->registry, &entry, id, &why)
		     : registry_find(s->registry, &entry, id, &why);

	if (rc == ERR_NOTFOUND && !serializer_may_register(s->options))
		return err_set(
			e, rejected,
			"subject %s does not have the schema, and auto_register is false; "
			"register it with the command that synodctl connection setup %s prints",
			entry.subject,
			SHELL_Q(s->options->target->connection->name));
	if (rc == ERR_DATA)
		return err_set(
			e, invalid,
			"the registry considers the schema for subject %s invalid: %s; "
			"check the names and defaults of its fields",
			entry.subject, why.text);
	if (rc != ERR_UNFIT)
		return rc ? err_copy(e, &why) : 0;
	serializer_explain(s->registry, entry.subject, datum, &why);
	return err_set(e, rejected,
		       "the registry rejects the schema for subject %s: %s; "
		       "change the table or the subject's compatibility level",
		       entry.subject, why.text);
}

static int find_id(struct serializer *s, const struct event_datum *datum,
		   uint32_t *id, struct err *e)
{
	const size_t index = 2 * datum->schema->index + datum->is_key;
	struct bytes known;
	struct arena arena;

	s->name.len = 0;
	put_bytes(&s->name,
		  (struct bytes){(const uint8_t *)&index, sizeof index});
	put_raw(&s->name, datum->topic);
	if (map_get(s->ids, value_buf_view(&s->name), &known)) {
		memcpy(id, known.data, sizeof *id);
		return 0;
	}
	arena_init(&arena, ARENA_BYTES);
	const int rc = request_id(s, datum, &arena, id, e);

	arena_free(&arena);
	free(s->failed_topic);
	s->failed_topic = rc ? mem_strdup(datum->topic) : NULL;
	if (rc == 0)
		map_put(s->ids, value_buf_view(&s->name),
			(struct bytes){(const uint8_t *)id, sizeof *id});
	return rc;
}

static int write_datum(void *ctx, const struct event_datum *datum,
		       struct value_buf *out, struct err *e)
{
	uint32_t id = 0;
	const int rc = find_id(ctx, datum, &id, e);

	if (rc)
		return rc;
	uint8_t *header = put_room(out, DATUM_HEADER_BYTES);

	for (int i = DATUM_HEADER_BYTES; i--; id >>= 8)
		header[i] = (uint8_t)id;
	return datum_encode(&datum->schema->root, datum->json, out, e);
}

/* As request_id, but it registers nothing. ERR_UNFIT: it is rejected. */
static int check_schema(const struct serializer *s,
			const struct event_schema *schema, bool is_key)
{
	const struct style *style = &s->maker->style;
	const struct event_datum datum = {
		.topic = s->failed_topic, .is_key = is_key, .schema = schema};
	struct registry_entry entry = {0};
	struct err why = {0};
	struct arena arena;
	uint32_t id;

	if (!schema ||
	    (is_key ? style->key : style->value).encoding != ENCODING_AVRO)
		return 0;
	arena_init(&arena, ARENA_BYTES);
	int rc = serializer_describe(s->options, &datum, &arena, &entry, &why);

	if (rc == 0)
		rc = registry_find(s->registry, &entry, &id, &why);
	if (rc == ERR_NOTFOUND && serializer_may_register(s->options))
		rc = registry_check(s->registry, &entry, &why);
	arena_free(&arena);
	return rc == ERR_NOTFOUND || rc == ERR_DATA ? ERR_UNFIT : rc;
}

static int check_layout(const struct serializer *s,
			const struct envelope_layout *l)
{
	const int rc = check_schema(s, l->sent.key_schema, true);

	return rc ? rc : check_schema(s, l->sent.value_schema, false);
}

/* The row's own version is checked last, because the operator may have just
 * corrected the registry. */
bool serializer_needs_newest(struct serializer *s, const struct apply_row *row)
{
	if (!s || !s->failed_topic)
		return false;
	struct envelope_layout *l =
		&s->maker->layouts[maker_table(s->maker, row)];

	return check_layout(s, l) == 0 &&
	       check_layout(s, layout_of_version(l, s->maker, row->version)) ==
		       ERR_UNFIT;
}

struct serializer *serializer_new(const struct option_source *options,
				  struct registry *registry,
				  struct event_maker *maker)
{
	if (!registry)
		return NULL;
	struct serializer *s = mem_zero(1, sizeof *s);

	s->options = options;
	s->registry = registry;
	s->maker = maker;
	s->ids = map_new();
	event_set_serializer(maker, &(struct event_serializer){s, write_datum});
	return s;
}

void serializer_free(struct serializer *s)
{
	if (!s)
		return;
	map_free(s->ids);
	free(s->failed_topic);
	value_buf_free(&s->name);
	free(s);
}
