#include "bench/api/routes.h"

#include <stdlib.h>
#include <string.h>
#include <time.h>

enum { PAGE_ROWS = 100 };

/* The versions that a query finds, in the order of its answer. */
struct found {
	const struct store_version **versions;
	size_t n;
};

static int64_t number_of(const struct exchange *x, const char *name)
{
	const char *text = exchange_query(x, name);
	int64_t number = text ? strtoll(text, NULL, 10) : 0;
	return number < 0 ? 0 : number > INT32_MAX ? INT32_MAX : number;
}

/* Leaves *ms where the query has no such time. False: it is none. */
static bool read_time(const struct exchange *x, const char *name, int64_t *ms)
{
	const char *text = exchange_query(x, name);
	if (!text)
		return true;
	char *end;
	*ms = strtoll(text, &end, 10);
	if (!*end)
		return true;
	struct tm tm = {0};
	const char *rest = strptime(text, "%Y-%m-%dT%H:%M:%S", &tm);
	if (!rest)
		return false;
	*ms = (int64_t)timegm(&tm) * 1000;
	rest += *rest == '.';
	for (int64_t unit = 100; *rest >= '0' && *rest <= '9'; unit /= 10)
		*ms += (*rest++ - '0') * unit;
	return !strcmp(rest, "Z");
}

static int by_time(const void *a, const void *b)
{
	const struct store_version *v = *(const struct store_version *const *)a;
	const struct store_version *w = *(const struct store_version *const *)b;
	if (v->updated_ms != w->updated_ms)
		return v->updated_ms < w->updated_ms ? -1 : 1;
	return v->record->number < w->record->number ? -1 : v != w;
}

static int by_sequence(const void *a, const void *b)
{
	const struct store_version *v = *(const struct store_version *const *)a;
	const struct store_version *w = *(const struct store_version *const *)b;
	return v->sequence < w->sequence ? -1 : v != w;
}

/* Each record as a list shows it to this asker. The caller frees the list. */
static struct found gather(const struct mock *m, const struct exchange *x,
			   const struct store_table *t, bool is_exact)
{
	struct found f = {calloc(t->n + 1, sizeof(struct store_version *)), 0};
	CHECK(f.versions);
	if (m->faults.hides && !x->is_foreign)
		return f;
	for (size_t i = 0; i < t->n; i++) {
		const struct store_version *v =
			is_exact || x->is_foreign
				? t->records[i]->now
				: store_listed(m, t->records[i]);
		if (v)
			f.versions[f.n++] = v;
	}
	return f;
}

static size_t page_rows(const struct mock *m, const struct exchange *x)
{
	int64_t most = m->faults.page > 0 ? m->faults.page : PAGE_ROWS;
	int64_t asked = number_of(x, "limit");
	return (size_t)(asked && (asked < most || x->is_foreign) ? asked
								 : most);
}

/* A token is "ROWS SO FAR" and, unless pages shift, "_TIME_NUMBER" of the last
 * row. Returns the place of the page's first row. */
static size_t page_start(const struct exchange *x, const struct found *f,
			 size_t n_rows, size_t *n_given)
{
	int64_t page = number_of(x, "page");
	*n_given =
		page ? (size_t)(page - 1) * n_rows
		     : (size_t)(number_of(x, "offset") + number_of(x, "after"));
	const char *token = exchange_query(x, "after");
	const char *mark = token ? strchr(token, '_') : NULL;
	if (!mark)
		return *n_given;
	char *end;
	struct store_record record = {0};
	struct store_version last = {.record = &record,
				     .updated_ms = strtoll(mark + 1, &end, 10)};
	record.number = *end ? strtoll(end + 1, NULL, 10) : 0;
	const struct store_version *key = &last;
	size_t i = 0;
	while (i < f->n && by_time(&key, &f->versions[i]) >= 0)
		i++;
	return i;
}

static void tell_next(const struct mock *m, struct exchange *x,
		      const struct store_version *last, size_t n_given)
{
	json_t *token = m->faults.shifts > 0
				? json_sprintf("%zu", n_given)
				: json_sprintf("%zu_%lld_%lld", n_given,
					       (long long)last->updated_ms,
					       (long long)last->record->number);
	const char *since = exchange_query(x, "since");
	const char *until = exchange_query(x, "until");
	exchange_tell(x, "Link",
		      "<http://127.0.0.1:%u%s?since=%s&until=%s&limit=%zu"
		      "&after=%s>; rel=\"next\"",
		      m->port, x->path, since ? since : "", until ? until : "",
		      page_rows(m, x), json_string_value(token));
	json_object_set_new(x->answer, "next", token);
}

static bool find_listed(struct mock *m, struct exchange *x,
			const struct store_table *t, struct found *out)
{
	int64_t since_ms = INT64_MIN, until_ms = INT64_MAX;
	if (!read_time(x, "since", &since_ms) ||
	    !read_time(x, "until", &until_ms))
		return false;
	struct found f = gather(m, x, t, false);
	*out = (struct found){f.versions, 0};
	for (size_t i = 0; i < f.n; i++) {
		const struct store_version *v = f.versions[i];
		if (v->is_deleted == (x->n_parts > 2) &&
		    v->updated_ms >= since_ms && v->updated_ms <= until_ms)
			out->versions[out->n++] = v;
	}
	qsort(out->versions, out->n, sizeof(struct store_version *), by_time);
	return true;
}

/* The first row goes to the end, and all others move up by one. */
static void shift(struct mock *m, const struct store_version *first)
{
	if (first->record->now->is_deleted)
		return;
	json_t *nothing = json_object();
	m->faults.shifts--;
	store_write(m, first->record, nothing, true);
	json_decref(nothing);
}

static void list(struct mock *m, struct exchange *x, struct store_table *t)
{
	struct found f;
	if (!find_listed(m, x, t, &f)) {
		exchange_refuse(x, 400, "a time is RFC 3339 in UTC, or ms");
		return;
	}
	size_t n_rows = page_rows(m, x), n_given;
	size_t first = page_start(x, &f, n_rows, &n_given), i = first;
	size_t cap = m->faults.cap > 0 && !x->is_foreign ? (size_t)m->faults.cap
							 : SIZE_MAX;
	json_t *rows = json_array();
	for (; i < f.n && i - first < n_rows && n_given < cap; i++, n_given++)
		json_array_append_new(rows, routes_show(x, f.versions[i]));
	exchange_answer(x, 200, json_pack("{sosn}", "rows", rows, "next"));
	if (i > first && i < f.n && n_given < cap) {
		tell_next(m, x, f.versions[i - 1], n_given);
		if (m->faults.shifts > 0 && !x->is_foreign)
			shift(m, f.versions[0]);
	}
	m->truth.n_lists += !x->is_foreign;
	free(f.versions);
}

static void feed(struct mock *m, struct exchange *x, struct store_table *t)
{
	int64_t cursor = number_of(x, "cursor");
	m->truth.n_lists += !x->is_foreign;
	if (cursor && cursor < m->faults.oldest_cursor) {
		exchange_refuse(x, 410, "this cursor is too old");
		return;
	}
	struct found f = gather(m, x, t, true);
	qsort(f.versions, f.n, sizeof(struct store_version *), by_sequence);
	json_t *rows = json_array();
	size_t i = 0, n_rows = page_rows(m, x);
	for (; i < f.n && json_array_size(rows) < n_rows; i++) {
		if (f.versions[i]->sequence <= cursor)
			continue;
		cursor = f.versions[i]->sequence;
		json_array_append_new(rows, routes_show(x, f.versions[i]));
	}
	if (i == f.n && cursor < m->faults.oldest_cursor)
		cursor = m->faults.oldest_cursor;
	exchange_answer(x, 200,
			json_pack("{sososb}", "rows", rows, "cursor",
				  json_sprintf("%lld", (long long)cursor),
				  "last", i == f.n));
	free(f.versions);
}

static void find(struct mock *m, struct exchange *x, struct store_table *t)
{
	const char *field = exchange_query(x, "field");
	const char *value = exchange_query(x, "value");
	const char *part = exchange_query(x, "contains");
	if (!field || !(value || part)) {
		exchange_refuse(x, 400, "name a field, and value or contains");
		return;
	}
	struct found f = gather(m, x, t, false);
	json_t *rows = json_array();
	for (size_t i = 0; i < f.n; i++) {
		const struct store_version *v = f.versions[i];
		char *has = store_plain(json_object_get(v->fields, field));
		if (has && !v->is_deleted &&
		    (value ? !strcmp(has, value) : strstr(has, part) != NULL))
			json_array_append_new(rows, routes_show(x, v));
		free(has);
	}
	exchange_answer(x, 200, json_pack("{so}", "rows", rows));
	free(f.versions);
}

static void get_many(struct mock *m, struct exchange *x, struct store_table *t)
{
	const json_t *ids = json_object_get(x->json, "ids");
	if (!json_is_array(ids)) {
		exchange_refuse(x, 400, "the body needs a list of ids");
		return;
	}
	json_t *rows = json_array();
	for (size_t i = 0; i < json_array_size(ids); i++) {
		char *id = store_plain(json_array_get(ids, i));
		const struct store_record *r = routes_get(m, x, t, id);
		if (r)
			json_array_append_new(rows, routes_show(x, r->now));
		free(id);
	}
	exchange_answer(x, 200, json_pack("{so}", "rows", rows));
}

static void get(struct mock *m, struct exchange *x, struct store_table *t)
{
	const struct store_record *r = routes_get(m, x, t, x->parts[2]);
	if (!r)
		exchange_refuse(x, 404, "no such record");
	else if (x->n_parts == 3)
		exchange_answer(x, 200, routes_show(x, r->now));
	else
		exchange_answer(x, 200,
				json_pack("{so}", "before", store_before(r)));
}

bool routes_read(struct mock *m, struct exchange *x, struct store_table *t)
{
	if (exchange_is(x, "GET * *") || exchange_is(x, "GET * * deleted"))
		list(m, x, t);
	else if (exchange_is(x, "GET * * feed"))
		feed(m, x, t);
	else if (exchange_is(x, "GET * * find"))
		find(m, x, t);
	else if (exchange_is(x, "POST * * batch get"))
		get_many(m, x, t);
	else if (exchange_is(x, "GET * * *") ||
		 exchange_is(x, "GET * * * history"))
		get(m, x, t);
	else
		return false;
	return true;
}
