/* gzip, with any number of concatenated members. */
#include <errno.h>
#include <stdlib.h>
#include <unistd.h>
#include <zlib.h>

#include "base/check.h"
#include "connectors/files/source/input.h"

enum { GZIP_ONLY = 16, RAW_BYTES = 32 << 10 };

struct gzip_reader {
	z_stream z;
	uint64_t offset;
	bool is_between; /* members: the last one was complete */
	uint8_t raw[RAW_BYTES];
};

static int open_gzip(struct drop_input *in, struct err *e)
{
	struct gzip_reader *g = mem_zero(1, sizeof *g);

	CHECK(inflateInit2(&g->z, GZIP_ONLY + MAX_WBITS) == Z_OK);
	in->state = g;
	in->n_parts = 1;
	return 0;
}

static int rewind_gzip(struct drop_input *in, struct err *e)
{
	struct gzip_reader *g = in->state;

	CHECK(inflateReset(&g->z) == Z_OK);
	g->z.avail_in = 0;
	g->offset = 0;
	g->is_between = false;
	return 0;
}

/* 1: there is input; 0: the file ends after a complete member. */
static int fill_raw(struct drop_input *in, struct err *e)
{
	struct gzip_reader *g = in->state;

	if (g->z.avail_in)
		return 1;
	const ssize_t n =
		pread(in->fd, g->raw, sizeof g->raw, (off_t)g->offset);

	if (n < 0)
		return err_set(e, ERR_IO, "%s", strerror(errno));
	if (n == 0 && !g->is_between)
		return err_set(e, ERR_DATA,
			       "the gzip file is incomplete" DROP_ADVICE_COPY);
	g->offset += (uint64_t)n;
	g->z.next_in = g->raw;
	g->z.avail_in = (uInt)n;
	return n > 0;
}

/* Zeros after a member are not skipped as padding: they are also what a
 * preallocated file has where its copy has not arrived. */
static int read_gzip(struct drop_input *in, uint8_t *buf, size_t cap,
		     struct err *e)
{
	struct gzip_reader *g = in->state;

	g->z.next_out = buf;
	g->z.avail_out = (uInt)cap;
	while (g->z.avail_out == cap) {
		int rc = fill_raw(in, e);

		if (rc <= 0)
			return rc;
		rc = inflate(&g->z, Z_NO_FLUSH);
		if (rc != Z_OK && rc != Z_STREAM_END)
			return err_set(
				e, ERR_DATA,
				"the gzip file is corrupt (%.60s)" DROP_ADVICE_COPY,
				g->z.msg ? g->z.msg : zError(rc));
		g->is_between = rc == Z_STREAM_END;
		if (g->is_between)
			CHECK(inflateReset(&g->z) == Z_OK);
	}
	return (int)(cap - g->z.avail_out);
}

static void close_gzip(struct drop_input *in)
{
	struct gzip_reader *g = in->state;

	(void)inflateEnd(&g->z);
	free(g);
}

const struct drop_format drop_gzip = {.open = open_gzip,
				      .rewind = rewind_gzip,
				      .read = read_gzip,
				      .close = close_gzip};
