#include "node/task/link_reader.h"

#include "base/check.h"
#include "base/progress.h"
#include "base/thread.h"
#include "connectors/common/table/mapping.h"
#include "connectors/common/value/match.h"
#include "connectors/interface/connector.h"
#include "node/task/condition.h"
#include "node/task/translate/translate.h"
#include "proto/definition.pb-c.h"
#include "proto/level.h"

enum { LINK_PAGE_ROWS = 1000, LINK_KEY_FIELDS = 64 };

void link_readers_init(struct link_readers *all, const struct task_spec *spec,
		       const struct task_ports *ports)
{
	*all = (struct link_readers){.spec = spec, .ports = ports};
	CHECK(pthread_mutex_init(&all->lock, NULL) == 0);
}

void link_readers_stop(struct link_readers *all)
{
	thread_lock(&all->lock);
	all->is_stopped = true;
	for (struct link_reader *r = all->connected; r; r = r->next)
		r->spec.connector->read.interrupt(r->handle);
	thread_unlock(&all->lock);
}

void link_readers_clear(struct link_readers *all)
{
	CHECK(!all->connected);
	pthread_mutex_destroy(&all->lock);
}

int link_reader_open(struct link_reader *r, struct link_readers *all,
		     const struct catalog_table *table,
		     const Synod__Definition__Side *side, struct err *e)
{
	const struct task_spec *spec = all->spec;
	const struct connector *k =
		task_connector(spec, all->ports, side->connection_id);

	*r = (struct link_reader){
		.all = all,
		.spec = *spec,
		.name = catalog_name(spec->catalog, side->connection_id, "")};
	arena_init(&r->arena, 4096);
	r->table = (struct connector_table){
		.table = mapping_table(table->table, side, &r->arena),
		.side = side,
		.is_two_way = table->is_two_way,
		.may_odd = spec->level >= LEVEL_ODD};
	r->rules.is_matched =
		arena_zero(&r->arena, table->table->n_fields, sizeof(bool));
	if (!k)
		return err_set(
			e, ERR_INVALID,
			"this node lacks the connector of %s; use another node",
			r->name);
	r->spec.connector = translate_side(k, side);
	r->spec.target.connection =
		catalog_connection(spec->catalog, side->connection_id);
	r->spec.target.meters = NULL;
	condition_open(&r->table, spec->scripts);
	return convert_new(&r->spec, &r->table, 1, &r->convert, e);
}

static bool is_used_elsewhere(const struct catalog *catalog,
			      const struct catalog_table *table,
			      const Synod__Definition__Side *side)
{
	const struct catalog_table *t;

	for (size_t i = 0; (t = catalog_at(catalog, i)); i++) {
		const Synod__Definition__Side *other =
			catalog_side(t, side->connection_id);

		if (t->is_current && t->table->id != table->table->id &&
		    other && (other->is_target || side->is_source) &&
		    strcmp(other->table, side->table) == 0)
			return true;
	}
	return false;
}

/* A record has one key for all targets, and a second target may use that key
 * for another row. The rows of a second writer are not free either. */
const Synod__Definition__Side *link_target_of(const struct link_readers *all,
					      uint32_t table_id,
					      uint32_t source_id)
{
	const struct catalog *catalog = all->spec->catalog;
	const struct catalog_table *t = catalog_table(catalog, table_id);

	if (!t || !t->sync->created_level || t->is_two_way ||
	    t->table->n_sides != 2 ||
	    t->table->sides[0]->connection_id != source_id)
		return NULL;
	const Synod__Definition__Side *target = t->table->sides[1];
	const struct connector *k =
		task_connector(all->spec, all->ports, target->connection_id);

	if (!k || k->kind == NATIVE_NONE || !target->is_target ||
	    is_used_elsewhere(catalog, t, t->table->sides[0]) ||
	    is_used_elsewhere(catalog, t, target))
		return NULL;
	return target;
}

static void read_link_rules(struct link_reader *r)
{
	r->spec.connector->links->rules(r->handle, &r->rules);
	if (r->table.side->is_target)
		return;
	const bool has_target = link_target_of(r->all, r->table.table->id,
					       r->table.side->connection_id);

	for (size_t i = 0; i < r->table.table->n_fields; i++) {
		r->rules.is_matched[i] &= has_target;
		r->takes_keys |= r->rules.is_matched[i];
	}
}

int link_reader_connect(struct link_reader *r, struct err *e)
{
	const struct connector *k = r->spec.connector;

	if (r->all->is_stopped)
		return err_set(e, ERR_CLOSED, "reading was interrupted");
	if (r->handle)
		return 0;
	if (!k->read.open)
		return err_set(
			e, ERR_INVALID,
			"%s cannot be read back; check its records there",
			r->name);
	if (k->read.open(&r->spec.target, &r->table, &r->handle, e))
		return err_wrap(e, r->name);
	if (k->links)
		read_link_rules(r);
	else if (k->read.include_foreign)
		k->read.include_foreign(r->handle);
	thread_lock(&r->all->lock);
	r->next = r->all->connected;
	r->all->connected = r;
	thread_unlock(&r->all->lock);
	return 0;
}

void link_reader_close(struct link_reader *r)
{
	if (!r->all)
		return;
	thread_lock(&r->all->lock);
	for (struct link_reader **at = &r->all->connected; *at;
	     at = &(*at)->next)
		if (*at == r) {
			*at = r->next;
			break;
		}
	thread_unlock(&r->all->lock);
	if (r->handle)
		r->spec.connector->read.close(r->handle);
	convert_free(r->convert);
	condition_close(&r->table);
	arena_free(&r->arena);
	*r = (struct link_reader){0};
}

static void pass_as_record(void *ctx, const struct reader_row *row)
{
	const struct link_sink *sink = ctx;

	if (row->key.len)
		sink->record(sink->ctx,
			     &(struct link_record){.id = row->key,
						   .row = *row,
						   .tie = TIE_CARRIED});
}

int link_reader_next(struct link_reader *r, const struct link_sink *sink,
		     struct err *e)
{
	const struct connector *k = r->spec.connector;
	struct link_sink records = *sink;
	const struct reader_sink rows = {&records, pass_as_record};
	int rc = link_reader_connect(r, e);

	if (rc)
		return rc;
	rc = k->links ? k->links->list(r->handle, sink, e)
		      : k->read.next(r->handle, LINK_PAGE_ROWS, &rows, e);
	progress_note();
	return rc < 0 ? err_wrap(e, r->name) : rc;
}

/* Only the `match` fields are converted, so another field cannot fail. */
uint64_t link_reader_digest(const struct link_reader *from,
			    const struct link_reader *to,
			    const struct reader_row *row, struct arena *arena)
{
	const uint32_t n = (uint32_t)to->table.table->n_fields;
	struct value *values = arena_zero(arena, n, sizeof *values);
	struct convert_row c = {to->table.table->id, values, n, arena};

	for (uint32_t i = 0; i < n && i < row->n_values; i++)
		if (to->rules.is_matched[i])
			values[i] = row->values[i];
	if (from != to &&
	    (convert_values(from->convert, CONVERT_TO_LOG, &c, &c.values,
			    NULL) ||
	     convert_values(to->convert, CONVERT_TO_SIDE, &c, &c.values, NULL)))
		return 0;
	return match_digest(c.values, to->rules.is_matched, n, arena);
}

char *link_key_text(struct bytes key, struct arena *arena)
{
	struct value values[LINK_KEY_FIELDS];
	struct value_buf buf = {0};
	const int n = change_key_values(key, values, LINK_KEY_FIELDS);

	for (int i = 0; i < n; i++) {
		const struct bytes part = match_text(&values[i], arena);

		value_buf_put(&buf, ",", i > 0);
		value_buf_put(&buf, part.data, part.len);
	}
	value_buf_put(&buf, "", 1);
	char *text = arena_copy(arena, buf.data, buf.len);

	value_buf_free(&buf);
	return text;
}
