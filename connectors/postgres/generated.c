#include "connectors/postgres/generated.h"

#include <stdlib.h>

#include "base/advice.h"
#include "base/log.h"
#include "connectors/postgres/capture.h"
#include "connectors/postgres/generated_sql.h"
#include "proto/definition.pb-c.h"
#include "proto/keyless.h"

enum {
	/* How far the stream is read ahead for one query. */
	AHEAD_FRAMES = 2048,
	AHEAD_BYTES = 1 << 20,
};

/* An insert or update of the batch. */
struct batch_row {
	uint64_t frame; /* its number in the stream */
	bool has_old_key;
	bool *is_omitted; /* for each place: it is an unchanged large value */
};

struct generated {
	struct arena arena; /* of the batch */
	struct generated_query query;
	struct batch_row *rows;
	size_t n_rows, at; /* at: the row at hand */
	PGresult *result;  /* NULL: no value is known */
	struct history_snapshot snapshot;
	bool cannot_evaluate;
};

struct generated *pg_generated_open(const struct relation_use *use,
				    const struct layout *l)
{
	if (!l->table->side->origin || keyless_is(l->table->table))
		return NULL;
	for (size_t i = 0; i < l->n; i++) {
		if (!pg_generated_is_omitted(use, &l->columns[i]))
			continue;
		struct generated *g = mem_zero(1, sizeof *g);

		arena_init(&g->arena, 4096);
		return g;
	}
	return NULL;
}

static void forget_batch(struct generated *g)
{
	PQclear(g->result);
	pg_history_snapshot_free(&g->snapshot);
	arena_clear(&g->arena);
	*g = (struct generated){.arena = g->arena,
				.cannot_evaluate = g->cannot_evaluate};
}

void pg_generated_close(struct generated *g)
{
	if (!g)
		return;
	forget_batch(g);
	arena_free(&g->arena);
	free(g);
}

/* -- a batch --------------------------------------------------------------- */
/* The old row may have a large value that the new one omits. */
static void add_batch_row(struct generated *g, const struct pgoutput_message *m,
			  uint64_t frame, struct value_buf *array)
{
	const size_t n = m->new_row.n;
	struct pgoutput_value *values = mem_zero(n + 1, sizeof *values);
	struct bytes now = m->new_row.data, was = m->old_row.data;
	struct batch_row *row = &g->rows[g->n_rows];

	*row = (struct batch_row){
		.frame = frame,
		.has_old_key = m->old_row.n > 0,
		.is_omitted = arena_zero(&g->arena, n + 1, sizeof(bool))};
	for (size_t i = 0; pgoutput_next_value(&now, &values[i]); i++) {
		struct pgoutput_value old;

		if (pgoutput_next_value(&was, &old) &&
		    old.kind == PGOUTPUT_TEXT &&
		    values[i].kind == PGOUTPUT_UNCHANGED)
			values[i] = old;
		row->is_omitted[i] = values[i].kind == PGOUTPUT_UNCHANGED;
	}
	value_buf_put(array, g->n_rows++ ? "," : "{", 1);
	pg_generated_add_row(&g->query, values, n, array);
	free(values);
}

/* Takes the row at hand, and the table's later rows that have arrived. */
static void collect_batch(struct generated *g, struct stream *stream,
			  const struct relation *r, struct value_buf *array)
{
	struct pgoutput_frame frame = stream->frame;
	struct pgoutput_message m;
	size_t i = 0, n_bytes = 0;

	g->rows = arena_alloc(&g->arena, AHEAD_FRAMES * sizeof *g->rows);
	do {
		if (frame.kind != PGOUTPUT_DATA)
			continue;
		n_bytes += frame.message.len;
		if (pgoutput_decode(frame.message, &m) ||
		    (m.kind == PGOUTPUT_RELATION && m.relation == r->oid))
			break;
		if ((m.kind == PGOUTPUT_INSERT || m.kind == PGOUTPUT_UPDATE) &&
		    m.relation == r->oid && m.new_row.n == r->n_columns)
			add_batch_row(g, &m, stream->n_given + i, array);
	} while (++i < AHEAD_FRAMES && n_bytes < AHEAD_BYTES &&
		 pg_stream_peek(stream, i - 1, &frame));
	value_buf_put(array, "}", sizeof "}");
}

/* The application's functions can neither write nor keep a setting. */
static int call_read_only(struct session *s, const struct session_call *call,
			  PGresult **out, struct err *e)
{
	int rc = pg_session_run(s, "begin read only", e);

	if (rc == 0)
		rc = pg_session_call(s, call, out, e);
	if (PQtransactionStatus(s->conn) == PQTRANS_ACTIVE ||
	    pg_session_run(s, "rollback", NULL))
		pg_session_close(s);
	return rc;
}

static int query_batch(struct capture_handle *h,
		       const struct generated_spec *spec, struct err *e)
{
	struct generated *g = spec->use->generated;
	struct value_buf array = {0};
	PGresult *result = NULL;

	forget_batch(g);
	if (pg_capture_side(h, e) ||
	    pg_generated_plan(&h->side, spec, &g->arena, &g->query, e))
		return e->code;
	collect_batch(g, &h->stream, spec->relation, &array);
	const struct session_call call = {
		g->query.sql, 1, {(const char *)array.data}};
	const int rc = call.sql && g->n_rows
			       ? call_read_only(&h->side, &call, &result, e)
			       : 0;

	value_buf_free(&array);
	if (rc || !result)
		return rc;
	if ((size_t)PQntuples(result) == g->n_rows &&
	    pg_history_snapshot_parse(PQgetvalue(result, 0, GENERATED_SNAPSHOT),
				      &g->snapshot)) {
		g->result = result;
		return 0;
	}
	PQclear(result);
	return err_set(
		e, ERR_CORRUPT,
		"the server returned an invalid result for generated columns" ADVICE_RECURS);
}

/* Is it the statement that failed, rather than the server or the network? */
static bool is_rejected(int rc)
{
	return rc == ERR_SCHEMA || rc == ERR_DATA || rc == ERR_PERMISSION ||
	       rc == ERR_SYSTEM;
}

/* The second try has the catalog after a concurrent ALTER. The third only reads
 * the stored values. If even the keys no longer fit, a comparison repairs the
 * rows. */
static int load_batch(struct capture_handle *h, const struct relation *r,
		      const struct relation_use *use, struct err *e)
{
	struct generated *g = use->generated;
	const struct layout *l = &h->tracker.tables[use->table].layout;
	struct generated_spec spec = {.relation = r,
				      .use = use,
				      .layout = l,
				      .has_numbers =
					      l->relation.id ==
					      pg_capture_relation_id(h, r->oid),
				      .may_evaluate = !g->cannot_evaluate};
	struct err why = {0};
	int rc = query_batch(h, &spec, &why);

	if (is_rejected(rc))
		rc = query_batch(h, &spec, &why);
	if (is_rejected(rc) && spec.may_evaluate) {
		log_event(LOG_WARN, "generated_columns_not_evaluated",
			  "table=%s error=%s", h->schemas[use->table].path,
			  why.text);
		g->cannot_evaluate = rc != ERR_DATA;
		spec.may_evaluate = false;
		rc = query_batch(h, &spec, &why);
	}
	if (rc && rc != ERR_DATA && rc != ERR_SCHEMA) {
		forget_batch(g);
		return err_copy(e, &why);
	}
	if ((rc || g->query.is_retyped) &&
	    !capture_hand_over(&h->setup, use->table))
		pg_capture_heal_one(h, use->table);
	return 0;
}

/* -- the row at hand ------------------------------------------------------- */
static bool has_omitted_input(const struct generated *g,
			      const struct generated_output *o)
{
	for (size_t i = 0; i < o->n_inputs; i++)
		if (g->rows[g->at].is_omitted[o->inputs[i]])
			return true;
	return false;
}

/* With several inputs or a new key, an earlier change may have had no value
 * for the target to keep. */
static bool is_unchanged(const struct generated *g,
			 const struct generated_output *o)
{
	return o->n_inputs == 1 && has_omitted_input(g, o) &&
	       !g->rows[g->at].has_old_key;
}

static bool needs_current_row(const struct generated *g,
			      const struct generated_output *o)
{
	return !is_unchanged(g, o) &&
	       (!o->is_evaluated || has_omitted_input(g, o));
}

int pg_generated_fetch(struct capture_handle *h, const struct relation *r,
		       const struct relation_use *use, struct err *e)
{
	struct generated *g = use->generated;

	while (g->at < g->n_rows && g->rows[g->at].frame < h->stream.n_given)
		g->at++;
	if (g->at == g->n_rows && load_batch(h, r, use, e))
		return e->code;
	if (!g->result || pg_history_sees(&g->snapshot, h->txn.xid))
		return 1;
	for (size_t i = 0; i < g->query.n_outputs; i++)
		if (needs_current_row(g, &g->query.outputs[i])) {
			forget_batch(g);
			return 0;
		}
	return 1;
}

bool pg_generated_value(const struct generated *g, size_t field,
			struct pgoutput_value *out)
{
	size_t i = 0;

	if (!g || !g->result)
		return false;
	while (i < g->query.n_outputs && g->query.outputs[i].field != field)
		i++;
	if (i == g->query.n_outputs)
		return false;
	const struct generated_output *o = &g->query.outputs[i];
	const int row = (int)g->at, column = GENERATED_OUTPUTS + (int)i;

	*out = (struct pgoutput_value){
		PGOUTPUT_TEXT,
		bytes_of_text(PQgetvalue(g->result, row, column))};
	if (is_unchanged(g, o))
		out->kind = PGOUTPUT_UNCHANGED;
	else if (PQgetisnull(g->result, row, column))
		out->kind = PGOUTPUT_NULL;
	return !needs_current_row(g, o) ||
	       !PQgetisnull(g->result, row, GENERATED_IS_FOUND);
}
