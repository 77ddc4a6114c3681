#include "node/task/reconcile/gap/dead_letter_keys.h"

#include "base/map.h"
#include "node/task/reconcile/engine/context.h"
#include "proto/definition.pb-c.h"
#include "proto/keyless.h"

enum { PARKED_PAGE = 256 }; /* keys in one look-up */

struct letter_scan {
	struct parked_keys *parked;
	const Synod__Definition__Table *table;
	uint32_t source_id;
};

static void read_letters(const struct kv *kv, void *arg)
{
	const struct letter_scan *s = arg;
	struct parked_keys *p = s->parked;
	struct ledger_letter l;

	for (; ledger_next_letter(kv, p->next_id, &l); p->next_id = l.id + 1) {
		if (l.table_id != s->table->id || l.key.len == 0 ||
		    l.connection_id == s->source_id)
			continue;
		p->keys = p->keys ? p->keys : map_new();
		map_put(p->keys, l.key, bytes_of_text(""));
	}
}

void parked_collect(struct parked_keys *p, const struct reconcile_job *j)
{
	const struct connector_table *t = j->request.item.table;
	const struct task_ports *ports = j->context->ports;
	struct letter_scan scan = {p, t->table, context_connection(j->context)};

	if (ports->state && !t->is_two_way && !keyless_is(t->table) &&
	    !j->request.is_skipped)
		ports->state(ports->ctx, read_letters, &scan);
}

bool parked_look_up(struct parked_keys *p, struct reconcile_job *j)
{
	struct bytes page[PARKED_PAGE], key = {0}, value;
	size_t n = 0, bytes = 0;

	if (!p->is_complete)
		parked_collect(p, j);
	p->is_complete = true;
	while (p->keys && n < PARKED_PAGE && bytes < LIMIT_PROBE_BYTES / 2 &&
	       map_seek(p->keys, key, n > 0, &key, &value)) {
		page[n++] = key;
		bytes += key.len;
	}
	if (n == 0)
		return true;
	if (reconcile_look_up(j, page, n))
		while (n-- > 0 && map_seek(p->keys, (struct bytes){0}, false,
					   &key, &value))
			map_delete(p->keys, key);
	return false;
}

void parked_clear(struct parked_keys *p)
{
	map_free(p->keys);
	*p = (struct parked_keys){0};
}
