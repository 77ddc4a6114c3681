#include "node/task/apply/read/read.h"

#include <stdlib.h>

#include "base/check.h"
#include "node/task/apply/read/internal.h"
#include "node/task/apply/target/target.h"

void read_stage_new(struct apply *a)
{
	a->read = mem_zero(1, sizeof *a->read);
}

void read_stage_open(struct apply *a)
{
	flags_begin(a);
}

void read_stage_close(struct apply *a)
{
	struct table_holding *h = &a->read->holding;

	h->proposal = (struct apply_proposal){0};
	h->is_open = false;
	fk_graph_free(&h->foreign_keys);
	flags_end(&a->read->flags);
}

void read_stage_assert(const struct apply *a)
{
	const struct read_stage *s = a->read;

	for (size_t i = 1; i < s->holding.n; i++)
		CHECK(s->holding.tables[i - 1].id < s->holding.tables[i].id);
	CHECK(s->gate.cut_from <= s->gate.period.end);
	CHECK(!s->flags.tables || s->flags.n == a->tables.n);
}

void read_stage_fate(struct apply *a, const struct task_fate *fate)
{
	proposal_fate(&a->read->holding.proposal, fate);
}

void read_stage_free(struct apply *a)
{
	holds_clear(&a->read->holding.known);
	free(a->read->holding.tables);
	value_buf_free(&a->read->erased);
	free(a->read);
}
