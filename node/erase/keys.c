/* Keys as people type them, and as they save them in files. */
#include <strings.h>

#include "base/csv_input.h"
#include "base/phrase.h"
#include "connectors/common/value/fold_key.h"
#include "connectors/common/value/text.h"
#include "node/erase/inner.h"
#include "proto/definition.pb-c.h"

struct bytes erase_value_text(const Synod__Definition__Field *f,
			      const struct value *v, struct arena *arena)
{
	const struct value bare = native_bare(v, f ? f->native : NULL);
	struct value_buf text = {0};

	(void)value_to_text(&bare, &text, NULL);
	value_buf_put(&text, "", 1);
	struct bytes out = value_buf_end(&text, arena);

	out.len--;
	return out;
}

bool erase_parse_value(const Synod__Definition__Field *f, struct bytes text,
		       struct arena *arena, struct value *out)
{
	struct value_buf tagged = {0};

	if (text_to_value((enum value_type)f->type, text, arena, out, NULL))
		return false;
	if (f->type != VALUE_NATIVE ||
	    native_bare(out, f->native).bytes.len == out->bytes.len)
		return true;
	/* An untyped SQLite column: the value begins with its storage class. */
	int64_t number = 0;

	value_buf_put(&tagged, text_read_i64(text, &number) ? "t" : "i", 1);
	value_buf_put(&tagged, text.data, text.len);
	out->bytes = value_buf_end(&tagged, arena);
	return true;
}

struct bytes erase_make_key(const struct erase_table *t, struct value *values,
			    struct arena *arena)
{
	struct value_buf key = {0};

	for (size_t i = 0; i < t->n_key_fields; i++) {
		const char *collation = t->def->fields[i]->collation;

		if (collation[0] && !fold_find(collation))
			return (struct bytes){0};
	}
	fold_key(t->def, values, &key);
	return value_buf_end(&key, arena);
}

/* One text for each key field. False: they are not a key. */
static bool add_key(struct erase_work *w, char *const *texts)
{
	struct erase_table *t = w->root;
	struct value *values =
		arena_zero(&w->scratch, t->n_key_fields, sizeof *values);

	for (size_t i = 0; i < t->n_key_fields; i++)
		if (!texts[i] || !texts[i][0] ||
		    !erase_parse_value(t->def->fields[i],
				       bytes_of_text(texts[i]), &w->scratch,
				       &values[i]))
			return false;
	const struct bytes key = erase_make_key(t, values, &w->scratch);

	if (key.len)
		erase_add_row(w, t, key)->is_named = true;
	return key.len != 0;
}

/* The key field whose "NAME=" begins the text, or n_key_fields. */
static size_t field_at(const struct erase_table *t, const char *text)
{
	size_t i = 0;

	for (; i < t->n_key_fields; i++) {
		const char *name = t->def->fields[i]->name;

		if (strncasecmp(text, name, strlen(name)) == 0 &&
		    text[strlen(name)] == '=')
			break;
	}
	return i;
}

/* Synod prints a text key as name="value". */
static char *unquote(char *text)
{
	const size_t len = text ? strlen(text) : 0;

	if (len < 2 || text[0] != '"' || text[len - 1] != '"')
		return text;
	text[len - 1] = '\0';
	return text + 1;
}

/* "id=7 region=EU". False: it names a field twice. */
static bool split_named(const struct erase_table *t, char *text, char **out)
{
	for (char *at = text; at;) {
		const size_t i = field_at(t, at);

		if (i < t->n_key_fields) {
			if (out[i])
				return false;
			if (at != text)
				at[-1] = '\0';
			at += strlen(t->def->fields[i]->name) + 1;
			out[i] = at;
		}
		at = strchr(at, ' ');
		at = at ? at + 1 : NULL;
	}
	for (size_t i = 0; i < t->n_key_fields; i++)
		out[i] = unquote(out[i]);
	return true;
}

static bool add_typed_key(struct erase_work *w, const char *typed)
{
	const struct erase_table *t = w->root;
	char **texts = arena_zero(&w->scratch, t->n_key_fields, sizeof *texts);
	char *text = arena_strdup(&w->scratch, typed);

	if (field_at(t, text) < t->n_key_fields)
		return split_named(t, text, texts) && add_key(w, texts);
	for (size_t i = 0; i + 1 < t->n_key_fields; i++)
		texts[i] = strsep(&text, " ");
	texts[t->n_key_fields - 1] = text;
	return add_key(w, texts);
}

static int refuse_key(const struct erase_table *t, const char *place,
		      size_t number, struct err *e)
{
	char form[ERR_TEXT_MAX / 2] = "";

	for (size_t i = 0; i < t->n_key_fields; i++)
		phrase_add(form, sizeof form, "%s%s (%s)", i ? ", " : "",
			   t->def->fields[i]->name,
			   value_type_name(
				   (enum value_type)t->def->fields[i]->type));
	return err_set(e, ERR_INVALID,
		       "%s %zu is not a key of %s, so nothing was erased; "
		       "give %s, and name these columns in a file's header",
		       place, number, t->def->name, form);
}

/* -- files ----------------------------------------------------------------- */
static bool is_column_of(const struct erase_table *t, size_t field,
			 const char *name)
{
	for (size_t i = 0; name[0] && i < t->def->n_sides; i++)
		if (strcasecmp(t->def->sides[i]->columns[field], name) == 0)
			return true;
	return strcasecmp(t->def->fields[field]->name, name) == 0;
}

/* The column of each key field; NULL if the line is not a header. */
static size_t *read_key_header(struct erase_work *w,
			       const struct csv_line *line)
{
	const struct erase_table *t = w->root;
	size_t *places = arena_zero(&w->arena, t->n_key_fields, sizeof *places);

	for (size_t i = 0; i < t->n_key_fields; i++) {
		while (places[i] < line->n &&
		       !is_column_of(t, i, line->cells[places[i]]))
			places[i]++;
		if (places[i] == line->n)
			return NULL;
	}
	return places;
}

/* Without a header, surplus cells are refused: any of them could be the key. */
static bool add_key_line(struct erase_work *w, const struct csv_line *line,
			 const size_t *places)
{
	const size_t n = w->root->n_key_fields;

	arena_clear(&w->scratch);
	if (!places && line->n == 1)
		return add_typed_key(w, line->cells[0]);
	if (!places)
		return line->n == n && add_key(w, line->cells);
	char **texts = arena_zero(&w->scratch, n, sizeof *texts);

	for (size_t i = 0; i < n; i++)
		texts[i] = places[i] < line->n ? line->cells[places[i]] : NULL;
	return add_key(w, texts);
}

static bool is_key_header(void *work, const struct csv_line *line)
{
	return read_key_header(work, line) != NULL;
}

/* Moves `in` past the header, if there is one. */
static size_t *find_key_header(struct erase_work *w, struct csv_input *in)
{
	const int n_titles =
		csv_input_find_header(in, &w->arena, is_key_header, w);

	if (n_titles > 0)
		erase_warn(
			w,
			erase_text(
				w,
				"the lines before the header in line %u were skipped",
				in->header.number));
	return n_titles < 0 ? NULL : read_key_header(w, &in->header);
}

static int read_key_file(struct erase_work *w, struct err *e)
{
	struct csv_input in = {.at = w->request->text};
	struct csv_line line;
	int rc;

	if (!text_is_utf8(bytes_of_text(in.at)))
		return err_set(
			e, ERR_INVALID,
			"the file is neither UTF-8 nor UTF-16; save it as CSV UTF-8");
	const size_t *places = find_key_header(w, &in);

	while ((rc = csv_input_line(&in, &line, e)) == 0 && line.n)
		if ((places && line.n > in.header.n) ||
		    !add_key_line(w, &line, places))
			return refuse_key(w->root, "line", line.number, e);
	return rc;
}

int erase_read_keys(struct erase_work *w, struct err *e)
{
	for (size_t i = 0; i < w->request->n_keys; i++)
		if (!add_typed_key(w, w->request->keys[i]))
			return refuse_key(w->root, "--key number", i + 1, e);
	if (read_key_file(w, e))
		return e->code;
	return w->n_rows ? 0
			 : err_set(e, ERR_INVALID,
				   "the file has no keys; give one per line");
}
