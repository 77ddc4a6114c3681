/* A draft as YAML. What is new is written in one line, read again, and spliced
 * into the text in force, which gives it its layout. */
#include <inttypes.h>
#include <stdlib.h>
#include <string.h>
#include <strings.h>

#include "base/check.h"
#include "base/digest.h"
#include "connectors/interface/connector.h"
#include "connectors/interface/describe.h"
#include "node/config/combine.h"
#include "node/config/scalar.h"
#include "node/ctl/draft/draft.h"
#include "proto/level.h"

/* -- what is in force ------------------------------------------------------ */

/* False: something is named by none of its texts. */
static bool take_connections(const struct draft *d, struct config_combine *m)
{
	const Synod__Admin__OverviewResponse *all = d->now.all;
	bool is_whole = true;

	for (size_t i = 0; i < all->n_connections; i++)
		is_whole &= config_combine_take_active(
			m, "connections", all->connections[i]->name);
	return is_whole;
}

/* Likewise. */
static bool take_in_force(const struct draft *d, struct config_combine *m)
{
	const Synod__Admin__OverviewResponse *all = d->now.all;
	bool is_whole = take_connections(d, m);

	for (size_t i = 0; i < all->n_syncs; i++)
		is_whole &= config_combine_take_active(m, "syncs",
						       all->syncs[i]->name);
	return !config_combine_take_scripts(m) && is_whole;
}

int draft_text_read(struct draft *d)
{
	struct config_combine *m = config_combine_new();
	int rc = 0;

	for (uint32_t revision = d->now.all->revision;
	     revision && d->n_texts < N_OF(d->texts); revision--) {
		const char *text = NULL;
		rc = config_ask_kept_text(d->c, &revision, &text);
		if (rc || !text)
			break;
		d->texts[d->n_texts++] = arena_strdup(&d->arena, text);
		config_combine_add(m, text);
		if (take_in_force(d, m))
			break;
	}
	config_combine_free(m);
	return rc;
}

bool draft_text_has_sync(const struct draft *d, const char *name)
{
	struct config_combine *m = config_combine_new();

	if (d->n_texts)
		config_combine_add(m, d->texts[0]);
	bool has_it = config_combine_take(m, "syncs", name);
	config_combine_free(m);
	return has_it;
}

/* -- what is new ----------------------------------------------------------- */

/* A comma may stand behind the last item, too. */
static void put_text(FILE *out, const char *before, const char *text,
		     const char *behind)
{
	(void)fputs(before, out);
	config_scalar_put(out, text,
			  config_scalar_is_word(text) &&
				  !config_scalar_is_misread(text));
	(void)fputs(behind, out);
}

/* NOLINTNEXTLINE(misc-no-recursion): Jansson limits the depth. */
static void put_json_value(FILE *out, json_t *v)
{
	const char *key;
	json_t *member;

	if (json_is_string(v)) {
		put_text(out, "", json_string_value(v), "");
	} else if (json_is_object(v)) {
		(void)fputc('{', out);
		json_object_foreach(v, key, member)
		{
			put_text(out, " ", key, ": ");
			put_json_value(out, member);
			(void)fputc(',', out);
		}
		(void)fputc('}', out);
	} else if (json_is_array(v)) {
		(void)fputc('[', out);
		for (size_t i = 0; i < json_array_size(v); i++) {
			put_json_value(out, json_array_get(v, i));
			(void)fputs(", ", out);
		}
		(void)fputc(']', out);
	} else {
		(void)json_dumpf(v, out,
				 JSON_ENCODE_ANY | JSON_REAL_PRECISION(15));
	}
}

/* An option that takes a mapping or a list is given as JSON. */
static void put_setting_value(const struct draft_side *side,
			      const struct draft_setting *s, FILE *out)
{
	const char *type = draft_setting(side, "type");
	const struct connector *kind = type ? connectors_find(type) : NULL;
	const struct connector_option *o =
		kind ? define_word(kind->options, s->name) : NULL;
	json_t *tree = o && (o->is_tree || o->below)
			       ? json_loads(s->value, 0, NULL)
			       : NULL;

	if (tree)
		put_json_value(out, tree);
	else
		config_scalar_put(
			out, s->value,
			config_scalar_is_word(s->value) &&
				((o && o->is_number) ||
				 !config_scalar_is_misread(s->value)));
	json_decref(tree);
}

static void put_connections(const struct draft *d, FILE *out)
{
	(void)fputs("connections: {", out);
	for (size_t i = 0; i < DRAFT_SIDES; i++) {
		const struct draft_side *side = &d->sides[i];
		if (side->n_settings == 0)
			continue;
		put_text(out, " ", side->name, ": {");
		for (size_t j = 0; j < side->n_settings; j++) {
			put_text(out, " ", side->settings[j].name, ": ");
			put_setting_value(side, &side->settings[j], out);
			(void)fputc(',', out);
		}
		(void)fputs("},", out);
	}
	(void)fputs("}\n", out);
}

/* Equal steps share a script, and no other script has its name. */
static void put_script_name(struct draft *d, const struct draft_rule *r,
			    FILE *out)
{
	const char *script = draft_rule_script(d, r->argument);

	(void)fprintf(out, "furthest-%08" PRIx32,
		      (uint32_t)digest64_seed(script, strlen(script), 0));
}

static bool is_left_out(const struct draft_rule *r)
{
	return r->example && !r->example->key && !r->example->value;
}

static void put_rule(struct draft *d, const struct draft_rule *r, FILE *out)
{
	const struct draft_example *x = r->example;

	if (x->key)
		put_text(out, "{ ", x->key, ": ");
	if (x->needs == DRAFT_NEEDS_STEPS)
		put_script_name(d, r, out);
	else
		put_text(out, "", x->value ? x->value : r->argument, "");
	(void)fputs(x->key ? " }," : ",", out);
}

struct needs {
	size_t n_rules, n_left_out;
	bool is_alike, has_star;
};

static struct needs needs_of(const struct draft_table *t)
{
	struct needs n = {0};

	for (size_t i = 0; i < t->pair->n_columns; i++) {
		char *const *names = t->pair->columns[i]->names;
		n.is_alike |= names[0][0] && names[1][0] &&
			      strcasecmp(names[0], names[1]) != 0;
		n.has_star |=
			is_left_out(&t->rules[i]) && strchr(names[0], '*');
		n.n_left_out += is_left_out(&t->rules[i]);
		n.n_rules += t->rules[i].example && !is_left_out(&t->rules[i]);
	}
	return n;
}

/* To `except` a star is a pattern. A field of one side is not synced, either.
 */
static void put_left_out(const struct draft *d, const struct draft_table *t,
			 bool has_star, FILE *out)
{
	const size_t side = t->pair->lacks[0] != 0;

	(void)fputs(has_star ? " fields: [all," : " except: [", out);
	for (size_t i = 0; i < t->pair->n_columns; i++) {
		if (!is_left_out(&t->rules[i]))
			continue;
		if (has_star)
			put_text(out, " { ", d->sides[side].name, ":");
		put_text(out, " ", t->pair->columns[i]->names[side],
			 has_star ? " }," : ",");
	}
	(void)fputs("],", out);
}

static void put_columns(struct draft *d, const struct draft_table *t,
			struct needs n, FILE *out)
{
	Synod__Admin__ColumnPair *const *columns = t->pair->columns;

	if (n.n_left_out)
		put_left_out(d, t, n.has_star, out);
	(void)fputs(n.n_rules ? " conflicts: { fields: {" : "", out);
	for (size_t i = 0; i < t->pair->n_columns; i++) {
		if (!t->rules[i].example || is_left_out(&t->rules[i]))
			continue;
		put_text(out, " ", columns[i]->names[0], ": ");
		put_rule(d, &t->rules[i], out);
	}
	(void)fputs(n.n_rules ? "} }," : "", out);
}

static void put_table(struct draft *d, const struct draft_table *t, FILE *out)
{
	char *const *names = t->pair->tables;
	const char *name = draft_short(names[0]);
	const struct needs n = needs_of(t);
	/* Quotes and dots are each system's own. */
	bool is_shared = strcmp(name, draft_short(names[1])) == 0 &&
			 !strpbrk(name, ".\"`");

	if (is_shared && !n.n_rules && !n.n_left_out && !n.is_alike &&
	    !t->loss && strcmp(name, "all") != 0) {
		put_text(out, " ", name, ",");
		return;
	}
	(void)fputs(" {", out);
	if (is_shared)
		put_text(out, " table: ", name, ",");
	for (size_t i = 0; !is_shared && i < DRAFT_SIDES; i++) {
		put_text(out, " ", d->sides[i].name, ": ");
		put_text(out, "", names[i], ",");
	}
	(void)fputs(n.is_alike ? " names: alike," : "", out);
	(void)fputs(t->loss ? " lossy: allow," : "", out);
	put_columns(d, t, n, out);
	(void)fputs("},", out);
}

/* A key that stands twice is found once. */
static void put_scripts(struct draft *d, FILE *out)
{
	(void)fputs("scripts: {", out);
	for (size_t i = 0; i < d->n_tables; i++)
		for (size_t j = 0; j < d->tables[i].pair->n_columns; j++) {
			const struct draft_rule *r = &d->tables[i].rules[j];
			if (!r->example ||
			    r->example->needs != DRAFT_NEEDS_STEPS)
				continue;
			put_script_name(d, r, out);
			put_text(out, ": ", draft_rule_script(d, r->argument),
				 ", ");
		}
	(void)fputs("}\n", out);
}

/* The texts in force behind one of what is new. tables: what the sync says of
 * them; NULL: those that are ticked. */
static struct config_combine *combine_with(struct draft *d, const char *tables)
{
	struct config_combine *m = config_combine_new();
	char *text = NULL;
	size_t len = 0;
	FILE *out = open_memstream(&text, &len);

	CHECK(out);
	put_connections(d, out);
	put_scripts(d, out);
	put_text(out, "syncs: { ", d->name, ": {");
	put_text(out,
		 d->is_two_way ? " between: [" : " from: ", d->sides[0].name,
		 ",");
	put_text(out, d->is_two_way ? " " : " to: ", d->sides[1].name,
		 d->is_two_way ? "]," : ",");
	if (d->now.all->level >= LEVEL_RECOVERY)
		(void)fputs(" recovery: ask,", out);
	if (d->authority)
		put_text(out, " initial: { authority: ", d->authority, " },");
	if (d->is_replica_mode && !tables)
		(void)fputs(" apply_mode: replica,", out);
	(void)fprintf(out, " tables: %s", tables ? tables : "[");
	for (size_t i = 0; !tables && i < d->n_tables; i++)
		if (d->tables[i].is_ticked)
			put_table(d, &d->tables[i], out);
	(void)fputs(tables ? " } }\n" : "] } }\n", out);
	CHECK(fclose(out) == 0);
	config_combine_add(m, text);
	free(text);
	for (size_t i = 0; i < d->n_texts; i++)
		config_combine_add(m, d->texts[i]);
	return m;
}

/* What no text has any more is missed by the plan, which says so. */
static char *splice_new(const struct draft *d, struct config_combine *m,
			const char *text)
{
	for (size_t i = 0; i < DRAFT_SIDES; i++)
		(void)config_combine_take_active(m, "connections",
						 d->sides[i].name);
	CHECK(config_combine_take(m, "syncs", d->name));
	(void)config_combine_take_scripts(m);
	char *whole = config_combine_into(m, text);
	config_combine_free(m);
	return whole;
}

static const char empty[] = "synod: 1\n";
static const char alone[] =
	"# Only one sync. "
	"Other active syncs are kept unless you apply with --prune.\n"
	"synod: 1\n";

char *draft_text_look(struct draft *d, bool is_lossy)
{
	return splice_new(
		d,
		combine_with(d, is_lossy ? "all, names: alike, lossy: allow"
					 : "all, names: alike"),
		empty);
}

int draft_text_check_sides(struct draft *d)
{
	struct config_combine *m = combine_with(d, "all");
	struct config_problems problems;
	int rc = 0;

	(void)take_connections(d, m);
	char *text = splice_new(d, m, empty);
	config_problems_init(&problems);
	define_text_free(define_read(bytes_of_text(text), "the new sync",
				     connectors_at, &problems));
	if (problems.n && problems.items[0].code == PROBLEM_CONFLICT)
		rc = ctl_error(d->c, ERR_INVALID, problems.items[0].note, "%s",
			       problems.items[0].text);
	config_problems_clear(&problems);
	free(text);
	return rc;
}

/* -- the whole ------------------------------------------------------------- */

/* What only the plan can tell: whether the choices have taken away why a table
 * was left out. And --create is of a whole text: `all` of another sync would
 * make tables, too. */
static int try_written(struct draft *d)
{
	struct config_wanted w = d->wanted;

	w.with_pairs = w.creates;
	int rc = config_plan_ask(d->c, &w,
				 SYNOD__ADMIN__DEFINE_REQUEST__ACTION__PLAN);
	rc = rc ? rc : config_plan_refused(d->c, &w, d->c->response->define);
	for (size_t i = 0; !rc && i < d->c->response->define->n_pairs; i++) {
		const Synod__Admin__TablePair *p =
			d->c->response->define->pairs[i];
		if (p->n_lacks == DRAFT_SIDES && p->n_tables == DRAFT_SIDES &&
		    (p->lacks[0] || p->lacks[1]))
			rc = ctl_error(
				d->c, ERR_REFUSED,
				"create the tables yourself, or add an `except` list to that sync",
				"creating the missing tables would also create %.200s for sync '%s'",
				p->tables[0], p->sync);
	}
	return rc;
}

static void swap_texts(char **two)
{
	char *first = two[0];

	two[0] = two[1];
	two[1] = first;
}

/* As if the sides had been named the other way round. */
static void turn_sides(struct draft *d)
{
	const struct draft_side side = d->sides[0];

	d->sides[0] = d->sides[1];
	d->sides[1] = side;
	for (size_t i = 0; i < d->n_tables; i++) {
		const Synod__Admin__TablePair *p = d->tables[i].pair;
		const bool lacks = p->lacks[0];
		p->lacks[0] = p->lacks[1];
		p->lacks[1] = lacks;
		swap_texts(p->tables);
		for (size_t j = 0; j < p->n_columns; j++)
			swap_texts(p->columns[j]->names);
	}
}

/* The first side of `between` wins a first load, and names the fields. */
static struct config_combine *combine_ticked(struct draft *d)
{
	if (!d->first || strcmp(d->first, d->sides[0].name) == 0)
		return combine_with(d, NULL);
	turn_sides(d);
	struct config_combine *m = combine_with(d, NULL);
	turn_sides(d);
	return m;
}

static void write_ticked(struct draft *d)
{
	struct config_combine *m = combine_ticked(d);
	const char *around = d->n_texts ? d->texts[0] : empty;

	if (!d->is_alone)
		(void)take_in_force(d, m);
	free(d->wanted.file.text);
	d->wanted.file.text = splice_new(d, m, d->is_alone ? alone : around);
}

static bool allows_replica_mode(const struct draft *d,
				const Synod__Admin__Response *response)
{
	const Synod__Admin__DefineChange *note =
		config_plan_find_mode_note(response->define, d->name);

	return note && (note->marks & FINDING_REPLICA_IS_SAFE);
}

int draft_write(struct draft *d)
{
	size_t n_ticked = 0;
	bool has_left_out = false;

	config_file_clear(&d->wanted.file);
	d->wanted = (struct config_wanted){.file.name = "the definition"};
	for (size_t i = 0; i < d->n_tables; i++) {
		const struct draft_table *t = &d->tables[i];
		n_ticked += t->is_ticked;
		has_left_out |= t->is_ticked && t->state == DRAFT_LEFT_OUT;
		d->wanted.creates |= t->is_ticked &&
				     (t->pair->lacks[0] || t->pair->lacks[1]);
	}
	if (n_ticked == 0)
		return ctl_usage(
			d->c,
			"no table is selected; "
			"tables that are missing on a side or would lose data must be named explicitly");
	/* The look has planned all tables, and a part of them may be unsafe. */
	const bool may_be_replica = allows_replica_mode(d, d->look);

	d->is_replica_mode = false;
	write_ticked(d);
	if (!has_left_out && !may_be_replica &&
	    !(d->wanted.creates && d->now.all->n_syncs && !d->is_alone))
		return 0;
	const int rc = try_written(d);

	d->is_replica_mode = rc == 0 && may_be_replica &&
			     allows_replica_mode(d, d->c->response);
	if (d->is_replica_mode)
		write_ticked(d);
	return rc;
}
