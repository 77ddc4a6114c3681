/* Definitions: what is refused, one mistake at a time, and the summary. */
#include "cluster/core/definitions/definition.h"

#include <stdlib.h>
#include <string.h>

#include "cluster/core/control/command.h"
#include "declare.h"
#include "proto/definition.pb-c.h"
#include "proto/limits.h"
#include "proto/value.h"
#include "tests/unit/unit.h"

/* Two connections, a two-way sync of two tables. */
static void good(struct declare *a)
{
	Synod__Definition__Sync *s;

	declare_init(a);
	declare_connection(a, 1, "berlin");
	declare_connection(a, 2, "paris");
	s = declare_sync(a, 1, "stock", 6, true);
	declare_table(a, s, 1, "items");
	declare_table(a, s, 2, "orders");
}

static const struct catalog *nothing(void)
{
	static Synod__Definition__Definition d;
	static struct catalog *c;

	synod__definition__definition__init(&d);
	if (!c)
		c = catalog_of(&d);
	return c;
}

/* -- one mistake each ------------------------------------------------------ */
static Synod__Definition__Sync *sync_of(struct declare *a)
{
	return a->d.syncs[0];
}

static Synod__Definition__Table *table_of(struct declare *a)
{
	return a->d.syncs[0]->tables[0];
}

/* The definition has this mistake, and is refused; then it is a good one again.
 */
static void assert_refused(struct declare *a, const char *mistake)
{
	struct err e = {0};

	if (definition_check(nothing(), &a->d, &e) != ERR_INVALID)
		fail_msg("not seen: %s", mistake);
	assert_true(e.text[0] != '\0');
	declare_free(a);
	good(a);
	assert_int_equal(definition_check(nothing(), &a->d, &e), 0);
}

static void key_behind(struct declare *a)
{
	Synod__Definition__Table *t = table_of(a);
	Synod__Definition__Field *f = t->fields[0];

	t->fields[0] = t->fields[1];
	t->fields[1] = f;
}
static void condition_on_no_field(struct declare *a)
{
	static Synod__Definition__Comparison w;
	static Synod__Definition__Comparison *list = &w;

	synod__definition__comparison__init(&w);
	w.field = 2;
	table_of(a)->sides[0]->where = &list;
	table_of(a)->sides[0]->n_where = 1;
}
static void prefers_a_stranger(struct declare *a)
{
	static Synod__Definition__Policy p;

	synod__definition__policy__init(&p);
	p.rule = SYNOD__DEFINITION__POLICY__RULE__PREFER;
	p.prefer_id = 3;
	sync_of(a)->policy = &p;
}
static void unknown_rule(struct declare *a)
{
	static Synod__Definition__Policy p;

	synod__definition__policy__init(&p);
	p.rule = (Synod__Definition__Policy__Rule)99;
	sync_of(a)->policy = &p;
}
static void authority_is_a_stranger(struct declare *a)
{
	static Synod__Definition__Initial i;

	synod__definition__initial__init(&i);
	i.authority_id = 3;
	sync_of(a)->initial = &i;
}

static Synod__Definition__Policy *field_policy(struct declare *a)
{
	static Synod__Definition__Policy p;

	synod__definition__policy__init(&p);
	table_of(a)->fields[1]->policy = &p;
	return &p;
}
static void spoil_connections_and_syncs(struct declare *a)
{
	a->d.connections[0]->id = 0;
	assert_refused(a, "connection id 0");
	a->d.connections[0]->id = 64;
	assert_refused(a, "connection id 64");
	a->d.connections[0]->id = 2;
	assert_refused(a, "connection id twice");
	a->d.connections[0]->name = command_text("paris");
	assert_refused(a, "connection name twice");
	a->d.connections[0]->name = command_text("");
	assert_refused(a, "connection without name");
	sync_of(a)->id = 0;
	assert_refused(a, "sync id 0");
	sync_of(a)->id = a->d.next_sync_id;
	assert_refused(a, "sync id beyond next");
	declare_sync(a, 2, "stock", 6, true);
	assert_refused(a, "sync name twice");
	sync_of(a)->connection_ids[0] = 3;
	assert_refused(a, "sync of unknown connection");
	sync_of(a)->connection_ids[0] = 2;
	assert_refused(a, "sync of one connection twice");
	sync_of(a)->n_connection_ids = 1;
	assert_refused(a, "sync of one connection");
}

static void spoil_tables(struct declare *a)
{
	table_of(a)->id = 0;
	assert_refused(a, "table id 0");
	table_of(a)->id = a->d.next_table_id;
	assert_refused(a, "table id beyond next");
	table_of(a)->id = 2;
	assert_refused(a, "table id twice");
	table_of(a)->n_fields = 0;
	assert_refused(a, "no fields");
	table_of(a)->fields[0]->is_key = false;
	assert_refused(a, "no key");
	key_behind(a);
	assert_refused(a, "key behind");
	table_of(a)->fields[1]->type = VALUE__N;
	assert_refused(a, "unknown type");
	table_of(a)->fields[1]->type = 0;
	assert_refused(a, "no type");
	declare_connection(a, 3, "rome");
	table_of(a)->sides[0]->connection_id = 3;
	assert_refused(a, "side of other connection");
	table_of(a)->sides[0]->connection_id = 1000000;
	assert_refused(a, "side of far connection");
	table_of(a)->sides[0]->connection_id = 2;
	assert_refused(a, "side twice");
	table_of(a)->sides[1]->n_columns = 1;
	assert_refused(a, "side with fewer columns");
	table_of(a)->sides[1]->is_source = false;
	table_of(a)->sides[1]->is_target = false;
	assert_refused(a, "side for nothing");
	table_of(a)->sides[0]->is_target = false;
	table_of(a)->sides[1]->is_target = false;
	assert_refused(a, "no target");
	condition_on_no_field(a);
	assert_refused(a, "condition on no field");
}

static void spoil_rules(struct declare *a)
{
	prefers_a_stranger(a);
	assert_refused(a, "prefers a stranger");
	unknown_rule(a);
	assert_refused(a, "unknown rule");
	authority_is_a_stranger(a);
	assert_refused(a, "authority is a stranger");
	field_policy(a)->rule = SYNOD__DEFINITION__POLICY__RULE__ADD_DELTAS;
	assert_refused(a, "adds texts");
	field_policy(a)->rule = SYNOD__DEFINITION__POLICY__RULE__SCRIPT;
	assert_refused(a, "asks no script");
	field_policy(a)->by = command_text("updated_at");
	assert_refused(a, "does not accept a 'by' field");
	field_policy(a)->by = command_text("name");
	assert_refused(a, "goes by a text");
	table_of(a)->fields[0]->policy = field_policy(a);
	assert_refused(a, "decides about the key");
	table_of(a)->policy = field_policy(a);
	table_of(a)->policy->rule = SYNOD__DEFINITION__POLICY__RULE__UNION;
	assert_refused(a, "unites rows");
	table_of(a)->fields[1]->authority_id = 3;
	assert_refused(a, "field authority is a stranger");
}

static void test_each_mistake_is_refused(void **state)
{
	struct declare a;

	good(&a);
	assert_int_equal(definition_check(nothing(), &a.d, NULL), 0);
	spoil_connections_and_syncs(&a);
	spoil_tables(&a);
	spoil_rules(&a);
	declare_free(&a);
}

static void test_limits_are_refused(void **state)
{
	struct declare a;
	Synod__Definition__Sync *s;

	good(&a);
	s = a.d.syncs[0];
	for (uint32_t i = 3; i <= LIMIT_TABLES; i++)
		declare_table(&a, s, i, "many");
	assert_int_equal(definition_check(nothing(), &a.d, NULL), 0);
	declare_table(&a, s, LIMIT_TABLES + 1, "one more");
	assert_int_equal(definition_check(nothing(), &a.d, NULL), ERR_LIMIT);
	declare_free(&a);
}

/* -- after another one ----------------------------------------------------- */
static void test_what_follows_keeps_its_ids(void **state)
{
	struct declare a, b;

	good(&a);
	struct catalog *before = catalog_of(&a.d);
	good(&b);
	assert_int_equal(definition_check(before, &b.d, NULL), 0);
	/* A table that changed under its id would change the log's meaning. */
	b.d.syncs[0]->tables[0]->fields[1]->type = VALUE_INT64;
	assert_int_equal(definition_check(before, &b.d, NULL), ERR_INVALID);
	b.d.syncs[0]->tables[0]->id = 3;
	assert_int_equal(definition_check(before, &b.d, NULL), ERR_INVALID);
	b.d.next_table_id = 4;
	assert_int_equal(definition_check(before, &b.d, NULL), 0);
	declare_free(&b);
	catalog_free(before);
	declare_free(&a);
}

/* A table in force, and the same once more with one thing different. */
static int follow(void (*change)(struct declare *b))
{
	struct declare a, b;

	good(&a);
	struct catalog *before = catalog_of(&a.d);
	good(&b);
	change(&b);
	int rc = definition_check(before, &b.d, NULL);
	declare_free(&b);
	catalog_free(before);
	declare_free(&a);
	return rc;
}

static void get_field(struct declare *b)
{
	declare_field(b, table_of(b), "loyalty");
}
static void get_strict_field(struct declare *b)
{
	declare_field(b, table_of(b), "loyalty")->is_nullable = false;
}
static void get_key_field(struct declare *b)
{
	declare_field(b, table_of(b), "loyalty")->is_key = true;
}
static void get_field_in_front(struct declare *b)
{
	Synod__Definition__Field **f;

	get_field(b);
	f = table_of(b)->fields;
	Synod__Definition__Field *last = f[2];
	f[2] = f[1];
	f[1] = last;
}
static void lose_field(struct declare *b)
{
	table_of(b)->n_fields--;
	for (size_t i = 0; i < 2; i++)
		table_of(b)->sides[i]->n_columns--;
}
static void retire_on(struct declare *b, size_t field, size_t n_sides)
{
	table_of(b)->fields[field]->is_retired = true;
	for (size_t i = 0; i < n_sides; i++)
		table_of(b)->sides[i]->columns[field] = command_text("");
}
static void retire_field(struct declare *b)
{
	retire_on(b, 1, 2);
}
static void retire_on_one_side(struct declare *b)
{
	retire_on(b, 1, 1);
}
static void retire_key(struct declare *b)
{
	retire_on(b, 0, 2);
}
static void lose_column_alone(struct declare *b)
{
	retire_on(b, 1, 2);
	table_of(b)->fields[1]->is_retired = false;
}
static void rename_column(struct declare *b)
{
	table_of(b)->sides[0]->columns[1] = command_text("title");
}
static void name_field(struct declare *b)
{
	table_of(b)->fields[1]->name = command_text("title");
}
static void rename_field(struct declare *b)
{
	name_field(b);
	table_of(b)->fields[1]->former = command_text("name");
}
static void rename_table(struct declare *b)
{
	Synod__Definition__Side *s = table_of(b)->sides[0];

	s->former = s->table;
	s->table = command_text("other");
}
static void raise_load(struct declare *b)
{
	table_of(b)->sides[0]->load++;
}
static void ignore_column(struct declare *b)
{
	static char *ignored[] = {(char *)(uintptr_t) "notes"};

	table_of(b)->sides[0]->ignored = ignored;
	table_of(b)->sides[0]->n_ignored = 1;
}
static void read_another_table(struct declare *b)
{
	table_of(b)->sides[0]->table = command_text("other");
}
static void turn_round(struct declare *b)
{
	table_of(b)->sides[0]->is_source = false;
}
static void lose_side(struct declare *b)
{
	declare_connection(b, 3, "rome");
	table_of(b)->sides[1]->connection_id = 3;
	sync_of(b)->connection_ids[1] = 3;
	b->d.syncs[0]->tables[1]->sides[1]->connection_id = 3;
}

static void test_a_table_may_grow_under_its_id(void **state)
{
	assert_int_equal(follow(get_field), 0);
	assert_int_equal(follow(rename_column), 0);
	assert_int_equal(follow(rename_field), 0);
	assert_int_equal(follow(name_field), ERR_INVALID);
	assert_int_equal(follow(rename_table), 0);
	assert_int_equal(follow(raise_load), 0);
	assert_int_equal(follow(ignore_column), 0);
	assert_int_equal(follow(retire_field), 0);
	assert_int_equal(follow(retire_on_one_side), ERR_INVALID);
	assert_int_equal(follow(retire_key), ERR_INVALID);
	assert_int_equal(follow(lose_column_alone), ERR_INVALID);
	assert_int_equal(follow(get_strict_field), ERR_INVALID);
	assert_int_equal(follow(get_key_field), ERR_INVALID);
	assert_int_equal(follow(get_field_in_front), ERR_INVALID);
	assert_int_equal(follow(lose_field), ERR_INVALID);
	assert_int_equal(follow(read_another_table), ERR_INVALID);
	assert_int_equal(follow(turn_round), ERR_INVALID);
	assert_int_equal(follow(lose_side), ERR_INVALID);
}

/* Two ways to the same table with a side more. */
static void test_a_side_may_come_and_none_go(void **state)
{
	struct declare two, three;
	struct catalog *few, *more;

	good(&two);
	few = catalog_of(&two.d);
	declare_init(&three);
	declare_connection(&three, 1, "berlin");
	declare_connection(&three, 2, "paris");
	declare_connection(&three, 3, "rome");
	Synod__Definition__Sync *s = declare_sync(&three, 1, "stock", 14, true);
	declare_table(&three, s, 1, "items");
	declare_table(&three, s, 2, "orders");
	more = catalog_of(&three.d);
	assert_int_equal(definition_check(few, &three.d, NULL), 0);
	assert_int_equal(definition_check(more, &two.d, NULL), ERR_INVALID);
	/* A load is not taken back. */
	two.d.syncs[0]->tables[0]->sides[0]->load = 2;
	catalog_free(few);
	few = catalog_of(&two.d);
	assert_int_equal(definition_check(few, &three.d, NULL), ERR_INVALID);
	catalog_free(few);
	catalog_free(more);
	declare_free(&three);
	declare_free(&two);
}

static void test_ids_are_never_used_again(void **state)
{
	struct declare a, b;

	good(&a);
	a.d.next_table_id = 10;
	a.d.next_sync_id = 5;
	struct catalog *before = catalog_of(&a.d);
	good(&b);
	assert_int_equal(definition_check(before, &b.d, NULL), ERR_INVALID);
	b.d.next_table_id = 12;
	b.d.next_sync_id = 6;
	assert_int_equal(definition_check(before, &b.d, NULL), 0);
	/* 4 was that of a table once. */
	b.d.syncs[0]->tables[1]->id = 4;
	assert_int_equal(definition_check(before, &b.d, NULL), ERR_INVALID);
	b.d.syncs[0]->tables[1]->id = 11;
	assert_int_equal(definition_check(before, &b.d, NULL), 0);
	declare_sync(&b, 3, "more", 6, true);
	assert_int_equal(definition_check(before, &b.d, NULL), ERR_INVALID);
	b.d.syncs[1]->id = 5;
	assert_int_equal(definition_check(before, &b.d, NULL), 0);
	declare_free(&b);
	catalog_free(before);
	declare_free(&a);
}

static void test_a_connection_is_not_replaced_under_its_id(void **state)
{
	struct declare a, b;

	good(&a);
	struct catalog *before = catalog_of(&a.d);
	good(&b);
	b.d.connections[0]->name = command_text("rome");
	assert_int_equal(definition_check(before, &b.d, NULL), ERR_INVALID);
	declare_free(&b);
	catalog_free(before);
	declare_free(&a);
}

/* -- the summary ----------------------------------------------------------- */
static void test_the_summary_names_what_changed(void **state)
{
	struct declare a, b;
	char buf[64];

	good(&a);
	assert_string_equal(
		definition_summary(nothing(), &a.d, buf, sizeof(buf)),
		"+stock +berlin +paris");
	struct catalog *before = catalog_of(&a.d);
	assert_string_equal(definition_summary(before, &a.d, buf, sizeof(buf)),
			    "");
	declare_init(&b);
	declare_connection(&b, 1, "berlin")->type = command_text("postgresql");
	declare_connection(&b, 2, "paris");
	declare_connection(&b, 3, "rome");
	declare_sync(&b, 2, "orders", 6, true);
	assert_string_equal(definition_summary(before, &b.d, buf, sizeof(buf)),
			    "+orders -stock ~berlin +rome");
	assert_string_equal(definition_summary(before, &b.d, buf, 20),
			    "+orders -stock ...");
	declare_free(&b);
	catalog_free(before);
	declare_free(&a);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(test_each_mistake_is_refused),
		cmocka_unit_test(test_limits_are_refused),
		cmocka_unit_test(test_what_follows_keeps_its_ids),
		cmocka_unit_test(test_a_table_may_grow_under_its_id),
		cmocka_unit_test(test_a_side_may_come_and_none_go),
		cmocka_unit_test(test_ids_are_never_used_again),
		cmocka_unit_test(
			test_a_connection_is_not_replaced_under_its_id),
		cmocka_unit_test(test_the_summary_names_what_changed),
	};
	return cmocka_run_group_tests(tests, NULL, NULL);
}
