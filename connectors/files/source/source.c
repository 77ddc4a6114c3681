/* The capture: one file at a time, of the tables in turn. A position is a
 * version and the drop_place of each table, of those that are paused too. */
#include "connectors/files/source/source.h"

#include <inttypes.h>
#include <poll.h>
#include <stdio.h>
#include <stdlib.h>

#include "base/advice.h"
#include "base/check.h"
#include "base/digest.h"
#include "connectors/duckdb/scan.h"
#include "connectors/files/files.h"
#include "connectors/files/source/inner.h"
#include "proto/definition.pb-c.h"
#include "proto/resend.h"

/* A poll starts no step after WORK_US. A step of a workbook or a Parquet file
 * can take longer, and is not interrupted. Folders are
 * looked at every LOOK_US, and large ones for no more than a LOOK_SHARE-th of
 * the time. */
enum { WORK_US = 100000, LOOK_US = 250000, LOOK_SHARE = 10, NAP_MS = 50 };

struct drop_table {
	struct drop_folder folder;
	struct drop_place place;
	int64_t look_us;
	struct err problem; /* of the last look */
};

struct capture_handle {
	struct capture_setup setup;
	struct option_source options;
	struct drop_manner manner;
	struct ingest *in;
	struct drop_table *tables;
	enum drop_version version;
	size_t n_known_max;      /* records of each table */
	struct value_buf paused; /* their places */
	struct drop_file *file;  /* NULL: none is open */
	struct drop_mask *mask;  /* NULL: it is not a file that is retried */
	bool has_scanned;
	struct value_buf deletes; /* that are due: varint table, key */
	size_t n_deletes_sent;    /* bytes of it */
	size_t at;                /* its table, or the one whose turn it is */
};

/* -- options --------------------------------------------------------------- */

static uint64_t digest_text(const char *text, uint64_t seed)
{
	return digest64_seed(text, strlen(text), seed);
}

/* A file that was refused is tried again when this is another one. */
static uint64_t digest_options(const struct connector_target *target,
			       const struct row_table *t)
{
	const Synod__Definition__Connection *k = target->connection;
	uint64_t d = 0;

	for (size_t i = 0; i < k->n_options; i++)
		d = digest_text(k->options[i]->value,
				digest_text(k->options[i]->name, d));
	for (size_t i = 0; i < t->n_fields; i++)
		d = digest_text(t->fields[i].name,
				d + t->fields[i].has_default);
	return d;
}

void drop_check(const struct connector_target *t,
		const struct connector_table *tables, size_t n,
		struct connector_findings *out)
{
	const struct option_source o = files_options(t);
	struct drop_table *table = mem_zero(1, sizeof *table);
	struct drop_manner manner;
	char root[PATH_MAX];
	struct err e;

	for (size_t i = 0; i < n; i++) {
		const char *name = tables[i].side->table;
		if (!tables[i].side->is_source)
			continue;
		if (drop_manner_read(&o, &manner, root, &e) ||
		    drop_folder_init(&table->folder, root, name, &e))
			connector_find(out, true, name, NULL, "%s", e.text);
		else if (drop_folder_look(&table->folder, &table->place, 0, &e))
			connector_find(
				out, true, name, NULL,
				"%s; create it, or use a file pattern such as *.csv",
				e.text);
		else if (strstr(name, ".parquet") &&
			 duck_scan_check(manner.library, &e))
			connector_find(out, false, name, NULL, "%s", e.text);
	}
	free(table);
	ingest_check(&o, 0, tables, n, out);
}

/* -- the handle ------------------------------------------------------------ */

int drop_open(const struct capture_setup *setup, struct capture_handle **out,
	      struct err *e)
{
	struct capture_handle *h = mem_zero(1, sizeof *h);
	char root[PATH_MAX];
	struct stat s;

	h->setup = *setup;
	h->options = files_options(&h->setup.target);
	h->tables = mem_zero(setup->n_tables + 1, sizeof h->tables[0]);
	int rc = drop_manner_read(&h->options, &h->manner, root, e);
	if (rc == 0 && stat(root, &s))
		rc = err_set(e, ERR_NOTFOUND,
			     "directory %.300s does not exist; "
			     "create it, or correct `path`",
			     root);
	if (rc == 0)
		rc = ingest_open(&h->setup, &h->options, 0, &h->in, e);
	for (size_t i = 0; rc == 0 && i < setup->n_tables; i++) {
		struct drop_folder *f = &h->tables[i].folder;
		f->options_digest =
			digest_options(&setup->target, &h->in->tables[i]);
		f->is_newest_first = h->manner.is_full;
		rc = drop_folder_init(f, root, setup->tables[i].side->table, e);
	}
	if (rc) {
		drop_close(h);
		return rc;
	}
	h->in->has_snapshots = h->manner.is_full;
	*out = h;
	return 0;
}

static void close_file(struct capture_handle *h)
{
	for (size_t i = 0; h->file && i < h->file->sheet.table->n_fields; i++)
		h->file->sheet.table->fields[i].keeps_value = false;
	drop_file_free(h->file);
	h->file = NULL;
	drop_mask_free(h->mask);
	h->mask = NULL;
}

void drop_close(struct capture_handle *h)
{
	if (!h)
		return;
	close_file(h);
	ingest_close(h->in);
	value_buf_free(&h->paused);
	value_buf_free(&h->deletes);
	for (size_t i = 0; i < h->setup.n_tables; i++)
		drop_place_clear(&h->tables[i].place);
	free(h->tables);
	free(h);
}

/* Takes *p. A table whose rows are to be told again has no place any more. */
static void take_place(struct capture_handle *h, struct drop_place *p)
{
	if (capture_is_paused(&h->setup, p->table_id))
		drop_place_write(p, h->version, &h->paused);
	for (size_t i = 0; i < h->setup.n_tables; i++) {
		struct drop_place *own = &h->tables[i].place;
		if (own->table_id != p->table_id)
			continue;
		if (own->load != p->load) {
			own->floor.changed_ns = 0;
			free(own->columns.list);
			own->columns = p->columns;
			p->columns = (struct drop_columns){0};
			break;
		}
		drop_place_clear(own);
		*own = *p;
		return;
	}
	drop_place_clear(p);
}

static void choose_version(struct capture_handle *h, uint64_t found)
{
	size_t share =
		DROP_KNOWN_ALL / (h->setup.n_tables + h->setup.n_paused + 1);

	h->version = h->setup.level >= LEVEL_FILES || found == DROP_V2
			     ? DROP_V2
			     : DROP_V1;
	if (h->setup.level >= LEVEL_COMPLETE_LOG || found == DROP_V3)
		h->version = DROP_V3;
	h->n_known_max = share < DROP_KNOWN_MIN   ? DROP_KNOWN_MIN
			 : share > DROP_KNOWN_MAX ? DROP_KNOWN_MAX
						  : share;
	if (h->version != DROP_V1)
		return;
	h->n_known_max = DROP_KNOWN_V1;
	/* Until the option can be set, nothing is refused for lack of it. */
	h->manner.dialect = DROP_CSV;
	h->manner.is_text_only = true;
}

int drop_start(struct capture_handle *h, struct bytes position, struct err *e)
{
	struct value_reader r = value_reader(position);
	uint64_t found = position.len ? value_read_varint(&r) : DROP_V1;
	bool is_good = found >= DROP_V1 && found <= DROP_V3;

	close_file(h);
	choose_version(h, found);
	h->paused.len = h->deletes.len = h->n_deletes_sent = 0;
	for (size_t i = 0; i < h->setup.n_tables; i++) {
		const struct connector_table *t = &h->setup.tables[i];
		struct drop_table *own = &h->tables[i];

		own->look_us = 0;
		own->folder.version = h->version;
		own->folder.n_waiting = own->folder.next = 0;
		drop_place_clear(&own->place);
		own->place = (struct drop_place){
			.table_id = t->table->id,
			.load = resend_stamp(t->side),
			.floor.changed_ns =
				t->wants_load ? 0 : connector_wall_us() * 1000,
			.below = {.n = UINT32_MAX, .changed_ns = INT64_MAX}};
	}
	while (is_good && r.at != r.end) {
		struct drop_place p;

		is_good = drop_place_read(&r, (enum drop_version)found, &p);
		take_place(h, &p);
	}
	return is_good ? 0
		       : err_set(e, ERR_CORRUPT,
				 "the stored position of the files source is invalid" ADVICE_BUG);
}

/* -- files ----------------------------------------------------------------- */

static void add_letter(struct capture_handle *h, const char *name,
		       const char *why, struct change_writer *w)
{
	row_refuse(&h->in->tables[h->at],
		   &(struct ingest_message){.topic = name}, why, w);
}

static void forget_begun(struct drop_place *p)
{
	p->begun = (struct drop_known){0};
	p->n_told = 0;
}

/* Of a file without a record nobody knows whether its content was read. Reading
 * it could undo newer files, so a person decides. */
static void check_below(struct capture_handle *h, struct change_writer *w)
{
	struct drop_table *t = &h->tables[h->at];
	const struct drop_below *now = &t->folder.below, *was = &t->place.below;
	char why[2 * DROP_WHY_BYTES];

	if (now->n > was->n ||
	    (h->version != DROP_V1 && now->changed_ns > was->changed_ns &&
	     now->sum != was->sum)) {
		snprintf(
			why, sizeof why,
			"files older than the last %zu files read, or than the sync, were added or modified; "
			"they are skipped because they could overwrite newer values; "
			"to read one, copy it to a new name%s",
			h->n_known_max,
			h->manner.is_full ? " with its date" : "");
		add_letter(h, h->setup.tables[h->at].side->table, why, w);
	}
	t->place.below = *now;
}

/* The next export waits until the deletes of this one are done. */
static void check_export(struct capture_handle *h, struct change_writer *w)
{
	struct drop_table *t = &h->tables[h->at];
	struct drop_export *x = &t->place.export;

	if (!h->manner.is_full || !x->id || x->stage != DROP_DUE)
		return;
	if (drop_export_is_present(&t->place)) {
		if (!x->is_held)
			t->folder.n_waiting = t->folder.next;
	} else if (t->folder.n_unread == 0) {
		add_letter(
			h, h->setup.tables[h->at].side->table,
			"the last full export was removed or replaced by a rejected file before the rows that it lacks were deleted; "
			"restore it, or deliver a new export",
			w);
		x->stage = DROP_GONE;
	}
}

static void look(struct capture_handle *h, struct change_writer *w)
{
	struct drop_table *t = &h->tables[h->at];
	struct drop_place *p = &t->place;
	int64_t from_us = connector_now_us();
	char why[DROP_WHY_BYTES];

	t->problem.code = 0;
	int rc = drop_folder_look(&t->folder, p,
				  (connector_wall_us() - h->manner.settle_us) *
					  1000,
				  &t->problem);
	t->look_us =
		from_us + LOOK_US + (connector_now_us() - from_us) * LOOK_SHARE;
	if (rc)
		return;
	if (p->begun.entry.name[0] && !t->folder.has_begun) {
		snprintf(why, sizeof why,
			 "the file disappeared after %" PRIu64
			 " of its rows were read; restore it",
			 p->n_told);
		add_letter(h, p->begun.entry.name, why, w);
		forget_begun(p);
	}
	check_below(h, w);
	check_export(h, w);
}

/* Stores the record of a file, and gives the turn to the next table. */
static void finish(struct capture_handle *h, struct drop_known k, size_t same)
{
	struct drop_table *t = &h->tables[h->at];

	if (strcmp(t->place.begun.entry.name, k.entry.name) == 0)
		forget_begun(&t->place);
	drop_place_add(&t->place, &k, same);
	drop_place_trim(&t->place, h->n_known_max, t->folder.unread_created_ns);
	t->folder.n_unread--;
	close_file(h);
	if (t->folder.next == DROP_WAITING_MAX)
		t->look_us = 0;
	h->at = (h->at + 1) % h->setup.n_tables;
}

static void refuse(struct capture_handle *h, struct drop_known k,
		   const struct err *why, struct change_writer *w)
{
	struct drop_table *t = &h->tables[h->at];
	size_t same = drop_place_match(&t->place, &k,
				       h->file ? h->file->v1_digest : 0);
	size_t at = drop_place_find(&t->place, k.entry.name);

	/* A file that was read keeps its record while it cannot be opened. */
	if (!h->file && at != DROP_NONE && !t->place.known[at].refused_under) {
		const struct drop_entry now = k.entry;

		k = t->place.known[at];
		k.entry.changed_ns = now.changed_ns;
		if (!k.entry.written_ns)
			k.entry = now;
		if (same == DROP_NONE)
			add_letter(h, now.name, why->text, w);
		finish(h, k, at);
		return;
	}
	add_letter(h, k.entry.name, why->text, w);
	meter_add(h->setup.target.meters, METER_FILES_REFUSED, 1);
	k.refused_under = t->folder.options_digest;
	k.is_overtaken = same != DROP_NONE && t->place.known[same].is_overtaken;
	finish(h, k, same);
}

static bool is_as_listed(const struct stat *s, const struct drop_entry *a)
{
	return s->st_ctim.tv_sec == a->changed_ns / 1000000000 &&
	       s->st_ctim.tv_nsec == a->changed_ns % 1000000000;
}

/* 1: a file is open, or was dealt with; 0: this table has none. */
static int open_next(struct capture_handle *h, struct change_writer *w,
		     struct err *e)
{
	struct drop_table *t = &h->tables[h->at];
	struct drop_folder *folder = &t->folder;
	struct stat s;

	if (folder->next == folder->n_waiting &&
	    connector_now_us() >= t->look_us)
		look(h, w);
	if (folder->next == folder->n_waiting)
		return 0;
	const struct drop_entry *a = &folder->waiting[folder->next++];
	size_t at = drop_place_find(&t->place, a->name);

	/* It may have lost its record since it was listed. */
	if (at == DROP_NONE && drop_place_is_below(&t->place, a) &&
	    strcmp(a->name, t->place.begun.entry.name) != 0)
		return 1;
	int fd = drop_folder_open(folder, a->name, &s, e);
	if (fd == ERR_DATA)
		refuse(h,
		       (struct drop_known){*a, .key = drop_entry_key(a->name)},
		       e, w);
	if (fd < 0)
		return fd == ERR_IO ? err_wrap(e, a->name) : 1;
	h->file = drop_file_new(
		fd, &s, a,
		&(struct drop_sheet){.in = h->in,
				     .table = &h->in->tables[h->at],
				     .manner = &h->manner,
				     .selector = folder->selector});
	at = drop_place_find_earlier(&t->place, a);
	if (at != DROP_NONE && !t->place.known[at].refused_under &&
	    !h->manner.is_full)
		h->file->prefix_bytes = t->place.known[at].entry.size;
	/* It was renamed or touched meanwhile, and may still come first. */
	if (!is_as_listed(&s, a)) {
		close_file(h);
		folder->n_waiting = folder->next;
	}
	return 1;
}

/* One that had arrived before the newer one is merely out of date. */
static void skip_export(struct capture_handle *h, struct change_writer *w)
{
	const struct drop_export *x = &h->tables[h->at].place.export;
	const struct drop_known k = h->file->known;
	struct err e;

	if (k.entry.changed_ns > x->arrived_ns) {
		err_set(&e, ERR_DATA,
			"the export is older than %.100s, which was already applied; "
			"to apply it anyway, copy it to a name without a date",
			x->name);
		refuse(h, k, &e, w);
		return;
	}
	err_set(&e, ERR_DATA,
		"skipped the full export %.100s, because %.100s is newer",
		k.entry.name, x->name);
	if (h->setup.callbacks.event)
		h->setup.callbacks.event(h->setup.callbacks.ctx,
					 "export_skipped", &e);
	finish(h, k, h->file->same);
}

/* Content that was read before counts again if it is delivered as a newer
 * export, because other exports may have come in between. */
static bool is_export_repeated(struct drop_place *p, const struct drop_file *f)
{
	struct drop_export *x = &p->export;
	const struct drop_entry *a = &f->known.entry;

	if (!x->id)
		return p->known[f->same].entry.written_ns != a->written_ns;
	if (drop_export_id(&f->known) != x->id)
		return drop_age_compare(drop_export_age(a), x->age) > 0;
	memcpy(x->name, a->name, sizeof x->name);
	if (x->stage == DROP_GONE)
		x->stage = DROP_DUE;
	return x->stage == DROP_READING;
}

/* A touched export keeps the record of a file that was read. That of a refused
 * one would have it applied after another touch, or a change of the options. */
static bool is_read_again(struct capture_handle *h, struct change_writer *w)
{
	struct drop_place *p = &h->tables[h->at].place;
	struct err e;

	if (!h->manner.is_full || !is_export_repeated(p, h->file))
		return false;
	if (h->version < DROP_V3 || !drop_export_check_touch(p, h->file, &e))
		return true;
	add_letter(h, h->file->known.entry.name, e.text, w);
	meter_add(h->setup.target.meters, METER_FILES_REFUSED, 1);
	return false;
}

/* With its digest: it may have been read before, in whole or in part. */
static void recognize(struct capture_handle *h, struct change_writer *w)
{
	struct drop_place *p = &h->tables[h->at].place;
	struct drop_file *f = h->file;
	size_t at = drop_place_find_earlier(p, &f->known.entry);
	const bool is_full = h->manner.is_full;
	struct err e;

	f->same = drop_place_match(p, &f->known, f->v1_digest);
	if (f->same != DROP_NONE && !p->known[f->same].refused_under &&
	    !is_read_again(h, w)) {
		f->known.n_rows = p->known[f->same].n_rows;
		finish(h, f->known, f->same);
		return;
	}
	if (is_full && drop_export_check_age(&f->known.entry, &e)) {
		refuse(h, f->known, &e, w);
		return;
	}
	if (is_full && drop_age_compare(drop_export_age(&f->known.entry),
					p->export.age) < 0) {
		skip_export(h, w);
		return;
	}
	if (f->same != DROP_NONE && !is_full) {
		h->mask = drop_mask_new(f->same + 1, w);
		h->has_scanned = false;
	}
	if (h->version >= DROP_V3 && !h->mask)
		f->sheet.counts = &f->counts;
	if (p->begun.key == f->known.key &&
	    drop_file_has_digest(f, p->begun.digest))
		f->n_to_skip = p->n_told;
	else if (f->prefix_digest && p->known[at].n_rows &&
		 f->prefix_digest == p->known[at].digest)
		f->n_to_skip = p->known[at].n_rows - !f->is_prefix_whole;
}

static int step(struct capture_handle *h, struct change_writer *w,
		struct err *e)
{
	struct drop_table *t = &h->tables[h->at];

	if (!h->mask)
		return drop_file_step(h->file, w, e);
	if (h->has_scanned || h->file->phase != DROP_TELL)
		return drop_mask_step(h->mask, h->file, w, e);
	int rc = drop_mask_scan(h->mask, h->file, &t->folder, &t->place, e);

	h->has_scanned = rc == 0;
	return rc < 0 ? rc : 0;
}

/* With its first row, an export becomes the newest and cancels the deletes of
 * the previous one. One without rows must not displace those that wait. */
static int advance_export(struct capture_handle *h, bool has_emitted,
			  struct err *e)
{
	struct drop_table *t = &h->tables[h->at];
	struct drop_export *x = &t->place.export;
	const struct drop_file *f = h->file;
	const bool is_done = f->phase == DROP_DONE;
	const bool has_rows =
		has_emitted || (f->n_to_skip && x->digest == f->known.digest);

	if (x->id != drop_export_id(&f->known) && (has_rows || is_done)) {
		if (!has_rows && t->folder.n_unread > 1)
			return err_set(
				e, ERR_DATA,
				"the export has no rows, and would supersede others that are waiting; "
				"if the table is really empty, touch the file");
		drop_export_begin(x, &f->known);
	}
	if (!is_done)
		return 0;
	x->stage = DROP_DUE;
	memcpy(x->name, f->known.entry.name, sizeof x->name);
	t->folder.n_waiting = t->folder.next;
	return 0;
}

static int go_on(struct capture_handle *h, struct change_writer *w,
		 struct err *e)
{
	struct drop_place *p = &h->tables[h->at].place;
	struct drop_file *f = h->file;
	const size_t n_bytes = change_writer_bytes(w);
	int rc = f->baseline.table_id && !f->is_compared ? 0 : step(h, w, e);

	if (rc == 0 && f->phase == DROP_TELL && !f->is_compared &&
	    h->manner.is_full)
		rc = drop_export_check_end(p, f, e);
	if (rc == 0 && f->phase == DROP_TELL && !f->is_compared)
		f->is_compared = drop_columns_compare(&p->columns, f);
	if (rc == 0 && h->manner.is_full && f->phase >= DROP_TELL)
		rc = advance_export(h, change_writer_bytes(w) > n_bytes, e);
	if (rc == ERR_CHANGED) {
		close_file(h);
	} else if (rc == ERR_DATA) {
		refuse(h, f->known, e, w);
	} else if (rc) {
		return err_wrap(e, f->known.entry.name);
	} else if (f->phase == DROP_OPEN) {
		recognize(h, w);
	} else if (f->phase == DROP_DONE) {
		meter_add(h->setup.target.meters, METER_FILES_READ, 1);
		f->known.n_rows = f->n_rows;
		finish(h, f->known, f->same);
	} else if (f->n_rows > f->n_to_skip) {
		p->begun = f->known;
		p->n_told = f->n_rows - f->sheet.has_held;
	}
	return 0;
}

/* A file that is refused stops nothing, and is only a dead letter. */
static void report(const struct capture_handle *h)
{
	const struct capture_callbacks *callbacks = &h->setup.callbacks;
	const struct err *e = NULL;
	const char *hint = "create the directory and give the node read access";
	struct err warning = {0};

	for (size_t i = 0; i < h->setup.n_tables && !e; i++)
		if (h->tables[i].problem.code)
			e = &h->tables[i].problem;
	for (size_t i = 0; i < h->setup.n_tables && !e; i++)
		if (drop_columns_warn(&h->tables[i].place.columns,
				      &h->in->tables[i], &warning)) {
			e = &warning;
			hint = "deliver a file with the column, or remove it from the sync";
		}
	if (callbacks->report)
		callbacks->report(callbacks->ctx, e, hint);
}

static size_t find_table(const struct capture_handle *h, uint32_t table_id)
{
	size_t i = 0;

	while (h->tables[i].place.table_id != table_id)
		CHECK(++i < h->setup.n_tables);
	return i;
}

static struct drop_export *export_of(struct capture_handle *h,
				     uint32_t table_id)
{
	return &h->tables[find_table(h, table_id)].place.export;
}

static void send_deletes(struct capture_handle *h, size_t bytes_max,
			 struct change_writer *w)
{
	while (h->deletes.len && change_writer_bytes(w) < bytes_max) {
		struct value_reader in =
			value_reader(value_buf_view(&h->deletes));
		struct change_row row = {.op = CHANGE_DELETE};

		in.at += h->n_deletes_sent;
		row.table_id = (uint32_t)value_read_varint(&in);
		row.key = value_read_bytes(&in);
		change_turn(w, TXN_LOCAL, connector_wall_us());
		change_add(w, &row);
		export_of(h, row.table_id)->n_deleted++;
		h->n_deletes_sent = (size_t)(in.at - h->deletes.data);
		if (in.at == in.end)
			h->deletes.len = h->n_deletes_sent = 0;
	}
}

int drop_poll(struct capture_handle *h, size_t bytes_max, int wait_ms,
	      struct change_writer *w, struct value_buf *position,
	      struct err *e)
{
	int64_t until_us = connector_now_us() + WORK_US;
	size_t n = h->setup.n_tables, n_idle = 0;
	struct err why = {0};

	send_deletes(h, bytes_max, w);
	while (n_idle < n && change_writer_bytes(w) < bytes_max &&
	       connector_now_us() < until_us) {
		int rc = h->file ? go_on(h, w, &why) : open_next(h, w, &why);

		if (rc < 0)
			return err_copy(e, &why);
		if (h->file && h->file->baseline.is_wanted)
			n_idle = n;
		if (h->file && h->file->needs_room)
			break;
		if (rc == 0 && !h->file &&
		    h->tables[h->at].folder.next ==
			    h->tables[h->at].folder.n_waiting) {
			n_idle++;
			h->at = (h->at + 1) % n;
		}
	}
	if (w->is_open)
		change_end(w);
	else if (n_idle == n)
		poll(NULL, 0, wait_ms < NAP_MS ? wait_ms : NAP_MS);
	report(h);
	value_buf_varint(position, h->version);
	for (size_t i = 0; i < n; i++)
		drop_place_write(&h->tables[i].place, h->version, position);
	if (h->paused.len)
		value_buf_put(position, h->paused.data, h->paused.len);
	return 0;
}

/* The files stay where they are: they are their writers'. */
int drop_confirm(struct capture_handle *h, struct bytes position, struct err *e)
{
	return 0;
}

/* A file has no commit time: its rows count from when they are emitted. */
int drop_catch_up(struct capture_handle *h, bool is_new, struct err *e)
{
	return 1;
}

void drop_figures(struct capture_handle *h, struct capture_figures *out)
{
	uint64_t n = 0;

	for (size_t i = 0; i < h->setup.n_tables; i++)
		n += h->tables[i].folder.n_unread;
	meter_set(h->setup.target.meters, METER_FILES_WAITING, n);
	*out = (struct capture_figures){.is_connected = true};
}

void drop_interrupt(struct capture_handle *h)
{
}

/* -- full exports ---------------------------------------------------------- */

static bool find_due_export(struct capture_handle *h, uint32_t table_id,
			    struct capture_export *out)
{
	const size_t at = find_table(h, table_id);
	const struct drop_export *x = &h->tables[at].place.export;

	if (!x->id || x->stage != DROP_DUE)
		return false;
	*out = (struct capture_export){.id = x->id,
				       .digest = x->digest,
				       .deletes_max_percent =
					       h->manner.deletes_max_percent};
	memcpy(out->name, x->name, sizeof out->name);
	drop_columns_held(&h->tables[at].place.columns, &h->in->tables[at],
			  out);
	return true;
}

static void queue_deletes(struct capture_handle *h, uint32_t table_id,
			  const struct bytes *keys, size_t n)
{
	for (size_t i = 0; i < n; i++) {
		value_buf_varint(&h->deletes, table_id);
		value_buf_bytes(&h->deletes, keys[i]);
	}
}

static bool are_deletes_sent(struct capture_handle *h)
{
	return h->deletes.len == 0;
}

static void release_folder(struct capture_handle *h, uint32_t table_id)
{
	export_of(h, table_id)->is_held = true;
}

static void mark_finished(struct capture_handle *h, uint32_t table_id)
{
	export_of(h, table_id)->stage = DROP_FINISHED;
}

static void release_clearings(struct capture_handle *h, uint32_t table_id)
{
	drop_export_release(&h->tables[find_table(h, table_id)].place);
}

static struct export_baseline *find_baseline(struct capture_handle *h)
{
	return h->file ? &h->file->baseline : NULL;
}

const struct connector_exports drop_full_exports = {
	.is_on = drop_manner_is_full,
	.baseline = find_baseline,
	.due = find_due_export,
	.remove = queue_deletes,
	.is_drained = are_deletes_sent,
	.hold = release_folder,
	.clear = release_clearings,
	.finish = mark_finished,
	.keys = {.open = drop_keys_open,
		 .next = drop_keys_next,
		 .find = drop_keys_find,
		 .estimate = drop_keys_estimate,
		 .interrupt = drop_keys_interrupt,
		 .close = drop_keys_close}};
