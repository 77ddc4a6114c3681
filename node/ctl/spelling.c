#include "node/ctl/spelling.h"

#include <stdio.h>
#include <string.h>

#include "base/phrase.h"
#include "connectors/interface/connector.h"
#include "node/config/config.h"
#include "node/config/nearest.h"
#include "node/define/define.h"

/* More than any misspelling costs, so that a similar key is preferred. */
enum { COST_OF_FINAL_NAME = 3 };

/* What the next part of a path can be. */
struct scope {
	const struct config_field *fields;
	const struct connector_option *options;
	bool has_names; /* a name of the user's choice may precede the key */
	bool has_types; /* of connectors */
};

struct spelling_attempt {
	struct spelling read;
	char part[NEAREST_WORD_MAX + 1];
	const char *rest; /* after the part: empty, or a dot and more */
	struct spelling *best;
};

static void read_part(struct spelling_attempt a, const char *path,
		      struct scope in);

static void accept_part(struct spelling_attempt a, const char *part,
			struct scope below)
{
	if (!phrase_add(a.read.path, sizeof a.read.path, "%s%s", part,
			*a.rest ? "." : ""))
		return;
	if (*a.rest)
		read_part(a, a.rest + 1, below);
	else if (!a.best->path[0] || a.read.cost < a.best->cost)
		*a.best = a.read;
}

static void try_key(struct spelling_attempt a, const char *key,
		    struct scope below)
{
	struct config_nearest near = config_nearest_init(a.part);

	config_nearest_try(&near, key);
	if (!near.best)
		return;
	/* The distance ignores case. */
	a.read.cost += near.distance ? (unsigned)near.distance
				     : strcmp(a.part, key) != 0;
	accept_part(a, key, below);
}

static void try_name(struct spelling_attempt a, struct scope below)
{
	a.read.ends_in_name = !*a.rest;
	a.read.cost += *a.rest ? 0 : COST_OF_FINAL_NAME;
	accept_part(a, a.part, below);
}

static void try_options(struct spelling_attempt a,
			const struct connector_option *o)
{
	for (; o && o->name; o++) {
		const struct scope below = {.options = o->below};

		if (o->name[0] == '*') {
			try_options(a, o->below);
			try_name(a, below);
		} else {
			try_key(a, o->name, below);
		}
	}
}

static struct scope scope_below(const struct config_field *f)
{
	return (struct scope){
		.fields = f->fields,
		.has_names = f->kind == FIELD_NAMES || f->kind == FIELD_LIST,
		.has_types =
			f == config_schema_find(define_fields(), "connections"),
	};
}

static void read_part(struct spelling_attempt a, const char *path,
		      struct scope in)
{
	const size_t len = strcspn(path, ".");

	if (!len || len >= sizeof a.part)
		return;
	snprintf(a.part, sizeof a.part, "%.*s", (int)len, path);
	a.rest = path + len;
	for (const struct config_field *f = in.fields; f && f->name; f++)
		if (f->kind != FIELD_OTHERS)
			try_key(a, f->name, scope_below(f));
	for (size_t i = 0; in.has_types && connectors_at(i); i++)
		try_key(a, connectors_at(i)->type,
			(struct scope){.options = connectors_at(i)->options});
	try_options(a, in.options);
	if (in.has_names)
		try_name(a, (struct scope){.fields = in.fields});
}

struct spelling spelling_correct(const char *path)
{
	struct spelling best = {0};
	const struct spelling_attempt a = {.best = &best};

	read_part(a, path, (struct scope){.fields = node_config_fields()});
	read_part(a, path, (struct scope){.fields = define_fields()});
	if (!best.path[0]) {
		/* A connector type without its prefix. */
		const struct spelling_attempt typed = {
			.read.path = "connections.", .best = &best};

		read_part(typed, path, (struct scope){.has_types = true});
	}
	return best;
}
