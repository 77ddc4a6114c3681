#include "cluster/core/security/scrub.h"

#include <ctype.h>
#include <string.h>

#include "base/advice.h"
#include "base/phrase.h"
#include "cluster/core/definitions/catalog.h"
#include "proto/definition.pb-c.h"

#define WITHHELD_NOTE "(details withheld)"

/* Row data can follow each of these, whatever the error's code is. */
static const char *const LEADS[] = {
	/* The reason of a pause or a hold starts with its code's name. */
	": data: ", ": unfit: ", ": rule: ",
	/* The path has a record's ID, and the response can echo the record. */
	"GET /", "HEAD /", "POST /", "PUT /", "PATCH /", "DELETE /",
	"instead of a record: ", "the first is ",
	"the ID map has it: ", "synodctl link remove: ", "event was skipped: ",
	/* PostgreSQL, MySQL, DuckDB, MongoDB and search indexes */
	"raised by a function: ", "Failing row contains ", "; Key (",
	"Duplicate entry ", " value: '", " to use near ",
	"Conversion Error: ", " dup key: ", "because of document ",
	"_exception: "};

/* The first match is used. Without a summary, the sign itself is shown. */
static const struct {
	const char *sign, *summary;
} CAUSES[] = {
	{"violates not-null", "NOT NULL violation"},
	{"cannot be null", "NOT NULL violation"},
	{"NOT NULL", "NOT NULL violation"},
	{"violates check", "check violation"},
	{"` failed for ", "check violation"},
	{"CHECK constraint", "check violation"},
	{"Check constraint", "check violation"},
	{"unique value", "unique violation"},
	{"unique index", "unique violation"},
	{"duplicate key", "unique violation"},
	{"Duplicate entry", "unique violation"},
	{"UNIQUE constraint", "unique violation"},
	{"violates exclusion", "exclusion violation"},
	{"the row references", "the referenced row does not exist"},
	{"has no row with", "the referenced row does not exist"},
	{"foreign key", "foreign key violation"},
	{"FOREIGN KEY", "foreign key violation"},
	{"quality rule", "failed quality check"},
	{"(P0001)", "rejected by a trigger"},
	{"(1644)", "rejected by a trigger"},
	{"rejected by a trigger", NULL},
	{"too long", "value too long"},
	{"ut of range", "value out of range"},
	{"overflow", "value out of range"},
	{"does not fit", "value does not fit"},
	{"UTF-8", "invalid UTF-8"},
	{"invalid input", "invalid value"},
	{"not a valid", "invalid value"},
	{"Incorrect ", "invalid value"},
	{"Data truncated", "invalid value"},
	{"no partition", "no partition for the row"},
	{"the result is", "the expression's result has the wrong type"},
	{"memory", "memory limit exceeded"},
	{"could not read a key", NULL},
	{"the row to update does not exist", NULL},
	{"Insufficient access", NULL},
	{"Invalid credentials", NULL},
	{"No such object", NULL},
	{"contact LDAP server", "could not connect"},
	{"to connect", "could not connect"},
	{"not connect", "could not connect"},
	{"resolve host", "could not resolve host"},
	{"certificate", "certificate error"},
	{"timed out", NULL},
	{"the API rejected the credentials", NULL},
	{"the response has no access_token", NULL},
	{"the response is larger", "response too large"},
	{"is not JSON", "the response is not JSON"},
	{"no response", NULL},
	{"outbound.allow", "not permitted by outbound.allow"},
	{"the capture mask failed", NULL},
};

/* Advice that is kept. An entry comes before any that is a prefix of it. */
static const char *const STEPS[] = {
	"; check `auth` and the user's permissions",
	"; the token may have expired",
	"; check `auth`",
	"; check `url` and `auth`",
	"; check `url` and `ca`",
	"; check `token_url`",
	"; check the request",
	"; check that the field is writable",
	"; the proxy requires authentication",
	"; check `proxy`, or outbound.proxy in the node file",
	"; put the new location in the definition",
	"; check `next`",
	"; request smaller pages",
	"; lower the page size in the table's request",
	ADVICE_BUG,
	ADVICE_WAIT, /* NOLINT(bugprone-suspicious-missing-comma) */
	ADVICE_RETRY,
	ADVICE_VALUE,
	ADVICE_FIT,
	ADVICE_RESEND};

static const struct {
	const char *type, *summary;
} RECORD_EVENTS[] = {
	{"key_not_taken", "a record's key could not be stored in the API"},
	{"record_twin", "a record is probably a duplicate of another"},
	{"record_unread", "a record or a webhook event was skipped"},
	{"reference_unknown", "a record refers to an unknown record"},
	{"unlink_refused", "the API refused to restore a record"},
	{"value_bent", "a field of a record differs from the row's value"},
};

/* A constraint's name follows each of these. */
static const char *const CONSTRAINT_LEADS[] = {
	"violates check constraint \"",
	"violates unique constraint \"",
	"violates foreign key constraint \"",
	"violates exclusion constraint \"",
	"CONSTRAINT `",
	"Check constraint '",
	"' for key '",
	"CHECK constraint failed: ",
	", constraint \""};

bool scrub_is_row_error(int code)
{
	return code == ERR_DATA || code == ERR_UNFIT || code == ERR_RULE ||
	       code == ERR_REFERRED;
}

const char *scrub_event_summary(const char *type)
{
	for (size_t i = 0; i < sizeof RECORD_EVENTS / sizeof *RECORD_EVENTS;
	     i++)
		if (strcmp(type, RECORD_EVENTS[i].type) == 0)
			return RECORD_EVENTS[i].summary;
	return NULL;
}

bool scrub_event_has_reference(const char *type)
{
	return strcmp(type, "reference_unknown") == 0;
}

/* -- what to remove -------------------------------------------------------- */
static const char *find_ldap_name(const char *text)
{
	const char *at = strchr(text, '=');

	if (!at || !(strcasestr(at, ",dc=") || strcasestr(at, ",ou=") ||
		     strcasestr(at, ",o=")))
		return NULL;
	while (at > text && phrase_is_name_byte(at[-1]))
		at--;
	return at;
}

static const char *earlier_of(const char *a, const char *b)
{
	return !a || (b && b < a) ? b : a;
}

/* NULL: the message has none. */
static const char *find_row_data(int code, const char *text)
{
	if (scrub_is_row_error(code))
		return text;
	const char *first = find_ldap_name(text);

	for (size_t i = 0; i < sizeof LEADS / sizeof *LEADS; i++) {
		const char *at = strstr(text, LEADS[i]);

		first = earlier_of(first, at ? at + strlen(LEADS[i]) : NULL);
	}
	/* text_to_value() puts the value first. */
	if (strstr(text, "\" is not a valid ") ||
	    strstr(text, "\" is out of range "))
		first = earlier_of(first, strchr(text, '"'));
	return first;
}

/* -- the summary ----------------------------------------------------------- */
/* Whether one of the leads is followed by the name, which may be qualified. */
static bool is_named(const char *text, const char *const *leads,
		     const char *name)
{
	for (; *leads && strstr(text, name); leads++) {
		const char *at = strstr(text, *leads);
		char word[ERR_TEXT_MAX] = "";

		if (!at)
			continue;
		at += strlen(*leads);
		phrase_add(word, sizeof word, "%.*s", (int)strcspn(at, " ="),
			   at);
		if (phrase_has_name(word, name))
			return true;
	}
	return false;
}

struct names {
	const char *table, *column, *rule;
};

static void find_names(const Synod__Definition__Table *t, const char *text,
		       struct names *out)
{
	static const char *const tables[] = {"table ", "relation ", NULL};
	static const char *const rules[] = {"rule ", NULL};
	static const char *const columns[] = {
		"olumn ",   "field ", "Key (", "references ",
		"failed: ", " of ",   NULL};

	for (size_t i = 0; !out->rule && i < t->n_quality; i++)
		if (is_named(text, rules, t->quality[i]->name))
			out->rule = t->quality[i]->name;
	for (size_t i = 0; i < t->n_sides; i++) {
		const Synod__Definition__Side *s = t->sides[i];
		const char *dot = strrchr(s->table, '.');
		const char *table = dot ? dot + 1 : s->table;

		if (!out->table && is_named(text, tables, table))
			out->table = table;
		for (size_t j = 0; !out->column && j < s->n_columns; j++)
			if (is_named(text, columns, s->columns[j]))
				out->column = s->columns[j];
	}
}

static void add_names(const struct catalog *catalog, const char *text,
		      char *out)
{
	const Synod__Definition__Definition *d =
		catalog ? catalog_definition(catalog) : NULL;
	struct names names = {0};

	for (size_t i = 0; d && i < d->n_syncs; i++)
		for (size_t j = 0; j < d->syncs[i]->n_tables; j++)
			find_names(d->syncs[i]->tables[j], text, &names);
	if (names.table)
		phrase_add(out, ERR_TEXT_MAX, ", table %s", names.table);
	if (names.column)
		phrase_add(out, ERR_TEXT_MAX, ", column %s", names.column);
	if (names.rule)
		phrase_add(out, ERR_TEXT_MAX, ", rule %s", names.rule);
}

/* A second occurrence of a lead means that one of them is part of a value. */
static void add_constraint(const char *text, char *out)
{
	const char *name = NULL;
	int len = 0;

	for (size_t i = 0;
	     i < sizeof CONSTRAINT_LEADS / sizeof *CONSTRAINT_LEADS; i++) {
		const char *lead = CONSTRAINT_LEADS[i];
		const char *at = strstr(text, lead);

		if (at && (name || strstr(at + 1, lead)))
			return;
		if (at)
			name = at + strlen(lead);
	}
	while (name && (phrase_is_name_byte(name[len]) || name[len] == '.'))
		len++;
	/* SQLite quotes the expression of a constraint that has no name. */
	if (len &&
	    (strchr("\"`';:,", name[len]) || strncmp(name + len, " (", 2) == 0))
		phrase_add(out, ERR_TEXT_MAX, ", constraint \"%.*s\"", len,
			   name);
}

static void add_cause(const char *text, char *out)
{
	static const char lead[] = ": status ";
	const char *status = strstr(text, lead);

	if (status && strspn(status + strlen(lead), "0123456789") == 3) {
		phrase_add(out, ERR_TEXT_MAX, ", status %.3s",
			   status + strlen(lead));
		return;
	}
	for (size_t i = 0; i < sizeof CAUSES / sizeof *CAUSES; i++) {
		const char *summary =
			CAUSES[i].summary ? CAUSES[i].summary : CAUSES[i].sign;

		/* A message can be scrubbed twice. */
		if (strstr(text, strstr(text, WITHHELD_NOTE)
					 ? summary
					 : CAUSES[i].sign)) {
			phrase_add(out, ERR_TEXT_MAX, ", %s", summary);
			return;
		}
	}
}

static void add_login_step(const struct catalog *catalog, const char *text,
			   char *out)
{
	static const char step[] = "; log in: synodctl connection login ";
	const char *at = strstr(text, step);

	if (!at)
		return;
	const char *name = at + strlen(step);
	const bool is_known =
		catalog && catalog_connection_named(catalog, name);

	phrase_add(out, ERR_TEXT_MAX, "%s%s", step, is_known ? name : "NAME");
}

const char *scrub_text(const struct catalog *catalog, int code,
		       const char *text, char buf[ERR_TEXT_MAX])
{
	const char *data = find_row_data(code, text);
	char facts[ERR_TEXT_MAX] = "";

	if (!data || !data[0])
		return text;
	add_cause(data, facts);
	add_names(catalog, data, facts);
	add_constraint(data, facts);
	buf[0] = '\0';
	phrase_add(buf, ERR_TEXT_MAX, "%.*s%s%s%s", (int)(data - text), text,
		   WITHHELD_NOTE, facts[0] ? ":" : "",
		   facts[0] ? facts + 1 : "");
	for (size_t i = 0; i < sizeof STEPS / sizeof *STEPS; i++)
		if (strstr(data, STEPS[i]) && !strstr(buf, STEPS[i]))
			phrase_add(buf, ERR_TEXT_MAX, "%s", STEPS[i]);
	add_login_step(catalog, data, buf);
	return buf;
}
