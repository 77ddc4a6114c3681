/* The steps for the objects of code.h. One that blocks another change is
 * dropped early, and a later plan adds it again when all that it uses is there.
 */
#include <inttypes.h>
#include <string.h>

#include "base/digest.h"
#include "connectors/common/schema/diff_code_inner.h"
#include "connectors/common/schema/syntax.h"

/* -- the baseline ---------------------------------------------------------- */
static bool is_column(const struct schema_object *o)
{
	return o && (o->kind == OBJECT_COLUMN || o->kind == OBJECT_GENERATED);
}

/* It also covers the types of the columns that the object uses. */
static uint32_t digest_source(const struct schema_differ *d,
			      const struct code_pair *p)
{
	const struct schema_object *o = &p->source->base;
	uint64_t digest = digest64(o->options, strlen(o->options));

	for (size_t i = 0; i < o->uses.n; i++) {
		const struct schema_object *used = NULL;

		if (code_look_up(d->code->source, o->uses.names[i], &used) &&
		    is_column(used))
			digest =
				digest64_seed(used->definition,
					      strlen(used->definition), digest);
	}
	return (uint32_t)digest;
}

/* A table keeps its ID through a rename, and its name through a rebuild. Its
 * objects therefore have an entry for each. */
static struct baseline_entry make_entry(const struct schema_differ *d,
					const struct code_pair *p, bool by_id)
{
	const struct schema_object *o = &code_either(p)->base;
	const char *table = p->table ? table_pair_final_name(p->table) : "";

	if (p->table && by_id)
		table = schema_text(d->arena, "%" PRIu32, p->table->first_id);
	const char *name = schema_text(d->arena, "%s\n%s\n%s", o->definition,
				       table, o->name);

	return (struct baseline_entry){
		.kind = BASELINE_CODE,
		.name = (uint32_t)digest64(name, strlen(name))};
}

static void record_digest(struct schema_differ *d, const struct code_pair *p,
			  uint32_t digest)
{
	for (int by_id = 0; by_id < 2; by_id++) {
		struct baseline_entry entry = make_entry(d, p, by_id);

		entry.digest = digest;
		baseline_put(d->after, entry);
	}
}

/* False: the object is the target's own, or not of the sync. */
static bool find_digest(const struct schema_differ *d,
			const struct code_pair *p, uint32_t *digest)
{
	if (!p->table && code_either(p)->base.table[0])
		return false;
	for (int by_id = 0; by_id < 2; by_id++) {
		struct baseline_entry entry = make_entry(d, p, by_id);

		if (baseline_get(d->before, &entry)) {
			*digest = entry.digest;
			return true;
		}
	}
	return false;
}

static bool is_shared(const struct schema_differ *d, const struct code_pair *p)
{
	return find_digest(d, p, &(uint32_t){0});
}

static bool has_changed(const struct schema_differ *d,
			const struct code_pair *p)
{
	uint32_t digest = 0;

	return find_digest(d, p, &digest) &&
	       (!p->source || digest != digest_source(d, p));
}

/* -- comparisons ----------------------------------------------------------- */
/* PostgreSQL does not always print an expression as it was given. */
static bool is_alike(const struct schema_differ *d, const struct code_pair *p)
{
	return d->wanted.dialect == NATIVE_POSTGRES &&
	       p->source->kind != CODE_ROUTINE &&
	       p->source->kind != CODE_COMMENT &&
	       syntax_is_alike(p->source->base.options,
			       p->target->base.options);
}

/* Only the names count if the definitions cannot be compared. */
static bool is_equal(const struct schema_differ *d, const struct code_pair *p)
{
	const char *source = p->source->base.options;
	const char *target = p->target->base.options;

	return strcmp(source, target) == 0 || !source[0] || !target[0] ||
	       !schema_is_same_product(d->q->x.source, d->q->x.target) ||
	       (p->table && !translation_keeps_name(p->table)) ||
	       (is_alike(d, p) && !has_changed(d, p));
}

/* Is its table being renamed, rebuilt or dropped, or are its columns? */
static bool is_in_flux(const struct schema_differ *d, const struct code_pair *p)
{
	const struct table_pair *t = p->table;

	return t && (t->replaces || t->new_name || t->is_dropped ||
		     !d->is_settled[t - d->q->x.tables]);
}

static bool has_other_type(const struct schema_differ *d, const char *key)
{
	const struct schema_object *source = NULL, *target = NULL;

	return code_look_up(d->code->source, key, &source) &&
	       code_look_up(d->code->target, key, &target) &&
	       is_column(source) && is_column(target) &&
	       !syntax_is_alike(source->definition, target->definition);
}

/* A column that the source lacks may only have been renamed. */
static bool is_dropped_column(const struct schema_differ *d, const char *key)
{
	const struct schema_object *target = NULL;

	if (!code_look_up(d->code->target, key, &target) ||
	    !is_column(target) || code_look_up(d->code->source, key, NULL))
		return false;
	const size_t table = diff_find_table(d, target->table);

	return d->is_settled[table] && !d->q->x.tables[table].is_dropped &&
	       translation_keeps_name(&d->q->x.tables[table]);
}

/* Does the target's object prevent a change, or can it not be replaced? */
static bool must_drop_early(const struct schema_differ *d,
			    const struct code_pair *p)
{
	const struct schema_object *o = &p->target->base;

	if (p->target->kind == CODE_COMMENT || !has_changed(d, p))
		return false;
	for (size_t i = 0; i < o->uses.n; i++)
		if (has_other_type(d, o->uses.names[i]) ||
		    is_dropped_column(d, o->uses.names[i]))
			return true;
	if (!p->source || p->obstacle || is_in_flux(d, p) || is_equal(d, p))
		return false;
	if (p->target->kind == CODE_ROUTINE)
		return strncmp(p->source->base.parent, o->parent,
			       strlen(o->parent)) != 0;
	/* After a replacement, it would not be known whether that has
	 * happened. */
	return is_alike(d, p);
}

/* -- drops ----------------------------------------------------------------- */
static bool uses_key(const struct schema_object *o, const char *key)
{
	return name_list_has(o->uses, key) || name_list_has(o->calls, key);
}

/* The recursion is as deep as the dependencies are. */
static void drop_early(struct schema_differ *d, struct code_pair *p)
{
	const struct code_object *c = p->target;

	if (p->is_dropping || !is_shared(d, p) || c->kind > CODE_POLICY)
		return;
	p->is_dropping = true;
	name_list_add(&d->dropping, c->key, d->arena);
	diff_code_drop_users(d, c->key);
	diff_add_step(d, "drop", &c->base,
		      diff_make_change(
			      d, schema_text(d->arena, "%s; %s", c->drop,
					     p->source ? c->substitute : "")),
		      STEP_EARLY);
}

/* A generated column or a domain stays, and the routine's drop then fails. */
static void drop_caller(struct schema_differ *d, const struct schema_object *o)
{
	const size_t table = diff_find_table(d, o->table);

	if (o->kind == OBJECT_VIEW)
		diff_drop_view(d, o);
	if (table == SIZE_MAX || o->kind < OBJECT_DEFAULT)
		return;
	const struct table_pair *t = &d->q->x.tables[table];
	const struct matching m = diff_match(d, t);

	if (o->kind == OBJECT_DEFAULT || diff_keep_entry(d, &m, o))
		diff_add_step(d, "drop", o, writer_drop(&m.target, o),
			      STEP_EARLY);
}

void diff_code_drop_users(struct schema_differ *d, const char *key)
{
	const struct schema_model *target = d->q->x.target;

	if (!diff_allows_code(d))
		return;
	for (size_t i = 0; i < d->code->n; i++) {
		struct code_pair *p = &d->code->pairs[i];

		if (p->target && uses_key(&p->target->base, key))
			drop_early(d, p);
	}
	for (size_t i = 0; i < target->n; i++)
		if (name_list_has(target->objects[i].calls, key))
			drop_caller(d, &target->objects[i]);
}

static bool is_called(const struct schema_differ *d, const char *key)
{
	const struct schema_model *target = d->q->x.target;

	for (size_t i = 0; i < target->code->n; i++)
		if (target->code->objects[i].kind != CODE_COMMENT &&
		    name_list_has(target->code->objects[i].base.calls, key))
			return true;
	for (size_t i = 0; i < target->n; i++)
		if (name_list_has(target->objects[i].calls, key))
			return true;
	return false;
}

static bool has_source_all(const struct schema_differ *d, struct name_list keys)
{
	for (size_t i = 0; i < keys.n; i++)
		if (!code_look_up(d->code->source, keys.names[i], NULL))
			return false;
	return true;
}

static void follow_drop(struct schema_differ *d, const struct code_pair *p)
{
	const struct code_object *c = p->target;

	/* A comment goes with the object that it describes. */
	if (c->kind == CODE_COMMENT && !(has_source_all(d, c->base.uses) &&
					 has_source_all(d, c->base.calls)))
		return;
	if (c->kind == CODE_OTHER)
		diff_add_note(d, &c->base, "the source has dropped it");
	else if (!d->code->is_allowed)
		diff_add_note(d, &c->base, DIFF_CODE_IS_DROPPED);
	else if (c->kind == CODE_ROUTINE && is_called(d, c->key))
		diff_add_note(
			d, &c->base,
			"the source has dropped it, but the target still uses it");
	else
		diff_add_step(d, "drop", &c->base, diff_make_change(d, c->drop),
			      diff_late_time(d, c->base.table));
}

/* Why a mirrored object keeps its outdated definition; NULL: it does not. */
static const char *explain_difference(const struct schema_differ *d,
				      const struct code_pair *p)
{
	if (!is_shared(d, p))
		return "the target has its own under that name";
	if (!p->obstacle && d->code->is_allowed)
		return NULL;
	return schema_text(d->arena, "it has changed on the %s, and %s",
			   has_changed(d, p) ? "source" : "target",
			   p->obstacle ? p->obstacle
				       : "the sync lacks " DIFF_CODE_SETTING);
}

/* These notes come first, because status shows only some. */
static void plan_existing(struct schema_differ *d, const struct code_pair *p)
{
	if (p->is_dropping || is_in_flux(d, p))
		return;
	if (!p->source && is_shared(d, p))
		follow_drop(d, p);
	if (!p->is_in_scope)
		return;
	const char *why = is_equal(d, p) ? NULL : explain_difference(d, p);

	if (is_equal(d, p))
		record_digest(d, p, digest_source(d, p));
	else if (why && (p->source->kind != CODE_COMMENT || is_shared(d, p)))
		diff_add_note(d, &p->target->base, why);
}

void diff_code_drops(struct schema_differ *d)
{
	const struct code_plan *plan = d->code;

	for (size_t i = 0; plan && i < plan->n; i++) {
		struct code_pair *p = &plan->pairs[i];
		uint32_t digest = 0;

		if ((p->target || is_in_flux(d, p)) &&
		    find_digest(d, p, &digest))
			record_digest(d, p, digest);
		if (p->target && plan->is_allowed && must_drop_early(d, p))
			drop_early(d, p);
	}
	/* Row security ends before its policies do. */
	for (size_t i = plan ? plan->n : 0; i-- > 0;)
		if (plan->pairs[i].target)
			plan_existing(d, &plan->pairs[i]);
}

/* -- additions ------------------------------------------------------------- */
static bool is_present(const struct schema_differ *d, const char *key)
{
	return code_look_up(d->code->target, key, NULL) &&
	       !name_list_has(d->dropping, key);
}

bool diff_code_lacks_calls(const struct schema_differ *d,
			   const struct schema_object *o)
{
	for (size_t i = 0; d->code && i < o->calls.n; i++)
		if (!is_present(d, o->calls.names[i]))
			return true;
	return false;
}

static bool must_wait(const struct schema_differ *d,
		      const struct schema_object *o)
{
	for (size_t i = 0; i < o->uses.n; i++) {
		const char *key = o->uses.names[i];
		const size_t table = diff_find_table(d, key);

		if (diff_late_time(d, key) == STEP_DEFERRED ||
		    (table != SIZE_MAX && d->q->x.tables[table].replaces) ||
		    !is_present(d, key))
			return true;
	}
	return diff_late_time(d, o->table) == STEP_DEFERRED;
}

/* What the object uses, and the target is not about to get; or NULL. */
static const char *find_lack(const struct schema_differ *d,
			     struct name_list keys)
{
	for (size_t i = 0; i < keys.n; i++) {
		const char *key = keys.names[i];
		const char *member = strchr(key, '\n');
		const bool is_retyped = has_other_type(d, key);

		if (!is_retyped && (code_look_up(d->code->target, key, NULL) ||
				    code_look_up(d->code->wanted, key, NULL)))
			continue;
		return schema_text(d->arena, "it uses %s%s%.*s, which %s",
				   member ? member + 1 : "",
				   member ? " of " : "",
				   (int)strcspn(key, "\n"), key,
				   is_retyped ? "has another type on the target"
					      : "the target lacks");
	}
	return NULL;
}

/* In MariaDB and MySQL, a new trigger otherwise fires last. */
static const char *place_trigger(const struct schema_differ *d,
				 const struct schema_object *o)
{
	const struct ddl_writer *w = &d->others.target;

	for (size_t i = 0; i < o->details.n; i++) {
		const char *next = o->details.names[i];
		const char *body = syntax_after(o->statement, "for each row");

		if (is_present(d, code_member_key(o->table, next, d->arena)))
			return writer_text(w, "%.*sPRECEDES {%s} %s",
					   (int)(body - o->statement),
					   o->statement, next, body);
	}
	return o->statement;
}

static struct ddl_change write_code(const struct schema_differ *d,
				    const struct code_pair *p)
{
	const struct code_object *c = p->source;
	const char *sql = place_trigger(d, &c->base);

	if (d->wanted.dialect == NATIVE_POSTGRES && c->path[0] &&
	    writer_create_schema(&d->others.target, c->path))
		sql = schema_text(
			d->arena, "%s %s",
			writer_create_schema(&d->others.target, c->path), sql);
	if (p->target && !c->replaces)
		sql = schema_text(d->arena, "%s; %s", p->target->drop, sql);
	return diff_make_change(d,
				schema_text(d->arena, "%s%s", c->check, sql));
}

/* A check may call a routine, so the earlier rows need its old version. */
static enum step_time choose_code_time(struct schema_differ *d,
				       const struct code_pair *p)
{
	if (p->target && p->target->is_unguarded)
		return STEP_EARLY;
	if (must_wait(d, &p->source->base))
		return STEP_DEFERRED;
	if (p->source->kind != CODE_ROUTINE)
		return STEP_LATE;
	return p->target ? diff_time_between_rows(d) : STEP_EARLY;
}

static bool needs_step(const struct schema_differ *d, const struct code_pair *p)
{
	if (!p->target)
		return true;
	if (!d->code->is_allowed || p->obstacle || p->is_dropping)
		return false;
	return is_equal(d, p) ? p->target->is_unguarded : is_shared(d, p);
}

static void plan_addition(struct schema_differ *d, const struct code_pair *p)
{
	const struct schema_object *o = &p->source->base;
	const char *why = p->obstacle;

	if (!why && !d->code->is_allowed)
		why = DIFF_CODE_IS_MISSING;
	why = why ? why : find_lack(d, o->uses);
	why = why ? why : find_lack(d, o->calls);
	if (why) {
		if (p->source->kind != CODE_COMMENT)
			diff_add_note(d, o, why);
		return;
	}
	const enum step_time time = choose_code_time(d, p);

	if (time != STEP_DEFERRED)
		record_digest(d, p, digest_source(d, p));
	diff_add_step(d, p->target ? "replace" : "add", o, write_code(d, p),
		      time);
}

void diff_code_additions(struct schema_differ *d, bool are_routines)
{
	for (size_t i = 0; d->code && i < d->code->n; i++) {
		const struct code_pair *p = &d->code->pairs[i];

		if (p->is_in_scope && !is_in_flux(d, p) &&
		    (p->source->kind == CODE_ROUTINE) == are_routines &&
		    needs_step(d, p))
			plan_addition(d, p);
	}
}

/* -- rebuilds -------------------------------------------------------------- */
static bool is_attached(const struct code_pair *p, const struct table_pair *t)
{
	return p->table == t && p->target &&
	       (p->target->kind <= CODE_POLICY ||
		p->target->kind == CODE_OTHER);
}

const struct schema_object *diff_code_find_own(const struct schema_differ *d,
					       const struct table_pair *t)
{
	for (size_t i = 0; d->code && i < d->code->n; i++) {
		const struct code_pair *p = &d->code->pairs[i];

		if (is_attached(p, t) &&
		    (!d->code->is_allowed || p->target->kind == CODE_OTHER ||
		     !is_shared(d, p)))
			return &p->target->base;
	}
	return NULL;
}

/* In PostgreSQL, the triggers and policies move in the same transaction, so
 * that applications never miss them. A later plan adds the rest. */
struct ddl_change diff_code_swap(struct schema_differ *d,
				 const struct table_pair *t,
				 struct ddl_change swap)
{
	const char **sql = &swap.statements[0].sql;

	if (!diff_allows_code(d) ||
	    diff_late_time(d, t->target) == STEP_DEFERRED)
		return swap;
	for (size_t i = 0; i < d->code->n; i++) {
		struct code_pair *p = &d->code->pairs[i];

		if (!is_attached(p, t) || p->target->kind == CODE_OTHER ||
		    p->is_dropping || !is_shared(d, p))
			continue;
		p->is_dropping = true;
		*sql = schema_text(d->arena, "%s; %s", p->target->drop, *sql);
		if (p->source && d->wanted.dialect == NATIVE_POSTGRES)
			*sql = schema_text(
				d->arena, "%s %s;", *sql,
				p->obstacle || diff_code_lacks_calls(
						       d, &p->source->base)
					? p->source->substitute
					: p->source->base.statement);
	}
	diff_code_drop_users(d, t->replaces);
	for (const struct schema_object *o = d->others.target.table.begin;
	     o != d->others.target.table.end; o++)
		if (o->is_materialized && name_list_has(o->uses, t->replaces))
			diff_drop_view(d, o);
	return swap;
}

bool diff_allows_code(const struct schema_differ *d)
{
	return d->code && d->code->is_allowed;
}
