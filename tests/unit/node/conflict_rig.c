#include "conflict_rig.h"

#include <stdio.h>
#include <string.h>

#include "tests/unit/unit.h"
#include "tests/unit/values.h"

static void declare(struct conflict_rig *r)
{
	static const char *const names[] = {"id", "name", "qty"};

	for (size_t i = 0; i < RIG_FIELDS; i++) {
		synod__definition__field__init(&r->fields[i]);
		r->fields[i].name = command_text(names[i]);
		r->fields[i].type = i == RIG_NAME ? VALUE_TEXT : VALUE_INT64;
		r->fields[i].is_key = i == RIG_ID;
		r->fields[i].is_nullable = i == RIG_QTY;
		r->field_list[i] = &r->fields[i];
		r->columns[i] = r->fields[i].name;
	}
	for (uint32_t i = 0; i < 2; i++) {
		synod__definition__side__init(&r->sides[i]);
		r->sides[i].connection_id = r->members[i] = i + 1;
		r->sides[i].table = command_text("items");
		r->sides[i].columns = r->columns;
		r->sides[i].n_columns = RIG_FIELDS;
		r->sides[i].is_source = r->sides[i].is_target = true;
		r->side_list[i] = &r->sides[i];
		synod__definition__connection__init(&r->connections[i]);
		r->connections[i].id = i + 1;
		r->connections[i].name =
			command_text(i == 0 ? "berlin" : "paris");
		r->connection_list[i] = &r->connections[i];
	}
	synod__definition__table__init(&r->table);
	r->table.id = 3;
	r->table.name = command_text("items");
	r->table.n_fields = RIG_FIELDS;
	r->table.fields = r->field_list;
	r->table.n_sides = 2;
	r->table.sides = r->side_list;
	r->tables[0] = &r->table;
}

void rig_open(struct conflict_rig *r)
{
	*r = (struct conflict_rig){0};
	arena_init(&r->arena, 4096);
	declare(r);
	synod__definition__policy__init(&r->policy);
	synod__definition__sync__init(&r->sync);
	r->sync.id = 1;
	r->sync.name = command_text("stock");
	r->sync.is_two_way = true;
	r->sync.n_connection_ids = 2;
	r->sync.connection_ids = r->members;
	r->sync.n_tables = 1;
	r->sync.tables = r->tables;
	r->sync.policy = &r->policy;
	r->syncs[0] = &r->sync;
	synod__definition__definition__init(&r->d);
	r->d.n_connections = 2;
	r->d.connections = r->connection_list;
	r->d.n_syncs = 1;
	r->d.syncs = r->syncs;
	synod__definition__script__init(&r->scripts[0]);
	r->scripts[0].name = command_text("decide");
	r->scripts[0].text = command_text("return a.value");
	r->script_list[0] = &r->scripts[0];
	r->d.n_scripts = 1;
	r->d.scripts = r->script_list;
	r->catalog = catalog_of(&r->d);
}

void rig_close(struct conflict_rig *r)
{
	catalog_free(r->catalog);
	arena_free(&r->arena);
}

const struct catalog_table *rig_table(const struct conflict_rig *r)
{
	return catalog_table(r->catalog, 3);
}

struct bytes rig_row(struct conflict_rig *r, const char *name, int64_t qty)
{
	struct value values[RIG_FIELDS] = {
		int_value(7),
		{.state = VALUE_SET, .type = VALUE_TEXT},
		{.state = qty < 0 ? VALUE_NULL : VALUE_SET,
		 .type = VALUE_INT64,
		 .i64 = qty}};
	struct value_buf key = {0}, buf = {0};
	bool is_patch = name && strcmp(name, "?") == 0;

	if (name)
		values[RIG_NAME].bytes = bytes_of(name);
	if (is_patch)
		values[RIG_NAME] = (struct value){.state = VALUE_ABSENT};
	value_write(&key, &values[RIG_ID]);
	change_encode(&buf,
		      &(struct change_row){.op = !name      ? CHANGE_DELETE
						 : is_patch ? CHANGE_PATCH
							    : CHANGE_PUT,
					   .table_id = 3,
					   .key = {key.data, key.len},
					   .values = name ? values : NULL,
					   .n_values = name ? RIG_FIELDS : 0});
	struct bytes out = {arena_copy(&r->arena, buf.data, buf.len), buf.len};
	r->c.key = (struct bytes){arena_copy(&r->arena, key.data, key.len),
				  key.len};
	value_buf_free(&buf);
	value_buf_free(&key);
	return out;
}

void rig_fight(struct conflict_rig *r, struct bytes a, struct bytes b)
{
	r->c.id = 41;
	r->c.table_id = 3;
	r->c.sync_id = 1;
	r->c.a = (struct ledger_version){
		.connection_id = RIG_BERLIN, .stamp_us = 10, .change = a};
	r->c.b = (struct ledger_version){
		.connection_id = RIG_PARIS, .stamp_us = 20, .change = b};
	r->c.kind = CONFLICT_UPDATE_UPDATE;
	snprintf(r->c.rule, sizeof r->c.rule, "last-write-wins");
}

void rig_assert_change(struct bytes change, const char *expected)
{
	static const char *const names[] = {"id", "name", "qty"};
	struct value values[RIG_FIELDS];
	struct change c;
	char text[256] = "", buf[64];
	size_t used;

	assert_int_equal(change_decode(change, &c), 0);
	assert_int_equal(change_values(&c, values), 0);
	used = (size_t)snprintf(text, sizeof text, "%s",
				c.op == CHANGE_PUT     ? "PUT"
				: c.op == CHANGE_PATCH ? "PATCH"
						       : "DELETE");
	for (size_t i = 1; i < c.n_values; i++)
		if (values[i].state != VALUE_ABSENT)
			used += (size_t)snprintf(
				text + used, sizeof text - used, " %s=%s",
				names[i],
				values[i].state == VALUE_NULL
					? "NULL"
					: value_print(&values[i], buf,
						      sizeof buf));
	assert_string_equal(text, expected);
}

void rig_ask_script(struct conflict_rig *r, size_t field)
{
	synod__definition__policy__init(&r->script_policy);
	r->script_policy.rule = SYNOD__DEFINITION__POLICY__RULE__SCRIPT;
	r->script_policy.script = r->scripts[0].name;
	r->fields[field].policy = &r->script_policy;
}

/* As by journal_choose of the core. */
void rig_choose(struct conflict_rig *r, const struct ledger_choice *list,
		size_t n)
{
	struct value_buf buf = {0};

	for (size_t i = 0; i < n; i++) {
		uint8_t from =
			(uint8_t)(list[i].from | (list[i].is_open ? 16 : 0));
		value_buf_varint(&buf, list[i].field);
		value_buf_put(&buf, &from, 1);
		value_buf_bytes(&buf, bytes_of(list[i].rule));
	}
	r->c.choices = (struct bytes){arena_copy(&r->arena, buf.data, buf.len),
				      buf.len};
	value_buf_free(&buf);
}
