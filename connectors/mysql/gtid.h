/* Gtid: how far a server's binlog has come, one number a domain. Of MySQL a
 * domain is a server that wrote, by its UUID. One thread each. */
#ifndef CONNECTORS_MYSQL_GTID_H
#define CONNECTORS_MYSQL_GTID_H

#include "connectors/mysql/binlog_decode.h"
#include "proto/value.h"

/* Ascending by domain. Zeroed: nothing has happened yet. */
struct gtid_set {
	struct binlog_gtid *list;
	size_t n;
};

void my_gtid_free(struct gtid_set *s);
void my_gtid_copy(struct gtid_set *to, const struct gtid_set *from);
/* The newest of its domain. */
void my_gtid_put(struct gtid_set *s, const struct binlog_gtid *g);
/* Of MariaDB: is a place that has these the one where we had ours? A domain
 * that only we know was deleted there (FLUSH BINARY LOGS DELETE_DOMAIN_ID). */
bool my_gtid_agrees(const struct gtid_set *there, const struct gtid_set *ours);
/* "0-1-100,7-1-3". ERR_CORRUPT; out is to be freed when 0. */
int my_gtid_parse(struct gtid_set *out, const char *text);
/* A history: the last number of each server in each domain (MariaDB's
 * gtid_binlog_state), in any order. */
void my_gtid_parse_state(struct gtid_set *out, const char *text);
/* Has each of s been reached there, or passed? */
bool my_gtid_reaches(const struct gtid_set *history, const struct gtid_set *s);
/* s goes on towards a later set, as far as the history has that. */
void my_gtid_advance(struct gtid_set *s, const struct gtid_set *to,
		     const struct gtid_set *history);
/* MySQL: a number of the server with that UUID (16 bytes). */
struct binlog_gtid my_gtid_of_uuid(const uint8_t *uuid, uint64_t seq);
/* The last number of each server in a set like "UUID:1-5:7-9,UUID:1". One with
 * tags is ERR_CORRUPT: those are not followed. */
int my_gtid_parse_uuids(struct gtid_set *out, const char *text);
/* Appended, with a NUL behind it that is not counted. */
void my_gtid_text(const struct gtid_set *s, struct value_buf *buf);

#endif
