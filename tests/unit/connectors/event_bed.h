/* A bed for tests of events: one table, one row of it, and a maker. */
#ifndef TESTS_UNIT_CONNECTORS_EVENT_BED_H
#define TESTS_UNIT_CONNECTORS_EVENT_BED_H

#include "connectors/common/event/event.h"
#include "proto/definition.pb-c.h"

enum { N_FIELDS = 2, OPTIONS_MAX = 8 };

#define PG NATIVE_POSTGRES
#define MY NATIVE_MARIADB

/* The table public.item of the key "id" and the column "v". */
struct bed {
	Synod__Definition__Field fields[N_FIELDS], *field_list[N_FIELDS];
	Synod__Definition__Side sides[2], *side_list[2];
	Synod__Definition__Table definition;
	Synod__Definition__Option options[OPTIONS_MAX],
		*option_list[OPTIONS_MAX];
	Synod__Definition__Connection connection;
	struct origin_column columns[N_FIELDS];
	struct origin_table origin;
	struct connector_table table;
	struct apply_setup setup;
	struct option_source source;
	struct event_manner manner;
	struct event_maker *maker;
	struct arena arena;
	struct value values[N_FIELDS];
	struct origin_place place;
	struct apply_row row;
	struct event_messages made;
	struct err e;
};
extern struct bed bed;

struct bytes bed_key_of(int64_t id);
int bed_clear(void **state);
void bed_lay_table(enum native_kind kind, enum value_type type,
		   const char *native);
/* options: "NAME=VALUE NAME=VALUE". */
int bed_open_maker(const char *options);
int bed_make(void);
const char *bed_text_of(struct bytes b);
/* The first value of the row's messages. */
const char *bed_told(const char *options);
const char *bed_header_of(size_t nth, const char *name);

#endif
