#include "node/task/uncast.h"

#include "connectors/common/value/raw_value.h"
#include "connectors/common/value/text.h"
#include "proto/definition.pb-c.h"
#include "proto/level.h"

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
