#include "connectors/kafka/msk.h"

#include <stdio.h>
#include <time.h>

#include "base/base64.h"
#include "base/check.h"

enum { TEXT_BYTES = 512, ARENA_BYTES = 4096 };

#define SERVICE "kafka-cluster"

static void put_text(struct value_buf *buf, const char *text)
{
	value_buf_put(buf, text, strlen(text));
}

static void put_url(struct value_buf *url, const struct aws_credentials *c,
		    const char *time, struct arena *arena)
{
	char host[TEXT_BYTES], credential[TEXT_BYTES], digest[SIGV4_HEX_BYTES];

	(void)snprintf(host, sizeof host, "kafka.%s.amazonaws.com", c->region);
	(void)snprintf(credential, sizeof credential,
		       "%.256s/%.8s/%s/" SERVICE "/aws4_request", c->access_key,
		       time, c->region);
	sigv4_digest(bytes_of_text(""), digest);
	const struct sigv4_pair parameters[] = {
		{"Action", SERVICE ":Connect"},
		{"X-Amz-Algorithm", "AWS4-HMAC-SHA256"},
		{"X-Amz-Credential", credential},
		{"X-Amz-Date", time},
		{"X-Amz-Expires", "900"},
		{"X-Amz-SignedHeaders", "host"},
		{c->token ? "X-Amz-Security-Token" : NULL, c->token},
		{0}};
	const struct sigv4_request request = {
		.method = "GET",
		.path = "/",
		.query = sigv4_query(parameters, arena),
		.headers = (const struct sigv4_pair[]){{"host", host}, {0}},
		.body_digest = digest,
		.time = time,
		.region = c->region,
		.service = SERVICE,
		.access_key = c->access_key,
		.secret_key = c->secret_key};
	/* The Authorization header ends with the signature. */
	const char *header = sigv4_sign(&request, arena);

	put_text(url, "https://");
	put_text(url, host);
	put_text(url, "/?");
	put_text(url, request.query);
	put_text(url, "&X-Amz-Signature=");
	put_text(url, header + strlen(header) - (SIGV4_HEX_BYTES - 1));
	put_text(url, "&User-Agent=synod%2F" SYNOD_VERSION);
}

char *kafka_msk_token(const struct aws_credentials *c, int64_t wall_us)
{
	const time_t now = wall_us / 1000000;
	char time[sizeof "20260131T235959Z"];
	struct value_buf url = {0};
	struct arena arena;
	struct tm parts;

	CHECK(strftime(time, sizeof time, "%Y%m%dT%H%M%SZ",
		       gmtime_r(&now, &parts)));
	arena_init(&arena, ARENA_BYTES);
	put_url(&url, c, time, &arena);
	arena_free(&arena);
	char *token = mem_zero(base64_len(url.len) + 1, 1);

	base64_write(value_buf_view(&url), token);
	value_buf_free(&url);
	/* The URL-safe alphabet, without padding. */
	token[strcspn(token, "=")] = 0;
	for (char *at = token; (at = strpbrk(at, "+/"));)
		*at = *at == '+' ? '-' : '_';
	return token;
}
