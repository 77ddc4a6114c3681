/* Exchange: one request to the mock, taken apart, and its answer. It belongs to
 * the thread of its connection and owns all that it points to. */
#ifndef BENCH_API_EXCHANGE_H
#define BENCH_API_EXCHANGE_H

#include <stdbool.h>
#include <stddef.h>

enum { EXCHANGE_PARTS_MAX = 10 };

enum exchange_fate {
	EXCHANGE_ANSWERED,
	EXCHANGE_CLOSED,
	EXCHANGE_FAILED,
	EXCHANGE__N
};

struct exchange {
	const char *method, *path; /* the path as it came, without its query */
	/* The path between its slashes, decoded; "" from n_parts on. */
	const char *parts[EXCHANGE_PARTS_MAX];
	size_t n_parts;
	struct json_t *query, *headers; /* names of headers in lower case */
	char *body;                     /* ends with a zero */
	size_t body_len;
	struct json_t *json; /* the body; NULL: it is no JSON */
	bool is_foreign;     /* not Synod's */
	bool is_write;

	enum exchange_fate fate;
	unsigned status;
	struct json_t *answer, *answer_headers;
	char *parts_text;
};

struct exchange *exchange_new(void);
void exchange_free(struct exchange *x);
void exchange_append(struct exchange *x, const char *data, size_t len);
/* When all of it has come. Borrows both texts. */
void exchange_parse(struct exchange *x, const char *method, const char *path);

/* Method and path; a star stands for one part, as in "GET api * feed". */
bool exchange_is(const struct exchange *x, const char *pattern);
/* NULL: it is absent or empty. */
const char *exchange_query(const struct exchange *x, const char *name);
const char *exchange_header(const struct exchange *x, const char *name);

/* Takes the body, which may be NULL. */
void exchange_answer(struct exchange *x, unsigned status, struct json_t *body);
void exchange_refuse(struct exchange *x, unsigned status, const char *why);
__attribute__((format(printf, 3, 4))) void
exchange_tell(struct exchange *x, const char *header, const char *fmt, ...);

#endif
