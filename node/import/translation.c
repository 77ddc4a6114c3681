#include "node/import/translation.h"

#include <ctype.h>
#include <fnmatch.h>
#include <stdarg.h>
#include <stdio.h>
#include <string.h>
#include <strings.h>

#include "base/check.h"
#include "base/shell.h"

enum { NUMBER_DIGITS_MAX = 10, WORD_BYTES = 128 };

__attribute__((format(printf, 2, 0))) static char *
format_list(struct import_translation *t, const char *fmt, va_list args)
{
	va_list again;

	va_copy(again, args);
	const int len = vsnprintf(NULL, 0, fmt, again);
	va_end(again);
	CHECK(len >= 0);
	char *text = arena_alloc(t->arena, (size_t)len + 1);
	(void)vsnprintf(text, (size_t)len + 1, fmt, args);
	return text;
}

char *import_format(struct import_translation *t, const char *fmt, ...)
{
	va_list args;

	va_start(args, fmt);
	char *text = format_list(t, fmt, args);
	va_end(args);
	return text;
}

static char *trim(struct import_translation *t, const char *text, size_t len)
{
	for (; len && isspace((unsigned char)*text); len--)
		text++;
	while (len && isspace((unsigned char)text[len - 1]))
		len--;
	return arena_text(t->arena, text, len);
}

struct pattern_list import_split(struct import_translation *t, const char *text,
				 const char *separators)
{
	struct pattern_list list = {0};

	while (*text) {
		const size_t len = strcspn(text, separators);
		const char *item = trim(t, text, len);

		if (*item)
			pattern_list_add(&list, item, t->arena);
		text += len + (text[len] != 0);
	}
	return list;
}

/* Copies the next word of a rule's list. False: there is none. */
static bool next_word(const char **list, char word[WORD_BYTES])
{
	const size_t len = strcspn(*list, " ");

	CHECK(len < WORD_BYTES);
	memcpy(word, *list, len);
	word[len] = 0;
	*list += len + ((*list)[len] != 0);
	return len > 0;
}

static bool has_name(const char *names, const char *name)
{
	char word[WORD_BYTES];

	while (next_word(&names, word))
		if (fnmatch(word, name, 0) == 0)
			return true;
	return false;
}

/* -- options --------------------------------------------------------------- */

/* Ends of names in Debezium 0.x and 1.x, and what replaced them. */
static const char *const renamed[][2] = {
	{".whitelist", ".include.list"},
	{".blacklist", ".exclude.list"},
	{"database.server.name", "topic.prefix"},
	{"mongodb.name", "topic.prefix"},
	{"heartbeat.topics.prefix", "topic.heartbeat.prefix"},
};

static const char *current_name(struct import_translation *t, const char *key)
{
	const size_t len = strlen(key);

	if (strncmp(key, "transforms.", strlen("transforms.")) == 0)
		return key;
	for (size_t i = 0; i < sizeof renamed / sizeof renamed[0]; i++) {
		const size_t end = strlen(renamed[i][0]);

		if (len >= end && strcmp(key + len - end, renamed[i][0]) == 0)
			return import_format(t, "%.*s%s", (int)(len - end), key,
					     renamed[i][1]);
	}
	return key;
}

/* Debezium 2 introduced topic.prefix and dropped the old names of the lists. */
void import_find_version(struct import_translation *t)
{
	const struct import_option *prefix = import_get(t, "topic.prefix");
	bool has_old_prefix = false;

	t->is_version_1 =
		prefix && strcmp(prefix->name, prefix->finding.option) != 0;
	if (!prefix || t->is_version_1)
		return;
	for (size_t i = 0; i < t->n_options; i++)
		has_old_prefix |= has_name("database.server.name mongodb.name",
					   t->options[i].finding.option);
	for (size_t i = 0; i < t->n_options; i++) {
		struct import_option *o = &t->options[i];

		if (o->finding.detail || !*o->value ||
		    strcmp(o->name, o->finding.option) == 0)
			continue;
		if (has_old_prefix) {
			import_mark(
				t, o, IMPORT_DIFFERS,
				"it is applied as in Debezium 1, but later versions ignore it; "
				"remove it, or rename it to %s",
				o->name);
			continue;
		}
		import_mark(t, o, IMPORT_NOT_NEEDED,
			    "Debezium 2 and later ignore it; to apply it, "
			    "rename it to %s",
			    o->name);
		o->name = "";
	}
}

static void supersede(struct import_translation *t, struct import_option *old,
		      const char *key)
{
	old->name = "";
	import_mark(t, old, IMPORT_NOT_NEEDED, "superseded by %s", key);
}

int import_add(struct import_translation *t, const char *key, const char *value,
	       bool is_worker, struct err *e)
{
	key = trim(t, key, strlen(key));
	const char *name = current_name(t, key);
	struct import_option *other = import_find(t, name, is_worker);

	value = trim(t, value, strlen(value));
	if (other && strcmp(other->finding.option, key) == 0) {
		other->value = value;
		return 0;
	}
	if (t->n_options == IMPORT_OPTIONS_MAX)
		return err_set(e, ERR_INVALID, "there are more than %d options",
			       IMPORT_OPTIONS_MAX);
	struct import_option *o = &t->options[t->n_options++];
	*o = (struct import_option){
		.finding = {.option = key, .is_worker = is_worker},
		.name = name,
		.value = value};
	if (other && name == key)
		supersede(t, other, key);
	else if (other)
		supersede(t, o, other->finding.option);
	return 0;
}

struct import_option *import_find(struct import_translation *t,
				  const char *name, bool is_worker)
{
	for (size_t i = 0; i < t->n_options; i++)
		if (t->options[i].finding.is_worker == is_worker &&
		    strcmp(t->options[i].name, name) == 0)
			return &t->options[i];
	return NULL;
}

struct import_option *import_get(struct import_translation *t, const char *fmt,
				 ...)
{
	va_list args;

	va_start(args, fmt);
	struct import_option *o =
		import_find(t, format_list(t, fmt, args), false);
	va_end(args);
	return o && *o->value ? o : NULL;
}

bool import_is(const struct import_option *o, const char *value)
{
	return o && strcasecmp(o->value, value) == 0;
}

bool import_has_variable(const char *text)
{
	return strstr(text, "${") != NULL;
}

/* In these options and keys, ${name} is a group of a regular expression, or is
 * expanded by Debezium. */
static const char with_groups[] =
	"*replacement transaction.topic topic key_value";

bool import_is_unresolved(const char *name, const char *value)
{
	if (!has_name(with_groups, name))
		return import_has_variable(value);
	while ((value = strstr(value, "${"))) {
		value += 2;
		const size_t len = strcspn(value, ":}");

		if (value[len] == ':' ||
		    strspn(value, "ABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789_") ==
			    len)
			return true;
	}
	return false;
}

/* -- findings -------------------------------------------------------------- */

void import_mark(struct import_translation *t, struct import_option *o,
		 enum import_status status, const char *fmt, ...)
{
	va_list args;

	if (!o || (o->finding.detail && status < o->finding.status))
		return;
	va_start(args, fmt);
	const char *detail = format_list(t, fmt, args);
	va_end(args);
	const char *old = o->finding.detail;

	if (old && status == o->finding.status)
		detail = strstr(old, detail) || strlen(old) > ERR_TEXT_MAX
				 ? old
				 : import_format(t, "%s; %s", old, detail);
	o->finding.status = status;
	o->finding.detail = detail;
}

/* The rest of the name of an unmarked option in the scope, or NULL. */
static const char *name_in(const struct import_option *o,
			   struct import_scope scope)
{
	const size_t len = strlen(scope.prefix);

	if (o->finding.detail || o->finding.is_worker != scope.is_worker ||
	    strncmp(o->name, scope.prefix, len) != 0)
		return NULL;
	return o->name + len;
}

void import_mark_rest(struct import_translation *t, const char *prefix,
		      bool is_worker, enum import_status status,
		      const char *detail)
{
	for (size_t i = 0; i < t->n_options; i++)
		if (name_in(&t->options[i],
			    (struct import_scope){prefix, is_worker}))
			import_mark(t, &t->options[i], status, "%s", detail);
}

void import_note(struct import_translation *t, const char *name,
		 enum import_status status, const char *detail)
{
	for (size_t i = 0; i < t->n_extras; i++)
		if (strcmp(t->extras[i].option, name) == 0)
			return;
	t->extras = arena_widen(t->arena, t->extras, t->n_extras, 1,
				sizeof *t->extras);
	t->extras[t->n_extras++] =
		(struct import_finding){.option = arena_strdup(t->arena, name),
					.status = status,
					.detail = detail};
}

/* -- the definition -------------------------------------------------------- */

const char *import_text(const json_t *object, const char *key)
{
	const char *text = json_string_value(json_object_get(object, key));

	return text ? text : "";
}

json_t *import_member(json_t *object, const char *key, json_t *empty)
{
	if (json_object_get(object, key))
		json_decref(empty);
	else
		json_object_set_new(object, key, empty);
	return json_object_get(object, key);
}

void import_put(struct import_translation *t, struct import_option *o,
		json_t *target, const char *key, const char *value)
{
	if (import_is_unresolved(key, value))
		value = import_format(t, "FILL_IN(%s)", key);
	json_object_set_new(target, key, json_string(value));
	import_mark(t, o, IMPORT_TRANSLATED, "%s: %s", key, value);
}

/* The start of a pipeline that prints what a config provider would return. */
static const char *provider_command(struct import_translation *t,
				    const char *value)
{
	const size_t len = strlen(value);

	if (len < 3 || strncmp(value, "${", 2) != 0 ||
	    strchr(value, '}') != value + len - 1)
		return "";
	const struct pattern_list parts =
		import_split(t, arena_text(t->arena, value + 2, len - 3), ":");

	if (parts.n == 2 && strcmp(parts.items[0], "env") == 0)
		return import_format(t, "printenv %s | ",
				     SHELL_Q(parts.items[1]));
	if (parts.n == 3 && strcmp(parts.items[0], "file") == 0 &&
	    !strpbrk(parts.items[2], "/\\[*"))
		return import_format(t, "sed -n %s %s | ",
				     SHELL_Q(import_format(t, "s/^%s *= *//p",
							   parts.items[2])),
				     SHELL_Q(parts.items[1]));
	return "";
}

void import_put_secret(struct import_translation *t, struct import_option *o,
		       json_t *target, const char *key)
{
	const bool is_password = strcmp(key, "password") == 0;
	const char *name = import_format(t, "%s-%s", t->name,
					 !is_password         ? key
					 : target == t->kafka ? "kafka"
							      : "db");
	const char *reference = import_format(t, "secret://%s", name);
	const bool is_new = !json_object_get(target, key);

	o->is_secret = true;
	import_put(t, o, target, key, reference);
	if (!is_new)
		return;
	t->secrets = arena_widen(t->arena, t->secrets, t->n_secrets, 1,
				 sizeof *t->secrets);
	t->secrets[t->n_secrets++] = (struct import_secret){
		name, o->finding.option,
		import_format(t, "%ssynodctl secret set %s",
			      provider_command(t, o->value), name)};
}

void import_put_part(struct import_translation *t, struct import_option *o,
		     json_t *target, const char *key, const char *part)
{
	import_put(t, o, target, key, part);
	if (import_has_variable(part))
		import_mark(t, o, IMPORT_MISSING,
			    "a part of it comes from a config provider; "
			    "fill in `%s` in the definition",
			    key);
}

void import_put_part_secret(struct import_translation *t,
			    struct import_option *o, const char *part,
			    const char *key)
{
	const char *whole = o->value;

	o->value = part;
	import_put_secret(t, o, t->kafka, key);
	o->value = whole;
}

void import_require(struct import_translation *t, json_t *target,
		    const char *key, const char *option)
{
	if (json_object_get(target, key))
		return;
	import_put(t, NULL, target, key, import_format(t, "FILL_IN(%s)", key));
	const char *detail = import_format(
		t, "`%s` needs a value; pass --set %s=VALUE", key, option);
	struct import_option *o = import_find(t, option, false);

	if (o)
		import_mark(t, o, IMPORT_MISSING, "%s", detail);
	else
		import_note(t, option, IMPORT_MISSING, detail);
}

/* -- rules ----------------------------------------------------------------- */

/* What the rule's values turn the value into, or NULL. A class may be listed
 * without its package. */
static const char *map_value(struct import_translation *t, const char *values,
			     const char *value)
{
	const char *dot = strrchr(value, '.');
	char word[WORD_BYTES];

	while (next_word(&values, word)) {
		char *to = strchr(word, '=');

		if (to)
			*to++ = 0;
		if (strcasecmp(word, value) == 0 ||
		    (dot && strcmp(word, dot + 1) == 0))
			return arena_strdup(t->arena, to ? to : word);
	}
	return NULL;
}

static void reject_value(struct import_translation *t,
			 const struct import_rule *r, struct import_option *o)
{
	const char *values = r->values, *list = "";
	char word[WORD_BYTES];

	while (next_word(&values, word))
		list = import_format(t, "%s%s%.*s", list, *list ? ", " : "",
				     (int)strcspn(word, "="), word);
	import_mark(t, o, IMPORT_UNSUPPORTED,
		    "this value is not supported (only %s)%s%s", list,
		    r->text ? "; " : "", r->text ? r->text : "");
}

static bool is_number(const char *text)
{
	const size_t len = strspn(text, "0123456789");

	return len && len <= NUMBER_DIGITS_MAX && !text[len] && *text != '0';
}

static void apply_rule(struct import_translation *t,
		       const struct import_rule *r, struct import_option *o,
		       json_t *target)
{
	const char *value = r->values ? map_value(t, r->values, o->value) : "";

	if (r->action == RULE_IGNORE)
		import_mark(t, o, IMPORT_NOT_NEEDED, "%s", r->text);
	else if (!*o->value)
		import_mark(t, o, IMPORT_NOT_NEEDED, "it is empty");
	else if (r->action == RULE_REJECT)
		import_mark(t, o, IMPORT_UNSUPPORTED, "%s", r->text);
	else if (!value)
		reject_value(t, r, o);
	else if (r->action == RULE_ONLY)
		import_mark(t, o, IMPORT_NOT_NEEDED,
			    "Synod behaves this way by default");
	else if (r->action == RULE_SECRET)
		import_put_secret(t, o, target, r->target);
	else if (r->action == RULE_NUMBER && !is_number(o->value) &&
		 !import_has_variable(o->value))
		import_mark(t, o, IMPORT_UNSUPPORTED,
			    "the value must be a positive integer");
	else
		import_put(t, o, target, r->target,
			   r->values ? value : o->value);
}

void import_apply(struct import_translation *t, const struct import_rule *rules,
		  struct import_scope scope, json_t *target)
{
	for (const struct import_rule *r = rules; r->names; r++) {
		if (r->sources && !(r->sources & t->type))
			continue;
		for (size_t i = 0; i < t->n_options; i++) {
			const char *name = name_in(&t->options[i], scope);

			if (name && has_name(r->names, name))
				apply_rule(t, r, &t->options[i], target);
		}
	}
}
