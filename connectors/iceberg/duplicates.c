#include "connectors/iceberg/duplicates.h"

#include <inttypes.h>
#include <stdlib.h>

#include "base/phrase.h"
#include "connectors/iceberg/index.h"
#include "connectors/iceberg/key.h"
#include "connectors/iceberg/scan.h"

enum { PAGE_KEYS = 1 << 16, ARENA_BYTES = 64 << 10, EXAMPLE_BYTES = 120 };

/* A row of the page, and how many live rows have its key. */
struct key_count {
	const struct ice_file *file;
	uint64_t row, n_rows;
};

struct duplicate_search {
	struct ice_scan scan; /* of the key columns */
	struct ice_search page;
	struct key_count *counts;
	struct arena arena; /* of the page's keys */
	struct value_buf key;
	uint64_t n_bad;
	struct key_count first_bad;
};

static void count_row(void *owner, struct ice_file *f, uint64_t row)
{
	((struct key_count *)owner)->n_rows += !ice_file_is_deleted(f, row);
}

static void note_bad(struct duplicate_search *s, const struct key_count *row)
{
	if (s->n_bad++ == 0)
		s->first_bad = *row;
}

static int search_page(struct duplicate_search *s, struct err *e)
{
	ice_index_sort(&s->page);
	const int rc = ice_index_search(s->scan.table, &s->page, e);

	for (size_t i = 0; i < s->page.n; i++)
		if (s->counts[i].n_rows > 1)
			note_bad(s, &s->counts[i]);
	s->page.n = 0;
	arena_clear(&s->arena);
	return rc;
}

static int add_row(struct duplicate_search *s, struct err *e)
{
	const struct ice_scan *scan = &s->scan;
	struct key_count *count = &s->counts[s->page.n];

	*count = (struct key_count){scan->file, .row = scan->next - 1};
	if (ice_scan_lacks_key(scan, s->page.binding)) {
		note_bad(s, count);
		return 0;
	}
	s->key.len = 0;
	for (size_t i = 0; i < scan->n; i++)
		ice_key_put(&s->key, &scan->columns[i], &scan->row[i]);
	s->page.list[s->page.n] = ice_index_lookup(
		scan->table->session,
		(struct bytes){arena_copy(&s->arena, s->key.data, s->key.len),
			       s->key.len});
	s->page.list[s->page.n++].owner = count;
	return s->page.n < PAGE_KEYS ? 0 : search_page(s, e);
}

static int report_bad(struct duplicate_search *s, struct err *e)
{
	char example[EXAMPLE_BYTES] = "", value[EXAMPLE_BYTES];

	if (ice_scan_read(&s->scan, s->first_bad.file, s->first_bad.row, e))
		return e->code;
	for (size_t i = 0; i < s->scan.n; i++)
		phrase_add(example, sizeof example, "%s%s=%s", i ? " " : "",
			   s->scan.columns[i].name,
			   value_print(&s->scan.row[i], value, sizeof value));
	return err_set(
		e, ERR_DATA,
		"the table has %" PRIu64
		" row%s with a duplicate or NULL key, such as %s; "
		"delete all rows with those keys in Iceberg, and then repair the table",
		s->n_bad, phrase_s(s->n_bad), example);
}

int ice_duplicates_check(struct ice_table *t, struct err *e)
{
	const struct ice_binding *b = &t->plan.binding;
	struct duplicate_search s = {
		ice_scan_of_keys(t, b),
		{b, mem_alloc(PAGE_KEYS * sizeof *s.page.list),
		 .found = count_row},
		.counts = mem_alloc(PAGE_KEYS * sizeof *s.counts)};
	int rc = 0;

	arena_init(&s.arena, ARENA_BYTES);
	for (size_t i = 0; rc == 0 && !b->is_keyless && i < t->files.n; i++) {
		if (t->files.list[i]->content != ICE_DATA)
			continue;
		rc = ice_scan_open(&s.scan, t->files.list[i], e);
		while (rc == 0 && (rc = ice_scan_next_live(&s.scan, e)) > 0)
			rc = add_row(&s, e);
	}
	if (rc == 0 && (rc = search_page(&s, e)) == 0 && s.n_bad)
		rc = report_bad(&s, e);
	ice_scan_close(&s.scan);
	arena_free(&s.arena);
	value_buf_free(&s.key);
	free(s.page.list);
	free(s.counts);
	return rc;
}
