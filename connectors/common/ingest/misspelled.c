#include "connectors/common/ingest/misspelled.h"

#include <ctype.h>
#include <stdio.h>
#include <string.h>

#include "connectors/common/value/json_walk.h"

/* Short names that differ in one letter are often different words. */
enum { SPELLING_BYTES = 64, TYPO_LEN_MIN = 6, REPORT_BYTES = 256 };

struct member_spelling {
	char text[SPELLING_BYTES]; /* lowercase, without punctuation */
	size_t len;
};

static struct member_spelling spelling_of(struct bytes name)
{
	struct member_spelling s = {0};

	for (size_t i = 0; i < name.len && s.len + 1 < sizeof s.text; i++)
		if (!ispunct(name.data[i]) && name.data[i] != ' ')
			s.text[s.len++] = (char)tolower(name.data[i]);
	return s;
}

/* One letter may be added, omitted, replaced or swapped with the next. */
static bool is_spelled_alike(const struct member_spelling *field,
			     const struct member_spelling *member)
{
	const char *a = field->text, *b = member->text;

	while (*a && *a == *b) {
		a++;
		b++;
	}
	if (!*a && !*b)
		return true;
	if (field->len < TYPO_LEN_MIN || isdigit((uint8_t)*a) ||
	    isdigit((uint8_t)*b))
		return false;
	if (field->len > member->len)
		return strcmp(a + 1, b) == 0;
	if (field->len < member->len)
		return strcmp(a, b + 1) == 0;
	return strcmp(a + 1, b + 1) == 0 ||
	       (a[0] == b[1] && a[1] == b[0] && strcmp(a + 2, b + 2) == 0);
}

static bool is_member_read(const struct row_table *t, struct bytes value)
{
	for (size_t i = 0; i < t->n_fields; i++) {
		const uintptr_t at = (uintptr_t)t->cells[i].text.data;

		if (at - (uintptr_t)value.data < value.len)
			return true;
	}
	return false;
}

static void report_member(struct row_table *t, struct bytes name,
			  const struct ingest_message *m,
			  struct change_writer *w)
{
	const struct member_spelling member = spelling_of(name);
	struct ingest_message sample = *m;
	char why[REPORT_BYTES];

	for (size_t i = t->n_keys; i < t->n_fields; i++) {
		struct row_field *f = &t->fields[i];

		if (!f->checks_spelling || t->cells[i].kind != CELL_MISSING)
			continue;
		const struct member_spelling field =
			spelling_of(bytes_of_text(f->name));

		if (!is_spelled_alike(&field, &member))
			continue;
		f->checks_spelling = false;
		sample.place = f->name;
		(void)snprintf(
			why, sizeof why,
			"rows are written without this field, and member %.*s is ignored; "
			"map it in 'fields', or confirm this with missing: keep",
			(int)name.len, (const char *)name.data);
		row_refuse(t, &sample, why, w);
	}
}

void misspelled_report(struct row_table *t, struct bytes object,
		       const struct ingest_message *m, struct change_writer *w)
{
	bool lacks_field = false;

	for (size_t i = t->n_keys; i < t->n_fields; i++)
		lacks_field |= t->fields[i].checks_spelling &&
			       t->cells[i].kind == CELL_MISSING;
	/* A reader of keys would count the report as a row without a key. */
	if (!lacks_field || t->in->take_key)
		return;
	for (struct json_walk at = json_walk(object); json_walk_next(&at);)
		if (at.name.len < SPELLING_BYTES &&
		    !is_member_read(t, at.value))
			report_member(t, at.name, m, w);
}
