/* Rules about several rows, which the server asks when the transaction ends:
 * constraint triggers, such as one that wants debit to equal credit. Each row
 * can be written, and together they cannot. So they are written by halves, cut
 * between what belongs together (connectors/bundles.h): what holds stays, what
 * does not is halved again, and a single bundle that does not is refused. */
#include <stdio.h>
#include <string.h>

#include "connectors/bundles.h"
#include "connectors/postgres/apply_pipe.h"

/* -- what can be asked row by row ------------------------------------------ */
/* Foreign keys, and what is unique. */
static const char row_rules_sql[] =
	"select coalesce('set constraints ' || string_agg(distinct "
	"format('%I.%I', n.nspname, k.conname), ', ') || ' immediate', '') "
	"from pg_constraint k join pg_namespace n on n.oid = k.connamespace "
	"where k.condeferrable and k.contype <> 't' and k.conparentid = 0 and "
	"(k.conrelid = any($1::oid[]) or k.confrelid = any($1::oid[]))";

static int read_row_rules(struct apply_handle *h, struct err *e)
{
	PGresult *r = NULL;
	struct sql oids;

	sql_init(&oids);
	for (size_t i = 0; i < h->setup.n_tables; i++)
		sql_add(&oids, "%s%u", i ? "," : "{", h->targets[i].schema.oid);
	sql_add(&oids, "}");
	int error = pg_session_query_with(&h->session, row_rules_sql, oids.text,
					  &r, e);
	if (!error)
		h->row_rules =
			arena_strdup(&h->schema_arena, PQgetvalue(r, 0, 0));
	PQclear(r);
	sql_free(&oids);
	return error;
}

int pg_apply_ask_by_row(struct apply_handle *h, struct err *e)
{
	int error = 0;

	if (!h->has_deferrable)
		return 0;
	if (!h->row_rules)
		error = read_row_rules(h, e);
	return error || !h->row_rules[0]
		       ? error
		       : pg_session_run(&h->session, h->row_rules, e);
}

/* -- what cannot ----------------------------------------------------------- */
struct halving {
	struct apply_handle *h;
	const struct apply_group *g;
	const struct bundles *bundles;
	struct apply_row *rows;       /* room for all of them */
	size_t most;                  /* more refused rows are of no use */
	size_t n_rows;                /* that are refused */
	struct apply_rejects refused; /* one a bundle: its number is `row` */
};

static size_t take_rows(struct halving *x, size_t from, size_t to)
{
	size_t n = 0;

	for (size_t i = 0; i < x->g->n; i++)
		if (x->bundles->of[i] >= from && x->bundles->of[i] < to)
			x->rows[n++] = x->g->rows[i];
	return n;
}

/* Asked for all that stands there, in the server's own words. */
static int ask_rules(struct apply_handle *h, bool *is_reference,
		     struct err *why)
{
	const struct apply_params none = {0};
	PGresult *r = NULL;
	int code = pg_apply_run_text(h, "set constraints all immediate", &none,
				     &r, why);
	const char *state = r ? PQresultErrorField(r, PG_DIAG_SQLSTATE) : NULL;

	*is_reference = state && strcmp(state, "23503") == 0;
	PQclear(r);
	return code ? code
		    : pg_session_run(&h->session,
				     "set constraints all deferred; release "
				     "savepoint synod_call",
				     why);
}

/* The bundles [from, to) behind those that stand there. 1: they hold, and stay;
 * 0: why they do not. */
static int try_bundles(struct halving *x, size_t from, size_t to,
		       struct apply_reject *why, struct err *e)
{
	struct apply_group part = *x->g;
	struct writing w = {.h = x->h, .g = &part, .share = SHARE_OPEN};
	bool needs_other;

	part.rows = x->rows;
	part.n = take_rows(x, from, to);
	part.has_begun = part.writes_over = true;
	int error = pg_pipe_run(&w, e);
	needs_other = w.code != 0;
	if (!error && !w.code)
		w.code = ask_rules(x->h, &needs_other, &w.why);
	if (error || !w.code)
		return error ? error : 1;
	if (w.code != ERR_DATA)
		return err_set(e, w.code, "%s", w.why.text);
	/* What needs a refused one is asked again without that. */
	why->code = x->refused.n && needs_other ? 0 : ERR_RULE;
	snprintf(why->text, sizeof why->text, "%s", w.why.text);
	return pg_pipe_undo(&w, e);
}

/* is_known: that they do not hold. */
static int halve_bundles(struct halving *x, size_t from, size_t to,
			 bool is_known, struct err *e)
{
	size_t middle = from + (to - from) / 2, n = x->refused.n;
	struct apply_reject why = {.row = from, .verdict = APPLY_REFUSED};
	int rc = is_known && to - from > 1 ? 0
					   : try_bundles(x, from, to, &why, e);

	if (rc)
		return rc < 0 ? rc : 0;
	if (to - from == 1 && why.code) {
		x->n_rows += take_rows(x, from, to);
		apply_rejects_add(&x->refused, &why);
	}
	if (to - from == 1)
		return 0;
	rc = halve_bundles(x, from, middle, false, e);
	if (!rc && x->n_rows < x->most)
		rc = halve_bundles(x, middle, to, x->refused.n == n, e);
	return rc;
}

/* Each row of what is refused. */
static void tell_refused(const struct halving *x, struct apply_rejects *out)
{
	for (size_t i = 0; i < x->g->n; i++)
		for (size_t j = 0; j < x->refused.n; j++) {
			struct apply_reject r = x->refused.list[j];
			if (r.row != x->bundles->of[i])
				continue;
			r.row = i;
			apply_rejects_add(out, &r);
		}
}

/* A guess that refuses half of them is none, unless there is no better one. */
static size_t most_of(const struct bundles *b, size_t best)
{
	bool is_last = b->is_sure || b->n_tried >= b->n_guesses;

	return best < SIZE_MAX || is_last ? best : b->g->n / 2 + 1;
}

/* And one that refuses next to nothing is right. */
static bool is_right(const struct bundles *b, size_t best)
{
	return best <= b->g->n / 50;
}

int pg_apply_find_broken(struct apply_handle *h, const struct apply_group *g,
			 struct apply_rejects *rejects, struct err *e)
{
	struct apply_row *rows = arena_alloc(&h->arena, g->n * sizeof *rows);
	struct bundles b;
	size_t best = SIZE_MAX;
	int error = 0;

	bundles_init(&b, g, h->refs, h->n_refs);
	while (!error && !is_right(&b, best) && bundles_next(&b)) {
		struct halving x = {.h = h,
				    .g = g,
				    .bundles = &b,
				    .rows = rows,
				    .most = most_of(&b, best)};
		error = pg_apply_begin_again(h, g, e);
		if (!error)
			error = halve_bundles(&x, 0, b.n, false, e);
		if (!error)
			error = pg_session_run(&h->session, "rollback", e);
		if (!error && x.n_rows < x.most) {
			best = x.n_rows;
			apply_rejects_clear(rejects);
			tell_refused(&x, rejects);
		}
		apply_rejects_clear(&x.refused);
	}
	bundles_clear(&b);
	return error;
}
