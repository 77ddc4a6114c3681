#include "tests/e2e/altered.h"

#include <stdio.h>

enum {
	FIRST_B = 100000000,
	PER_SECOND = 60,
	KEYS = 150,
};

static const char LINES[] = "    between: [a, b]\n    schema: evolve\n"
			    "    tables: [item, calm]\n"
			    "    initial: { authority: a }\n";
static const char CALM[] = "SELECT id,uid FROM calm ORDER BY id";

bool altered_has_column(const struct side *s, const char *column)
{
	struct side_link *link = link_dial(s);
	struct side_rows rows = {0};
	char sql[96];

	snprintf(sql, sizeof sql, "SELECT %s FROM item LIMIT 1", column);
	bool has = side_query(link, sql, &rows, NULL) == 0;
	side_rows_free(&rows);
	side_hang_up(link);
	return has;
}

void altered_open(struct altered *x, enum side_kind a, enum side_kind b)
{
	*x = (struct altered){0};
	rig_open(&x->rig, a, b);
	rig_create_table(&x->rig, "item");
	rig_create_table(&x->rig, "calm");
}

void altered_define(struct altered *x)
{
	rig_define(&x->rig, LINES);
}

void altered_write(struct altered *x, enum load_kind kind)
{
	static const char *const prefixes[] = {"ai-", "bi-", "ac-", "bc-"};

	for (unsigned i = 0; i < ALTERED_WRITERS; i++) {
		const struct load_spec plan = {
			.side = i % 2 ? &x->rig.b : &x->rig.a,
			.table = i < 2 ? "item" : "calm",
			.kind = i < 2 ? kind : LOAD_APPEND,
			.prefix = prefixes[i],
			.n_keys = KEYS,
			.first_key = i % 2 ? FIRST_B : 0,
			.per_second = PER_SECOND,
			.seed = rig_seed() + i,
		};
		x->writers[x->n++] = load_start(&plan);
	}
}

void altered_rest(struct altered *x)
{
	load_stop(x->writers, x->n);
}

void altered_close(struct altered *x)
{
	rig_wait_equal(&x->rig, CALM);
	load_free(x->writers, x->n);
	rig_finish(&x->rig);
}
