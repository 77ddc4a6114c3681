/* A party: one side of a sync as the people see it who work there: a table of
 * a database, or the records of a real server that tests/e2e/api_real.sh has
 * started. A record has a title, and is open or closed. Nothing here goes
 * through Synod's own client. As stage.h: what goes wrong fails the test. */
#ifndef TESTS_E2E_PARTY_H
#define TESTS_E2E_PARTY_H

#include "tests/e2e/stage.h"

enum party_kind { PARTY_SQL, PARTY_COUCHDB, PARTY_GITEA, PARTY_RT, PARTY__N };
enum { PARTY_ID_MAX = 64, PARTY_TEXT_MAX = 400 };

struct party {
	enum party_kind kind;
	struct stage *stage;
	struct side_link *link; /* PARTY_SQL: to its table "item" */
	const char *key;        /* PARTY_SQL: the column */
	char place[32];         /* its database, repository or queue */
	char secret[128];
};

struct party_record {
	char id[PARTY_ID_MAX];
	char title[PARTY_TEXT_MAX];
	bool is_closed;
};

/* Of a server: waits for it, and makes a place that nobody has used. */
void party_open(struct party *p, enum party_kind kind, struct stage *stage);
/* Of a database: makes the table. */
void party_open_sql(struct party *p, const struct side *side, const char *key,
		    struct stage *stage);
void party_close(struct party *p);
/* The keys of a connection to it, by `api`, for within { }. */
void party_describe(const struct party *p, char *out, size_t cap);

/* All records, in the order of their titles; the caller frees them. */
struct party_record *party_list(struct party *p, size_t *n);
/* The id counts where the party gives none. */
void party_create(struct party *p, const struct party_record *r);
/* False: it is gone, or somebody else was faster. */
bool party_edit(struct party *p, const struct party_record *r);
bool party_delete(struct party *p, const char *id);

/* Gitea sends the events of its issues there, signed with the secret. */
void party_add_hook(struct party *p, const char *url, const char *secret);
/* The transactions that RT has noted of all its tickets. */
int64_t party_count_changes(struct party *p);

#endif
