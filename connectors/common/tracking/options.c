#include "connectors/common/tracking/options.h"

#include <fnmatch.h>
#include <stdio.h>
#include <string.h>
#include <strings.h>

#include "connectors/common/schema/model.h"
#include "connectors/interface/connector.h"
#include "proto/definition.pb-c.h"

enum { TABLE_NAME_BYTES = 512 };

const char *const tracking_deletes_words[] = {"mark", "remove", NULL};

static const char *find_given(const Synod__Definition__Connection *c,
			      const char *name)
{
	for (size_t i = 0; c && i < c->n_options; i++)
		if (strcmp(c->options[i]->name, name) == 0)
			return c->options[i]->value;
	return NULL;
}

static const struct connector_option *
find_listed(const struct connector_option *options, const char *name)
{
	for (; options && options->name; options++)
		if (strcmp(options->name, name) == 0)
			return options;
	return NULL;
}

static const char *find_value(const struct connector_option *options,
			      const Synod__Definition__Connection *c,
			      const char *name)
{
	const struct connector_option *listed = find_listed(options, name);
	const char *given = find_given(c, name);

	return given || !listed ? given : listed->preset;
}

static bool is_layered(const struct connector_option *options, const char *name)
{
	const struct connector_option *listed = find_listed(options, name);

	return listed && listed->how == TRACKING_OPTION;
}

static const char *unless_none(const char *value)
{
	return value && value[0] && strcmp(value, "none") != 0 ? value : NULL;
}

void tracking_name_columns(const struct connector_option *options,
			   const Synod__Definition__Connection *c,
			   const char *out[TRACKING__N])
{
	const char *deletes = find_value(options, c, "deletes");
	const char *flag = find_value(options, c, "deleted");

	out[TRACKING_SYNCED_AT] =
		unless_none(find_value(options, c, "synced_at"));
	out[TRACKING_INDEX] = unless_none(find_value(options, c, "index"));
	out[TRACKING_DELETED] = out[TRACKING_DELETED_AT] = NULL;
	if (!deletes || strcmp(deletes, "mark") != 0)
		return;
	out[TRACKING_DELETED] = flag ? flag : "_synod_deleted";
	out[TRACKING_DELETED_AT] =
		unless_none(find_value(options, c, "deleted_at"));
}

struct tracking_options
tracking_options_of(const struct connector *k,
		    const Synod__Definition__Connection *c)
{
	const char *suffix = find_given(c, "history_suffix");
	struct tracking_options o = {.history_suffix =
					     suffix ? suffix : "_history"};

	if (k && is_layered(k->options, "deletes"))
		tracking_name_columns(k->options, c, o.columns);
	if (k && is_layered(k->options, "history_tables"))
		o.history_tables = unless_none(find_given(c, "history_tables"));
	return o;
}

void tracking_check_options(const struct connector_option *options,
			    const Synod__Definition__Connection *c,
			    struct connector_findings *out)
{
	const char *columns[TRACKING__N];

	tracking_name_columns(options, c, columns);
	const char *flag = columns[TRACKING_DELETED];

	if (flag && !unless_none(flag))
		connector_find(
			out, true, NULL, NULL,
			"option deleted: without this column, deleted rows would look like live rows; "
			"set `deletes: remove`");
	if (!flag && unless_none(find_value(options, c, "deleted_at")))
		connector_find(
			out, false, NULL, NULL,
			"option deleted_at cannot be used with `deletes: remove`; "
			"remove one of the two");
}

bool tracking_marks_deletes(const Synod__Definition__Connection *c)
{
	const char *deletes = find_given(c, "deletes");

	return deletes && strcmp(deletes, "mark") == 0;
}

bool tracking_keeps_history(const Synod__Definition__Connection *c)
{
	return unless_none(find_given(c, "history_tables")) != NULL;
}

bool tracking_is_on(const struct tracking_options *o)
{
	for (size_t i = 0; i < TRACKING__N; i++)
		if (o->columns[i])
			return true;
	return o->history_tables != NULL;
}

bool tracking_is_column(const struct tracking_options *o, const char *name)
{
	for (size_t i = 0; i < TRACKING__N; i++)
		if (o->columns[i] && strcasecmp(o->columns[i], name) == 0)
			return true;
	return false;
}

static bool is_quote(char c)
{
	return c == '"' || c == '`';
}

/* Copies at most len bytes of a name, without its quotes. */
static void copy_unquoted(char out[TABLE_NAME_BYTES], const char *name,
			  size_t len)
{
	size_t n = 0;

	for (size_t i = 0; i < len && n + 1 < TABLE_NAME_BYTES; i++)
		if (!is_quote(name[i]))
			out[n++] = name[i];
	while (n && out[n - 1] == ' ')
		n--;
	out[n] = '\0';
}

bool tracking_selects(const struct tracking_options *o, const char *table)
{
	char name[TABLE_NAME_BYTES], pattern[TABLE_NAME_BYTES];

	copy_unquoted(name, table, strlen(table));
	const char *dot = strchr(name, '.');

	for (const char *at = o->history_tables; at && *at;) {
		at += strspn(at, ", ");
		const size_t len = strcspn(at, ",");

		copy_unquoted(pattern, at, len);
		at += len;
		if (strcmp(pattern, "all") == 0 ||
		    fnmatch(pattern, name, FNM_CASEFOLD) == 0 ||
		    (dot && fnmatch(pattern, dot + 1, FNM_CASEFOLD) == 0))
			return true;
	}
	return false;
}

const char *tracking_history_name(const struct tracking_options *o,
				  const char *table, struct arena *arena)
{
	size_t len = strlen(table);

	if (len && is_quote(table[len - 1]))
		len--;
	return schema_text(arena, "%.*s%s%s", (int)len, table,
			   o->history_suffix, table + len);
}
