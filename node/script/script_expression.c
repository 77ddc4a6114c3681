#include "node/script/script_expression.h"

#include <stdlib.h>

#include "base/check.h"
#include "node/script/script_inner.h"

struct connector_expression {
	struct script *script;
	int names, function;
};

struct column_search {
	const char *const *columns;
	size_t n;
	bool *is_used;        /* or NULL */
	struct bytes unknown; /* the first name that is not a column */
};

static void find_column(void *ctx, struct bytes name, size_t at)
{
	struct column_search *s = ctx;
	size_t i = 0;

	while (i < s->n &&
	       bytes_compare(bytes_of_text(s->columns[i]), name) != 0)
		i++;
	if (i < s->n && s->is_used)
		s->is_used[i] = true;
	if (i == s->n && !s->unknown.data)
		s->unknown = name;
}

static int find_columns(const char *text, struct column_search *s,
			struct err *e)
{
	if (script_asks(text, find_column, s, NULL, e))
		return ERR_INVALID;
	s->is_used = NULL;
	script_asks_of(text, "old", find_column, s);
	if (!s->unknown.data)
		return 0;
	return err_set(e, ERR_INVALID,
		       "there is no synced column '%.*s'; correct the name",
		       (int)s->unknown.len, (const char *)s->unknown.data);
}

static void close_expression(struct connector_expression *x)
{
	if (x)
		script_free(x->script);
	free(x);
}

/* The text is compiled by itself first, so that errors refer to it as it was
 * written. Then false, as in `row.is_urgent and "urgent"`, is made nil. */
static int compile_text(struct connector_expression *x, const char *text,
			struct err *e)
{
	static const char tail[] = "\n) or nil";
	struct script_source source = {.name = "expression",
				       .text = text,
				       .parameters = "row, old, op, topic"};
	struct value_buf whole = {0};

	if (script_compile(x->script, &source, &x->function, NULL, e))
		return ERR_INVALID;
	value_buf_put(&whole, "(", 1);
	value_buf_put(&whole, text, strlen(text));
	value_buf_put(&whole, tail, sizeof tail);
	source.text = (const char *)whole.data;
	const int rc =
		script_compile(x->script, &source, &x->function, NULL, e);
	value_buf_free(&whole);
	return rc;
}

static int compile_expression(const char *text,
			      const struct expression_columns *columns,
			      struct connector_expression **out, struct err *e)
{
	struct column_search search = {.columns = columns->names,
				       .n = columns->n,
				       .is_used = columns->is_used};
	struct connector_expression *x = mem_zero(1, sizeof *x);

	x->script = script_new();
	x->names = script_names(x->script, columns->names, (uint32_t)columns->n,
				e);
	if (x->names < 0 || compile_text(x, text, e) ||
	    find_columns(text, &search, e)) {
		close_expression(x);
		return ERR_INVALID;
	}
	*out = x;
	return 0;
}

static int run_expression(struct connector_expression *x,
			  const struct expression_input *in, struct value *out,
			  struct err *e)
{
	const struct script_row row = {x->names, in->row};
	const struct script_row old = {x->names, in->old};
	const struct script_call call = {
		.function = x->function,
		.arguments = {{.row = &row},
			      {.row = in->old ? &old : NULL},
			      {.text = in->op},
			      {.text = in->topic}},
		.n = SCRIPT_ARGUMENTS_MAX,
		.type = VALUE_TEXT};

	return script_run(x->script, &call, out, e);
}

const struct connector_expressions script_expressions = {
	compile_expression, run_expression, close_expression};
