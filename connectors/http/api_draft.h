/* Between the files of api.h. The table of words (api_words.c) says how each
 * word is read, and into which member of a draft; api_word.c does so, and what
 * remains is put together by api.c and api_table.c. What only a new text is
 * asked stands in api_validate.c: a stored one stays readable when that grows.
 */
#ifndef CONNECTORS_HTTP_API_DRAFT_H
#define CONNECTORS_HTTP_API_DRAFT_H

#include "connectors/http/api.h"
#include "connectors/interface/describe.h"

/* connector_option.how; in brackets what stands at its place. */
enum api_how {
	API_HOW_OWN, /* whoever reads its mapping does it */
	API_HOW_TEXT,
	API_HOW_PATH,
	API_HOW_HEADER, /* the name of one */
	API_HOW_SECRET,
	API_HOW_URL,
	API_HOW_JSON,
	API_HOW_OBJECT,    /* JSON, too */
	API_HOW_DURATION,  /* [int64_t] microseconds; `never` is 0 */
	API_HOW_COUNT,     /* [int64_t] */
	API_HOW_TRUTH,     /* [bool] */
	API_HOW_CHOICE,    /* [int] which of its words */
	API_HOW_TYPE,      /* [int] enum value_type */
	API_HOW_ZONE,      /* [int32_t] seconds */
	API_HOW_CALL,      /* [struct api_request] method and path */
	API_HOW_CONDITION, /* [struct api_condition] */
	API_HOW_BLOCK      /* [a draft] of the words below */
};

struct api_draft_request {
	struct api_request r;
	struct api_listing listing; /* but for its request */
	struct api_condition where;
	const char *next, *before, *secret, *status, *total;
	int64_t max, cap, every_us, quiet_us, compare_us, settle_us;
	int reply;
};
struct api_draft_field {
	struct api_field f;
	int type, writes, keeps_edits, format, as;
	bool on_delete;
};
struct api_draft_key {
	const char *field, *mark, *name;
	int gives_numbers;
};
struct api_draft_webhook {
	struct api_webhook w;
	int takes_payload;
};
struct api_draft_table {
	struct api_table t;
	struct api_draft_request changes, deleted, get, find, create, update,
		upsert, remove, push, history, children, search, count;
	const char *parent;
	struct api_draft_webhook webhook;
	int64_t settle_us, max_deletes, max_clears;
};
struct api_draft_auth {
	const char *bearer, *user, *password, *header, *value, *prefix,
		*token_url, *client, *secret, *scope;
	const char *authorize_url, *redirect_url, *private_key, *key_id;
	int provider;
};

struct api_reader {
	struct arena *arena;
	const struct connector_problems *problems;
	bool is_new; /* a person has just written it */
};

/* -- api_word.c ------------------------------------------------------------ */
__attribute__((format(printf, 2, 3))) const char *
api_say(const struct api_reader *r, const char *fmt, ...);
void api_report(const struct api_reader *r, const struct connector_tree *at,
		enum connector_problem_kind kind, const char *text,
		const char *note);
/* "did you mean …?", of words that end with NULL; else `otherwise`. */
const char *api_guess(const struct api_reader *r, const char *typed,
		      const char *const *words, const char *otherwise);
/* The one of that name, which is there. */
const struct connector_option *api_word(const struct connector_option *words,
					const char *name);
/* Reads t as the word says, into what stands at its place in the draft. */
void api_read_word(const struct api_reader *r, const struct connector_option *w,
		   const struct connector_tree *t, void *draft);
/* Reads a condition, or a list of alternatives; t may be NULL. These may use
 * `contains`, which nodes below feature version 4 cannot read. */
struct api_condition api_read_conditions(const struct api_reader *r,
					 const struct connector_tree *t);
/* Reads a mapping of words, with their presets; t NULL: only these. Where t is
 * a single value and the first word is the main one, it is that word's. */
void api_read_words(const struct api_reader *r,
		    const struct connector_option *words,
		    const struct connector_tree *t, void *draft);
/* Each reports what is not so, and gives NULL or false then. */
const char *api_text(const struct api_reader *r,
		     const struct connector_tree *t);
const char *api_text_as(const struct api_reader *r, enum api_how how,
			const struct connector_tree *t);
bool api_is_mapping(const struct api_reader *r, const struct connector_tree *t);
bool api_is_header(const char *name);

/* -- api_table.c ----------------------------------------------------------- */
/* transition: the table's member of `transitions`, or NULL. */
void api_read_table(const struct api_reader *r, const struct connector_tree *t,
		    const struct connector_tree *transition,
		    struct service_table *service, struct api_table *out);
/* Does its path or its body have {name}, in whatever form? */
bool api_names(const struct api_request *request, const char *name);

/* -- api_auth.c ------------------------------------------------------------ */
extern const char *const api_providers[]; /* the values of `login` */
/* t may be NULL, and so may url, which is that of the connection. */
struct api_auth api_read_auth(const struct api_reader *r,
			      const struct connector_tree *t, const char *url);

/* -- api_link.c, api_validate_links.c, api_check_links.c
 * ------------------------ */
/* The place of a field; s->n_fields: there is none of this name. */
size_t api_find_field(const struct service_table *s, const char *name);
/* Does `match` name any field of the table? */
bool api_has_match(const struct service_table *s);
/* After all tables are read. services: api->services. */
void api_link(const struct api_reader *r, const struct api *api,
	      struct service_table *services);
/* What is wrong with the new text of one table. */
void api_vet_links(const struct api_reader *r,
		   const struct connector_tree *tree,
		   const struct service_table *s, const struct api_table *t);
/* Findings about all[at], one of the connection's n tables. */
void api_check_links(const struct api *api, const struct connector_table *all,
		     size_t n, size_t at, struct connector_findings *out);

/* -- api_content.c --------------------------------------------------------- */
extern const struct connector_option api_file_words[], api_upload_words[];
/* Completes a table that is otherwise read. */
void api_read_content(const struct api_reader *r,
		      const struct connector_tree *t,
		      struct service_table *service, struct api_table *out);

/* -- api_bulk.c ------------------------------------------------------------ */
extern const struct connector_option api_bulk_words[],
	api_together_write_words[];
/* In both, t may be NULL. */
void api_read_together_writes(const struct api_reader *r,
			      const struct connector_tree *t, struct api *out);
void api_read_bulk(const struct api_reader *r, const struct connector_tree *t,
		   struct api *out);

/* -- api_nested.c ---------------------------------------------------------- */
/* After the rest of the table is read. */
void api_read_nested(const struct api_reader *r,
		     const struct connector_tree *table,
		     struct service_table *s, struct api_table *t);

/* -- api.c ----------------------------------------------------------------- */
/* t may be NULL. */
void api_read_headers(const struct api_reader *r,
		      const struct connector_tree *t,
		      const struct api_header **out, size_t *n);
/* out->tables are in the order of the tree. */
void api_read_tree(const struct api_reader *r,
		   const struct connector_tree *options, struct api *out);

#endif
