#include "connectors/files/source/input.h"

#include <inttypes.h>

#include "base/check.h"
#include "connectors/files/source/inner.h"

static bool has_magic(struct bytes head, const char *magic)
{
	return head.len >= strlen(magic) &&
	       memcmp(head.data, magic, strlen(magic)) == 0;
}

const struct drop_format *drop_format_of(struct bytes head)
{
	if (has_magic(head, "\x1f\x8b"))
		return &drop_gzip;
	if (has_magic(head, "PK\3\4") || has_magic(head, "PK\5\6"))
		return &drop_zip;
	return has_magic(head, "PAR1\x15") ? &drop_parquet : NULL;
}

static int refuse_expansion(const struct drop_input *in, uint64_t limit,
			    struct err *e)
{
	return err_set(e, ERR_DATA,
		       "the file has %" PRIu64
		       " bytes and expands to more than %" PRIu64
		       " MiB, which is implausible; "
		       "if it is genuine, deliver it as uncompressed CSV",
		       in->size, limit >> 20);
}

int drop_input_check_size(const struct drop_input *in, uint64_t n_bytes,
			  struct err *e)
{
	const uint64_t limit =
		DROP_EXPANDED_BASE_BYTES + in->size * DROP_EXPANSION_MAX;

	return n_bytes > limit ? refuse_expansion(in, limit, e) : 0;
}

void drop_input_choose(struct drop_input *in, size_t part)
{
	in->part = part;
	in->is_rewound = true;
}

static int rewind_input(struct drop_input *in, struct err *e)
{
	in->is_at_end = false;
	in->window_offset = in->window_len = in->n_cell_bytes = 0;
	const int rc = in->format->rewind(in, e);

	in->is_rewound = rc != 0;
	return rc;
}

static int fill_window(struct drop_input *in, size_t n_used, struct err *e)
{
	in->window_offset += n_used;
	in->window_len -= n_used;
	memmove(in->window, in->window + n_used, in->window_len);
	while (!in->is_at_end && in->window_len < sizeof in->window) {
		const int n =
			in->format->read(in, in->window + in->window_len,
					 sizeof in->window - in->window_len, e);

		if (n < 0)
			return n;
		in->window_len += (size_t)n;
		in->is_at_end = n == 0;
	}
	return drop_input_check_size(in, in->window_offset + in->window_len, e);
}

int drop_input_read(struct drop_input *in, uint64_t offset, struct bytes *out,
		    struct err *e)
{
	if (in->is_rewound && rewind_input(in, e))
		return e->code;
	CHECK(offset >= in->window_offset);
	CHECK(offset <= in->window_offset + in->window_len);
	size_t at = (size_t)(offset - in->window_offset);

	if (!in->is_at_end && in->window_len - at < sizeof in->window / 2) {
		if (fill_window(in, at, e))
			return e->code;
		at = 0;
	}
	*out = (struct bytes){in->window + at, in->window_len - at};
	return 0;
}

int drop_input_next(struct drop_input *in, struct drop_text *t, struct err *e)
{
	const uint64_t limit =
		DROP_CELLS_BASE_BYTES + in->size * DROP_CELLS_EXPANSION_MAX;

	if (in->is_rewound && rewind_input(in, e))
		return e->code;
	const int rc = in->format->next(in, t, e);

	in->n_cell_bytes += t->row.len + t->n_cells;
	return rc > 0 && in->n_cell_bytes > limit
		       ? refuse_expansion(in, limit, e)
		       : rc;
}
