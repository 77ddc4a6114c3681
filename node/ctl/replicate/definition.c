/* The tables that synodctl replicate selects, and their definition. */
#include <inttypes.h>
#include <stdlib.h>
#include <string.h>
#include <strings.h>

#include "base/check.h"
#include "connectors/interface/connector.h"
#include "node/config/scalar.h"
#include "node/config/splice.h"
#include "node/ctl/replicate/lake.h"
#include "node/ctl/replicate/table_copy.h"
#include "node/ctl/replicate/target_schema.h"
#include "node/ctl/replicate/translated.h"
#include "node/define/common/names.h"
#include "proto/definition.pb-c.h"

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
	return names_match_table(names_plain(&r->arena, pattern),
				 names_parse_table(&r->arena, table));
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

/* Only PostgreSQL has schemas, so in another database sales.item is
 * sales_item. */
static const char *name_in_target(struct replicate *r, const char *table)
{
	const enum native_kind dialect =
		r->sides[REPLICATE_SOURCE].url.kind->kind;
	const struct sql_path path = writer_split(dialect, table, &r->arena);

	if (lake_is_target(r))
		return names_plain(&r->arena, table);
	/* A plain name would lose a quotation mark that is part of the name. */
	if (dialect != r->sides[REPLICATE_TARGET].url.kind->kind &&
	    strpbrk(path.name, "\"`") &&
	    (!path.schema || strcmp(path.schema, "public") == 0))
		return path.name;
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

bool replicate_names_tables(struct replicate *r)
{
	return read_patterns(r, false).n > 0;
}

/* The names of special tables may be quoted differently. */
static bool is_special(struct replicate *r, const char *table)
{
	const char *plain = names_plain(&r->arena, table);

	for (size_t i = 0; i < r->special_tables.n; i++)
		if (strcmp(names_plain(&r->arena, r->special_tables.names[i]),
			   plain) == 0)
			return true;
	return false;
}

/* Lists the source's tables, including those that its connector does not. */
static int list_source_tables(struct replicate *r, struct name_list *out)
{
	struct name_list listed;
	int rc = list_tables(r, &r->sides[REPLICATE_SOURCE], &listed);

	rc = rc ? rc : table_copy_list_special(r, &r->special_tables);
	*out = (struct name_list){0};
	for (size_t i = 0; i < listed.n; i++)
		if (!is_special(r, listed.names[i]))
			name_list_add(out, listed.names[i], &r->arena);
	for (size_t i = 0; i < r->special_tables.n; i++)
		name_list_add(out, r->special_tables.names[i], &r->arena);
	return rc;
}

int replicate_select_tables(struct replicate *r)
{
	const struct name_list wanted = read_patterns(r, false);
	const struct name_list excluded = read_patterns(r, true);
	struct name_list all;
	bool has_selection = false;
	int rc = list_source_tables(r, &all);
	/* A table that was named may have been dropped since the start. */
	const bool is_checked =
		all.n && !r->has_sync && r->phase < REPLICATE_REMOVING;

	r->tables = r->target_tables = (struct name_list){0};
	if (rc == 0 && is_checked)
		rc = check_patterns(r, wanted, all);
	if (rc == 0 && is_checked)
		rc = check_patterns(r, excluded, all);
	for (size_t i = 0; rc == 0 && i < all.n; i++) {
		if ((wanted.n && !matches_any(r, wanted, all.names[i])) ||
		    matches_any(r, excluded, all.names[i]))
			continue;
		has_selection = true;
		if (name_list_has(r->special_tables, all.names[i]))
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
	if (rc == 0 && !has_selection)
		return ctl_error(
			r->c, ERR_NOTFOUND,
			"check the order of the URLs, the user's privileges and --tables",
			"the source has no tables to replicate");
	return rc;
}

/* -- existing rows --------------------------------------------------------- */
static bool is_written(struct replicate *r, struct name_list tables,
		       const char *table)
{
	const json_t *copied = json_object_get(r->state, "copied_tables");
	const char *plain = names_plain(&r->arena, table);

	for (size_t i = 0; i < r->target_tables.n; i++)
		if (strcasecmp(
			    names_plain(&r->arena, r->target_tables.names[i]),
			    plain) == 0 &&
		    name_list_has(tables, r->tables.names[i]))
			return !json_object_get(copied, r->tables.names[i]);
	return false;
}

int replicate_check_target_empty(struct replicate *r, struct name_list tables)
{
	const struct replicate_side *side = &r->sides[REPLICATE_TARGET];
	struct name_list all, filled = {0};
	const int rc = list_tables(r, side, &all);
	struct connector_statement *probes =
		arena_zero(&r->arena, all.n, sizeof *probes);
	size_t n = 0;

	for (size_t i = 0; i < all.n; i++)
		if (is_written(r, tables, all.names[i]))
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
		"the target already has rows in %s%s",
		replicate_list(r, filled),
		r->phase == REPLICATE_PLANNING ? "; nothing was changed" : "");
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

static bool is_renamed(struct replicate *r, size_t i)
{
	return strcmp(names_plain(&r->arena, r->tables.names[i]),
		      r->target_tables.names[i]) != 0;
}

static struct name_list list_wildcards(struct replicate *r)
{
	const struct name_list wanted = read_patterns(r, false);
	struct name_list patterns = {0};

	for (size_t i = 0; i < wanted.n; i++)
		if (names_is_pattern(wanted.names[i]))
			name_list_add(&patterns, wanted.names[i], &r->arena);
	return patterns;
}

bool replicate_has_entry(struct replicate *r, const char *table)
{
	return is_renamed(r, name_list_find(r->tables, table)) ||
	       translated_has_fields(r, table) ||
	       (replicate_names_tables(r) &&
		!matches_any(r, list_wildcards(r), table));
}

const char *replicate_table_at(const struct replicate *r, size_t line)
{
	const struct name_list lines = r->definition_lines;

	return line && line <= lines.n && lines.names[line - 1][0]
		       ? lines.names[line - 1]
		       : NULL;
}

struct definition_text {
	FILE *out;
	char *text;
	size_t len, n_counted;
};

/* Assigns the lines since the last call to this table. */
static void count_lines(struct replicate *r, struct definition_text *d,
			const char *table)
{
	CHECK(fflush(d->out) == 0);
	for (; d->n_counted < d->len; d->n_counted++)
		if (d->text[d->n_counted] == '\n')
			name_list_add(&r->definition_lines, table, &r->arena);
}

static void put_entry(struct replicate *r, struct definition_text *d, size_t i)
{
	const char *table = r->tables.names[i];

	count_lines(r, d, "");
	if (is_renamed(r, i)) {
		put_value(d->out, "      - source: ", table);
		put_value(d->out,
			  "        target: ", r->target_tables.names[i]);
	} else {
		put_value(d->out,
			  "      - table: ", names_plain(&r->arena, table));
	}
	if (translated_has_fields(r, table))
		translated_put_fields(r, table, d->out);
	count_lines(r, d, table);
}

/* Patterns stay patterns, so that later tables join the sync. */
static void put_tables(struct replicate *r, struct definition_text *d)
{
	const bool takes_all = !replicate_names_tables(r);
	const struct name_list patterns = list_wildcards(r);
	struct name_list excluded = read_patterns(r, true);
	bool needs_pattern = r->excluded.n == 0;

	for (size_t i = 0; !needs_pattern && i < r->tables.n; i++)
		needs_pattern =
			!name_list_has(r->excluded, r->tables.names[i]) &&
			!replicate_has_entry(r, r->tables.names[i]);
	(void)fprintf(d->out, "    tables:\n%s",
		      takes_all && needs_pattern ? "      - all\n" : "");
	for (size_t i = 0; needs_pattern && i < patterns.n; i++)
		put_value(d->out, "      - ", patterns.names[i]);
	for (size_t i = 0; i < r->tables.n; i++)
		if (name_list_has(r->excluded, r->tables.names[i]))
			name_list_add(&excluded, r->tables.names[i], &r->arena);
		else if (replicate_has_entry(r, r->tables.names[i]))
			put_entry(r, d, i);
	for (size_t i = 0; i < r->special_tables.n; i++)
		name_list_add(&excluded, r->special_tables.names[i], &r->arena);
	for (size_t i = 0;
	     needs_pattern && (patterns.n || takes_all) && i < excluded.n; i++)
		put_value(d->out, i ? "      - " : "    except:\n      - ",
			  names_plain(&r->arena, excluded.names[i]));
}

static const struct {
	const char *key;
	size_t flag;
} load_limits[] = {{"workers", REPLICATE_WORKERS}, {"rate", REPLICATE_RATE}};

/* True: the text has changed. */
static bool put_load_limits(struct replicate *r, char **text)
{
	const char *const initial[] = {"syncs", REPLICATE_SYNC, "initial",
				       NULL};
	const char *before = arena_strdup(&r->arena, *text);

	for (size_t i = 0; i < N_OF(load_limits); i++) {
		const uint64_t n =
			r->c->options.own[load_limits[i].flag].number;

		if (n)
			(void)config_splice_set(
				text, initial, load_limits[i].key,
				REPLICATE_TEXT(r, "%" PRIu64, n));
	}
	return strcmp(before, *text) != 0;
}

int replicate_update_limits(struct replicate *r)
{
	struct config_wanted w = {.file.name = "the definition"};
	const char *active = NULL;
	int rc = config_ask_active(r->c, &w.edited_revision);

	rc = rc ? rc : config_ask_text(r->c, w.edited_revision, &active);
	w.file.text = mem_strdup(active ? active : "");
	r->c->options.message = "synodctl replicate";
	if (rc == 0 && active && put_load_limits(r, &w.file.text)) {
		rc = config_plan_ask(
			r->c, &w, SYNOD__ADMIN__DEFINE_REQUEST__ACTION__APPLY);
		if (rc == 0 && !r->c->response->define->index)
			replicate_say(
				r,
				"warning: --workers and --rate are not changed, "
				"because the plan of the definition has failed");
	}
	free(w.file.text);
	return rc;
}

char *replicate_definition(struct replicate *r)
{
	const bool is_two_way = r->c->options.is_two_way;
	struct definition_text d = {0};
	FILE *out = d.out = open_memstream(&d.text, &d.len);

	CHECK(out);
	r->definition_lines = (struct name_list){0};
	(void)fputs("synod: 1\nconnections:\n", out);
	for (size_t i = 0; i < REPLICATE_SIDES; i++)
		put_connection(out, r->sides[i].target.connection);
	/* The source has checked the rows, and cycles would slow the load. */
	if (r->sides[REPLICATE_TARGET].url.kind->kind == NATIVE_SQLITE &&
	    r->sides[REPLICATE_SOURCE].url.kind->traits.tells_cascades &&
	    !is_two_way &&
	    !db_url_get(&r->sides[REPLICATE_TARGET].url, "foreign_keys"))
		(void)fputs("    foreign_keys: \"off\"\n", out);
	(void)fprintf(out,
		      "syncs:\n  " REPLICATE_SYNC ":\n%s    schema: mirror\n%s",
		      is_two_way ? "    between: [source, target]\n"
				 : "    from: source\n    to: target\n",
		      is_two_way ? "    schema_from: source\n" : "");
	if (r->can_ask && !r->c->options.is_once)
		(void)fputs("    recovery: ask\n", out);
	if (target_schema_mirrors_code(r))
		(void)fputs("    schema_code: allow\n", out);
	if (r->is_replica_mode)
		(void)fputs("    apply_mode: replica\n", out);
	put_tables(r, &d);
	CHECK(fclose(out) == 0);
	(void)put_load_limits(r, &d.text);
	char *copy = arena_strdup(&r->arena, d.text);

	free(d.text);
	return copy;
}
