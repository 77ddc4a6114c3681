/* Reads the option `transforms`. */
#include "connectors/common/event/date_format.h"
#include "connectors/common/event/transform.h"

static const char *const part_words[] = {"value", "key", NULL};
static const char *const moment_words[] = {"string", "unix",      "date",
					   "time",   "timestamp", NULL};
static const char *const unit_words[] = {"seconds", "milliseconds",
					 "microseconds", "nanoseconds", NULL};
/* In the order of enum schema_type. */
static const char *const cast_words[] = {"boolean", "int8",   "int16",
					 "int32",   "int64",  "float32",
					 "float64", "string", NULL};

const struct connector_option transform_keys[] = {
	{.name = "extract",
	 .doc = "Replaces the key or value with this field of it."},
	{.name = "include", .doc = "Keeps only these comma-separated fields."},
	{.name = "exclude", .doc = "Removes these comma-separated fields."},
	{.name = "rename",
	 .doc = "Renames fields, as comma-separated OLD:NEW."},
	{.name = "insert", .doc = "Adds this field, with the string `value`."},
	{.name = "insert_topic",
	 .doc = "Adds this field, with the name of the topic."},
	{.name = "key_from",
	 .doc = "Replaces the key with these comma-separated fields of the value."},
	{.name = "mask",
	 .doc = "Replaces these comma-separated fields with `value`, or with an empty or zero value."},
	{.name = "cast",
	 .doc = "Converts fields, as comma-separated FIELD:TYPE, or the whole key or value, as TYPE."},
	{.name = "timestamp",
	 .doc = "Converts the time in `field` to this form.",
	 .words = moment_words},
	{.name = "part",
	 .doc = "The part of the message that is changed.",
	 .preset = "value",
	 .words = part_words},
	{.name = "match",
	 .form = "REGEX",
	 .doc = "Applies the transform only if the topic matches."},
	{.name = "before_routes",
	 .doc = "Whether `match` and `insert_topic` use the topic that the table has without routes.",
	 .preset = "false",
	 .words = event_words_switch},
	{.name = "value", .doc = "The value for `insert` or `mask`."},
	{.name = "field",
	 .doc = "With `timestamp`: the field. "
		"The default is the whole key or value."},
	{.name = "format",
	 .doc = "With `timestamp`: the format of strings, as in yyyy-MM-dd HH:mm:ss."},
	{.name = "unit",
	 .doc = "With `timestamp`: the unit of Unix times.",
	 .preset = "milliseconds",
	 .words = unit_words},
	{.name = NULL},
};

static int find_word(const char *const *words, const char *word)
{
	for (int i = 0; words[i]; i++)
		if (strcmp(words[i], word) == 0)
			return i;
	return -1;
}

static const char *trim(const char *text, size_t len, struct arena *arena)
{
	for (; len && *text == ' '; len--)
		text++;
	while (len && text[len - 1] == ' ')
		len--;
	return arena_text(arena, text, len);
}

static int read_pair(const struct transform *r, struct transform_field *f,
		     struct arena *arena, struct err *e)
{
	const char *item = f->name, *colon = strchr(item, ':');

	f->name = colon ? trim(item, (size_t)(colon - item), arena) : NULL;
	f->new_name = colon ? trim(colon + 1, strlen(colon + 1), arena) : item;
	if (r->action == TRANSFORM_RENAME)
		return colon && *f->new_name
			       ? 0
			       : err_set(e, ERR_INVALID,
					 "'%.64s' must have the form OLD:NEW",
					 item);
	const int type = find_word(cast_words, f->new_name);

	if (type < 0 || (!colon && r->n_fields > 1))
		return err_set(
			e, ERR_INVALID,
			"'%.64s' must have the form FIELD:TYPE, with the type boolean, int8, int16, int32, int64, "
			"float32, float64 or string",
			item);
	f->type = (enum schema_type)type;
	return 0;
}

static int read_list(struct transform *r, const char *list, struct arena *arena,
		     struct err *e)
{
	const bool has_pairs =
		r->action == TRANSFORM_RENAME || r->action == TRANSFORM_CAST;

	r->fields = arena_zero(arena, strlen(list) / 2 + 1, sizeof *r->fields);
	while (*(list += strspn(list, ", "))) {
		const size_t len = strcspn(list, ",");

		r->fields[r->n_fields++].name = trim(list, len, arena);
		list += len;
	}
	for (size_t i = 0; has_pairs && i < r->n_fields; i++)
		if (read_pair(r, &r->fields[i], arena, e))
			return ERR_INVALID;
	return r->n_fields
		       ? 0
		       : err_set(e, ERR_INVALID, "the list must name a field");
}

static int read_timestamp(struct transform *r, const struct connector_tree *t,
			  struct err *e)
{
	r->fields->name = nested_text(t, "field", NULL);
	r->format = nested_text(t, "format", NULL);
	r->moment = find_word(moment_words, nested_text(t, "timestamp", ""));
	r->per_second = 1;
	for (int i = find_word(unit_words,
			       nested_text(t, "unit", "milliseconds"));
	     i > 0; i--)
		r->per_second *= 1000;
	if (r->format ? date_format_is_valid(r->format)
		      : r->moment != MOMENT_STRING)
		return 0;
	return err_set(e, ERR_INVALID,
		       "`format` must be a pattern of " DATE_FORMAT_LETTERS
		       ", with other letters in single quotes");
}

static int read_fields(struct transform *r, const struct connector_tree *t,
		       struct arena *arena, struct err *e)
{
	const char *text = nested_text(t, transform_keys[r->action].name, "");
	const size_t len = strlen(text);

	r->fields = arena_zero(arena, 1, sizeof *r->fields);
	r->n_fields = 1;
	switch (r->action) {
	case TRANSFORM_TIMESTAMP:
		return read_timestamp(r, t, e);
	case TRANSFORM_INSERT:
	case TRANSFORM_INSERT_TOPIC:
		r->is_required = text[len - 1] == '!';
		r->fields->name = arena_text(
			arena, text,
			len - (r->is_required || text[len - 1] == '?'));
		return 0;
	case TRANSFORM_EXTRACT:
		r->fields->name = text;
		return 0;
	default:
		r->n_fields = 0;
		return read_list(r, text, arena, e);
	}
}

/* A key that would have no effect is more likely a mistake than intended. */
static int check_keys(const struct transform *r, const struct connector_tree *t,
		      struct err *e)
{
	static const struct {
		const char *key;
		unsigned actions;
	} uses[] = {{"value", 1U << TRANSFORM_INSERT | 1U << TRANSFORM_MASK},
		    {"part", ~(1U << TRANSFORM_KEY_FROM)},
		    {"field", 1U << TRANSFORM_TIMESTAMP},
		    {"format", 1U << TRANSFORM_TIMESTAMP},
		    {"unit", 1U << TRANSFORM_TIMESTAMP}};

	for (size_t i = 0; i < sizeof uses / sizeof uses[0]; i++)
		if (connector_tree_at(t, uses[i].key) &&
		    !(uses[i].actions & 1U << r->action))
			return err_set(e, ERR_INVALID,
				       "`%s` does not apply to `%s`; remove it",
				       uses[i].key,
				       transform_keys[r->action].name);
	if (r->action == TRANSFORM_INSERT && !r->value)
		return err_set(e, ERR_INVALID,
			       "`insert` requires `value`; add it");
	return 0;
}

static int read_transform(struct transform *r, const struct connector_tree *t,
			  const struct style *style, struct arena *arena,
			  struct err *e)
{
	size_t n_actions = 0;

	for (unsigned i = 0; i < TRANSFORM__N; i++)
		if (nested_text(t, transform_keys[i].name, NULL)) {
			r->action = i;
			n_actions++;
		}
	if (n_actions != 1)
		return err_set(
			e, ERR_INVALID,
			"an entry must have exactly one action, such as extract, rename or cast; "
			"write an entry for each");
	r->is_for_key = nested_is(t, "part", "key");
	r->is_before_routes = nested_is(t, "before_routes", "true");
	r->value = nested_text(t, "value", NULL);
	if (style->format == FORMAT_CLOUDEVENTS && !r->is_for_key)
		return err_set(
			e, ERR_INVALID,
			"the fields of a CloudEvent are fixed; choose another format");
	if (check_keys(r, t, e) ||
	    nested_pattern(t, "match", arena, &r->match, e))
		return ERR_INVALID;
	return read_fields(r, t, arena, e);
}

int transform_read(const struct option_source *options,
		   const struct style *style, struct arena *arena,
		   struct transform **out, struct err *e)
{
	size_t n = 0;

	*out = NULL;
	for (const struct connector_tree *t =
		     nested_option(options, "transforms", arena);
	     t; t = t->next) {
		struct transform *r = arena_zero(arena, 1, sizeof *r);
		struct err why = {0};

		r->number = ++n;
		if (read_transform(r, t, style, arena, &why))
			return err_set(e, ERR_INVALID,
				       "option transforms, entry %zu: %s", n,
				       why.text);
		*out = r;
		out = &r->next;
	}
	return 0;
}
