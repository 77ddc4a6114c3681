/* AWS: signed requests to one service of AWS, or to a server that speaks as it
 * does, on libcurl. They go only where session/reach.h lets them. Keys come
 * from the connection alone, never from the host.
 *
 * A client belongs to one thread, but for aws_interrupt. */
#ifndef CONNECTORS_AWS_AWS_H
#define CONNECTORS_AWS_AWS_H

#include "connectors/aws/sigv4.h"
#include "connectors/session/option.h"

/* They stand in the list of each such kind. */
/* clang-format off */
#define AWS_OPTIONS \
	{.name = "region", .doc = "The region of AWS.", \
	 .preset = "us-east-1"}, \
	{.name = "endpoint", \
	 .doc = "https://HOST[:PORT] of a server other than the region's."}, \
	{.name = "access_key", .doc = "The id of an access key.", \
	 .is_secret = true}, \
	{.name = "secret_key", .doc = "Its secret.", .is_secret = true}, \
	{.name = "session_token", .doc = "Of a key that expires.", \
	 .is_secret = true}, \
	{.name = "ca", \
	 .doc = "File with the CA that signed the endpoint; default: those " \
		"of the host.", \
	 .is_path = true}
/* clang-format on */

enum { AWS_HEADERS_MAX = 4, AWS_ANSWER_BYTES_MAX = 16 << 20 };

struct aws_request {
	const char *method;
	const char *path;               /* from its "/" on, not encoded */
	const struct sigv4_pair *query; /* not encoded; or NULL */
	struct sigv4_pair headers[AWS_HEADERS_MAX]; /* in small letters */
	struct bytes body;

	/* -- the answer, until the next request -- */
	int status;
	struct bytes answer;
	const char *etag; /* "": none */
};

struct aws;

/* service: "s3", "kinesis". Reads the secrets, and connects nowhere yet.
 * Borrows the target. */
int aws_open(const struct option_source *options, const char *service,
	     struct aws **out, struct err *e);
void aws_close(struct aws *a); /* NULL is allowed */

/* 0: it was answered, with whatever status. Behind an error it may have arrived
 * or not. */
int aws_send(struct aws *a, struct aws_request *r, struct err *e);
/* The error of an answer that is no success, in the server's words and with the
 * way out. ERR_PERMISSION, ERR_BUSY, ERR_NOTFOUND; else ERR_INVALID. */
int aws_refusal(const struct aws_request *r, struct err *e);
/* The call under way, or else the next one, returns ERR_CLOSED. */
void aws_interrupt(struct aws *a);

#endif
