/* Position: where a capture stands, as opaque bytes for everybody else. Which
 * binlog of which server, behind which transaction, how far within one that was
 * cut, and how far the initial loads are. Decodes what a log has stored, and
 * trusts no length of it. Owned by one thread. */
#ifndef CONNECTORS_MYSQL_POSITION_H
#define CONNECTORS_MYSQL_POSITION_H

#include "connectors/mysql/gtid.h"

enum position_state {
	POSITION_FOLLOWED, /* its changes, no load */
	POSITION_LOADING,  /* rows up to `key` were given */
	POSITION_LOADED,
	POSITION_HEALING, /* behind a gap: rows that may differ are looked up */
	POSITION_RESTORING, /* likewise, and what others have is newer */
	POSITION_REGAINING, /* where it lacks the tail; from level 3 on */
	POSITION__N
};

struct position_table {
	uint32_t id;
	enum position_state state;
	/* LOADING: encoded, of key_len bytes; NULL: from the beginning.
	 * One that heals: a number of what was looked up. */
	uint8_t *key;
	size_t key_len;
	uint32_t load; /* of the side: another one there, and it is loaded */
	/* The binlog did not tell changes of it, and nothing has compared it
	 * since: it heals next, or behind its load. */
	bool is_missed;
};

enum { POSITION_FILE_BYTES = 512 };

struct position {
	uint32_t server_id;
	/* When the server process was started that this was read from, by its
	 * clock; 0: not known. */
	uint32_t started_s;
	/* Everything before it was given. No file: the server took over from
	 * the one that we read, and nothing came from it yet; the GTIDs say all
	 * that is known. */
	char file[POSITION_FILE_BYTES];
	uint64_t pos;
	/* When that file was begun, by the server's clock; 0: not seen. Another
	 * file of that name has another time. */
	uint32_t file_time_s;
	struct gtid_set gtids; /* MariaDB: the same place */
	/* A transaction behind it that was cut: its number, where the event
	 * ends in which it was (capture_txn.pos), and how many rows of that one
	 * were given; 0: none was. */
	struct binlog_gtid cut;
	uint64_t cut_pos, n_cut;
	/* In that file: where the oldest XA transaction begins that was
	 * prepared and has not ended; 0: there is none. */
	uint64_t prepared_pos;
	struct position_table *tables;
	size_t n;
};

/* ERR_CORRUPT, ERR_FORMAT; out is to be freed when 0. */
int my_position_read(struct position *out, struct bytes b, struct err *e);
void my_position_write(const struct position *p, struct value_buf *buf);
void my_position_free(struct position *p);
/* NULL when the table is not in it. */
struct position_table *my_position_find(struct position *p, uint32_t id);
/* The table with its state; added when it is missing. */
struct position_table *my_position_put(struct position *p, uint32_t id,
				       enum position_state state);
/* Behind a gap: are rows of it looked up? */
bool my_position_heals(const struct position_table *t);
/* Copies key; nothing of it stays borrowed. */
void my_position_reach(struct position_table *t, struct bytes key);
/* It is one of another server: only its GTIDs stay, of whole transactions. */
void my_position_unplace(struct position *p);
void my_position_drop(struct position *p, size_t i);

/* A place in the binlog as one number that grows with it: the number at the end
 * of the file's name, then the offset. False: the name has none. */
bool my_position_order(const char *file, uint64_t pos, uint64_t *out);
/* False: longer than a name may be. */
bool my_position_set_file(struct position *p, struct bytes name);

#endif
