/* Detects the format of a connector's file, and reads its options. */
#include <string.h>

#include "node/config/yaml_tree.h"
#include "node/import/translation.h"
#include "proto/limits.h"

enum { LATIN1_SHIFT = 6, UTF8_LEAD = 0xc0, UTF8_NEXT = 0x80, UTF8_BITS = 0x3f };

/* Properties files are traditionally in ISO 8859-1. */
static char *as_utf8(struct import_translation *t,
		     const struct import_file *file, struct err *e)
{
	const struct bytes in = file->text;

	if (in.len > LIMIT_CONFIG_BYTES || memchr(in.data, 0, in.len)) {
		err_set(e, ERR_INVALID,
			"this is not a text file of at most %zu bytes in UTF-8, "
			"or in UTF-16 with a byte order mark",
			LIMIT_CONFIG_BYTES);
		return NULL;
	}
	json_t *valid = json_stringn((const char *)in.data, in.len);
	char *text = arena_zero(t->arena, 2 * in.len + 1, 1), *out = text;

	for (size_t i = 0; i < in.len; i++) {
		if (valid || in.data[i] < UTF8_NEXT) {
			*out++ = (char)in.data[i];
			continue;
		}
		*out++ = (char)(UTF8_LEAD | in.data[i] >> LATIN1_SHIFT);
		*out++ = (char)(UTF8_NEXT | (in.data[i] & UTF8_BITS));
	}
	json_decref(valid);
	return text;
}

/* -- JSON ------------------------------------------------------------------ */

static size_t comment_len(const char *at)
{
	if (*at == '#' || strncmp(at, "//", 2) == 0)
		return strcspn(at, "\n");
	if (strncmp(at, "/*", 2) != 0)
		return 0;
	const char *end = strstr(at + 2, "*/");

	return end ? (size_t)(end - at) + 2 : strlen(at);
}

static bool is_json(const char *at)
{
	while (comment_len(at += strspn(at, " \t\r\n")))
		at += comment_len(at);
	return *at == '{' || *at == '[';
}

/* Replaces comments and trailing commas with spaces, so positions stay. */
static void blank_extensions(char *at)
{
	char *comma = NULL;

	while (*at) {
		size_t len = comment_len(at);

		if (len) {
			for (; len; len--, at++)
				*at = *at == '\n' ? '\n' : ' ';
			continue;
		}
		if (comma && (*at == '}' || *at == ']'))
			*comma = ' ';
		if (!strchr(" \t\r\n", *at))
			comma = *at == ',' ? at : NULL;
		if (*at++ != '"')
			continue;
		while (*at && *at != '"')
			at += *at == '\\' && at[1] ? 2 : 1;
		at += *at != 0;
	}
}

static json_t *parse_json(struct import_translation *t, char *text,
			  struct err *e)
{
	json_error_t error;

	blank_extensions(text);
	json_t *root = json_loads(text, JSON_REJECT_DUPLICATES, &error);

	if (!root && json_error_code(&error) == json_error_duplicate_key) {
		import_note(
			t, import_format(t, "(line %d)", error.line),
			IMPORT_DEFAULT,
			"this key is repeated; "
			"as in Kafka Connect, the last value of a repeated key counts");
		root = json_loads(text, 0, &error);
	}
	if (root)
		return root;
	/* The text after "near" could be a password. */
	const char *near = strstr(error.text, " near ");

	err_set(e, ERR_INVALID, "invalid JSON at line %d, column %d: %.*s%s",
		error.line, error.column,
		(int)(near ? (size_t)(near - error.text) : strlen(error.text)),
		error.text,
		strstr(error.text, "invalid escape")
			? "; write a backslash as \\\\"
			: "");
	return NULL;
}

json_t *import_read_json(struct import_translation *t,
			 const struct import_file *file, struct err *e)
{
	char *text = as_utf8(t, file, e);

	return text ? parse_json(t, text, e) : NULL;
}

static const char *scalar_text(struct import_translation *t,
			       const json_t *value)
{
	if (json_is_integer(value))
		return import_format(t, "%" JSON_INTEGER_FORMAT,
				     json_integer_value(value));
	if (json_is_real(value))
		return import_format(t, "%.15g", json_real_value(value));
	if (json_is_boolean(value))
		return json_is_true(value) ? "true" : "false";
	return json_is_null(value) ? "" : json_string_value(value);
}

/* An array becomes a comma-separated list. NULL: the value is nested. */
static const char *value_text(struct import_translation *t, const json_t *value)
{
	struct pattern_list items = {0};

	if (!json_is_array(value))
		return scalar_text(t, value);
	for (size_t i = 0; i < json_array_size(value); i++) {
		const char *item = scalar_text(t, json_array_get(value, i));

		if (!item)
			return NULL;
		pattern_list_add(&items, item, t->arena);
	}
	return pattern_list_join(&items, ",", t->arena);
}

static int add_options(struct import_translation *t, json_t *config,
		       bool is_worker, struct err *e)
{
	const char *key = NULL;
	json_t *value = NULL;

	json_object_foreach(config, key, value)
	{
		const char *text = value_text(t, value);

		if (!text)
			return err_set(e, ERR_INVALID,
				       "the value of '%.100s' is nested; "
				       "Kafka Connect expects a string",
				       key);
		if (import_add(t, key, text, is_worker, e))
			return ERR_INVALID;
	}
	return 0;
}

/* What stands beside "config" in a request, a response or a Strimzi spec. */
static const struct {
	const char *key, *option;
} siblings[] = {
	{"name", "name"},
	{"class", "connector.class"},
	{"tasksMax", "tasks.max"},
	{"tasks", NULL},
	{"type", NULL},
	{"initial_state", NULL},
	{"state", NULL},
	{"pause", NULL},
	{"version", NULL},
	{"autoRestart", NULL},
	{"listOffsets", NULL},
	{"alterOffsets", NULL},
};
enum { SIBLINGS = sizeof siblings / sizeof siblings[0] };

static int add_sibling(struct import_translation *t, const char *key,
		       const json_t *value, struct err *e)
{
	const char *text = scalar_text(t, value);
	size_t i = 0;

	while (i < SIBLINGS && strcmp(siblings[i].key, key) != 0)
		i++;
	if (i < SIBLINGS && siblings[i].option && text)
		return import_add(t, siblings[i].option, text, false, e);
	if (t->n_extras == IMPORT_OPTIONS_MAX)
		return err_set(e, ERR_INVALID, "there are more than %d keys",
			       IMPORT_OPTIONS_MAX);
	if (i < SIBLINGS)
		import_note(
			t, key, IMPORT_NOT_NEEDED,
			"it describes how Kafka Connect runs the connector; "
			"a sync starts when it is applied");
	else
		import_note(
			t, key, IMPORT_UNKNOWN,
			"it stands outside of `config`, so it was not read; "
			"move it there if it is an option");
	return 0;
}

static int add_document(struct import_translation *t, json_t *root,
			bool is_worker, struct err *e)
{
	json_t *only = json_object_iter_value(json_object_iter(root));
	const char *key = NULL;
	json_t *value = NULL;

	/* The response to GET /connectors?expand=info. */
	if (json_is_array(root) ||
	    (json_object_get(only, "info") && json_object_size(root) > 1))
		return err_set(
			e, ERR_INVALID,
			"the file is a list; "
			"import one connector at a time, from GET /connectors/NAME");
	if (json_object_get(only, "info"))
		root = json_object_get(only, "info");
	json_t *config = json_object_get(root, "config");

	if (!json_is_object(config))
		return add_options(t, root, is_worker, e);
	json_object_foreach(root, key, value)
	{
		if (value != config && add_sibling(t, key, value, e))
			return ERR_INVALID;
	}
	return add_options(t, config, is_worker, e);
}

/* -- YAML ------------------------------------------------------------------ */

/* NOLINTNEXTLINE(misc-no-recursion): yaml_tree_read limits the depth. */
static json_t *yaml_to_json(const struct yaml_node *node)
{
	if (!node || node->kind == TREE_BROKEN)
		return json_null();
	if (node->kind == TREE_TEXT)
		return json_string(node->text);
	json_t *out = node->kind == TREE_LIST ? json_array() : json_object();

	for (const struct yaml_node *n = node->first; n; n = n->next)
		if (node->kind == TREE_LIST)
			json_array_append_new(out, yaml_to_json(n));
		else
			json_object_set_new(out, n->text,
					    yaml_to_json(n->value));
	return out;
}

static const char *next_line(const char *at)
{
	at += strcspn(at, "\n");
	return at + (*at != 0);
}

static bool is_connector_kind(const char *line)
{
	static const char kind[] = "KafkaConnector";

	if (strncmp(line, "kind:", strlen("kind:")) != 0)
		return false;
	line += strlen("kind:");
	return strncmp(line + strspn(line, " \"'"), kind, strlen(kind)) == 0;
}

/* Returns the number of KafkaConnector documents. If there is one, the others
 * are blanked out, so that its line numbers stay. */
static size_t isolate_resource(char *text)
{
	const char *start = text, *first = NULL, *end = NULL;
	size_t n = 0;

	for (const char *at = text; *at; at = next_line(at)) {
		if (strncmp(at, "---", 3) == 0) {
			start = next_line(at);
			end = first && !end ? at : end;
		} else if (is_connector_kind(at) && n++ == 0) {
			first = start;
		}
	}
	if (n != 1)
		return n;
	if (end)
		text[end - text] = 0;
	for (; text < first; text++)
		*text = *text == '\n' ? '\n' : ' ';
	return n;
}

static int read_resource(struct import_translation *t, const char *text,
			 struct err *e)
{
	struct config_problems problems;
	struct yaml_tree tree;
	int rc = 0;

	config_problems_init(&problems);
	yaml_tree_read(&tree, bytes_of_text(text), &problems);
	json_t *root = yaml_to_json(tree.root);
	const char *name =
		import_text(json_object_get(root, "metadata"), "name");

	if (problems.n)
		rc = err_set(e, ERR_INVALID, "invalid YAML at line %u: %s",
			     problems.items[0].place.line,
			     problems.items[0].text);
	rc = rc ? rc : import_add(t, "name", name, false, e);
	rc = rc ? rc : add_document(t, json_object_get(root, "spec"), false, e);
	json_decref(root);
	yaml_tree_clear(&tree);
	config_problems_clear(&problems);
	return rc;
}

static int read_text(struct import_translation *t, char *text, bool is_worker,
		     struct err *e)
{
	if (is_json(text)) {
		json_t *root = parse_json(t, text, e);
		const bool is_resource = strcmp(import_text(root, "kind"),
						"KafkaConnector") == 0;
		json_t *spec = json_object_get(root, "spec");

		if (is_resource)
			json_object_set(
				spec, "name",
				json_object_get(
					json_object_get(root, "metadata"),
					"name"));
		const int rc = root ? add_document(t, is_resource ? spec : root,
						   is_worker, e)
				    : ERR_INVALID;
		json_decref(root);
		return rc;
	}
	const size_t n = is_worker ? 0 : isolate_resource(text);

	if (n > 1)
		return err_set(e, ERR_INVALID,
			       "the file has %zu KafkaConnector resources; "
			       "import one at a time",
			       n);
	return n ? read_resource(t, text, e)
		 : import_read_properties(t, text, is_worker, e);
}

int import_read(struct import_translation *t, const struct import_file *file,
		bool is_worker, struct err *e)
{
	char *text = as_utf8(t, file, e);

	if (!text || read_text(t, text, is_worker, e))
		return err_wrap(e, file->name);
	return 0;
}
