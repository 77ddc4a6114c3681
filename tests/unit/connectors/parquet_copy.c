/* Lets tests/stories/parquet_test.py use the Parquet reader and writer.
 *
 *   parquet_copy IN OUT STEP COLUMN...
 *
 * Reads every STEP-th row of IN, prints it, and writes it to OUT. A COLUMN is
 * NAME:TYPE:ID:PRECISION:SCALE:MAX:FLAGS, with the flags r (required) and k
 * (key). The output has a line "row" for each row, a line "stats" for each
 * column, and a line "reads" with the number of reads, their bytes and the
 * largest. An error is printed as its code and text, and the exit code is 1. */
#include <fcntl.h>
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <unistd.h>

#include "base/check.h"
#include "connectors/common/event/put.h"
#include "connectors/common/parquet/reader.h"
#include "connectors/common/parquet/writer.h"

enum { COLUMNS_MAX = 64, FIRST_COLUMN = 4 };

struct counted_file {
	int fd;
	size_t n_reads, n_bytes, largest;
};

static int read_file(void *ctx, uint64_t offset, size_t len,
		     struct value_buf *out, struct err *e)
{
	struct counted_file *f = ctx;

	out->len = 0;
	CHECK(pread(f->fd, put_room(out, len), len, (off_t)offset) ==
	      (ssize_t)len);
	f->n_reads++;
	f->n_bytes += len;
	f->largest = len > f->largest ? len : f->largest;
	return 0;
}

static struct warehouse_column parse_column(char *text)
{
	struct warehouse_column c = {.name = strsep(&text, ":"), .type = 1};
	const char *type = strsep(&text, ":");

	while (strcmp(value_type_name(c.type), type) != 0)
		CHECK(++c.type < VALUE__N);
	c.id = (int32_t)strtol(text, &text, 10);
	c.precision = (int)strtol(text + 1, &text, 10);
	c.scale = (int)strtol(text + 1, &text, 10);
	c.max = strtoll(text + 1, &text, 10);
	c.is_required = strchr(text, 'r') != NULL;
	c.is_key = strchr(text, 'k') != NULL;
	return c;
}

static void print_hex(struct bytes b)
{
	fputs(b.data ? " x" : " null", stdout);
	for (size_t i = 0; b.data && i < b.len; i++) {
		putchar("0123456789abcdef"[b.data[i] >> 4]);
		putchar("0123456789abcdef"[b.data[i] & 15]);
	}
}

static void print_cell(const struct value *v)
{
	if (v->state != VALUE_SET)
		fputs(v->state == VALUE_NULL ? " null" : " absent", stdout);
	else if (v->type == VALUE_BOOL)
		printf(" %d", v->boolean);
	else if (v->type == VALUE_UINT64)
		printf(" %" PRIu64, v->u64);
	else if (v->type == VALUE_DECIMAL)
		printf(" %.*s", (int)v->bytes.len, v->bytes.data);
	else if (v->type == VALUE_F32 || v->type == VALUE_F64)
		print_hex(
			(struct bytes){v->uuid, v->type == VALUE_F32 ? 4 : 8});
	else if (v->type == VALUE_UUID)
		print_hex((struct bytes){v->uuid, sizeof v->uuid});
	else if (v->type == VALUE_TEXT || v->type == VALUE_BYTES)
		print_hex(v->bytes);
	else
		printf(" %" PRId64, v->i64);
}

static int copy_rows(struct parquet_reader *r, struct parquet *p, size_t n,
		     uint64_t step, struct err *e)
{
	struct value values[COLUMNS_MAX];
	int rc;

	while ((rc = parquet_reader_next(r, values, e)) == 1) {
		fputs("row", stdout);
		for (size_t i = 0; i < n; i++)
			print_cell(&values[i]);
		putchar('\n');
		parquet_add(p, values);
		parquet_reader_seek(r, parquet_rows(p) * step);
	}
	return rc;
}

static void save_copy(struct parquet *p, size_t n, const char *path)
{
	struct value_buf file = {0};
	FILE *out = fopen(path, "w");

	parquet_end(p, &file);
	CHECK(out && fwrite(file.data, file.len, 1, out) == 1);
	CHECK(fclose(out) == 0);
	value_buf_free(&file);
	for (size_t i = 0; i < n; i++) {
		const struct parquet_stats s = parquet_stats(p, i);

		printf("stats %" PRIu64 " %" PRIu64 " %" PRIu64, s.n_nulls,
		       s.n_nans, s.n_bytes);
		print_hex(s.lower);
		print_hex(s.upper);
		putchar('\n');
	}
}

int main(int argc, char **argv)
{
	CHECK(argc > FIRST_COLUMN && argc <= FIRST_COLUMN + COLUMNS_MAX);
	const size_t n = (size_t)argc - FIRST_COLUMN;
	struct warehouse_column columns[COLUMNS_MAX];
	struct counted_file f = {.fd = open(argv[1], O_RDONLY)};
	const struct parquet_input in = {&f, (uint64_t)lseek(f.fd, 0, SEEK_END),
					 read_file};
	struct parquet_reader *r = NULL;
	struct err e = {0};

	CHECK(f.fd >= 0);
	for (size_t i = 0; i < n; i++)
		columns[i] = parse_column(argv[FIRST_COLUMN + i]);
	struct parquet *p = parquet_new(columns, n);

	if (parquet_reader_open(&in, columns, n, &r, &e) ||
	    copy_rows(r, p, n, strtoull(argv[3], NULL, 10), &e))
		printf("%s: %s\n", err_name(e.code), e.text);
	else
		save_copy(p, n, argv[2]);
	printf("reads %zu %zu %zu\n", f.n_reads, f.n_bytes, f.largest);
	parquet_reader_close(r);
	parquet_free(p);
	return e.code ? 1 : 0;
}
