#include "tests/unit/connectors/drop_rig.h"

#include <ftw.h>
#include <stdlib.h>

enum { SETTLE_US = 20000 };

struct drop_rig the;

const char *path_of(const char *name)
{
	snprintf(the.path, sizeof the.path, "%s/%s", the.dir, name);
	return the.path;
}

FILE *begin_file(const char *name, struct bytes text)
{
	FILE *f = fopen(path_of(name), "w");

	assert_non_null(f);
	assert_int_equal(fwrite(text.data, 1, text.len, f), text.len);
	assert_int_equal(fflush(f), 0);
	return f;
}

void put_file(const char *name, const char *text)
{
	fclose(begin_file(name, bytes_of_text(text)));
}

void begin_table(const char *fields, const char *options)
{
	char all[2 * PATH_BYTES];

	snprintf(the.dir, sizeof the.dir, "/tmp/synod-drop-XXXXXX");
	assert_non_null(mkdtemp(the.dir));
	snprintf(all, sizeof all, "path=%s settle=1ms %s", the.dir, options);
	rig_init(&the.rig, "*.csv", fields, all);
	the.rig.setup.level = LEVEL_FILES;
}

void begin(const char *options)
{
	begin_table("*id int64|unit_name text|price decimal|day date", options);
}

static int remove_entry(const char *name, const struct stat *s, int flag,
			struct FTW *at)
{
	return remove(name);
}

void end(void)
{
	/* The test has one thread.
	 * NOLINTNEXTLINE(concurrency-mt-unsafe) */
	assert_int_equal(nftw(the.dir, remove_entry, 4, FTW_DEPTH | FTW_PHYS),
			 0);
	value_buf_free(&the.position);
	rig_clear(&the.rig);
}

void pass_time(void)
{
	for (int64_t until = connector_now_us() + SETTLE_US;
	     connector_now_us() < until;)
		continue;
}

const char *take(size_t bytes_max)
{
	struct value_buf now = {0};
	struct rig *r = &the.rig;

	pass_time();
	assert_int_equal(drop_open(&r->setup, &the.h, NULL), 0);
	assert_int_equal(drop_start(the.h, value_buf_view(&the.position), NULL),
			 0);
	for (bool is_done = false; !is_done;) {
		int64_t from_us = connector_now_us();

		now.len = 0;
		assert_int_equal(
			drop_poll(the.h, bytes_max, 0, &r->w, &now, NULL), 0);
		value_buf_set(&the.position, value_buf_view(&now));
		/* A poll that has more to do works for longer than this. */
		is_done = r->w.buf.len >= bytes_max ||
			  connector_now_us() - from_us < SETTLE_US;
	}
	drop_close(the.h);
	value_buf_free(&now);
	return rig_told(r);
}

void try_all(const struct sample *list, size_t n)
{
	for (const struct sample *s = list; s < list + n; s++) {
		begin(s->options);
		put_file("a.csv", s->text);

		const char *told = take(SIZE_MAX);

		if (s->told[0] == '~')
			assert_contains(told, s->told + 1);
		else
			assert_string_equal(told, s->told);
		end();
	}
}
