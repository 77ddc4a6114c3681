#include "node/console/api/params.h"

#include <string.h>

#include "base/check.h"
#include "node/config/nearest.h"
#include "node/config/value.h"
#include "node/console/api/paging.h"

/* A name that is not here is a text without a description. */
static const struct params_entry known[] = {
	{"id", PARAMS_NUMBER, .doc = "the ID"},
	{"ids", PARAMS_NUMBER, .is_list = true, .doc = "the IDs"},
	{"revision", PARAMS_NUMBER, .doc = "a revision of the definition"},
	{"sync", .doc = "the name of the sync"},
	{"connection", .doc = "the name of the connection"},
	{"task", .doc = "the name of the task, such as stock/paris/apply"},
	{"target", .doc = "TABLE or TABLE.FIELD"},
	{"keys", .is_list = true, .doc = "values of the first key column"},
	{"tables", .is_list = true, .doc = "the tables to replicate"},
	{"columns", .is_list = true, .doc = "only these columns of the table"},
	{"values", .is_list = true, .doc = "the values to append"},
	{"members", .is_list = true, .doc = "every member, as NAME=HOST:PORT"},
	{"records", .is_list = true, .doc = "records, each as SIDE=ID"},
	{"csv", .doc = "the text of a CSV file"},
	{"document", .doc = "definition (the default) or node"},
	{"new_name", .doc = "the name of the new node"},
	{"address", .doc = "HOST:PORT at which the other nodes reach the node"},
	{"serial", .doc = "the certificate's serial number, in hexadecimal"},
	{"store", .doc = "log or state"},
	{"size", .doc = "a size such as 128GiB"},
	{"topic", .doc = "an error code or a setting"},
	{"definition", .doc = "the text of a definition file"},
	{"yes", PARAMS_SWITCH, .doc = "confirm the operation"},
	{"confirm",
	 .doc = "confirm a loss of data by repeating the name of what it affects; "
		"without it, the response says which name"},
	{"count", PARAMS_NUMBER,
	 .doc = "the size of a page (default 100, at most 1000)"},
	{"cursor", .doc = "`next_cursor` of the previous page"},
};

/* -- the list -------------------------------------------------------------- */
/* The length of the word at *words, which moves past it. 0: there is none. */
static size_t take_word(const char **words, const char **word)
{
	if (!*words)
		return 0;
	const size_t len = strcspn(*word = *words, " ");

	*words += len + strspn(*words + len, " ");
	return len;
}

static bool has_word(const char *words, const char *name)
{
	const char *word = NULL;

	for (size_t len; (len = take_word(&words, &word));)
		if (len == strlen(name) && memcmp(word, name, len) == 0)
			return true;
	return false;
}

static struct params_entry *add_named(struct params *all, const char *word,
				      enum params_use use)
{
	const size_t len = strcspn(word, "? ");
	struct params_entry p = {0};

	CHECK(all->n < PARAMS_MAX);
	CHECK(len < sizeof p.name);
	memcpy(p.name, word, len);
	for (size_t i = 0; i < N_OF(known); i++)
		if (strcmp(known[i].name, p.name) == 0)
			p = known[i];
	p.use = use;
	p.is_required = word[len] != '?';
	all->list[all->n] = p;
	return &all->list[all->n++];
}

static const char *parameter_of(const struct ctl_flag *f)
{
	return f->former ? f->former : f->name;
}

static void add_flag(struct params *all, const struct ctl_flag *f)
{
	struct params_entry *p = add_named(all, parameter_of(f), PARAMS_FLAG);

	for (char *dash = p->name; (dash = strchr(dash, '-'));)
		*dash = '_';
	p->type = f->kind == FLAG_SWITCH   ? PARAMS_SWITCH
		  : f->kind == FLAG_NUMBER ? PARAMS_NUMBER
					   : PARAMS_TEXT;
	p->is_list = f->kind == FLAG_TEXTS;
	p->is_required = false;
	p->doc = f->doc;
	p->flag = f;
}

static bool is_offered(const struct ctl_command *c, const struct ctl_flag *f)
{
	if (f->value && has_word("FILE DIR PATH URL", f->value))
		return false;
	if (paging_applies(c) && has_word("count cursor all", parameter_of(f)))
		return false;
	if (strcmp(f->name, "follow") == 0)
		return c->route.traits & API_STREAMS;
	return !has_word("watch exit-code", f->name) &&
	       !has_word(c->route.without, f->name);
}

const char *params_confirmation(const struct ctl_command *c)
{
	if (c->risk == RISK_DESTRUCTIVE)
		return "confirm";
	if (c->risk != RISK_DISRUPTIVE)
		return NULL;
	return routes_flag(c, "plan") ? "plan" : "yes";
}

void params_list(const struct ctl_command *c, struct params *out)
{
	const char *confirmation = params_confirmation(c);
	const char *words = c->route.args, *word = NULL;

	out->n = 0;
	while (take_word(&words, &word)) {
		char in_path[PARAMS_NAME_MAX + 2];

		if (*word == '-')
			continue;
		struct params_entry *p = add_named(out, word, PARAMS_ARGUMENT);

		(void)snprintf(in_path, sizeof in_path, "{%s}", p->name);
		p->is_in_path = strstr(c->route.path, in_path) != NULL;
	}
	if (c->route.input)
		add_named(out, c->route.input, PARAMS_INPUT);
	for (const struct ctl_flag *f = c->flags; f && f->name; f++)
		if (is_offered(c, f))
			add_flag(out, f);
	if (paging_applies(c)) {
		add_named(out, "count?", PARAMS_FLAG);
		add_named(out, "cursor?", PARAMS_FLAG);
	}
	if (confirmation && strcmp(confirmation, "confirm") == 0)
		add_named(out, "confirm?", PARAMS_TYPED_NAME);
	if (confirmation && strcmp(confirmation, "yes") == 0)
		add_named(out, "yes?", PARAMS_FLAG);
}

/* -- values ---------------------------------------------------------------- */
static const struct params_entry *find_param(const struct params *all,
					     const char *name)
{
	for (size_t i = 0; i < all->n; i++)
		if (strcmp(all->list[i].name, name) == 0)
			return &all->list[i];
	return NULL;
}

/* Never ignored: a misspelled dry_run must not run the operation. */
static int refuse_unknown(const struct ctl_command *c, const struct params *all,
			  const char *name, struct err *e)
{
	const char *confirmation = params_confirmation(c);
	struct config_nearest near = config_nearest_init(name);

	if (strcmp(name, "yes") == 0 && confirmation)
		return err_set(
			e, ERR_INVALID,
			"this operation is confirmed with '%s', not with 'yes'; "
			"send it without either to get the value",
			confirmation);
	for (size_t i = 0; i < all->n; i++)
		config_nearest_try(&near, all->list[i].name);
	return err_set(e, ERR_INVALID, "unknown parameter '%.64s'%s", name,
		       ctl_meant(near.best).text);
}

static int refuse_type(const struct params_entry *p, struct err *e)
{
	static const char *const one[PARAMS__N] = {
		"a UTF-8 string without NUL characters",
		"a whole number that is not negative", "true or false"};

	return err_set(e, ERR_INVALID, "parameter '%s' must be %s%s", p->name,
		       p->is_list ? "a list, with each item " : "",
		       one[p->type]);
}

/* Strings stand for numbers, because URLs have only strings and JavaScript
 * rounds large numbers. NULL: the value does not fit. */
static json_t *convert_value(enum params_type type, json_t *value)
{
	const char *text = json_string_value(value);
	int64_t number = json_integer_value(value);

	if (text && strlen(text) != json_string_length(value))
		return NULL;
	switch (type) {
	case PARAMS_SWITCH:
		if (json_is_boolean(value))
			return value;
		if (!text || !has_word("true false True False 1 0", text))
			return NULL;
		return json_boolean(strchr("tT1", *text));
	case PARAMS_NUMBER:
		if (text ? !config_value_integer(text, &number)
			 : !json_is_integer(value))
			return NULL;
		return number < 0 ? NULL : json_integer(number);
	default:
		if (json_is_integer(value))
			return json_sprintf("%lld", (long long)number);
		return text ? json_string(text) : NULL;
	}
}

static json_t *convert_list(enum params_type type, json_t *list)
{
	json_t *out = json_is_array(list) ? json_array() : NULL;

	for (size_t i = 0; out && i < json_array_size(list); i++) {
		if (json_array_append_new(
			    out,
			    convert_value(type, json_array_get(list, i)))) {
			json_decref(out);
			return NULL;
		}
	}
	return out;
}

static int check_value(const struct params_entry *p, json_t *values,
		       struct err *e)
{
	json_t *value = json_object_get(values, p->name);

	if (!value || json_is_null(value) ||
	    (p->is_list && json_is_array(value) && !json_array_size(value))) {
		json_object_del(values, p->name);
		return p->is_required
			       ? err_set(e, ERR_INVALID,
					 "parameter '%s' is required", p->name)
			       : 0;
	}
	if (json_array_size(value) > PARAMS_ITEMS_MAX)
		return err_set(
			e, ERR_INVALID,
			"parameter '%s' has more than %d items; split the request",
			p->name, PARAMS_ITEMS_MAX);
	value = p->is_list ? convert_list(p->type, value)
			   : convert_value(p->type, value);
	if (json_object_set_new(values, p->name, value))
		return refuse_type(p, e);
	/* An unset shell variable must not widen a request to everything. */
	if (json_is_string(value) && json_string_length(value) == 0)
		return err_set(e, ERR_INVALID,
			       "parameter '%s' must not be empty", p->name);
	return 0;
}

static int take_pair(const struct params_entry *p, json_t *text, json_t *values,
		     struct err *e)
{
	json_t *before = json_object_get(values, p->name);

	if (p->use == PARAMS_INPUT)
		return err_set(e, ERR_INVALID,
			       "parameter '%s' must be in the request body, "
			       "because URLs are logged",
			       p->name);
	if (before && !(p->is_list && json_is_array(before)))
		return err_set(e, ERR_INVALID,
			       "parameter '%s' is given more than once",
			       p->name);
	if (before)
		json_array_append(before, text);
	else
		json_object_set_new(values, p->name,
				    p->is_list ? json_pack("[O]", text)
					       : json_incref(text));
	return 0;
}

/* Arguments have only their position. */
static int check_order(const struct params *all, const json_t *values,
		       struct err *e)
{
	for (size_t i = 1; i < all->n; i++) {
		const struct params_entry *p = &all->list[i];

		if (p->use == PARAMS_ARGUMENT &&
		    json_object_get(values, p->name) &&
		    !json_object_get(values, p[-1].name))
			return err_set(e, ERR_INVALID,
				       "parameter '%s' requires '%s'", p->name,
				       p[-1].name);
	}
	return 0;
}

int params_read(const struct ctl_command *c, const json_t *pairs,
		json_t *values, struct err *e)
{
	struct params all;
	int rc = 0;

	params_list(c, &all);
	/* It confirms nothing here, and scripts pass it to every change. */
	if (c->risk == RISK_SAFE)
		json_object_del(values, "yes");
	for (void *at = json_object_iter(values); at;
	     at = json_object_iter_next(values, at))
		if (!find_param(&all, json_object_iter_key(at)))
			return refuse_unknown(c, &all, json_object_iter_key(at),
					      e);
	for (size_t i = 0; rc == 0 && i < json_array_size(pairs); i++) {
		const json_t *pair = json_array_get(pairs, i);
		const char *name = json_string_value(json_array_get(pair, 0));
		const struct params_entry *p = find_param(&all, name);

		rc = p ? take_pair(p, json_array_get(pair, 1), values, e)
		       : refuse_unknown(c, &all, name, e);
	}
	for (size_t i = 0; rc == 0 && i < all.n; i++)
		rc = check_value(&all.list[i], values, e);
	return rc ? rc : check_order(&all, values, e);
}

/* -- the command line ------------------------------------------------------ */
static void put_word(const struct params_entry *p, const json_t *value,
		     struct arena *arena, struct params_line *line)
{
	const size_t cap =
		json_string_length(value) + (size_t)2 * PARAMS_NAME_MAX;
	char *word = arena_alloc(arena, cap);
	size_t len = 0;

	if (json_is_false(value))
		return;
	if (p->use == PARAMS_FLAG)
		len = (size_t)snprintf(word, cap, "--%s%s",
				       p->flag ? p->flag->name : p->name,
				       json_is_true(value) ? "" : "=");
	if (json_is_integer(value))
		(void)snprintf(word + len, cap - len, "%lld",
			       (long long)json_integer_value(value));
	else if (json_is_string(value))
		(void)snprintf(word + len, cap - len, "%s",
			       json_string_value(value));
	line->argv[line->argc++] = word;
}

static void put_words(const struct params *all, enum params_use use,
		      const json_t *values, struct arena *arena,
		      struct params_line *line)
{
	for (size_t i = 0; i < all->n; i++) {
		const struct params_entry *p = &all->list[i];
		const json_t *value = json_object_get(values, p->name);

		if (p->use != use || !value)
			continue;
		if (!p->is_list)
			put_word(p, value, arena, line);
		for (size_t j = 0; j < json_array_size(value); j++)
			put_word(p, json_array_get(value, j), arena, line);
	}
}

void params_make_line(const struct ctl_command *c, const json_t *values,
		      struct arena *arena, struct params_line *out)
{
	/* The program, noun, verb, --file, one more flag, "--", "-", NULL. */
	size_t n_words = 8;
	struct params all;

	*out = (struct params_line){0};
	params_list(c, &all);
	for (size_t i = 0; i < all.n; i++) {
		const json_t *value = json_object_get(values, all.list[i].name);

		n_words += 1 + json_array_size(value);
		if (all.list[i].use == PARAMS_INPUT && value)
			out->input = bytes_of_text(json_string_value(value));
		if (all.list[i].use == PARAMS_TYPED_NAME)
			out->typed_name = json_string_value(value);
	}
	out->argv = (char **)arena_zero(arena, n_words, sizeof *out->argv);
	out->argv[out->argc++] = ctl_text("synodctl");
	out->argv[out->argc++] = ctl_text(c->noun);
	if (c->verb)
		out->argv[out->argc++] = ctl_text(c->verb);
	if (out->input.len && routes_flag(c, "file"))
		out->argv[out->argc++] = ctl_text("--file=-");
	put_words(&all, PARAMS_FLAG, values, arena, out);
	out->argv[out->argc++] = ctl_text("--");
	put_words(&all, PARAMS_ARGUMENT, values, arena, out);
	if (has_word(c->route.args, "-"))
		out->argv[out->argc++] = ctl_text("-");
}

void params_add_flag(const struct ctl_command *c, const char *flag,
		     struct params_line *line)
{
	const int at = c->verb ? 3 : 2;

	memmove((void *)&line->argv[at + 1], (void *)&line->argv[at],
		(size_t)(line->argc++ - at) * sizeof *line->argv);
	line->argv[at] = ctl_text(flag);
}
