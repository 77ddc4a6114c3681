/* A file that was refused is older than the files that were read meanwhile.
 * When it is retried, those are scanned first, and it emits only the rows and
 * fields that they have not set. */
#include <stdlib.h>

#include "base/check.h"
#include "base/map.h"
#include "connectors/files/source/inner.h"

/* Memory for the keys of the newer files, with what the map needs for each. */
enum { MASK_BYTES_MAX = 128 << 20, KEY_OVERHEAD_BYTES = 96 };

struct drop_mask {
	/* Key to a bit for each field that is set; empty: the whole row. */
	struct map *rows;
	struct map *moved; /* keys whose rows went on under another key */
	size_t n_bytes;
	bool is_truncated;
	size_t next; /* the record to scan */
	struct drop_file *newer;
	struct change_writer scratch;
	struct value values[CHANGE_VALUES_MAX];
};

struct drop_mask *drop_mask_new(size_t first, const struct change_writer *w)
{
	struct drop_mask *m = mem_zero(1, sizeof *m);

	m->rows = map_new();
	m->moved = map_new();
	m->next = first;
	drop_scratch_init(&m->scratch, w);
	return m;
}

void drop_mask_free(struct drop_mask *m)
{
	if (!m)
		return;
	drop_file_free(m->newer);
	map_free(m->rows);
	map_free(m->moved);
	change_writer_free(&m->scratch);
	free(m);
}

static void note_change(struct drop_mask *m, const struct change *c)
{
	uint8_t bits[CHANGE_VALUES_MAX / 8] = {0};
	struct bytes set = {bits, 0}, before = {0};
	bool is_known = c->key.len && map_get(m->rows, c->key, &before);

	m->is_truncated |= c->op == CHANGE_TRUNCATE;
	if (c->op == CHANGE_MOVE) {
		map_put(m->rows, c->old_key, set);
		map_put(m->moved, c->old_key, set);
		m->n_bytes += 2 * (c->old_key.len + KEY_OVERHEAD_BYTES);
	}
	if (!c->key.len || (is_known && !before.len))
		return;
	if (c->op == CHANGE_PATCH) {
		CHECK(change_values(c, m->values) == 0);
		set.len = (c->n_values + 7) / 8;
		if (before.len)
			memcpy(bits, before.data, before.len);
		for (size_t i = 0; i < c->n_values; i++)
			if (value_is_told(&m->values[i]))
				bits[i / 8] |= (uint8_t)(1U << i % 8);
	}
	if (!is_known)
		m->n_bytes += c->key.len + set.len + KEY_OVERHEAD_BYTES;
	map_put(m->rows, c->key, set);
}

static int refuse(const char *why, struct err *e)
{
	return err_set(
		e, ERR_DATA,
		"the file is not retried because it could overwrite values from newer files, "
		"and %.200s; "
		"to read it anyway, copy it to a new name",
		why);
}

static int open_newer(struct drop_mask *m, const struct drop_file *f,
		      const struct drop_folder *folder,
		      const struct drop_known *k)
{
	struct stat s;
	int fd = k->entry.name[0] ? drop_folder_open(folder, k->entry.name, &s,
						     &(struct err){0})
				  : ERR_CHANGED;

	if (fd < 0)
		return fd;
	m->newer = drop_file_new(fd, &s, &k->entry, &f->sheet);
	return 0;
}

int drop_mask_scan(struct drop_mask *m, const struct drop_file *f,
		   const struct drop_folder *folder, const struct drop_place *p,
		   struct err *e)
{
	static const char gone[] = "one of those was removed or modified";
	struct change_reader r;
	struct change c;

	while (m->next < p->n_known && !drop_known_has_rows(&p->known[m->next]))
		m->next++;
	if (p->known[f->same].is_overtaken)
		return refuse(gone, e);
	if (m->next >= p->n_known)
		return 0;
	const struct drop_known *k = &p->known[m->next];

	if (!m->newer && open_newer(m, f, folder, k))
		return refuse(gone, e);
	int rc = drop_file_step(m->newer, &m->scratch, e);

	if (rc)
		return rc == ERR_IO ? rc
				    : refuse("one of those cannot be read", e);
	if (m->newer->phase != DROP_WEIGH &&
	    !drop_file_has_digest(m->newer, k->digest))
		return refuse(gone, e);
	for (drop_scratch_read(&m->scratch, &r); change_next(&r, &c) == 1;)
		note_change(m, &c);
	drop_scratch_clear(&m->scratch);
	if (m->n_bytes > MASK_BYTES_MAX)
		return refuse("those files have too many rows to check", e);
	if (m->newer->phase == DROP_DONE) {
		drop_file_free(m->newer);
		m->newer = NULL;
		m->next++;
	}
	return 1;
}

/* What is left of a row without the fields that newer files have set. */
static void add_rest(struct drop_mask *m, const struct change *c,
		     struct bytes set, size_t n_keys, struct change_writer *w)
{
	bool has_rest = false;

	CHECK(change_values(c, m->values) == 0);
	for (size_t i = n_keys; i < c->n_values; i++) {
		if (set.data[i / 8] >> i % 8 & 1)
			m->values[i] = (struct value){.state = VALUE_ABSENT};
		has_rest |= value_is_told(&m->values[i]);
	}
	if (!has_rest)
		return;
	change_turn(w, TXN_LOCAL, connector_wall_us());
	change_add(w, &(struct change_row){.op = CHANGE_PATCH,
					   .table_id = c->table_id,
					   .key = c->key,
					   .values = m->values,
					   .n_values = c->n_values});
}

/* Can the change neither be applied nor dropped without losing a value? */
static bool is_contested(const struct drop_mask *m, const struct change *c)
{
	struct bytes set = {0};

	if (c->op == CHANGE_TRUNCATE)
		return map_count(m->rows) > 0;
	if (c->op == CHANGE_MOVE && map_get(m->rows, c->old_key, &set))
		return true;
	if (!c->key.len || !map_get(m->rows, c->key, &set))
		return false;
	return c->op == CHANGE_MOVE || (c->op == CHANGE_DELETE && set.len) ||
	       map_get(m->moved, c->key, &set);
}

static void pass_change(struct drop_mask *m, const struct drop_file *f,
			const struct change *c, struct change_writer *w)
{
	struct bytes set = {0};
	bool is_set = c->key.len && map_get(m->rows, c->key, &set);
	bool is_part = is_set && set.len;

	if (m->is_truncated)
		return;
	if (is_contested(m, c))
		row_refuse(
			f->sheet.table,
			&(struct ingest_message){.topic = f->known.entry.name},
			"one of the file's changes was not applied because newer files have set those rows; "
			"copy this file and then the newer ones to new names",
			w);
	else if (is_part && (c->op == CHANGE_PUT || c->op == CHANGE_PATCH))
		add_rest(m, c, set, f->sheet.table->n_keys, w);
	else if (!is_set || (is_part && c->op == CHANGE_UNREAD))
		drop_scratch_pass(c, w);
}

int drop_mask_step(struct drop_mask *m, struct drop_file *f,
		   struct change_writer *w, struct err *e)
{
	int rc = drop_file_step(f, &m->scratch, e);
	struct change_reader r;
	struct change c;

	for (drop_scratch_read(&m->scratch, &r); change_next(&r, &c) == 1;)
		pass_change(m, f, &c, w);
	w->n_left_out += m->scratch.n_left_out;
	drop_scratch_clear(&m->scratch);
	return rc;
}
