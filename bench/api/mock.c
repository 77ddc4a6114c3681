#include "bench/api/mock.h"

#include <string.h>

#include "bench/api/routes.h"

uint16_t mock_port(const struct mock *m)
{
	return m->port;
}

void mock_switch(struct mock *m, struct faults faults)
{
	thread_lock(&m->lock);
	m->faults = faults;
	pthread_cond_broadcast(&m->changed);
	thread_unlock(&m->lock);
}

void mock_end_tokens(struct mock *m)
{
	thread_lock(&m->lock);
	json_object_clear(m->tokens);
	thread_unlock(&m->lock);
}

void mock_on_arrival(struct mock *m, mock_arrival_fn fn, void *ctx)
{
	thread_lock(&m->lock);
	m->on_arrival = fn;
	m->arrival_ctx = ctx;
	thread_unlock(&m->lock);
}

void mock_send_hooks(struct mock *m, uint16_t port, const char *path,
		     const char *secret)
{
	thread_lock(&m->lock);
	hooks_aim(&m->hooks, port, path, secret);
	thread_unlock(&m->lock);
}

static void write_text(struct mock *m, struct store_record *r, const char *text)
{
	json_t *fields = json_loads(text, 0, NULL);
	CHECK(json_is_object(fields));
	store_write(m, r, fields, true);
	json_decref(fields);
}

void mock_create(struct mock *m, const char *table, const char *fields,
		 char id[MOCK_ID_MAX])
{
	thread_lock(&m->lock);
	struct store_record *r = store_add(store_table(m, table), NULL);
	write_text(m, r, fields);
	if (id)
		memcpy(id, r->id, MOCK_ID_MAX);
	thread_unlock(&m->lock);
}

bool mock_edit(struct mock *m, const char *table, const char *id,
	       const char *fields)
{
	thread_lock(&m->lock);
	struct store_record *r = store_get(store_table(m, table), id);
	if (r)
		write_text(m, r, fields);
	thread_unlock(&m->lock);
	return r;
}

bool mock_delete(struct mock *m, const char *table, const char *id)
{
	thread_lock(&m->lock);
	struct store_record *r = store_get(store_table(m, table), id);
	if (r)
		store_delete(m, r, true);
	thread_unlock(&m->lock);
	return r;
}

struct mock_truth mock_truth(struct mock *m)
{
	thread_lock(&m->lock);
	struct mock_truth truth = m->truth;
	thread_unlock(&m->lock);
	return truth;
}

size_t mock_count(struct mock *m, const char *table)
{
	size_t n = 0;
	thread_lock(&m->lock);
	const struct store_table *t = store_table(m, table);
	for (size_t i = 0; i < t->n; i++)
		n += !t->records[i]->now->is_deleted;
	thread_unlock(&m->lock);
	return n;
}

char *mock_records(struct mock *m, const char *table)
{
	thread_lock(&m->lock);
	const struct store_table *t = store_table(m, table);
	json_t *rows = json_array();
	for (size_t i = 0; i < t->n; i++)
		if (!t->records[i]->now->is_deleted)
			json_array_append_new(
				rows, routes_record(t->records[i]->now));
	char *text = store_dump(rows);
	json_decref(rows);
	thread_unlock(&m->lock);
	return text;
}

char *mock_field(struct mock *m, const char *table, const char *id,
		 const char *field)
{
	thread_lock(&m->lock);
	const struct store_record *r = store_get(store_table(m, table), id);
	char *text =
		r ? store_plain(json_object_get(r->now->fields, field)) : NULL;
	thread_unlock(&m->lock);
	return text;
}

static char *dump_locked(struct mock *m, const json_t *list)
{
	thread_lock(&m->lock);
	char *text = store_dump(list);
	thread_unlock(&m->lock);
	return text;
}

char *mock_received(struct mock *m)
{
	return dump_locked(m, m->received);
}

size_t mock_requests_between(struct mock *m, int64_t from_us, int64_t until_us)
{
	size_t n = 0;
	thread_lock(&m->lock);
	for (int64_t i = 0; i < m->truth.n_requests; i++)
		n += m->arrivals_us[i] >= from_us &&
		     m->arrivals_us[i] < until_us;
	thread_unlock(&m->lock);
	return n;
}

size_t mock_busiest(struct mock *m, int64_t span_us)
{
	size_t most = 0, first = 0;
	CHECK(span_us > 0);
	thread_lock(&m->lock);
	for (size_t i = 0; i < (size_t)m->truth.n_requests; i++) {
		while (m->arrivals_us[i] - m->arrivals_us[first] >= span_us)
			first++;
		if (i - first + 1 > most)
			most = i - first + 1;
	}
	thread_unlock(&m->lock);
	return most;
}
