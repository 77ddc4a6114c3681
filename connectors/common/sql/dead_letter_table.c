#include "connectors/common/sql/dead_letter_table.h"

#include <inttypes.h>
#include <stdlib.h>
#include <string.h>

#include "base/check.h"
#include "base/digest.h"
#include "connectors/common/value/text.h"
#include "connectors/interface/connector.h"
#include "proto/definition.pb-c.h"

/* Transactions are small, because in SQLite the application waits for them. */
enum { TRANSACTION_ROWS = 200, TRANSACTION_BYTES = 256 * 1024 };

/* The columns that are compared. The time never changes for an ID. */
#define TEXT_COLUMNS "table_name, row_key, target, code, reason"
enum { N_TEXTS = 5 };

const char *const dead_letter_table_words[] = {"on", "off", NULL};

struct stored_letter {
	uint64_t id, digest;
};

/* In the order of the IDs. */
struct stored_letters {
	struct stored_letter *list;
	size_t n, cap;
};

struct dead_letter_table {
	const struct connector_sql *sql;
	const struct connector_target *target;
	const struct wait_bell *bell;
	struct sql_client client;
	struct sql name;
	struct stored_letters stored; /* before this pass */
	bool is_stored_known, has_rows;
	/* The database's encoding has refused a character. */
	bool is_ascii;

	/* -- of a pass -- */
	size_t n_compared; /* of stored */
	struct stored_letters wanted;
	struct sql ids, values; /* to delete and to insert */
	size_t n_pending;
	bool has_written;
};

static const char *option_text(const Synod__Definition__Connection *c,
			       const char *name)
{
	for (size_t i = 0; c && i < c->n_options; i++)
		if (strcmp(c->options[i]->name, name) == 0)
			return c->options[i]->value;
	return "";
}

bool dead_letter_table_is_on(const Synod__Definition__Connection *c)
{
	return strcmp(option_text(c, "dead_letter_table"), "on") == 0;
}

bool dead_letter_table_stays(const Synod__Definition__Connection *before,
			     const Synod__Definition__Connection *after)
{
	return dead_letter_table_is_on(after) &&
	       strcmp(option_text(before, "schema"),
		      option_text(after, "schema")) == 0;
}

struct dead_letter_table *
dead_letter_table_new(const struct connector *k,
		      const struct connector_target *t,
		      const struct wait_bell *bell)
{
	struct dead_letter_table *table = mem_zero(1, sizeof *table);

	CHECK(k->sql && k->sql->dead_letters);
	table->sql = k->sql;
	table->target = t;
	table->bell = bell;
	return table;
}

void dead_letter_table_free(struct dead_letter_table *t)
{
	sql_client_close(&t->client);
	sql_free(&t->name);
	sql_free(&t->ids);
	sql_free(&t->values);
	free(t->stored.list);
	free(t->wanted.list);
	free(t);
}

void dead_letter_table_distrust(struct dead_letter_table *t)
{
	t->is_stored_known = false;
}

bool dead_letter_table_has_rows(const struct dead_letter_table *t)
{
	return t->has_rows;
}

void dead_letter_table_disconnect(struct dead_letter_table *t)
{
	sql_client_close(&t->client);
}

/* -- statements ------------------------------------------------------------ */
__attribute__((format(printf, 3, 4))) static void
add_quoted(const struct dead_letter_table *t, struct sql *s, const char *fmt,
	   ...)
{
	va_list args;

	va_start(args, fmt);
	sql_format(s, t->sql->dead_letters->dialect, fmt, args);
	va_end(args);
}

static void add_own_rows(const struct dead_letter_table *t, struct sql *s)
{
	add_quoted(t, s, " FROM %s WHERE cluster = {'%s'} AND source = {'%s'}",
		   t->name.text, t->target->cluster,
		   t->target->connection->name);
}

static int connect_table(struct dead_letter_table *t, struct err *e)
{
	if (t->client.driver)
		return 0;
	sql_free(&t->name);
	sql_init(&t->name);
	const int rc = t->sql->dead_letters->open(
		t->target, t->bell, &t->client.session, &t->name, e);

	t->client.driver = rc ? NULL : t->sql;
	return rc;
}

static int write_pending(struct dead_letter_table *t, struct err *e)
{
	struct sql s = {0};
	int rc = t->n_pending ? connect_table(t, e) : 0;

	if (rc || !t->n_pending)
		return rc;
	sql_add(&s, "DELETE");
	add_own_rows(t, &s);
	sql_add(&s, " AND id IN (%s)", t->ids.text);
	if (t->values.len)
		sql_add(&s,
			"; INSERT INTO %s (cluster, source, id, " TEXT_COLUMNS
			", rejected_at) VALUES %s",
			t->name.text, t->values.text);
	t->has_rows |= t->values.len > 0;
	t->has_written = true;
	rc = t->sql->dead_letters->write(t->client.session, s.text, e);
	t->is_ascii |= rc == ERR_DATA;
	if (rc)
		sql_client_close(&t->client);
	sql_free(&s);
	sql_cut(&t->ids, 0);
	sql_cut(&t->values, 0);
	t->n_pending = 0;
	return rc;
}

/* Also precedes each insert, since a former owner may have written the ID. */
static int delete_id(struct dead_letter_table *t, uint64_t id, struct err *e)
{
	sql_comma(&t->ids, t->n_pending++);
	sql_add(&t->ids, "%" PRIu64, id);
	return t->n_pending < TRANSACTION_ROWS &&
			       t->values.len < TRANSACTION_BYTES
		       ? 0
		       : write_pending(t, e);
}

static void add_values(struct dead_letter_table *t,
		       const struct dead_letter_row *row,
		       const char *const texts[N_TEXTS])
{
	struct value_buf time = {0};

	if (text_write_datetime(&time, row->time_us))
		(void)text_write_datetime(&time, 0);
	value_buf_put(&time, "", 1);
	sql_comma(&t->values, t->values.len);
	add_quoted(t, &t->values, "({'%s'}, {'%s'}, %" PRIu64,
		   t->target->cluster, t->target->connection->name, row->id);
	for (size_t i = 0; i < N_TEXTS; i++)
		if (texts[i])
			add_quoted(t, &t->values, ", {'%s'}", texts[i]);
		else
			sql_add(&t->values, ", NULL");
	add_quoted(t, &t->values, ", {'%s'})", (const char *)time.data);
	value_buf_free(&time);
}

/* -- comparing ------------------------------------------------------------- */
static struct stored_letter append_letter(struct stored_letters *to,
					  uint64_t id,
					  const char *const texts[N_TEXTS])
{
	struct stored_letter letter = {.id = id};

	for (size_t i = 0; i < N_TEXTS; i++)
		if (texts[i])
			letter.digest = digest64_seed(
				texts[i], strlen(texts[i]), letter.digest + i);
	if (to->n == to->cap) {
		to->cap = to->cap ? 2 * to->cap : 16;
		to->list = mem_grow(to->list, to->cap * sizeof *to->list);
	}
	return to->list[to->n++] = letter;
}

static int take_stored(void *ctx, const struct sql_row *row, struct err *e)
{
	struct dead_letter_table *t = ctx;
	uint64_t id = 0;

	if (row->n != 1 + N_TEXTS || !row->values[0] ||
	    text_read_u64((struct bytes){(const uint8_t *)row->values[0],
					 row->lengths[0]},
			  &id))
		return err_set(e, ERR_SCHEMA,
			       "table %s has a row with an invalid id",
			       t->name.text);
	(void)append_letter(&t->stored, id, row->values + 1);
	t->has_rows = true;
	return 0;
}

static int read_stored(struct dead_letter_table *t, struct err *e)
{
	struct sql s = {0};
	int rc = connect_table(t, e);

	if (rc)
		return rc;
	sql_add(&s, "SELECT id, " TEXT_COLUMNS);
	add_own_rows(t, &s);
	sql_add(&s, " ORDER BY id");
	t->stored.n = 0;
	rc = sql_client_visit(&t->client, s.text,
			      (struct sql_visitor){take_stored, t}, e);
	if (rc)
		sql_client_close(&t->client);
	sql_free(&s);
	return rc;
}

int dead_letter_table_begin(struct dead_letter_table *t, struct err *e)
{
	const int rc = t->is_stored_known ? 0 : read_stored(t, e);

	t->is_stored_known = t->has_written = false;
	t->n_compared = t->wanted.n = t->n_pending = 0;
	sql_free(&t->ids);
	sql_free(&t->values);
	sql_init(&t->ids);
	sql_init(&t->values);
	return rc;
}

static int delete_before(struct dead_letter_table *t, uint64_t id,
			 struct err *e)
{
	int rc = 0;

	while (rc == 0 && t->n_compared < t->stored.n &&
	       t->stored.list[t->n_compared].id < id)
		rc = delete_id(t, t->stored.list[t->n_compared++].id, e);
	return rc;
}

/* A reason may have been cut within a character, or be in another encoding. */
static char *copy_storable(const char *reason, bool is_ascii)
{
	char *text = mem_strdup(reason);

	for (uint8_t *at = (uint8_t *)text; *at;) {
		const size_t len = *at < 0xe0 ? 2 : *at < 0xf0 ? 3 : 4;

		if (*at < 0x80)
			at++;
		else if (!is_ascii && strnlen((char *)at, len) == len &&
			 text_is_utf8((struct bytes){at, len}))
			at += len;
		else
			*at++ = '?';
	}
	return text;
}

int dead_letter_table_add(struct dead_letter_table *t,
			  const struct dead_letter_row *row, struct err *e)
{
	int rc = delete_before(t, row->id, e);

	if (rc)
		return rc;
	char *reason = copy_storable(row->reason, t->is_ascii);
	const char *const texts[N_TEXTS] = {row->table, row->key, row->target,
					    row->code, reason};
	const struct stored_letter wanted =
		append_letter(&t->wanted, row->id, texts);
	const bool is_stored = t->n_compared < t->stored.n &&
			       t->stored.list[t->n_compared].id == row->id;

	if (!is_stored ||
	    t->stored.list[t->n_compared].digest != wanted.digest) {
		add_values(t, row, texts);
		rc = delete_id(t, row->id, e);
	}
	t->n_compared += is_stored;
	free(reason);
	return rc;
}

int dead_letter_table_end(struct dead_letter_table *t, struct err *e)
{
	int rc = delete_before(t, UINT64_MAX, e);

	rc = rc ? rc : write_pending(t, e);
	if (rc)
		return rc;
	free(t->stored.list);
	t->stored = t->wanted;
	t->wanted = (struct stored_letters){0};
	t->is_stored_known = true;
	t->has_rows = t->stored.n > 0;
	/* A quiet table takes none of the server's sessions. */
	if (!t->has_written)
		sql_client_close(&t->client);
	return 0;
}
