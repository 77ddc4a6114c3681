/* The tables that synodctl replicate selects, and their definition. */
#include <stdlib.h>
#include <string.h>
#include <strings.h>

#include "base/check.h"
#include "node/config/scalar.h"
#include "node/ctl/replicate/replicate.h"
#include "node/define/common/names.h"

enum { TABLES_LISTED_MAX = 65536 };

/* The entries of --tables that start with "!", or the others. */
static struct name_list read_patterns(struct replicate *r, bool is_excluded)
{
	const struct ctl_texts *given = &r->c->options.tables;
	struct name_list patterns = {0};

	for (size_t i = 0; i < given->n; i++)
		for (char *rest = arena_strdup(&r->arena, given->list[i]);
		     rest;) {
			const char *entry = strsep(&rest, ",");

			entry += strspn(entry, " ");
			if ((entry[0] == '!') == is_excluded)
				name_list_add(&patterns, entry + is_excluded,
					      &r->arena);
		}
	return patterns;
}

static bool matches(struct replicate *r, const char *pattern, const char *table)
{
	return names_match(names_plain(&r->arena, pattern),
			   names_plain(&r->arena, table));
}

static bool matches_any(struct replicate *r, struct name_list patterns,
			const char *table)
{
	for (size_t i = 0; i < patterns.n; i++)
		if (matches(r, patterns.names[i], table))
			return true;
	return false;
}

static int list_tables(struct replicate *r, const struct replicate_side *side,
		       struct name_list *out)
{
	struct err e = {0};

	out->names = arena_zero(&r->arena, TABLES_LISTED_MAX, sizeof(void *));
	const int n = side->url.kind->tables(&side->target, &r->arena,
					     out->names, TABLES_LISTED_MAX, &e);

	out->n = n < 0 ? 0 : (size_t)n;
	return n < 0 ? ctl_error(r->c, e.code, NULL,
				 "cannot list the tables of the %s: %s",
				 side->name, e.text)
		     : 0;
}

static int check_patterns(struct replicate *r, struct name_list patterns,
			  struct name_list all)
{
	for (size_t i = 0; i < patterns.n; i++) {
		bool is_found = false;

		for (size_t j = 0; j < all.n && !is_found; j++)
			is_found = matches(r, patterns.names[i], all.names[j]);
		if (!is_found)
			return ctl_usage_hint(
				r->c,
				REPLICATE_TEXT(r, "it has %s",
					       replicate_list(r, all)),
				"no table of the source matches '%s'",
				patterns.names[i]);
	}
	return 0;
}

/* Only PostgreSQL has schemas, so elsewhere sales.item is sales_item. */
static const char *name_in_target(struct replicate *r, const char *table)
{
	const enum native_kind dialect =
		r->sides[REPLICATE_SOURCE].url.kind->kind;
	const struct sql_path path = writer_split(dialect, table, &r->arena);

	if (dialect != NATIVE_POSTGRES || !path.schema ||
	    strcmp(path.schema, "public") == 0 ||
	    r->sides[REPLICATE_TARGET].url.kind->kind == NATIVE_POSTGRES)
		return names_plain(&r->arena, table);
	return REPLICATE_TEXT(r, "%s_%s", path.schema, path.name);
}

bool replicate_is_selected(struct replicate *r, const char *table)
{
	const struct name_list wanted = read_patterns(r, false);

	return (!wanted.n || matches_any(r, wanted, table)) &&
	       !matches_any(r, read_patterns(r, true), table);
}

int replicate_select_tables(struct replicate *r)
{
	const struct name_list wanted = read_patterns(r, false);
	const struct name_list excluded = read_patterns(r, true);
	struct name_list all;
	int rc = list_tables(r, &r->sides[REPLICATE_SOURCE], &all);

	if (rc == 0 && all.n)
		rc = check_patterns(r, wanted, all);
	if (rc == 0 && all.n)
		rc = check_patterns(r, excluded, all);
	for (size_t i = 0; rc == 0 && i < all.n; i++) {
		if ((wanted.n && !matches_any(r, wanted, all.names[i])) ||
		    matches_any(r, excluded, all.names[i]))
			continue;
		const char *name = name_in_target(r, all.names[i]);

		if (name_list_has(r->target_tables, name))
			return ctl_usage_hint(
				r->c, "exclude one with --tables '!NAME'",
				"two tables would be named %s in the target",
				name);
		name_list_add(&r->tables, all.names[i], &r->arena);
		name_list_add(&r->target_tables, name, &r->arena);
	}
	if (rc == 0 && r->tables.n == 0)
		return ctl_error(
			r->c, ERR_NOTFOUND,
			"check the order of the URLs, the user's privileges and --tables",
			"the source has no tables to replicate");
	return rc;
}

/* -- existing rows --------------------------------------------------------- */
static bool is_written(struct replicate *r, const char *table)
{
	const char *plain = names_plain(&r->arena, table);

	for (size_t i = 0; i < r->target_tables.n; i++)
		if (strcasecmp(r->target_tables.names[i], plain) == 0)
			return true;
	return false;
}

int replicate_check_target_empty(struct replicate *r)
{
	const struct replicate_side *side = &r->sides[REPLICATE_TARGET];
	struct name_list all, filled = {0};
	const int rc = list_tables(r, side, &all);
	struct connector_statement *probes =
		arena_zero(&r->arena, all.n, sizeof *probes);
	size_t n = 0;

	for (size_t i = 0; i < all.n; i++)
		if (is_written(r, all.names[i]))
			probes[n++] = (struct connector_statement){
				.sql = writer_require_empty(&side->writer,
							    all.names[i]),
				.table = all.names[i]};
	replicate_run_sql(r, side, probes, n);
	for (size_t i = 0; i < n; i++) {
		const int code = probes[i].code;

		if (code == ERR_BUSY || code == ERR_NETWORK ||
		    code == ERR_TIMEOUT)
			return ctl_error(
				r->c, code, "run the command again",
				"cannot read table %s of the target: %s",
				probes[i].table, probes[i].why);
		/* The plan reports missing privileges, with their grants. */
		if (code && code != ERR_PERMISSION)
			name_list_add(&filled, probes[i].table, &r->arena);
	}
	if (filled.n == 0)
		return rc;
	return ctl_error(
		r->c, ERR_REFUSED,
		"check the order of the URLs; "
		"then empty these tables or exclude them with --tables '!NAME'. "
		"To merge existing rows, use `synodctl config new`",
		"the target already has rows in %s; nothing was changed",
		replicate_list(r, filled));
}

/* -- the text -------------------------------------------------------------- */
static void put_value(FILE *out, const char *before, const char *value)
{
	(void)fputs(before, out);
	config_scalar_put(out, value,
			  config_scalar_is_word(value) &&
				  !config_scalar_is_misread(value));
	(void)fputc('\n', out);
}

static void put_connection(FILE *out, const Synod__Definition__Connection *k)
{
	(void)fprintf(out, "  %s:\n    type: %s\n", k->name, k->type);
	for (size_t i = 0; i < k->n_options; i++) {
		const char *value = k->options[i]->value;

		(void)fprintf(out, "    %s: ", k->options[i]->name);
		config_scalar_put(out, value, config_scalar_is_word(value));
		(void)fputc('\n', out);
	}
}

/* Patterns stay patterns, so that later tables join the sync. */
static void put_tables(struct replicate *r, FILE *out)
{
	const struct name_list wanted = read_patterns(r, false);
	const struct name_list excluded = read_patterns(r, true);
	struct name_list patterns = {0};

	(void)fprintf(out, "    tables:\n%s", wanted.n ? "" : "      - all\n");
	for (size_t i = 0; i < wanted.n; i++)
		if (names_is_pattern(wanted.names[i])) {
			name_list_add(&patterns, wanted.names[i], &r->arena);
			put_value(out, "      - ", wanted.names[i]);
		}
	for (size_t i = 0; i < r->tables.n; i++) {
		const char *table = r->tables.names[i];
		const char *plain = names_plain(&r->arena, table);

		if (strcmp(plain, r->target_tables.names[i]) != 0) {
			put_value(out, "      - source: ", table);
			put_value(out, "        target: ",
				  r->target_tables.names[i]);
		} else if (wanted.n && !matches_any(r, patterns, table)) {
			put_value(out, "      - table: ", plain);
		}
	}
	for (size_t i = 0; (patterns.n || !wanted.n) && i < excluded.n; i++)
		put_value(out, i ? "      - " : "    except:\n      - ",
			  names_plain(&r->arena, excluded.names[i]));
}

char *replicate_definition(struct replicate *r, bool is_mirror)
{
	const bool is_two_way = r->c->options.is_two_way;
	char *text = NULL;
	size_t len = 0;
	FILE *out = open_memstream(&text, &len);

	CHECK(out);
	(void)fputs("synod: 1\nconnections:\n", out);
	for (size_t i = 0; i < REPLICATE_SIDES; i++)
		put_connection(out, r->sides[i].target.connection);
	/* The source has checked the rows, and cycles would slow the load. */
	if (r->sides[REPLICATE_TARGET].url.kind->kind == NATIVE_SQLITE &&
	    r->sides[REPLICATE_SOURCE].url.kind->traits.tells_cascades &&
	    !is_two_way &&
	    !db_url_get(&r->sides[REPLICATE_TARGET].url, "foreign_keys"))
		(void)fputs("    foreign_keys: \"off\"\n", out);
	(void)fprintf(out, "syncs:\n  " REPLICATE_SYNC ":\n%s%s%s",
		      is_two_way ? "    between: [source, target]\n"
				 : "    from: source\n    to: target\n",
		      is_mirror ? "    schema: mirror\n" : "",
		      is_mirror && is_two_way ? "    schema_from: source\n"
					      : "");
	put_tables(r, out);
	CHECK(fclose(out) == 0);
	char *copy = arena_strdup(&r->arena, text);

	free(text);
	return copy;
}
