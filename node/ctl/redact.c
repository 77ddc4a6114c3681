#include "node/ctl/redact.h"

#include <stdlib.h>
#include <string.h>

#include "base/bytes.h"
#include "node/ctl/output.h"

static const char WITHHELD[] = "(withheld)";

/* Messages whose numbers are ours, and their texts that are names or words of
 * ours. Not here: what a database or an API said, what a person wrote, options
 * of connections, expressions, and native types, which may list values. */
static const struct {
	const char *message, *texts;
} ALLOWED[] = {
	{"admin.StatusResponse", "cluster cluster_id"},
	{"admin.NodeStatus",
	 "name address role state durability version data own_address recorded_address file_adds file_lacks shunned_by unresolved change"},
	{"supply.Supply", ""},
	{"supply.Store", "name"},
	{"supply.Certificate", "use"},
	{"supply.SecretStore", "name"},
	{"supply.ExternalSecret", "store"},
	{"admin.Event", "type node connection sync table column"},
	{"admin.OverviewResponse", "drained"},
	{"admin.SyncInfo", "name state owner"},
	{"admin.BatchInfo", "window"},
	{"admin.TableInfo", "name state"},
	{"admin.SyncVerification", "repair"},
	{"admin.TableVerification", "table unread"},
	{"admin.TableProgress", "connection state"},
	{"admin.WaitingColumn", "name connection table lacking"},
	{"admin.TaskInfo",
	 "name kind sync connection node state table_healing phase pinned_node"},
	{"admin.ConnectionInfo", "name type unreachable_from syncs"},
	{"definition.Definition", ""},
	{"definition.Connection", "name type list"},
	{"definition.Option", "name"},
	{"definition.Sync", "name share_of"},
	{"definition.Table", "name"},
	{"definition.Field", "name collation former"},
	{"definition.Side", "table columns ignored waiting former cleared"},
	{"definition.Comparison", ""},
	{"definition.Mapping", ""},
	{"definition.Declared", ""},
	{"definition.Origin", "type schema table"},
	{"definition.Constant", "column"},
	{"definition.Quality", "name fields"},
	{"definition.Policy", "by script"},
	{"definition.Script", "name"},
	{"definition.Initial", ""},
	{"definition.LeftOut", "table"},
	{"definition.Refill", ""},
	{"definition.Batching", ""},
	{"definition.Reconcile", ""},
	{"definition.Copy", "source target"},
	{"definition.Departure", "sites table"},
};

static const char LABELS[] =
	"action at command connection kind le lmdb nng peer phase queue raft reason result role rule side stage state store sync table task version";

static bool has_word(const char *list, const char *word, size_t len)
{
	for (; *list; list += strspn(list, " ")) {
		const size_t n = strcspn(list, " ");
		if (n == len && memcmp(list, word, len) == 0)
			return true;
		list += n;
	}
	return false;
}

/* NULL: the message is not in the list. */
static const char *allowed_texts(const ProtobufCMessage *m)
{
	const char *name = strchr(m->descriptor->name, '.') + 1;

	for (size_t i = 0; i < N_OF(ALLOWED); i++)
		if (strcmp(ALLOWED[i].message, name) == 0)
			return ALLOWED[i].texts;
	return NULL;
}

static bool is_allowed(const char *texts, const ProtobufCFieldDescriptor *f)
{
	return texts && has_word(texts, f->name, strlen(f->name));
}

/* How many values the field has, and where they begin. */
static size_t field_values(const ProtobufCMessage *m,
			   const ProtobufCFieldDescriptor *f, const void **out)
{
	const char *base = (const void *)m;
	const void *quantifier = base + f->quantifier_offset;

	*out = base + f->offset;
	if (f->label == PROTOBUF_C_LABEL_REPEATED) {
		*out = *(const void *const *)*out;
		return *(const size_t *)quantifier;
	}
	if (f->flags & PROTOBUF_C_FIELD_FLAG_ONEOF)
		return *(const uint32_t *)quantifier == f->id;
	return f->type != PROTOBUF_C_TYPE_MESSAGE || *(void *const *)*out;
}

/* NOLINTNEXTLINE(misc-no-recursion): no message of ours holds its own kind. */
void redact_message(ProtobufCMessage *m)
{
	const char *texts = allowed_texts(m);

	for (unsigned i = 0; i < m->descriptor->n_fields; i++) {
		const ProtobufCFieldDescriptor *f = &m->descriptor->fields[i];
		const void *values = NULL;
		const size_t n = field_values(m, f, &values);
		union {
			const void *lent;
			char **texts;
			ProtobufCMessage **messages;
		} own = {values};

		for (size_t j = 0; j < n; j++) {
			if (f->type == PROTOBUF_C_TYPE_MESSAGE)
				redact_message(own.messages[j]);
			if (f->type != PROTOBUF_C_TYPE_STRING ||
			    !own.texts[j][0] || is_allowed(texts, f))
				continue;
			free(own.texts[j]);
			own.texts[j] = mem_strdup(WITHHELD);
		}
	}
}

static json_t *json_of_enum(const ProtobufCEnumDescriptor *type, int number)
{
	const ProtobufCEnumValue *v =
		protobuf_c_enum_descriptor_get_value(type, number);

	return v ? json_string(v->name) : json_integer(number);
}

/* NULL: it is empty, or JSON cannot say it. */
/* NOLINTNEXTLINE(misc-no-recursion): as above. */
static json_t *json_of_value(const char *texts,
			     const ProtobufCFieldDescriptor *f,
			     const void *values, size_t i)
{
	switch (f->type) {
	case PROTOBUF_C_TYPE_MESSAGE:
		return redact_json(((ProtobufCMessage *const *)values)[i]);
	case PROTOBUF_C_TYPE_STRING: {
		const char *text = ((char *const *)values)[i];
		if (!text[0] && f->label != PROTOBUF_C_LABEL_REPEATED)
			return NULL;
		return json_string(is_allowed(texts, f) ? text : WITHHELD);
	}
	case PROTOBUF_C_TYPE_BOOL:
		return json_boolean(((const protobuf_c_boolean *)values)[i]);
	case PROTOBUF_C_TYPE_ENUM:
		return json_of_enum(f->descriptor, ((const int *)values)[i]);
	case PROTOBUF_C_TYPE_INT32:
		return json_integer(((const int32_t *)values)[i]);
	case PROTOBUF_C_TYPE_UINT32:
		return json_integer(((const uint32_t *)values)[i]);
	case PROTOBUF_C_TYPE_INT64:
	case PROTOBUF_C_TYPE_UINT64:
	case PROTOBUF_C_TYPE_FIXED64:
		return json_integer(((const int64_t *)values)[i]);
	case PROTOBUF_C_TYPE_DOUBLE:
		return json_real(((const double *)values)[i]);
	default:
		return json_string(WITHHELD);
	}
}

/* NOLINTNEXTLINE(misc-no-recursion): as above. */
json_t *redact_json(const ProtobufCMessage *m)
{
	const char *texts = allowed_texts(m);

	if (!texts)
		return json_string(WITHHELD);
	json_t *object = json_object();
	for (unsigned i = 0; i < m->descriptor->n_fields; i++) {
		const ProtobufCFieldDescriptor *f = &m->descriptor->fields[i];
		const void *values = NULL;
		const size_t n = field_values(m, f, &values);
		const bool is_list = f->label == PROTOBUF_C_LABEL_REPEATED;

		if (!n)
			continue;
		json_t *value = is_list ? json_array()
					: json_of_value(texts, f, values, 0);
		for (size_t j = 0; is_list && j < n; j++)
			json_array_append_new(
				value, json_of_value(texts, f, values, j));
		if (value)
			json_object_set_new(object, f->name, value);
	}
	return object;
}

/* name{a="x",b="y"} 7. A value with a quote in it fails, as it may. */
static bool has_allowed_labels(const char *line)
{
	const char *at = strchr(line, '{');

	while (at && *at != '}') {
		const size_t len = strcspn(++at, "=");
		if (!has_word(LABELS, at, len) || !at[len] ||
		    at[len + 1] != '"')
			return false;
		at = strchr(at + len + 2, '"');
		if (!at || !*++at)
			return false;
	}
	return true;
}

void redact_metrics(char *text, FILE *out)
{
	char *rest = NULL;

	for (const char *line = strtok_r(text, "\n", &rest); line;
	     line = strtok_r(NULL, "\n", &rest)) {
		if (line[0] == '#' || has_allowed_labels(line))
			(void)fprintf(out, "%s\n", line);
		else
			(void)fprintf(out, "# %.*s %s\n",
				      (int)strcspn(line, "{"), line, WITHHELD);
	}
}
