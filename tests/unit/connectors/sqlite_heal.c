#include "sqlite_heal.h"

#include <stdio.h>

#include "connectors/interface/connector.h"

const char heal_schema[] = "CREATE TABLE p(id INTEGER PRIMARY KEY, name TEXT);"
			   "CREATE TABLE q(id INTEGER PRIMARY KEY, name TEXT)";

struct capture_handle *heal_begin(struct fixture *f)
{
	fixture_open(f, heal_schema);
	fixture_exec(f, "INSERT INTO p VALUES (1, 'a'), (2, 'b');"
			"INSERT INTO q VALUES (1, 'q')");
	fixture_table(f, 1, "p")->wants_load = true;
	fixture_table(f, 2, "q")->wants_load = true;
	struct capture_handle *h = fixture_capture(f, 1, NULL);
	for (int i = 0; i < 3; i++)
		(void)fixture_poll(f, h, 0);
	return h;
}

void heal_drop_triggers(struct fixture *f)
{
	char name[128], sql[256];

	for (;;) {
		(void)snprintf(name, sizeof(name), "%s",
			       fixture_query(f, "SELECT name FROM sqlite_schema"
						" WHERE type = 'trigger'"
						" AND tbl_name = 'p'"));
		if (!name[0])
			return;
		(void)snprintf(sql, sizeof(sql), "DROP TRIGGER %s", name);
		fixture_exec(f, sql);
	}
}

const char *heal_leave(struct fixture *f, struct capture_handle *h,
		       bool *is_rewound)
{
	static char text[128];
	struct value_buf to = {0};
	struct capture_healing list[FIXTURE_TABLES];
	struct err e = {0};
	size_t n = 0;

	if (connector_sqlite.capture.leave_gap(h, value_buf_view(&f->position),
					       &to, is_rewound, &e) ||
	    connector_sqlite.capture.start(h, value_buf_view(&to), &e))
		fail_msg("%s", e.text);
	value_buf_free(&f->position);
	f->position = to;
	size_t n_healing =
		connector_sqlite.capture.healing(h, list, FIXTURE_TABLES);
	text[0] = '\0';
	for (size_t i = 0; i < n_healing; i++)
		n += (size_t)snprintf(text + n, sizeof(text) - n, "%s%u%s",
				      i ? " " : "", list[i].table_id,
				      list[i].is_rewound ? "r" : "");
	return text;
}

int heal_ask(struct capture_handle *h, uint32_t table_id, int64_t key,
	     bool is_last)
{
	struct value v = int_value(key);
	struct value_buf buf = {0};
	struct err e = {0};

	change_key(&buf, &v, 1);
	struct bytes list[1] = {value_buf_view(&buf)};
	const struct capture_probe probe = {.table_id = table_id,
					    .keys = list,
					    .n = key ? 1 : 0,
					    .is_last = is_last};
	int rc = connector_sqlite.capture.probe(h, &probe, &e);
	value_buf_free(&buf);
	return rc;
}
