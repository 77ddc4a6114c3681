/* Flavour: where MySQL differs from MariaDB, and nowhere else. Pure; any
 * thread. */
#ifndef CONNECTORS_MYSQL_FLAVOUR_H
#define CONNECTORS_MYSQL_FLAVOUR_H

#include <stdbool.h>
#include <stddef.h>

/* From the version that the server tells: "10.11.6-MariaDB-1-log", "8.0.36". */
struct my_flavour {
	bool is_mariadb;
	unsigned version; /* 101106, 80036 */
};

struct my_flavour my_flavour_of(const char *version);

const char *my_flavour_name(const struct my_flavour *f); /* for people */
/* Does it say which place of the binlog a read has seen, and begin a stream
 * behind GTIDs? Else rows are read as doubt.h says, and a stream begins at a
 * place. */
bool my_flavour_has_places(const struct my_flavour *f);
/* Where its binlog is: file and offset. Who reads it: id and host. */
const char *my_flavour_place(const struct my_flavour *f);
const char *my_flavour_replicas(const struct my_flavour *f);
/* Returns the statement that lists the sources from which it replicates. */
const char *my_flavour_replica_status(const struct my_flavour *f);
/* Which character set has which number: a query. */
const char *my_flavour_charsets(const struct my_flavour *f);
/* The oldest that can be used, and written to: is it that? oldest: for people.
 */
bool my_flavour_is_known(const struct my_flavour *f, const char **oldest);
bool my_flavour_is_target(const struct my_flavour *f, const char **oldest);

/* Settings of every session that only one of them has: ", name = value, ...",
 * to be added to a SET SESSION; "" when there are none. */
const char *my_flavour_settings(const struct my_flavour *f);
/* So that the server frees our row locks within 10 s when this process stands
 * still. Of a session that writes, for a SET SESSION; a statement with its
 * semicolon before each of its transactions, and one after; these may be "". */
const char *my_flavour_writer(const struct my_flavour *f);
const char *my_flavour_writing(const struct my_flavour *f);
const char *my_flavour_written(const struct my_flavour *f);
/* What marks a session that applies, for triggers (and on MariaDB for other
 * replicas); what a trigger asks to know that it is none; and the variable. */
const char *my_flavour_label(const struct my_flavour *f);
const char *my_flavour_unlabelled(const struct my_flavour *f);
const char *my_flavour_label_name(const struct my_flavour *f);
/* CREATE OR REPLACE TRIGGER is known. */
bool my_flavour_replaces(const struct my_flavour *f);
/* It runs events unless it is told not to: that it does says nothing. */
bool my_flavour_runs_events(const struct my_flavour *f);
/* The privilege that a capture needs to ask for the position. */
const char *my_flavour_monitor(const struct my_flavour *f);
/* In INSERT ... ON DUPLICATE KEY UPDATE: what names the row that comes, behind
 * VALUES (...); and what stands around the name of one of its columns. */
const char *my_flavour_alias(const struct my_flavour *f);
const char *my_flavour_new(const struct my_flavour *f); /* in front of it */
const char *my_flavour_new_end(const struct my_flavour *f);
/* The default of a column c of information_schema.columns, as an expression. */
const char *my_flavour_default(const struct my_flavour *f);
/* A column of table constraints that tells about JSON exists. */
bool my_flavour_has_json_check(const struct my_flavour *f);
/* The schema of the table global_status. */
const char *my_flavour_status(const struct my_flavour *f);
/* UPDATE, without a look at foreign keys. */
const char *my_flavour_unchecked(const struct my_flavour *f);
/* Lets an INSERT or UPDATE write, with a warning, what strict modes refuse. It
 * stands so many bytes behind its beginning. */
const char *my_flavour_lenient(const struct my_flavour *f, size_t *at);
/* Behind ADD COLUMN: "IF NOT EXISTS ", or nothing. */
const char *my_flavour_if_missing(const struct my_flavour *f);

#endif
