#include "connectors/mysql/probe.h"

#include "base/check.h"
#include "connectors/fold.h"
#include "connectors/stream/healing.h"

void my_probe_init(struct probe *p)
{
	*p = (struct probe){0};
	arena_init(&p->arena, 4096);
	arena_init(&p->item_arena, 65536);
}

void my_probe_free(struct probe *p)
{
	my_doubt_clear(&p->doubt);
	arena_free(&p->arena);
	arena_free(&p->item_arena);
}

void my_probe_drop(struct probe *p)
{
	p->is_open = false;
	p->n = p->next = p->n_items = p->next_item = 0;
	p->tried_ms = 0;
	my_doubt_clear(&p->doubt);
	arena_clear(&p->arena);
	arena_clear(&p->item_arena);
}

void my_probe_put(struct probe *p, const struct probe_want *want)
{
	CHECK(!p->is_open);
	my_probe_drop(p);
	my_fetch_init(&p->fetch, want->table, want->schema, &p->arena);
	p->keys = arena_alloc(&p->arena, (want->n + 1) * sizeof *p->keys);
	for (size_t i = 0; i < want->n; i++) {
		const struct bytes *key = &want->keys[i];
		p->keys[i].data = arena_copy(&p->arena, key->data, key->len);
		p->keys[i].len = key->len;
	}
	p->n = want->n;
	p->is_last = want->is_last;
	p->is_restore = want->is_restore;
	p->is_open = true;
}

/* -- reading --------------------------------------------------------------- */
static struct probe_item *find_item(struct probe *p, struct bytes key)
{
	for (size_t i = 0; i < p->n_items; i++)
		if (bytes_compare(p->items[i].key, key) == 0)
			return &p->items[i];
	return NULL;
}

/* A row that was asked for, or one whose key the server takes for equal. */
static void take_probed_row(struct probe *p, struct value *values, uint32_t n)
{
	const struct connector_table *t = p->fetch.table;
	struct value_buf key = {0}, all = {0};

	fold_key(t->table, values, &key);
	struct bytes as_key = {key.data, key.len};
	if (!key.len) /* nobody asked for it */
		return;
	struct probe_item *item = find_item(p, as_key);
	if (!item) {
		item = &p->items[p->n_items++];
		*item = (struct probe_item){
			.key = {arena_copy(&p->item_arena, key.data, key.len),
				key.len}};
	}
	item->unread = NULL;
	for (uint32_t i = 0; i < n; i++) {
		if (values[i].state == VALUE_UNREAD) {
			item->unread = (const char *)values[i].bytes.data;
			item->field = i;
			values[i].state = VALUE_NULL;
		}
		value_write(&all, &values[i]);
	}
	item->values = (struct bytes){
		arena_copy(&p->item_arena, all.data, all.len), all.len};
	value_buf_free(&key);
	value_buf_free(&all);
}

static void take_probed_rows(struct probe *p, MYSQL_RES *r, size_t n)
{
	uint32_t n_fields = (uint32_t)p->fetch.table->table->n_fields;
	struct value *values =
		arena_alloc(&p->item_arena, (n_fields + 1) * sizeof *values);

	p->items = arena_alloc(&p->item_arena,
			       (n + mysql_num_rows(r)) * sizeof *p->items);
	p->n_items = p->next_item = 0;
	for (size_t i = 0; i < n; i++)
		p->items[p->n_items++] =
			(struct probe_item){.key = p->keys[p->next + i]};
	while (my_fetch_row(&p->fetch, r, &p->item_arena, values))
		take_probed_row(p, values, n_fields);
}

int my_probe_read(struct probe *p, struct my_session *s, struct history *h,
		  struct err *e)
{
	size_t n = p->n - p->next;
	struct sql sql = {0};
	struct fetch_rows r;

	if (n > PROBE_KEYS_MAX)
		n = PROBE_KEYS_MAX;
	p->tried_ms = wait_now_ms();
	arena_clear(&p->item_arena);
	p->n_items = 0;
	my_fetch_select(&p->fetch, &sql);
	int error = my_fetch_these(&p->fetch, &p->keys[p->next], n, &sql, e);
	if (!error)
		error = my_fetch_at(s, sql.text, &r, e);
	sql_free(&sql);
	if (error)
		return error;
	p->place = r.from;
	p->passed = r.to;
	if (my_history_reaches(h, p->place)) {
		my_doubt_find(&p->doubt, &p->fetch, &r);
		take_probed_rows(p, r.rows, n);
	}
	my_fetch_free(&r);
	if (p->n_items == 0)
		return 0;
	(void)my_doubt_settle(&p->doubt, h, p->fetch.table->table->id);
	my_history_prune(h, p->place);
	p->next_read = p->next;
	p->next += n;
	return 1;
}

bool my_probe_is_settled(struct probe *p, struct history *h)
{
	int n = my_doubt_settle(&p->doubt, h, p->fetch.table->table->id);

	if (n == ERR_BUSY) {
		my_doubt_clear(&p->doubt);
		p->next = p->next_read;
		p->n_items = p->next_item = 0;
	}
	return n == 1;
}

/* -- giving ---------------------------------------------------------------- */
static bool decode_values(struct bytes encoded, struct value *values,
			  uint32_t n)
{
	struct value_reader r = value_reader(encoded);

	for (uint32_t i = 0; i < n; i++)
		if (!value_read(&r, &values[i]))
			return false;
	return true;
}

/* 1: given or left out; 0: no room. */
static int give_item(struct probe *p, const struct history *h,
		     const struct load_room *room,
		     const struct probe_item *item, struct err *e)
{
	const struct connector_table *t = p->fetch.table;
	uint32_t n = (uint32_t)t->table->n_fields;
	struct value *values = NULL;
	struct change_row row;

	if (my_history_is_stale(h, t->table->id, item->key, p->place))
		return 1;
	if (!load_has_room(room, item->key.len + item->values.len + 64))
		return 0;
	if (item->values.len) {
		values = arena_alloc(&p->item_arena, (n + 1) * sizeof *values);
		CHECK(decode_values(item->values, values, n));
		if (item->unread)
			values[item->field] = value_unread(item->unread);
	}
	int n_told = healing_row(t, item->key, values, &row, e);
	if (n_told > 0)
		change_add(room->w, &row);
	return n_told < 0 ? n_told : 1;
}

int my_probe_give(struct probe *p, const struct history *h,
		  const struct load_room *room, struct err *e)
{
	int result = 1;

	change_begin(room->w, p->is_restore ? TXN_RESTORE : TXN_HEAL,
		     connector_wall_us());
	while (p->next_item < p->n_items && result > 0) {
		result = give_item(p, h, room, &p->items[p->next_item], e);
		p->next_item += result > 0;
	}
	if (result < 0) {
		change_abort(room->w);
		return result;
	}
	change_end(room->w);
	if (p->next_item == p->n_items)
		p->n_items = p->next_item = 0;
	return 0;
}
