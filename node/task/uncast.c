#include "node/task/uncast.h"

#include "connectors/common/value/raw_value.h"
#include "connectors/common/value/text.h"
#include "connectors/interface/apply_row.h"
#include "connectors/interface/connector.h"
#include "proto/definition.pb-c.h"
#include "proto/level.h"
#include "proto/retype.h"

bool uncast_is_kept(const struct task_spec *spec, uint32_t table_id)
{
	const struct catalog_table *t = catalog_table(spec->catalog, table_id);

	return spec->level >= LEVEL_DEPLOYS && t && t->is_two_way &&
	       t->sync->mirrored_id;
}

bool uncast_is_retyping(const struct task_spec *spec, uint32_t table_id,
			size_t field)
{
	const struct catalog_table *t = catalog_table(spec->catalog, table_id);

	if (!uncast_is_kept(spec, table_id) ||
	    t->sync->mirrored_id == spec->target.connection->id)
		return false;
	for (size_t i = 0; i < t->table->n_sides; i++) {
		const Synod__Definition__Side *s = t->table->sides[i];

		for (size_t j = 0; j < s->n_mappings; j++)
			if (s->mappings[j]->is_cast &&
			    s->mappings[j]->field == field)
				return true;
	}
	return false;
}

int uncast_keep(struct value *v, struct arena *arena, struct err *e)
{
	struct value_buf text = {0};
	const int rc = value_to_text(v, &text, e);

	if (rc == 0)
		raw_value_make(&(struct raw_value){NATIVE_NONE, RAW_VALUE_TEXT,
						   value_buf_view(&text)},
			       arena, v);
	value_buf_free(&text);
	return rc;
}

void uncast_restore(struct value *v)
{
	if (v->state == VALUE_RAW && raw_value_of(v).kind == NATIVE_NONE &&
	    raw_value_of(v).form == RAW_VALUE_TEXT)
		*v = (struct value){.state = VALUE_SET,
				    .type = VALUE_TEXT,
				    .bytes = raw_value_of(v).body};
}

/* -- values that were cast ------------------------------------------------- */
/* The ALTER of MariaDB and MySQL takes no expression. */
static bool may_have_converted(const struct connector *migrated)
{
	return migrated && migrated->kind != NATIVE_MARIADB;
}

static bool is_written_row(const struct change *c)
{
	return (c->op == CHANGE_PUT || c->op == CHANGE_PATCH ||
		c->op == CHANGE_MOVE) &&
	       !c->is_early;
}

static bool has_set_value(const struct change *c, uint32_t field)
{
	struct value_reader in = value_reader(c->values);
	struct value v;

	for (uint32_t i = 0; i < c->n_values && value_read(&in, &v); i++)
		if (i == field)
			return v.state == VALUE_SET;
	return false;
}

/* The conversion has removed the values that an update left alone. */
const char *uncast_find_captured(const struct task_spec *spec,
				 const struct task_ports *ports,
				 const struct change *c)
{
	const struct catalog_table *t =
		catalog_table(spec->catalog, c->table_id);
	const Synod__Definition__Side *side =
		t ? catalog_side(t, spec->target.connection->id) : NULL;

	for (size_t i = 0; side && i < side->n_mappings; i++) {
		const uint32_t field = side->mappings[i]->field;

		if (side->mappings[i]->is_cast && is_written_row(c) &&
		    uncast_is_retyping(spec, c->table_id, field) &&
		    has_set_value(c, field) &&
		    may_have_converted(
			    task_connector(spec, ports, t->sync->mirrored_id)))
			return t->table->fields[field]->name;
	}
	return NULL;
}

const char *uncast_find_inherited(const struct task_spec *spec,
				  const struct apply_row *row)
{
	const Synod__Definition__Table *t = row->table->table;
	struct change logged;

	if (!is_written_row(&row->change) || !uncast_is_kept(spec, t->id) ||
	    !may_have_converted(spec->connector) ||
	    change_decode(row->change.whole, &logged) ||
	    logged.n_values == t->n_fields)
		return NULL;
	for (size_t i = 0; i < logged.n_values; i++) {
		const size_t next = retype_follow(t, i);

		if (next >= logged.n_values && next < row->change.n_values &&
		    row->values[next].state == VALUE_SET)
			return t->fields[next]->name;
	}
	return NULL;
}
