/* The file as a source. A position is the number of bytes that were told. */
#include <errno.h>
#include <fcntl.h>
#include <inttypes.h>
#include <poll.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "connectors/common/table/before_image.h"
#include "connectors/lines/lines.h"
#include "proto/definition.pb-c.h"

/* A line is shorter than READ_BYTES; the format of sscanf repeats WORD_BYTES.
 */
enum { READ_BYTES = 4096, WORD_BYTES = 100, LOOK_MS = 20, N_COLUMNS = 2 };

struct capture_handle {
	struct capture_setup setup;
	int fd;
	uint64_t offset;
};

int lines_capture_open(const struct capture_setup *setup,
		       struct capture_handle **out, struct err *e)
{
	int fd = lines_open(&setup->target, O_RDONLY, e);

	if (fd < 0)
		return fd;
	*out = mem_zero(1, sizeof **out);
	**out = (struct capture_handle){.setup = *setup, .fd = fd};
	return 0;
}

int lines_capture_start(struct capture_handle *h, struct bytes position,
			struct err *e)
{
	struct value_reader r = value_reader(position);
	uint64_t size = (uint64_t)lseek(h->fd, 0, SEEK_END);

	/* The lines that are there at the beginning are the load. */
	if (position.len)
		h->offset = value_read_varint(&r);
	else
		h->offset = h->setup.n_tables && !h->setup.tables[0].wants_load
				    ? size
				    : 0;
	return h->offset > size
		       ? err_set(e, ERR_GAP,
				 "the connection's file (option path) was truncated, so changes may have been missed")
		       : 0;
}

static struct value word_value(const char *word)
{
	return (struct value){.state = VALUE_SET,
			      .type = VALUE_TEXT,
			      .bytes = {(const uint8_t *)word, strlen(word)}};
}

/* False: the line is no change. */
static bool tell_line(const struct connector_table *t, const char *line,
		      struct change_writer *w)
{
	char op[WORD_BYTES], name[WORD_BYTES], word[WORD_BYTES] = "",
					       old[WORD_BYTES] = "";
	int n = sscanf(line, "%99s %99s %99s %99s", op, name, word, old);
	static const char *const ops[] = {"delete", "insert", "update"};
	struct value now[N_COLUMNS], was[N_COLUMNS];
	struct value_buf key = {0};

	if (n < 2 || strlen(line) >= WORD_BYTES ||
	    t->side->n_columns > N_COLUMNS || strcmp(op, ops[n - 2]) != 0)
		return false;
	const struct value key_value = word_value(name);
	change_key(&key, &key_value, 1);
	struct change_row row = {
		.op = n == 2 ? CHANGE_DELETE : CHANGE_PUT,
		.table_id = t->table->id,
		.key = {key.data, key.len},
		.values = now,
		.n_values = n == 2 ? 0 : (uint32_t)t->side->n_columns,
		.is_insert = n == 3};
	/* Values stand in the order of the definition, not in ours. */
	for (size_t i = 0; i < row.n_values; i++) {
		bool is_key = t->table->fields[i]->is_key;

		now[i] = is_key ? key_value : word_value(word);
		was[i] = is_key ? key_value : word_value(old);
	}
	if (n == 4 && t->wants_history)
		before_tell(&row, was, t);
	change_add(w, &row);
	value_buf_free(&key);
	return true;
}

int lines_capture_poll(struct capture_handle *h, size_t bytes_max, int wait_ms,
		       struct change_writer *w, struct value_buf *position,
		       struct err *e)
{
	char text[READ_BYTES];
	/* While the table is paused its lines wait in the file. */
	ssize_t n = h->setup.n_paused
			    ? 0
			    : pread(h->fd, text, sizeof text, (off_t)h->offset);
	char *at = text, *end;
	bool is_good = true;

	if (n < 0)
		return err_set(e, ERR_SYSTEM,
			       "could not read the connection's file: %s; "
			       "check the file and its disk",
			       strerror(errno));
	while (is_good && (end = memchr(at, '\n', (size_t)(text + n - at)))) {
		*end = 0;
		change_begin(w, TXN_LOCAL, connector_wall_us());
		for (size_t i = 0; is_good && i < h->setup.n_tables; i++)
			is_good = tell_line(&h->setup.tables[i], at, w);
		change_end(w);
		at = is_good ? end + 1 : at;
	}
	/* What stands in front of a bad line is told first. */
	if (at == text && (!is_good || n == READ_BYTES))
		return err_set(e, ERR_DATA,
			       "the line at byte %" PRIu64
			       " is not a valid change; correct it in the file",
			       h->offset);
	if (at == text)
		poll(NULL, 0, wait_ms < LOOK_MS ? wait_ms : LOOK_MS);
	h->offset += (uint64_t)(at - text);
	value_buf_varint(position, h->offset);
	return 0;
}

void lines_capture_close(struct capture_handle *h)
{
	if (h)
		close(h->fd);
	free(h);
}
