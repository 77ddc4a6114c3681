#include "connectors/common/constraint/trigger.h"

#include <stdio.h>
#include <string.h>

#include "connectors/common/value/sql_token.h"
#include "proto/definition.pb-c.h"

enum { READ_MAX = 8 };

/* A walk over the text. */
struct walk {
	const struct trigger_place *p;
	struct token before, now, next;
	bool is_set, is_into; /* within such a list of targets */
	struct trigger_look look;
	bool can_refuse;
	struct bytes elsewhere; /* the first that it reads beside its row */
	void (*take)(void *ctx, const struct trigger_need *need); /* or NULL */
	void *ctx;
	/* For ON CONFLICT, and for FOR UPDATE of all that a statement reads. */
	struct trigger_need inserted, read[READ_MAX];
	size_t n_read;
	const struct token *asked; /* a column of its row; NULL: none */
	bool has_asked;            /* it is set */
};

static struct token token_behind(const struct token *t)
{
	return token_read(t->at + t->len);
}

static void step_walk(struct walk *w)
{
	w->before = w->now;
	w->now = w->next;
	w->next = token_behind(&w->now);
}

/* -- what it writes -------------------------------------------------------- */
static void note_first(struct bytes *first, const struct token *t)
{
	if (first->len == 0)
		*first = (struct bytes){(const uint8_t *)t->at, t->len};
}

/* The name of a table in a definition: its last part, and the one before. */
static struct token path_end(const char *path, struct token *schema)
{
	struct token t = token_read(path), last = {0};

	*schema = (struct token){0};
	for (; t.kind != TOKEN_END; t = token_behind(&t))
		if (token_is_name(&t)) {
			*schema = last;
			last = t;
		}
	return last;
}

static const struct connector_table *find_table(const struct trigger_place *p,
						const struct token *schema,
						const struct token *name)
{
	for (size_t i = 0; i < p->n_tables; i++) {
		const struct connector_table *t = &p->tables[i];
		struct token of, last = path_end(t->side->table, &of);

		if (t->side->is_target && last.len &&
		    token_is_same(&last, name) &&
		    (!of.len || !schema->len || token_is_same(&of, schema)))
			return t;
	}
	return NULL;
}

static bool has_column(const struct connector_table *t,
		       const struct token *name)
{
	for (size_t i = 0; i < t->side->n_columns; i++) {
		const char *column = t->side->columns[i];
		struct token c = {TOKEN_WORD, column, strlen(column)};

		if (c.len && token_is_same(&c, name))
			return true;
	}
	return false;
}

static void write_column(struct walk *w, const struct connector_table *t,
			 const struct token *name)
{
	bool is_synced = t && has_column(t, name);

	note_first(is_synced ? &w->look.synced : &w->look.local, name);
}

/* "schema.name" behind the cursor; the cursor stands on its last part then.
 * False: no name stands there. */
static bool read_name(struct walk *w, struct token *schema, struct token *name)
{
	*schema = (struct token){0};
	if (!token_is_name(&w->next))
		return false;
	step_walk(w);
	*name = w->now;
	while (token_is(&w->next, ".")) {
		step_walk(w);
		if (!token_is_name(&w->next))
			break;
		step_walk(w);
		*schema = *name;
		*name = w->now;
	}
	return true;
}

static void tell_need(struct walk *w, const char *right,
		      const struct token *schema, const struct token *name)
{
	if (w->take)
		w->take(w->ctx, &(struct trigger_need){right, *schema, *name});
}

static void write_table(struct walk *w, const char *right)
{
	struct token schema, name;

	if (!read_name(w, &schema, &name))
		return;
	tell_need(w, right, &schema, &name);
	w->inserted = (struct trigger_need){right, schema, name};
	note_first(find_table(w->p, &schema, &name) ? &w->look.synced
						    : &w->look.local,
		   &name);
}

static void pass_words(struct walk *w, const char *words)
{
	while (token_is_one(&w->next, words))
		step_walk(w);
}

/* "SET a = ..., b = ...": the columns say what it is. */
static void write_columns(struct walk *w, const struct connector_table *t)
{
	int depth = 0;
	bool is_column = true;

	for (step_walk(w); w->now.kind != TOKEN_END; step_walk(w)) {
		depth += token_is(&w->now, "(") - token_is(&w->now, ")");
		if (depth < 0 || token_is(&w->now, ";") ||
		    (depth == 0 && token_is_one(&w->now, "where from")))
			return;
		if (is_column && token_is_name(&w->now) &&
		    !token_is(&w->next, ".")) {
			write_column(w, t, &w->now);
			is_column = false;
		}
		if (token_is(&w->now, ","))
			is_column = depth == 0;
	}
}

/* FOR UPDATE, FOR NO KEY UPDATE, FOR SHARE, FOR KEY SHARE */
static void take_lock(struct walk *w)
{
	if (token_is(&w->now, "for") &&
	    token_is_one(&w->next, "update no share key"))
		for (size_t i = 0; i < w->n_read; i++)
			tell_need(w, "UPDATE", &w->read[i].schema,
				  &w->read[i].name);
	if (token_is(&w->now, ";"))
		w->n_read = 0;
}

static void take_update(struct walk *w)
{
	struct token schema, name;

	if (token_is(&w->before, "do") && w->inserted.name.len)
		tell_need(w, "UPDATE", &w->inserted.schema, &w->inserted.name);
	/* FOR UPDATE, ON DUPLICATE KEY UPDATE, ON CONFLICT ... DO UPDATE SET */
	if (token_is_one(&w->before, "for key") || token_is(&w->next, "set"))
		return;
	pass_words(w,
		   "low_priority ignore only or abort fail replace rollback");
	if (!read_name(w, &schema, &name))
		return;
	tell_need(w, "UPDATE", &schema, &name);
	const struct connector_table *t = find_table(w->p, &schema, &name);
	if (!t) {
		note_first(&w->look.local, &name);
		return;
	}
	while (w->next.kind != TOKEN_END && !token_is(&w->next, "set") &&
	       !token_is(&w->next, ";"))
		step_walk(w);
	if (token_is(&w->next, "set")) {
		step_walk(w);
		write_columns(w, t);
	}
}

static void take_insert(struct walk *w)
{
	/* replace() is a function as well, and so is insert(). */
	if (token_is(&w->next, "("))
		return;
	pass_words(
		w,
		"low_priority delayed high_priority ignore or abort fail replace rollback into only");
	write_table(w, "INSERT");
}

static void take_delete(struct walk *w)
{
	pass_words(w, "low_priority quick ignore");
	if (!token_is(&w->next, "from"))
		return;
	step_walk(w);
	pass_words(w, "only");
	write_table(w, "DELETE");
}

static void take_truncate(struct walk *w)
{
	if (token_is(&w->next, "("))
		return;
	pass_words(w, "table only");
	write_table(w, "TRUNCATE");
}

/* A query whose answer is thrown away runs a function for what it does. */
static void take_perform(struct walk *w)
{
	struct token schema, name;

	if (!read_name(w, &schema, &name) || !token_is(&w->next, "(") ||
	    token_is_one(&name, "set_config pg_advisory_lock "
				"pg_advisory_xact_lock"))
		return;
	note_first(token_is(&name, "pg_notify") ? &w->look.local
						: &w->look.unsure,
		   &name);
}

/* -- what it refuses ------------------------------------------------------- */
/* RAISE of PostgreSQL, unless it only tells something; RAISE() of SQLite. */
static bool raises_error(const struct walk *w)
{
	struct token reason =
		token_is(&w->next, "(") ? token_behind(&w->next) : w->next;

	return token_is(&w->now, "signal") ||
	       (token_is(&w->now, "raise") &&
		!token_is_one(&reason, "notice warning info log debug ignore"));
}

/* A table behind FROM or JOIN: not extract(... from new.day), nor what a
 * function gives. */
static bool reads_table(const struct walk *w)
{
	const struct token behind_name = token_behind(&w->next);

	return token_is_one(&w->now, "from join") && token_is_name(&w->next) &&
	       !token_is_one(&w->next, "new old select") &&
	       !token_is(&behind_name, "(");
}

/* Its name, without that of its schema. */
static struct token table_read(const struct walk *w)
{
	const struct token dot = token_behind(&w->next);

	return token_is(&dot, ".") ? token_behind(&dot) : w->next;
}

static void take_guard(struct walk *w)
{
	w->can_refuse |= raises_error(w);
	const struct token table = table_read(w);
	const struct token none = {0};
	if (reads_table(w)) {
		const struct token *schema =
			table.at == w->next.at ? &none : &w->next;
		note_first(&w->elsewhere, &table);
		tell_need(w, "SELECT", schema, &table);
		if (w->n_read < READ_MAX)
			w->read[w->n_read++] =
				(struct trigger_need){"SELECT", *schema, table};
	} else if (token_is_one(&w->now, "now current_date current_timestamp "
					 "clock_timestamp curdate sysdate "
					 "current_user session_user"))
		note_first(&w->elsewhere, &w->now);
}

/* -- its own row ----------------------------------------------------------- */
static bool begins_statement(const struct walk *w)
{
	return token_is(&w->before, ";") || w->before.kind == TOKEN_END ||
	       token_is_one(&w->before, "begin then else loop set") ||
	       (w->is_set && token_is(&w->before, ","));
}

static bool is_written(const struct walk *w, bool is_begin)
{
	return token_is(&w->next, ":=") ||
	       (is_begin && token_is(&w->next, "=")) || w->is_into;
}

/* NEW.column := ..., SET NEW.column = ..., INTO NEW.column; NEW as a whole. */
static void take_new(struct walk *w)
{
	bool is_begin = begins_statement(w);

	if (!token_is(&w->next, ".")) {
		if (is_written(w, is_begin))
			note_first(&w->look.unsure, &w->now);
		return;
	}
	step_walk(w);
	step_walk(w);
	if (!token_is_name(&w->now) || !is_written(w, is_begin))
		return;
	write_column(w, w->p->table, &w->now);
	w->has_asked |= w->asked && token_is_same(w->asked, &w->now);
}

static void follow_lists(struct walk *w)
{
	if (token_is(&w->now, "set"))
		w->is_set = true;
	if (token_is(&w->now, "into"))
		w->is_into = true;
	else if (token_is_one(&w->now, "from where using"))
		w->is_into = false;
	if (token_is(&w->now, ";"))
		w->is_set = w->is_into = false;
}

static void take_token(struct walk *w)
{
	follow_lists(w);
	take_guard(w);
	take_lock(w);
	if (token_is_one(&w->now, "insert replace merge"))
		take_insert(w);
	else if (token_is(&w->now, "update"))
		take_update(w);
	else if (token_is(&w->now, "delete"))
		take_delete(w);
	else if (token_is(&w->now, "truncate"))
		take_truncate(w);
	else if (token_is(&w->now, "perform"))
		take_perform(w);
	else if (token_is_one(&w->now, "execute call"))
		note_first(&w->look.unsure, &w->now);
	else if (token_is(&w->now, "new"))
		take_new(w);
	else if (w->p->is_before && token_is(&w->now, "return") &&
		 token_is(&w->next, "null"))
		note_first(&w->look.synced, &w->now); /* the row is left out */
}

/* -- the whole ------------------------------------------------------------- */
static enum trigger_kind kind_of(const struct trigger_look *l)
{
	if (l->unsure.len)
		return TRIGGER_UNSURE;
	if (l->synced.len && l->local.len)
		return TRIGGER_BOTH;
	if (l->synced.len)
		return TRIGGER_SYNCED;
	if (l->local.len)
		return TRIGGER_LOCAL;
	return l->guard.len ? TRIGGER_GUARD : TRIGGER_QUIET;
}

static void walk_body(struct walk *w, const char *body)
{
	w->next = token_read(body);
	for (step_walk(w); w->now.kind != TOKEN_END; step_walk(w))
		take_token(w);
	if (w->can_refuse)
		w->look.guard = w->elsewhere;
	w->look.kind = kind_of(&w->look);
}

struct trigger_look trigger_look(const struct trigger_place *p,
				 const char *body)
{
	struct walk w = {.p = p};

	walk_body(&w, body);
	return w.look;
}

void trigger_needs(const char *body,
		   void (*tell)(void *ctx, const struct trigger_need *need),
		   void *ctx)
{
	const struct trigger_place nowhere = {0};
	struct walk w = {.p = &nowhere, .take = tell, .ctx = ctx};

	walk_body(&w, body);
}

bool trigger_sets(const struct trigger_place *p, const char *body,
		  const char *column)
{
	const struct token asked = {TOKEN_WORD, column, strlen(column)};
	struct walk w = {.p = p, .asked = &asked};

	walk_body(&w, body);
	return w.has_asked;
}

bool trigger_asks(const struct connector_table *t, const char *body)
{
	struct token schema, name = path_end(t->side->table, &schema);
	struct walk w = {.next = token_read(body)};
	bool is_read = false;

	for (step_walk(&w); w.now.kind != TOKEN_END; step_walk(&w)) {
		const struct token read = table_read(&w);
		w.can_refuse |= raises_error(&w);
		is_read |= reads_table(&w) && token_is_same(&read, &name);
	}
	return w.can_refuse && is_read;
}

struct trigger_look trigger_look_column(const struct trigger_place *p,
					const char *column)
{
	const struct token name = {TOKEN_WORD, column, strlen(column)};
	struct walk w = {.p = p};

	write_column(&w, p->table, &name);
	w.look.kind = kind_of(&w.look);
	return w.look;
}

struct trigger_look trigger_look_unsure(const char *why)
{
	return (struct trigger_look){
		.kind = TRIGGER_UNSURE,
		.unsure = {(const uint8_t *)why, strlen(why)}};
}

bool trigger_must_run(enum trigger_kind kind)
{
	return kind == TRIGGER_LOCAL || kind == TRIGGER_BOTH ||
	       kind == TRIGGER_UNSURE;
}

static int shown_length(struct bytes b)
{
	return b.len > 64 ? 64 : (int)b.len;
}

const char *trigger_text(const struct trigger_look *l,
			 char out[TRIGGER_TEXT_MAX])
{
	const char *synced = (const char *)l->synced.data;
	const char *local = (const char *)l->local.data;
	const char *unsure = (const char *)l->unsure.data;

	switch (l->kind) {
	case TRIGGER_SYNCED:
		snprintf(
			out, TRIGGER_TEXT_MAX,
			"modifies replicated data (%.*s), so replicated rows would differ from their source",
			shown_length(l->synced), synced);
		break;
	case TRIGGER_LOCAL:
		snprintf(out, TRIGGER_TEXT_MAX,
			 "writes data that is not replicated (%.*s)",
			 shown_length(l->local), local);
		break;
	case TRIGGER_BOTH:
		snprintf(
			out, TRIGGER_TEXT_MAX,
			"modifies replicated data (%.*s) and writes other data (%.*s)",
			shown_length(l->synced), synced, shown_length(l->local),
			local);
		break;
	case TRIGGER_GUARD:
		snprintf(
			out, TRIGGER_TEXT_MAX,
			"rejects rows based on other data (%.*s), "
			"so a row that another side accepted may become a dead letter",
			shown_length(l->guard), (const char *)l->guard.data);
		break;
	case TRIGGER_UNSURE:
		snprintf(out, TRIGGER_TEXT_MAX,
			 "runs code that Synod cannot analyze (%.*s)",
			 shown_length(l->unsure), unsure);
		break;
	default:
		snprintf(out, TRIGGER_TEXT_MAX, "writes nothing");
	}
	return out;
}
