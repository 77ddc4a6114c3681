/* Reads one word as the table says. */
#include <inttypes.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "base/check.h"
#include "base/phrase.h"
#include "connectors/common/session/option.h"
#include "connectors/http/api_draft.h"
#include "connectors/http/path.h"
#include "proto/limits.h"

#define DIGITS "0123456789"
#define WORD_BYTES DIGITS "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ"

/* Of one mapping; and digits of a duration, so that none overflows. */
enum { WORDS_MAX = 40 };

/* -- problems -------------------------------------------------------------- */
const char *api_say(const struct api_reader *r, const char *fmt, ...)
{
	char text[CONNECTOR_TEXT_MAX];
	va_list args;
	va_start(args, fmt);
	vsnprintf(text, sizeof text, fmt, args);
	va_end(args);
	return arena_strdup(r->arena, text);
}

void api_report(const struct api_reader *r, const struct connector_tree *at,
		enum connector_problem_kind kind, const char *text,
		const char *note)
{
	struct connector_problem p = {at, 0, kind, text, note};
	r->problems->add(r->problems->ctx, &p);
}

const char *api_guess(const struct api_reader *r, const char *typed,
		      const char *const *words, const char *otherwise)
{
	size_t n = 0;
	while (words[n])
		n++;
	const char *best =
		r->is_new ? r->problems->nearest(typed, words, n) : NULL;
	return best ? api_say(r, "did you mean '%s'?", best) : otherwise;
}

static const char *guess_or_list(const struct api_reader *r, const char *typed,
				 const char *const *words)
{
	char all[CONNECTOR_TEXT_MAX] = "allowed: ";
	for (size_t i = 0; words[i]; i++)
		phrase_add(all, sizeof all, "%s%s", i ? "|" : "", words[i]);
	return api_guess(r, typed, words, api_say(r, "%s", all));
}

/* "'TEXT' is no WHAT". */
static void refuse(const struct api_reader *r, const struct connector_tree *t,
		   const char *what, const char *note)
{
	api_report(r, t, CONNECTOR_BAD_VALUE,
		   api_say(r, "'%.64s' is not a valid %s", t->text, what),
		   note);
}

/* -- texts ----------------------------------------------------------------- */
const char *api_text(const struct api_reader *r, const struct connector_tree *t)
{
	if (t->kind == CONNECTOR_TREE_NULL) {
		api_report(r, t, CONNECTOR_BAD_VALUE,
			   api_say(r, "'%.64s' has no value", t->name),
			   "give it a value, or remove it");
		return NULL;
	}
	if (t->kind != CONNECTOR_TREE_TEXT && t->kind != CONNECTOR_TREE_WORD) {
		api_report(
			r, t, CONNECTOR_BAD_TYPE,
			api_say(r, "'%.64s' must be a single value", t->name),
			"quote text that starts with { or [");
		return NULL;
	}
	return t->text;
}

bool api_is_mapping(const struct api_reader *r, const struct connector_tree *t)
{
	if (t->kind == CONNECTOR_TREE_MAPPING)
		return true;
	api_report(
		r, t, CONNECTOR_BAD_TYPE,
		api_say(r, "'%.64s' must be a mapping", t->name),
		"write { name: value }, or one indented name: value per line below it");
	return false;
}

bool api_is_header(const char *name)
{
	return *name && !name[strspn(name, WORD_BYTES "!#$%&'*+-.^_`|~")];
}

static bool is_path(const struct api_reader *r, const struct connector_tree *t)
{
	const char *flaw = path_flaw(t->text + (t->text[0] == '/'));
	if (flaw)
		refuse(r, t, api_say(r, "path: %s", flaw),
		       "separate names with dots, as in fields.status.name, "
		       "items.0 or items[name=x].value");
	return !flaw;
}

static bool is_secret(const struct api_reader *r,
		      const struct connector_tree *t)
{
	static const char prefix[] = "secret://";
	if (strncmp(t->text, prefix, sizeof prefix - 1) != 0) {
		api_report(r, t, CONNECTOR_SECRET,
			   "a secret must not be written here in plain text",
			   "write secret://NAME and set its value with: "
			   "synodctl secret set NAME");
		return false;
	}
	const char *name = t->text + sizeof prefix - 1;
	if (strspn(name, WORD_BYTES) > 0 && strlen(name) <= LIMIT_NAME_BYTES &&
	    !name[strspn(name, WORD_BYTES "-_.")])
		return true;
	api_report(r, t, CONNECTOR_BAD_VALUE, "the secret has no name",
		   "write secret://NAME, where NAME has only letters, digits, "
		   "'-', '_' and '.'");
	return false;
}

static bool is_url(const struct api_reader *r, const struct connector_tree *t)
{
	const char *host = strncmp(t->text, "https://", 8) == 0  ? t->text + 8
			   : strncmp(t->text, "http://", 7) == 0 ? t->text + 7
								 : NULL;
	const char *flaw = NULL;
	if (strchr(t->text, '@') &&
	    (!host || strcspn(host, "@") < strcspn(host, "/"))) {
		api_report(
			r, t, CONNECTOR_SECRET,
			"a URL must not contain a user name or password",
			"write auth: { user: NAME, password: secret://NAME }");
		return false;
	}
	if (strpbrk(t->text, "?#")) {
		api_report(
			r, t, CONNECTOR_SECRET,
			"the URL must not have a query string",
			"add it to the path of each request; put an API key in `auth`");
		return false;
	}
	if (!host)
		flaw = "start it with https://";
	else if (!*host || *host == '/' || *host == ':')
		flaw = "include a host, as in https://api.example.org";
	else if (strpbrk(host, " \\"))
		flaw = "write a space as %20, and do not use backslashes";
	if (flaw)
		refuse(r, t, "API URL", flaw);
	return !flaw;
}

static bool is_printable(const struct api_reader *r,
			 const struct connector_tree *t)
{
	for (const char *at = t->text; *at; at++) {
		if ((unsigned char)*at >= ' ' && *at != '\x7f')
			continue;
		api_report(r, t, CONNECTOR_BAD_VALUE,
			   api_say(r, "'%.64s' contains a control character",
				   t->name),
			   "write it on one line, without tabs");
		return false;
	}
	return true;
}

const char *api_text_as(const struct api_reader *r, enum api_how how,
			const struct connector_tree *t)
{
	if (!api_text(r, t))
		return NULL;
	if (how == API_HOW_SECRET)
		return !r->is_new || is_secret(r, t) ? t->text : NULL;
	if ((how == API_HOW_URL && !is_url(r, t)) || !is_printable(r, t) ||
	    (how == API_HOW_PATH && !is_path(r, t)))
		return NULL;
	if (how == API_HOW_HEADER && !api_is_header(t->text)) {
		refuse(r, t, "header name",
		       "use only letters, digits and '-', as in If-Match");
		return NULL;
	}
	return t->text;
}

/* -- numbers and words ----------------------------------------------------- */
static void read_duration(const struct api_reader *r,
			  const struct connector_option *w,
			  const struct connector_tree *t, int64_t *us)
{
	if (strstr(w->form, "never") && strcmp(t->text, "never") == 0)
		*us = 0;
	else if (!option_duration(t->text, us))
		refuse(r, t, "duration",
		       "write an integer and a unit, as in 250ms, 5s, 10m, 1h or 7d");
}

static void read_count(const struct api_reader *r,
		       const struct connector_option *w,
		       const struct connector_tree *t, int64_t *out)
{
	size_t n = strspn(t->text, DIGITS);
	int64_t count = n <= 18 ? strtoll(t->text, NULL, 10) : -1;
	if (n == 0 || t->text[n] || count < 0)
		refuse(r, t, "integer", w->doc);
	else if (w->max > 0 && (count < 1 || count > w->max))
		refuse(r, t, api_say(r, "number from 1 to %" PRId64, w->max),
		       w->doc);
	else
		*out = count;
}

static int choice_of(const struct api_reader *r, const char *const *words,
		     const struct connector_tree *t, const char *what)
{
	for (int i = 0; words[i]; i++)
		if (strcmp(words[i], t->text) == 0)
			return i;
	refuse(r, t, what, guess_or_list(r, t->text, words));
	return 0;
}

static int type_of(const struct api_reader *r, const struct connector_tree *t)
{
	const char *names[VALUE__N] = {0};
	for (int type = VALUE_BOOL; type <= VALUE_JSON; type++)
		names[type - VALUE_BOOL] =
			value_type_name((enum value_type)type);
	return VALUE_BOOL + choice_of(r, names, t, "type");
}

static void read_zone(const struct api_reader *r,
		      const struct connector_tree *t, int32_t *out)
{
	const char *z = t->text;
	if (strlen(z) != 6 || !strchr("+-", z[0]) || z[1] > '1' ||
	    strspn(z + 1, DIGITS) != 2 || z[3] != ':' || z[4] > '5' ||
	    strspn(z + 4, DIGITS) != 2) {
		refuse(r, t, "time zone",
		       "write the offset from UTC, as in +01:00");
		return;
	}
	long s = strtol(z + 1, NULL, 10) * 3600 + strtol(z + 4, NULL, 10) * 60;
	*out = (int32_t)(z[0] == '-' ? -s : s);
}

static void read_call(const struct api_reader *r,
		      const struct connector_tree *t, struct api_request *out)
{
	static const char *const methods[] = {"GET",   "POST",   "PUT",
					      "PATCH", "DELETE", NULL};
	size_t len = strcspn(t->text, " ");
	const char *path = t->text + len + strspn(t->text + len, " ");
	const char *method = arena_text(r->arena, t->text, len);
	size_t i = 0;

	while (methods[i] && strcmp(methods[i], method) != 0)
		i++;
	if (!*path)
		refuse(r, t, "request",
		       "write a method and a path, as in GET /items/{id}");
	else if (!methods[i])
		api_report(r, t, CONNECTOR_BAD_VALUE,
			   api_say(r, "'%.64s' is not a supported HTTP method",
				   method),
			   guess_or_list(r, method, methods));
	else if (*path != '/')
		refuse(r, t, "request",
		       "start the path with /; it is appended to `url`");
	/* Also a bad one counts as written: nobody shall miss it, too. */
	out->method = methods[i] ? methods[i] : methods[0];
	out->path = path;
}

/* -- conditions ------------------------------------------------------------ */
/* The = that stands neither in brackets nor in quotes; or the end. */
static const char *find_sign(const char *at)
{
	char closer = 0;
	for (; *at && (closer || *at != '='); at++)
		if (closer && *at == closer)
			closer = 0;
		else if (!closer && (*at == '[' || *at == '"'))
			closer = *at == '[' ? ']' : '"';
	return at;
}

static const char *trimmed(const struct api_reader *r, const char *from,
			   const char *to)
{
	while (from < to && *from == ' ')
		from++;
	while (from < to && to[-1] == ' ')
		to--;
	return arena_text(r->arena, from, (size_t)(to - from));
}

/* As JSON; NULL: it is none. A quote within quotes stands twice. */
static const char *literal_of(const struct api_reader *r, const char *text)
{
	if (strcmp(text, "null") == 0 ||
	    connector_tree_plain(text) == CONNECTOR_TREE_WORD)
		return text;
	if (text[0] != '\'')
		return NULL;
	char *plain = arena_zero(r->arena, strlen(text), 1);
	size_t n = 0;
	const char *at = text + 1;
	for (; *at && (*at != '\'' || at[1] == '\''); at++) {
		plain[n++] = *at;
		at += *at == '\'';
	}
	if (!*at || at[1])
		return NULL;
	struct connector_tree t = {.kind = CONNECTOR_TREE_TEXT, .text = plain};
	return connector_tree_json(&t, r->arena);
}

static void read_condition(const struct api_reader *r,
			   const struct connector_tree *t,
			   struct api_condition *out)
{
	const char *sign = find_sign(t->text);
	bool is_negated = *sign && sign > t->text && sign[-1] == '!';
	const char *path = trimmed(r, t->text, sign - is_negated);
	const char *value =
		*sign ? literal_of(r, trimmed(r, sign + 1, strchr(sign, '\0')))
		      : NULL;
	bool is_bare = !strpbrk(path, "[\"");

	if (!*path || path_flaw(path) || (*sign && !value) ||
	    (is_bare && strpbrk(path, " <>!")))
		refuse(r, t, "condition",
		       "write PATH, PATH = 'text', PATH = true or PATH != 0");
	*out = (struct api_condition){
		.path = path, .value = value, .is_negated = is_negated};
}

/* False: the text is not of the form PATH contains VALUE. */
static bool read_membership(const struct api_reader *r, const char *text,
			    struct api_condition *out)
{
	static const char word[] = " contains ";
	const char *at = strstr(text, word);

	if (!at || at > find_sign(text))
		return false;
	*out = (struct api_condition){
		.path = trimmed(r, text, at),
		.value = literal_of(
			r, trimmed(r, at + strlen(word), strchr(at, '\0'))),
		.is_member = true};
	return out->value && *out->path && !path_flaw(out->path);
}

struct api_condition api_read_conditions(const struct api_reader *r,
					 const struct connector_tree *t)
{
	const bool is_list = t && t->kind == CONNECTOR_TREE_LIST;
	struct api_condition all = {0};

	if (is_list && !t->first)
		api_report(r, t, CONNECTOR_BAD_VALUE,
			   "the list of conditions is empty",
			   "write at least one condition");
	for (const struct connector_tree *m = is_list ? t->first : t; m;
	     m = is_list ? m->next : NULL) {
		const struct api_condition *previous =
			all.path ? arena_copy(r->arena, &all, sizeof all)
				 : NULL;

		if (api_text(r, m) && !read_membership(r, m->text, &all))
			read_condition(r, m, &all);
		all.alternative = previous;
	}
	return all;
}

/* -- mappings -------------------------------------------------------------- */
static const struct connector_option *
find_word(const struct connector_option *words, const char *name)
{
	for (const struct connector_option *w = words; w->name; w++)
		if (strcmp(w->name, name) == 0)
			return w;
	return NULL;
}

const struct connector_option *api_word(const struct connector_option *words,
					const char *name)
{
	const struct connector_option *w = find_word(words, name);
	CHECK(w);
	return w;
}

static void read_single(const struct api_reader *r,
			const struct connector_option *w,
			const struct connector_tree *t, void *place)
{
	static const char *const truths[] = {"false", "true", NULL};
	const char *text = api_text_as(r, (enum api_how)w->how, t);

	if (!text)
		return;
	if (w->how == API_HOW_DURATION)
		read_duration(r, w, t, place);
	else if (w->how == API_HOW_COUNT)
		read_count(r, w, t, place);
	else if (w->how == API_HOW_TRUTH)
		*(bool *)place = choice_of(r, truths, t, "boolean") == 1;
	else if (w->how == API_HOW_CHOICE)
		*(int *)place = choice_of(r, w->words, t, "value");
	else if (w->how == API_HOW_TYPE)
		*(int *)place = type_of(r, t);
	else if (w->how == API_HOW_ZONE)
		read_zone(r, t, place);
	else if (w->how == API_HOW_CALL)
		read_call(r, t, place);
	else if (w->how == API_HOW_CONDITION)
		read_condition(r, t, place);
	else
		*(const char **)place = text;
}

/* NOLINTNEXTLINE(misc-no-recursion): as deep as the table of words. */
void api_read_word(const struct api_reader *r, const struct connector_option *w,
		   const struct connector_tree *t, void *draft)
{
	void *place = (char *)draft + w->place;

	if (w->how == API_HOW_BLOCK)
		api_read_words(r, w->below, t, place);
	else if (w->how == API_HOW_JSON ||
		 (w->how == API_HOW_OBJECT && api_is_mapping(r, t)))
		*(const char **)place = connector_tree_json(t, r->arena);
	else if (w->how != API_HOW_OWN && w->how != API_HOW_OBJECT)
		read_single(r, w, t, place);
}

static void report_unknown(const struct api_reader *r,
			   const struct connector_option *words,
			   const struct connector_tree *t,
			   const struct connector_tree *member)
{
	const char *names[WORDS_MAX + 1] = {0};
	for (size_t i = 0; i < WORDS_MAX && words[i].name; i++)
		names[i] = words[i].name;
	api_report(r, member, CONNECTOR_UNKNOWN_KEY,
		   api_say(r, "unknown key '%.64s' in '%.64s'", member->name,
			   t->name),
		   guess_or_list(r, member->name, names));
}

/* NOLINTNEXTLINE(misc-no-recursion): as deep as the table of words. */
void api_read_words(const struct api_reader *r,
		    const struct connector_option *words,
		    const struct connector_tree *t, void *draft)
{
	for (const struct connector_option *w = words; w->name; w++) {
		struct connector_tree preset = {.kind = CONNECTOR_TREE_TEXT,
						.name = w->name,
						.text = w->preset};
		if (w->preset)
			api_read_word(r, w, &preset, draft);
	}
	if (!t)
		return;
	bool is_short = words->is_main && t->kind != CONNECTOR_TREE_MAPPING;
	if (is_short)
		api_read_word(r, words, t, draft);
	else if (!api_is_mapping(r, t))
		return;
	for (const struct connector_tree *m = is_short ? NULL : t->first; m;
	     m = m->next) {
		const struct connector_option *w = find_word(words, m->name);
		if (w)
			api_read_word(r, w, m, draft);
		else
			report_unknown(r, words, t, m);
	}
	for (const struct connector_option *w = words + is_short; w->name; w++)
		if (w->is_required && !connector_tree_at(t, w->name))
			api_report(r, t, CONNECTOR_MISSING_KEY,
				   api_say(r, "'%.64s' is missing '%s'",
					   t->name, w->name),
				   w->doc);
}
