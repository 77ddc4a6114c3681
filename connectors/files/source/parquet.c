/* Parquet, which DuckDB's library decodes. Row 1 is the header. */
#include <errno.h>
#include <unistd.h>

#include "connectors/duckdb/scan.h"
#include "connectors/files/source/inner.h"

static int open_parquet(struct drop_input *in, struct err *e)
{
	char tail[4] = "";

	if (pread(in->fd, tail, sizeof tail, (off_t)(in->size - sizeof tail)) <
	    0)
		return err_set(e, ERR_IO, "%s", strerror(errno));
	if (memcmp(tail, "PAR1", sizeof tail) != 0)
		return err_set(
			e, ERR_DATA,
			"the Parquet file is incomplete (it has no footer)" DROP_ADVICE_COPY);
	struct duck_scan *scan = NULL;
	const int rc = duck_scan_open(in->library, in->fd, &scan, e);

	in->state = scan;
	in->n_parts = 1;
	return rc;
}

static int rewind_parquet(struct drop_input *in, struct err *e)
{
	duck_scan_rewind(in->state);
	return 0;
}

static int next_parquet(struct drop_input *in, struct drop_text *t,
			struct err *e)
{
	static const enum drop_kind kinds[] = {[SCAN_TEXT] = DROP_STRING,
					       [SCAN_TYPED] = DROP_EXACT,
					       [SCAN_JSON] = DROP_JSON,
					       [SCAN_BINARY] = DROP_BINARY,
					       [SCAN_UNREADABLE] = DROP_FLAW};
	struct duck_scan *scan = in->state;
	const bool is_header = t->line == 1;
	const int rc = is_header ? 1 : duck_scan_next(scan, e);

	t->row_line = t->line++;
	for (size_t i = 0; rc == 1 && i < duck_scan_width(scan); i++) {
		const struct duck_scan_column *c = duck_scan_column(scan, i);
		const struct bytes text = is_header ? bytes_of_text(c->name)
						    : duck_scan_value(scan, i);

		if (!drop_text_put(t, i,
				   is_header ? DROP_STRING : kinds[c->kind],
				   text))
			return err_set(
				e, ERR_DATA,
				"a row is longer than 2 MiB or has too many columns; "
				"export fewer columns");
		t->cells[i].is_null = !text.data;
		t->cells[i].is_quoted = true;
	}
	return rc;
}

static void close_parquet(struct drop_input *in)
{
	duck_scan_close(in->state);
}

const struct drop_format drop_parquet = {.has_schema = true,
					 .open = open_parquet,
					 .rewind = rewind_parquet,
					 .next = next_parquet,
					 .close = close_parquet};
