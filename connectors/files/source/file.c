/* One file on its way through the phases of inner.h. */
#include <errno.h>
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <unistd.h>

#include "base/advice.h"
#include "base/digest.h"
#include "connectors/common/value/json_walk.h"
#include "connectors/files/source/inner.h"

static int64_t written_us(const struct stat *s)
{
	return s->st_mtim.tv_sec * INT64_C(1000000) + s->st_mtim.tv_nsec / 1000;
}

/* One that is renamed or removed meanwhile is still what it was. */
static int check_same(const struct drop_file *f, struct err *e)
{
	struct stat now;

	if (fstat(f->fd, &now))
		return err_set(e, ERR_IO, "%s", strerror(errno));
	if (now.st_size != f->stat.st_size ||
	    written_us(&now) != written_us(&f->stat))
		return err_set(e, ERR_CHANGED,
			       "the file is still being written" ADVICE_RETRY);
	return 0;
}

static bool is_object(struct bytes line)
{
	struct bytes json;

	return json_walk_whole(line, &json) && json.data[0] == '{';
}

static bool has_object_below_title(struct drop_text *t)
{
	drop_text_rewind(t, 0);
	for (int i = 0; i < DROP_TITLE_ROWS_MAX && drop_text_next(t, NULL) == 1;
	     i++)
		if (is_object(drop_text_cell(t, 0)))
			return true;
	return false;
}

/* A list of objects, or objects that are printed over several lines. */
static bool begins_document(struct bytes line)
{
	struct bytes rest =
		drop_cell_trim((struct bytes){line.data + 1, line.len - 1});

	if (line.data[0] == '[')
		return !rest.len || rest.data[0] == '{' ||
		       (rest.len == 1 && rest.data[0] == ']');
	return line.data[0] == '{' && !rest.len;
}

static bool is_remark(const struct drop_text *t, struct bytes line)
{
	return !line.len || line.data[0] == '#' || drop_text_is_fence(t) ||
	       (line.len >= 2 && memcmp(line.data, "//", 2) == 0);
}

/* -- parts ----------------------------------------------------------------- */
static void clear_part(struct drop_file *f)
{
	drop_text_close(&f->text);
	value_buf_free(&f->sheet.line);
	if (f->sheet.has_held)
		change_writer_free(&f->sheet.held);
}

static void begin_part(struct drop_file *f, size_t part)
{
	clear_part(f);
	memset(&f->text, 0, sizeof f->text);
	f->sheet = (struct drop_sheet){.in = f->sheet.in,
				       .table = f->sheet.table,
				       .text = &f->text,
				       .counts = f->sheet.counts,
				       .manner = f->sheet.manner,
				       .selector = f->sheet.selector};
	f->bytes = (struct drop_bytes){0};
	f->is_json = f->has_object = false;
	f->text.input = f->input;
	f->text.is_typed = f->input->format->next != NULL;
	drop_input_choose(f->input, part);
	f->phase = DROP_UNPACK;
}

static void end_part(struct drop_file *f)
{
	if (f->input && f->input->part + 1 < f->input->n_parts) {
		begin_part(f, f->input->part + 1);
	} else if (f->input && f->is_checking) {
		f->is_checking = false;
		f->sheet.counts = NULL;
		begin_part(f, 0);
	} else {
		f->phase = DROP_DONE;
	}
}

static int open_input(struct drop_file *f, struct err *e)
{
	f->phase = DROP_FORM;
	if (!f->format)
		return 0;
	f->input = mem_zero(1, sizeof *f->input);
	f->input->format = f->format;
	f->input->fd = f->fd;
	f->input->size = f->n_weighed;
	f->input->selector = f->sheet.selector;
	f->input->reads_totals = f->sheet.manner->totals == DROP_TOTAL_READ;
	f->input->library = f->sheet.manner->library;
	if (f->format->open(f->input, e))
		return e->code;
	f->is_checking = f->input->n_parts > 1;
	begin_part(f, 0);
	return 0;
}

/* Compressed text is read once for its encoding and its checksum. */
static int unpack(struct drop_file *f, struct err *e)
{
	const struct drop_format *format = f->input->format;
	struct bytes chunk = {0};
	int rc = 0;

	if (format->prepare)
		rc = format->prepare(f->input, e);
	else if (format->read)
		rc = drop_input_read(f->input, f->bytes.n, &chunk, e);
	if (rc)
		return rc < 0 ? rc : 0;
	if (chunk.len == 0) {
		f->phase = DROP_FORM;
		return 0;
	}
	drop_bytes_add(&f->bytes, chunk);
	return drop_bytes_check(&f->bytes, e);
}

/* An empty sheet is more likely the wrong one than an empty table. */
static int find_typed_form(struct drop_file *f, struct err *e)
{
	(void)drop_text_open(&f->text, f->fd, NULL, e);
	drop_text_rewind(&f->text, 0);
	int rc = drop_text_next(&f->text, e);

	if (rc == 0)
		return err_set(
			e, ERR_DATA,
			"the sheet is empty; "
			"name another one in the table, as in *.xlsx#Sheet2");
	if (rc < 0)
		return rc;
	f->phase = DROP_SURVEY;
	rc = drop_header_find(&f->sheet, e);
	if (rc == 0)
		(void)drop_dialect_begin(&f->sheet);
	return rc;
}

/* Its first line that is not empty says what it is, unless that is a title. */
static int find_form(struct drop_file *f, struct err *e)
{
	struct bytes line = {0};
	const char *encoding;
	int rc = 1;

	if (drop_bytes_encoding(&f->bytes, f->sheet.manner->encoding, &encoding,
				e) ||
	    drop_text_open(&f->text, f->fd, encoding, e))
		return ERR_DATA;
	if (f->bytes.is_own)
		f->text.row_bytes_max = DROP_OWN_ROW_BYTES;
	drop_text_rewind(&f->text, 0);
	while (line.len == 0 && (rc = drop_text_next(&f->text, e)) == 1)
		line = drop_cell_trim(drop_text_cell(&f->text, 0));
	if (rc == 0)
		end_part(f);
	if (rc <= 0)
		return rc;
	f->phase = DROP_SURVEY;
	f->text.has_objects = begins_document(line);
	f->is_json = line.data[0] == '{' || f->text.has_objects;
	f->sheet.habits.order = f->sheet.manner->order;
	if (!f->is_json) {
		rc = drop_header_find(&f->sheet, e);
		if (rc == 0 && drop_dialect_begin(&f->sheet))
			f->phase = DROP_SNIFF;
		if (rc != ERR_DATA || f->sheet.header_line ||
		    !has_object_below_title(&f->text))
			return rc;
		f->is_json = true;
	}
	drop_text_rewind(&f->text, 0);
	return 0;
}

/* A file's name is part of its content where it is part of the key. */
static void begin_digests(struct drop_file *f)
{
	const struct row_table *t = f->sheet.table;

	f->hash = digest_new();
	f->v1_digest = (uint64_t)written_us(&f->stat);
	for (size_t i = 0; i < t->n_keys; i++)
		if (t->fields[i].source == ROW_TOPIC)
			digest_add(f->hash, &f->known.key, sizeof f->known.key);
}

static void add_to_digests(struct drop_file *f, struct bytes chunk)
{
	size_t len = 0;

	f->v1_digest = digest64_seed(chunk.data, chunk.len, f->v1_digest);
	if (f->prefix_bytes > f->n_weighed &&
	    f->prefix_bytes - f->n_weighed <= chunk.len) {
		len = (size_t)(f->prefix_bytes - f->n_weighed);
		digest_add(f->hash, chunk.data, len);
		f->prefix_digest = digest_value(f->hash);
		f->is_prefix_whole = !f->format && chunk.data[len - 1] == '\n';
	}
	digest_add(f->hash, chunk.data + len, chunk.len - len);
}

static int weigh(struct drop_file *f, struct err *e)
{
	uint8_t *chunk = f->text.ready;
	ssize_t n = pread(f->fd, chunk, DROP_CHUNK_BYTES, (off_t)f->n_weighed);

	if (n < 0)
		return err_set(e, ERR_IO, "%s", strerror(errno));
	if (n > 0) {
		const struct bytes found = {chunk, (size_t)n};

		if (f->n_weighed == 0 && !f->sheet.manner->is_text_only)
			f->format = drop_format_of(found);
		add_to_digests(f, found);
		f->n_weighed += found.len;
		if (!f->format)
			drop_bytes_add(&f->bytes, found);
		return drop_bytes_check(&f->bytes, e);
	}
	f->known.digest = f->known.entry.written_ns ? digest_value(f->hash)
						    : f->v1_digest;
	f->phase = DROP_OPEN;
	return 0;
}

static int sniff(struct drop_file *f, struct err *e)
{
	int rc = drop_text_next(&f->text, e);

	if (rc == 1)
		drop_dialect_look(&f->sheet);
	if (rc)
		return rc < 0 ? rc : 0;
	f->phase = DROP_SURVEY;
	drop_text_rewind(&f->text, f->text.separator);
	return drop_dialect_decide(&f->sheet, e);
}

static int survey(struct drop_file *f, const struct change_writer *w,
		  struct err *e)
{
	int rc = drop_text_next(&f->text, e);

	if (rc < 0)
		return rc;
	if (rc == 1 && !f->is_json)
		return drop_sheet_look(&f->sheet, e);
	if (rc == 1 && !f->has_object)
		f->has_object = is_object(drop_text_cell(&f->text, 0));
	if (rc == 1 && !f->bytes.is_own && f->sheet.counts &&
	    f->sheet.manner->is_full)
		drop_counts_add_json(f, w);
	else if (rc == 1 && !f->bytes.is_own)
		(void)drop_json_plain(&f->sheet, drop_text_cell(&f->text, 0));
	if (rc == 1)
		return 0;
	if (f->is_json && !f->has_object && !f->text.has_objects)
		return err_set(e, ERR_DATA,
			       "no line of the file is a complete JSON object; "
			       "write one object per line, as jq -c does");
	if (drop_sheet_decide(&f->sheet, e))
		return ERR_DATA;
	f->phase = DROP_TELL;
	if (f->is_checking)
		end_part(f);
	else
		drop_text_rewind(&f->text, f->text.separator);
	return 0;
}

static int tell(struct drop_file *f, struct change_writer *w, struct err *e)
{
	uint64_t offset = f->text.offset;
	int rc = f->needs_room ? 1 : drop_text_next(&f->text, e);
	const char *part = f->input ? f->input->part_name : NULL;
	char place[80];

	/* No row is told of bytes that were read behind a change. */
	if (rc >= 0 && f->text.offset != offset && check_same(f, e))
		return e->code;
	if (rc == 0) {
		drop_own_flush(&f->sheet, w);
		end_part(f);
	}
	f->needs_room = rc == 1 && f->text.row.len > DROP_ROW_BYTES &&
			change_writer_bytes(w) > 0;
	if (rc <= 0 || f->needs_room || ++f->n_rows <= f->n_to_skip)
		return rc < 0 ? rc : 0;
	snprintf(place, sizeof place, "%.50s%s%s %" PRIu64, part ? part : "",
		 part ? ", " : "", f->text.is_typed ? "row" : "line",
		 f->text.row_line - drop_text_has_schema(&f->text));
	struct ingest_message m = {
		.topic = f->known.entry.name,
		.value = f->is_json
				 ? drop_cell_trim(drop_text_cell(&f->text, 0))
				 : (struct bytes){0},
		.time_us = written_us(&f->stat),
		.place = place,
		.is_object = true};
	if (!f->is_json) {
		drop_sheet_tell(&f->sheet, &m, w);
	} else if (!is_remark(&f->text, m.value) &&
		   !(f->bytes.is_own && drop_own_tell_json(&f->sheet, &m, w))) {
		drop_own_flush(&f->sheet, w);
		m.value = drop_json_plain(&f->sheet, m.value);
		ingest_take_for(f->sheet.in, f->sheet.table, &m, w);
	}
	return 0;
}

struct drop_file *drop_file_new(int fd, const struct stat *s,
				const struct drop_entry *entry,
				const struct drop_sheet *like)
{
	struct drop_file *f = mem_zero(1, sizeof *f);

	f->fd = fd;
	f->stat = *s;
	f->known.entry = *entry;
	f->known.key = drop_entry_key(entry->name);
	f->same = DROP_NONE;
	f->sheet.in = like->in;
	f->sheet.table = like->table;
	f->sheet.manner = like->manner;
	f->sheet.selector = like->selector;
	f->sheet.text = &f->text;
	begin_digests(f);
	return f;
}

bool drop_file_has_digest(const struct drop_file *f, uint64_t digest)
{
	return digest == f->known.digest || digest == f->v1_digest;
}

int drop_file_step(struct drop_file *f, struct change_writer *w, struct err *e)
{
	enum drop_phase was = f->phase;
	int rc;

	if (was == DROP_WEIGH)
		rc = weigh(f, e);
	else if (was == DROP_OPEN)
		rc = open_input(f, e);
	else if (was == DROP_UNPACK)
		rc = unpack(f, e);
	else if (was == DROP_FORM)
		rc = f->text.is_typed ? find_typed_form(f, e) : find_form(f, e);
	else if (was == DROP_SNIFF)
		rc = sniff(f, e);
	else
		rc = was == DROP_SURVEY ? survey(f, w, e) : tell(f, w, e);
	/* What is wrong with half a file may not be with the whole. */
	if ((rc == ERR_DATA || f->phase != was) && check_same(f, e))
		return e->code;
	if (rc == ERR_DATA && f->input && f->input->part_name) {
		char member[DROP_WHY_BYTES / 2];

		snprintf(member, sizeof member, "member %.80s",
			 f->input->part_name);
		err_wrap(e, member);
	}
	return rc;
}

void drop_file_free(struct drop_file *f)
{
	if (!f)
		return;
	clear_part(f);
	if (f->input)
		f->input->format->close(f->input);
	free(f->input);
	digest_free(f->hash);
	close(f->fd);
	free(f);
}
