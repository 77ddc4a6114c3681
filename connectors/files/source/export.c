/* Full exports (connectors/interface/export.h): which of two is newer, and the
 * reader of an export's keys. */
#include <stdatomic.h>
#include <stdlib.h>
#include <time.h>

#include "base/digest.h"
#include "base/endian.h"
#include "connectors/common/value/text_scan.h"
#include "connectors/files/files.h"
#include "connectors/files/source/inner.h"
#include "proto/definition.pb-c.h"

/* A later year is taken for some other number, unless the date is written as
 * 9999-12-31 or 31.12.9999. */
enum { YEAR_MIN = 1990, LIKELY_YEAR_MAX = 2099, COMPACT_DIGITS = 8 };
/* An export may be named for the next business day, in any time zone. */
enum { AHEAD_DAYS_MAX = 7, DAY_S = 24 * 3600 };

/* -- order ----------------------------------------------------------------- */
static bool take_digits(struct text_scan *s, size_t n, int64_t *out)
{
	struct text_scan at = *s;
	const struct bytes digits = text_scan_digits(&at);

	if (digits.len < n)
		return false;
	*out = 0;
	for (size_t i = 0; i < n; i++)
		*out = *out * 10 + (digits.data[i] - '0');
	*s = (struct text_scan){s->at + n, s->left - n};
	return true;
}

static void skip_one_of(struct text_scan *s, const char *set)
{
	if (s->left && strchr(set, *s->at))
		*s = (struct text_scan){s->at + 1, s->left - 1};
}

/* 2026-12-31, 20261231 or 31.12.2026 as YYYYMMDD; 0: it is none. */
static uint64_t take_date(struct text_scan *s)
{
	const bool is_dotted =
		s->left > 5 && s->at[2] == '.' && s->at[5] == '.';
	const struct text_scan start = *s;
	int64_t n[3];

	for (size_t i = 0; i < 3; i++) {
		const size_t at = is_dotted ? 2 - i : i;

		if (i > 0)
			skip_one_of(s, "-_.");
		if (!take_digits(s, at == 0 ? 4 : 2, &n[at]))
			return 0;
	}
	const size_t len = start.left - s->left;
	const bool is_separated =
		len == COMPACT_DIGITS + 2 && start.at[4] == start.at[7];

	if (!is_dotted && !is_separated && len != COMPACT_DIGITS)
		return 0;
	if (n[0] > LIKELY_YEAR_MAX && !is_dotted && start.at[4] != '-')
		return 0;
	if (n[0] < YEAR_MIN || n[1] < 1 || n[1] > 12 || n[2] < 1 || n[2] > 31)
		return 0;
	return (uint64_t)(n[0] * 10000 + n[1] * 100 + n[2]);
}

/* T10:30:15, _1030 and the like as HHMMSS + 1; 0: it is none. */
static uint64_t take_time(struct text_scan s)
{
	int64_t n[3] = {0};

	for (size_t i = 0; i < 3; i++) {
		skip_one_of(&s, i ? "-_.:" : "-_.T ");
		if (!take_digits(&s, 2, &n[i]) && i < 2)
			return 0;
	}
	if (text_scan_digits(&s).len || n[0] > 23 || n[1] > 59 || n[2] > 59)
		return 0;
	return (uint64_t)(n[0] * 10000 + n[1] * 100 + n[2] + 1);
}

struct drop_age drop_export_age(const struct drop_entry *a)
{
	const char *name = drop_entry_base(a->name);

	for (const char *at = name; *at; at++) {
		struct text_scan s = text_scan(bytes_of_text(at));
		const bool is_start =
			at == name || at[-1] < '0' || at[-1] > '9';
		const uint64_t date = is_start ? take_date(&s) : 0;
		const uint64_t time = take_time(s);

		if (date && (time || text_scan_digits(&s).len == 0))
			return (struct drop_age){date, time, a->written_ns};
	}
	return (struct drop_age){.written_ns = a->written_ns};
}

int drop_age_compare(struct drop_age a, struct drop_age b)
{
	if (a.date && b.date && a.date != b.date)
		return a.date < b.date ? -1 : 1;
	if (a.time && b.time && a.time != b.time)
		return a.time < b.time ? -1 : 1;
	return (a.written_ns > b.written_ns) - (a.written_ns < b.written_ns);
}

uint64_t drop_export_id(const struct drop_known *k)
{
	uint8_t written[8];

	put_u64(written, (uint64_t)k->entry.written_ns);
	return digest64_seed(written, sizeof written, k->digest) | 1;
}

bool drop_export_is_present(const struct drop_place *p)
{
	const size_t at = drop_place_find(p, p->export.name);

	return at != DROP_NONE && p->known[at].is_present &&
	       p->known[at].digest == p->export.digest;
}

/* An export from the future would make all later ones look out of date. */
int drop_export_check_age(const struct drop_entry *a, struct err *e)
{
	const time_t limit =
		connector_wall_us() / 1000000 + (time_t)AHEAD_DAYS_MAX * DAY_S;
	struct tm day = {0};

	(void)gmtime_r(&limit, &day);
	const int last_date = (day.tm_year + 1900) * 10000 +
			      (day.tm_mon + 1) * 100 + day.tm_mday;

	if (drop_export_age(a).date > (uint64_t)last_date)
		return err_set(
			e, ERR_DATA,
			"the date in the export's name is more than %d days in the future; "
			"correct the name",
			AHEAD_DAYS_MAX);
	if (a->written_ns / 1000000000 > limit)
		return err_set(
			e, ERR_DATA,
			"the export's modification time is more than %d days in the future; "
			"touch the file",
			AHEAD_DAYS_MAX);
	return 0;
}

/* A job that rotates names may export the same bytes again. It either creates
 * a file, or writes into the old one, which unlike touch leaves the atime. */
static bool is_only_touched(const struct drop_known *was,
			    const struct drop_file *f)
{
	const struct timespec read = f->stat.st_atim, written = f->stat.st_mtim;

	if (!was->entry.created_ns ||
	    was->entry.created_ns != f->known.entry.created_ns)
		return false;
	return read.tv_sec != written.tv_sec ? read.tv_sec > written.tv_sec
					     : read.tv_nsec >= written.tv_nsec;
}

int drop_export_check_touch(const struct drop_place *p,
			    const struct drop_file *f, struct err *e)
{
	const struct drop_export *x = &p->export;
	struct drop_age by_name = drop_export_age(&f->known.entry);

	by_name.written_ns = x->age.written_ns;
	if (!x->id || x->digest == f->known.digest ||
	    strcmp(x->name, f->known.entry.name) == 0 ||
	    drop_age_compare(by_name, x->age) > 0 ||
	    !is_only_touched(&p->known[f->same], f))
		return 0;
	return err_set(
		e, ERR_DATA,
		"the export was superseded by %.100s, and only its modification time is new; "
		"to apply it anyway, copy it to a new name",
		x->name);
}

/* Some programs never end the last line, so only a change of that habit counts.
 * Other formats than plain CSV show a cut by themselves. */
int drop_export_check_end(const struct drop_place *p, const struct drop_file *f,
			  struct err *e)
{
	const struct drop_known *was =
		f->same == DROP_NONE ? NULL : &p->known[f->same];
	const bool is_confirmed =
		was && was->refused_under &&
		was->entry.written_ns != f->known.entry.written_ns;

	if (!p->columns.expects_line_end || f->bytes.ends_line || f->format ||
	    f->is_json || is_confirmed)
		return 0;
	return err_set(
		e, ERR_DATA,
		"the export may be truncated: unlike the previous one, it does not end with a line break; "
		"if it is complete, touch the file");
}

void drop_export_release(struct drop_place *p)
{
	const size_t at = drop_place_find(p, p->export.name);

	drop_columns_release(&p->columns);
	p->export.stage = DROP_READING;
	p->export.is_held = false;
	/* The next listing then takes the file for a changed one. */
	if (at != DROP_NONE)
		p->known[at].entry.changed_ns--;
}

void drop_export_begin(struct drop_export *x, const struct drop_known *k)
{
	*x = (struct drop_export){.id = drop_export_id(k),
				  .digest = k->digest,
				  .age = drop_export_age(&k->entry),
				  .arrived_ns = k->entry.changed_ns};
	memcpy(x->name, k->entry.name, sizeof x->name);
}

/* -- keys ------------------------------------------------------------------ */
struct reader_handle {
	struct capture_setup setup;
	struct option_source options;
	struct drop_manner manner;
	struct drop_folder folder;
	struct ingest *in;
	struct drop_file *file; /* NULL until the first row is wanted */
	struct change_writer scratch;
	const struct reader_sink *sink;
	size_t n_given;
	uint64_t n_unidentified;
	atomic_bool is_interrupted;
};

static void give_key(void *ctx, struct bytes key)
{
	struct reader_handle *h = ctx;

	h->n_given++;
	if (key.len == 0)
		h->n_unidentified++;
	else
		h->sink->row(h->sink->ctx,
			     &(struct reader_row){.key = key, .is_in = true});
}

void drop_keys_close(struct reader_handle *h)
{
	if (!h)
		return;
	drop_file_free(h->file);
	ingest_close(h->in);
	change_writer_free(&h->scratch);
	free(h);
}

int drop_keys_open(const struct connector_target *t,
		   const struct connector_table *table,
		   struct reader_handle **out, struct err *e)
{
	struct reader_handle *h = mem_zero(1, sizeof *h);
	char root[PATH_MAX];

	h->setup = (struct capture_setup){
		.target = *t, .tables = table, .n_tables = 1};
	h->setup.target.meters = NULL;
	h->options = files_options(&h->setup.target);
	change_writer_init(&h->scratch);
	if (drop_manner_read(&h->options, &h->manner, root, e) ||
	    drop_folder_init(&h->folder, root, table->side->table, e) ||
	    ingest_open(&h->setup, &h->options, 0, &h->in, e)) {
		drop_keys_close(h);
		return e->code;
	}
	h->folder.version = DROP_V2;
	drop_folder_enter(&h->folder);
	h->in->take_key = give_key;
	h->in->key_ctx = h;
	*out = h;
	return 0;
}

static int open_export(struct reader_handle *h, struct err *e)
{
	struct drop_entry entry = {.written_ns = 1};
	struct stat s;

	memcpy(entry.name, h->setup.tables->export->name, sizeof entry.name);
	const int fd = drop_folder_open(&h->folder, entry.name, &s, e);

	if (fd < 0)
		return fd;
	h->file = drop_file_new(
		fd, &s, &entry,
		&(struct drop_sheet){.in = h->in,
				     .table = h->in->tables,
				     .manner = &h->manner,
				     .selector = h->folder.selector});
	return 0;
}

int drop_keys_next(struct reader_handle *h, size_t max,
		   const struct reader_sink *sink, struct err *e)
{
	struct capture_export *export = h->setup.tables->export;

	if (!h->file && open_export(h, e))
		return e->code;
	h->sink = sink;
	for (h->n_given = 0; h->n_given < max && h->file->phase != DROP_DONE;) {
		if (atomic_exchange(&h->is_interrupted, false))
			return err_set(e, ERR_CLOSED, "interrupted");
		if (drop_file_step(h->file, &h->scratch, e))
			return e->code;
		change_writer_clear(&h->scratch);
		if (h->file->phase == DROP_OPEN &&
		    h->file->known.digest != export->digest)
			return err_set(e, ERR_CHANGED, "the file was replaced");
	}
	export->n_unidentified = h->n_unidentified;
	return h->file->phase != DROP_DONE;
}

int drop_keys_find(struct reader_handle *h, const struct bytes *keys, size_t n,
		   const struct reader_sink *sink, struct err *e)
{
	return 0;
}

uint64_t drop_keys_estimate(struct reader_handle *h)
{
	return 0;
}

void drop_keys_interrupt(struct reader_handle *h)
{
	atomic_store(&h->is_interrupted, true);
}
