/* What a trigger of the application does, by its text. */
#include <stdio.h>
#include <string.h>

#include "connectors/common/constraint/trigger.h"
#include "connectors/common/value/sql_token.h"
#include "proto/definition.pb-c.h"
#include "tests/unit/unit.h"

static char id[] = "id", title[] = "title", updated_at[] = "updated_at";
static char n[] = "n", film_path[] = "public.film",
	    stock_path[] = "shop.\"Stock\"";
static char *film_columns[] = {id, title, updated_at};
static char *stock_columns[] = {id, n};

static Synod__Definition__Side film = {.table = film_path,
				       .n_columns = 3,
				       .columns = film_columns,
				       .is_target = 1};
static Synod__Definition__Side stock = {.table = stock_path,
					.n_columns = 2,
					.columns = stock_columns,
					.is_target = 1};
static const struct connector_table tables[] = {{.side = &film},
						{.side = &stock}};
static const struct trigger_place place = {
	.table = tables, .tables = tables, .n_tables = 2, .is_before = true};

static enum trigger_kind kind(const char *body)
{
	return trigger_look(&place, body).kind;
}

/* -- its own row ----------------------------------------------------------- */
static void test_trigger_stamps_what_is_synced(void **state)
{
	assert_int_equal(kind("begin new.updated_at := now(); return new; end"),
			 TRIGGER_SYNCED);
	assert_int_equal(kind("BEGIN NEW.updated_at = now(); RETURN NEW; END"),
			 TRIGGER_SYNCED);
	assert_int_equal(kind("SET NEW.title = upper(NEW.title)"),
			 TRIGGER_SYNCED);
	assert_int_equal(kind("begin select now() into new.words, "
			      "new.\"updated_at\" from film; return new; end"),
			 TRIGGER_BOTH);
}

static void test_trigger_fills_a_column_that_is_not_synced(void **state)
{
	const char *body = "begin if new.title = 'x' then new.words := "
			   "to_tsvector(new.title); end if; return new; end";

	assert_int_equal(kind(body), TRIGGER_LOCAL);
	assert_true(trigger_sets(&place, body, "words"));
	assert_false(trigger_sets(&place, body, "title"));
	assert_int_equal(trigger_look_column(&place, "words").kind,
			 TRIGGER_LOCAL);
	assert_int_equal(trigger_look_column(&place, "updated_at").kind,
			 TRIGGER_SYNCED);
}

static void test_trigger_that_leaves_rows_out_passes_over_them(void **state)
{
	const char *body = "begin if new.id < 0 then return null; end if; "
			   "return new; end";
	struct trigger_place after = place;

	assert_int_equal(kind(body), TRIGGER_SYNCED);
	after.is_before = false;
	assert_int_equal(trigger_look(&after, body).kind, TRIGGER_QUIET);
}

/* -- what refuses rows ----------------------------------------------------- */
static void test_trigger_that_asks_elsewhere_is_a_guard(void **state)
{
	const char *body = "begin if exists (select from shop.stock where n = "
			   "extract(month from new.day)) then raise exception "
			   "'closed'; end if; return new; end";
	const struct trigger_look l = trigger_look(&place, body);

	assert_int_equal(l.kind, TRIGGER_GUARD);
	assert_false(trigger_must_run(l.kind));
	assert_true(trigger_asks(&tables[1], body));
	assert_false(trigger_asks(&tables[0], body));
	assert_int_equal(kind("IF NEW.day < curdate() THEN SIGNAL SQLSTATE "
			      "'45000'; END IF"),
			 TRIGGER_GUARD);
	/* By the row alone, it says the same everywhere. */
	assert_int_equal(kind("begin if new.id < 0 then raise 'no'; end if; "
			      "return new; end"),
			 TRIGGER_QUIET);
	assert_int_equal(kind("begin raise notice '%', (select 1 from film); "
			      "return new; end"),
			 TRIGGER_QUIET);
}

static void note_need(void *ctx, const struct trigger_need *need)
{
	char *out = ctx;
	size_t len = strlen(out);

	snprintf(out + len, 200 - len, "%s %.*s.%.*s, ", need->right,
		 (int)need->schema.len, need->schema.at, (int)need->name.len,
		 need->name.at);
}

static void test_trigger_needs_rights(void **state)
{
	char needs[200] = "";

	trigger_needs("begin insert into audit.log select * from film; update "
		      "stock set n = 1; delete from \"Old\"; return new; end",
		      note_need, needs);
	assert_string_equal(needs, "INSERT audit.log, SELECT .film, UPDATE "
				   ".stock, DELETE .\"Old\", ");
}

/* Rows that are locked, or met by an INSERT, are as good as changed. */
static void test_trigger_needs_rights_to_lock(void **state)
{
	char needs[200] = "";

	trigger_needs("begin perform 1 from film; perform 1 from a.b join c on "
		      "x for no key update; insert into d values (1) on "
		      "conflict (id) do update set n = 1; return new; end",
		      note_need, needs);
	assert_string_equal(needs,
			    "SELECT .film, SELECT a.b, SELECT .c, UPDATE a.b, "
			    "UPDATE .c, INSERT .d, UPDATE .d, ");
}

/* -- tables ---------------------------------------------------------------- */
static void test_trigger_writes_tables(void **state)
{
	assert_int_equal(
		kind("INSERT INTO film_text (film_id) VALUES (new.id)"),
		TRIGGER_LOCAL);
	assert_int_equal(kind("update shop.stock set n = n - 1 where id = 1"),
			 TRIGGER_SYNCED);
	assert_int_equal(kind("update other.\"Stock\" set n = n - 1"),
			 TRIGGER_LOCAL);
	assert_int_equal(kind("delete from only \"Stock\" where id = old.id"),
			 TRIGGER_SYNCED);
	assert_int_equal(kind("INSERT INTO film_text VALUES (1); REPLACE INTO "
			      "stock VALUES (1, 1)"),
			 TRIGGER_BOTH);
	assert_int_equal(kind("UPDATE film SET words = 'a', more = 1 WHERE id "
			      "= NEW.id; "),
			 TRIGGER_LOCAL);
	assert_int_equal(kind("WHILE x DO UPDATE counter SET n = 1; END WHILE"),
			 TRIGGER_LOCAL);
}

static void test_trigger_that_reads_writes_nothing(void **state)
{
	assert_int_equal(kind("begin if tg_op = 'UPDATE' then perform 1 from "
			      "film where id = new.id for update; end if; -- "
			      "delete from stock\n return new; end"),
			 TRIGGER_QUIET);
	assert_int_equal(kind("begin raise exception 'insert into stock'; end"),
			 TRIGGER_QUIET);
	assert_int_equal(kind("INSERT INTO log VALUES (1) ON DUPLICATE KEY "
			      "UPDATE n = replace(n, 1, 2)"),
			 TRIGGER_LOCAL);
}

static void test_trigger_says_when_it_cannot_tell(void **state)
{
	assert_int_equal(kind("begin perform refresh(new.id); return new; end"),
			 TRIGGER_UNSURE);
	assert_int_equal(kind("begin execute 'insert into x'; end"),
			 TRIGGER_UNSURE);
	assert_int_equal(kind("CALL count_all()"), TRIGGER_UNSURE);
	assert_int_equal(kind("begin new := hstore(new); return new; end"),
			 TRIGGER_UNSURE);
	assert_int_equal(kind("begin perform pg_notify('a', 'b'); end"),
			 TRIGGER_LOCAL);
}

static void test_trigger_must_run_for_what_only_it_can_fill(void **state)
{
	assert_false(trigger_must_run(TRIGGER_QUIET));
	assert_false(trigger_must_run(TRIGGER_SYNCED));
	assert_true(trigger_must_run(TRIGGER_LOCAL));
	assert_true(trigger_must_run(TRIGGER_BOTH));
	assert_true(trigger_must_run(TRIGGER_UNSURE));
}

/* -- tokens ---------------------------------------------------------------- */
static void test_token_passes_over_comments_and_quotes(void **state)
{
	static const char *const words[] = {
		"select", "\"a\"\"b\"", ":=",     "$x$ ; $x$",
		"$1",     "`c`",        "'it''s'"};
	struct token t = token_read(" /* a /* b */ */ select -- c\n"
				    "\"a\"\"b\" := $x$ ; $x$ $1 # d\n`c` "
				    "'it''s' ");

	for (size_t i = 0; i < sizeof words / sizeof *words; i++) {
		assert_int_equal(t.len, strlen(words[i]));
		assert_memory_equal(t.at, words[i], t.len);
		t = token_read(t.at + t.len);
	}
	assert_int_equal(t.kind, TOKEN_END);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(test_trigger_stamps_what_is_synced),
		cmocka_unit_test(
			test_trigger_fills_a_column_that_is_not_synced),
		cmocka_unit_test(
			test_trigger_that_leaves_rows_out_passes_over_them),
		cmocka_unit_test(test_trigger_that_asks_elsewhere_is_a_guard),
		cmocka_unit_test(test_trigger_needs_rights),
		cmocka_unit_test(test_trigger_needs_rights_to_lock),
		cmocka_unit_test(test_trigger_writes_tables),
		cmocka_unit_test(test_trigger_that_reads_writes_nothing),
		cmocka_unit_test(test_trigger_says_when_it_cannot_tell),
		cmocka_unit_test(
			test_trigger_must_run_for_what_only_it_can_fill),
		cmocka_unit_test(test_token_passes_over_comments_and_quotes),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
