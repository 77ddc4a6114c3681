#include "bench/api/store.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "base/clock.h"
#include "bench/api/internal.h"

static void free_record(struct store_record *r)
{
	while (r->now) {
		struct store_version *v = r->now;
		r->now = v->older;
		json_decref(v->fields);
		free(v);
	}
	json_decref(r->unseen);
	free(r);
}

void store_clear(struct store *s)
{
	while (s->tables) {
		struct store_table *t = s->tables;
		s->tables = t->next;
		for (size_t i = 0; i < t->n; i++)
			free_record(t->records[i]);
		json_decref(t->numbers);
		json_decref(t->once);
		free(t->records);
		free(t->name);
		free(t);
	}
	json_decref(s->overwritten);
}

int64_t store_now_ms(const struct mock *m)
{
	struct clock clock = clock_system();
	return clock_wall_us(&clock) / 1000 + m->faults.skew_ms;
}

struct store_table *store_table(struct mock *m, const char *name)
{
	for (struct store_table *t = m->store.tables; t; t = t->next)
		if (!strcmp(t->name, name))
			return t;
	struct store_table *t = malloc(sizeof *t);
	CHECK(t);
	*t = (struct store_table){.next = m->store.tables,
				  .name = strdup(name),
				  .numbers = json_object(),
				  .once = json_object()};
	CHECK(t->name);
	m->store.tables = t;
	return t;
}

static struct store_record *look_up(const struct store_table *t, const char *id)
{
	json_int_t number = json_integer_value(json_object_get(t->numbers, id));
	return number ? t->records[number - 1] : NULL;
}

struct store_record *store_get(const struct store_table *t, const char *id)
{
	struct store_record *r = look_up(t, id);
	return r && !r->now->is_deleted ? r : NULL;
}

struct store_record *store_find(const struct store_table *t, const char *field,
				const char *text)
{
	for (size_t i = 0; i < t->n; i++) {
		const struct store_version *v = t->records[i]->now;
		char *has = store_plain(json_object_get(v->fields, field));
		bool is_it = !v->is_deleted && has && !strcmp(has, text);
		free(has);
		if (is_it)
			return t->records[i];
	}
	return NULL;
}

const struct store_version *store_listed(const struct mock *m,
					 const struct store_record *r)
{
	const struct store_version *v = r->now;
	if (!m->faults.late_ms)
		return v;
	int64_t then_ms = store_now_ms(m) - m->faults.late_ms;
	while (v && v->at_ms > then_ms)
		v = v->older;
	return v;
}

struct store_record *store_add(struct store_table *t, const char *id)
{
	struct store_record *r = id ? look_up(t, id) : NULL;
	if (r)
		return r;
	r = calloc(1, sizeof *r);
	/* The list doubles whenever its length is a power of two. */
	if (!(t->n & (t->n - 1)))
		t->records = reallocarray(t->records, 2 * t->n + 1,
					  sizeof(struct store_record *));
	CHECK(r && t->records);
	r->table = t;
	r->number = (int64_t)t->n + 1;
	r->unseen = json_object();
	if (id)
		snprintf(r->id, sizeof r->id, "%s", id);
	for (size_t i = t->n + 1; !id && (!*r->id || look_up(t, r->id)); i++)
		snprintf(r->id, sizeof r->id, "%zu", i);
	t->records[t->n++] = r;
	json_object_set_new_nocheck(t->numbers, r->id, json_integer(r->number));
	return r;
}

static struct store_version *add_version(struct mock *m, struct store_record *r)
{
	struct store_version *v = malloc(sizeof *v);
	CHECK(v);
	int64_t now_ms = store_now_ms(m);
	int64_t step_ms = m->faults.step_ms > 0 ? m->faults.step_ms : 1;
	bool lives = r->now && !r->now->is_deleted;
	*v = (struct store_version){.older = r->now,
				    .record = r,
				    .fields = lives ? json_copy(r->now->fields)
						    : json_object(),
				    .sequence = ++m->store.sequence,
				    .at_ms = now_ms,
				    .updated_ms = now_ms - now_ms % step_ms};
	r->now = v;
	return v;
}

static bool is_same(const json_t *a, const json_t *b)
{
	return json_equal(a ? a : json_null(), b ? b : json_null());
}

static void note_edit(struct mock *m, struct store_record *r, const char *field,
		      bool is_foreign)
{
	if (is_foreign) {
		json_object_set_new(r->unseen, field,
				    json_integer(r->now->sequence));
		return;
	}
	if (json_object_del(r->unseen, field))
		return;
	m->truth.n_overwritten++;
	json_array_append_new(
		m->store.overwritten,
		json_pack("{sssssssO?}", "table", r->table->name, "id", r->id,
			  "field", field, "value",
			  json_object_get(r->now->fields, field)));
}

void store_write(struct mock *m, struct store_record *r, json_t *fields,
		 bool is_foreign)
{
	bool is_new = !r->now || r->now->is_deleted;
	json_t *taken = json_copy(fields);
	if (!is_foreign)
		faults_bend(&m->faults, taken);
	struct store_version *v = add_version(m, r);
	const char *name;
	json_t *value;
	json_object_foreach(taken, name, value)
	{
		if (!is_new &&
		    !is_same(json_object_get(v->fields, name), value))
			note_edit(m, r, name, is_foreign);
		json_object_set(v->fields, name, value);
	}
	json_decref(taken);
	m->truth.n_created += !is_foreign && is_new;
	m->truth.n_updated += !is_foreign && !is_new;
	hooks_tell(m, v, is_new ? "created" : "updated");
}

void store_delete(struct mock *m, struct store_record *r, bool is_foreign)
{
	add_version(m, r)->is_deleted = true;
	if (!is_foreign) {
		m->truth.n_deleted++;
		m->truth.n_deleted_unseen +=
			(int64_t)json_object_size(r->unseen);
	}
	json_object_clear(r->unseen);
	hooks_tell(m, r->now, "deleted");
}

void store_show(const struct exchange *x, const struct store_version *v)
{
	if (x->is_foreign || x->fate != EXCHANGE_ANSWERED)
		return;
	const char *name;
	json_t *sequence;
	void *next;
	json_object_foreach_safe(v->record->unseen, next, name, sequence)
	{
		if (json_integer_value(sequence) <= v->sequence)
			json_object_del(v->record->unseen, name);
	}
}

json_t *store_before(const struct store_record *r)
{
	json_t *before = json_object();
	const char *name;
	json_t *value;
	json_object_foreach(r->now->fields, name, value)
	{
		const struct store_version *v = r->now->older;
		while (v && !v->is_deleted &&
		       is_same(json_object_get(v->fields, name), value))
			v = v->older;
		if (!v || v->is_deleted)
			continue;
		json_t *was = json_object_get(v->fields, name);
		json_object_set(before, name, was ? was : json_null());
	}
	return before;
}

char *store_dump(const json_t *value)
{
	/* With 15 digits a decimal of that length comes back as it was sent. */
	char *text = json_dumps(value, JSON_COMPACT | JSON_ENCODE_ANY |
					       JSON_REAL_PRECISION(15));
	CHECK(text);
	return text;
}

char *store_plain(const json_t *value)
{
	if (!value || json_is_null(value))
		return NULL;
	const char *text = json_string_value(value);
	return text ? strdup(text) : store_dump(value);
}
