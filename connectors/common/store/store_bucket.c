/* The store that is a prefix in a bucket of S3. Its path is s3://BUCKET or
 * s3://BUCKET/PREFIX, without a "/" at the end. */
#include <inttypes.h>
#include <stdio.h>

#include "connectors/common/aws/aws.h"
#include "connectors/common/store/store.h"

enum {
	PREFIX_BYTES = 400, /* with the bucket; a key has at most 1,024 */
	KEY_BYTES = PREFIX_BYTES + STORE_NAME_BYTES + 2,
	TOKEN_BYTES = 8192,
	PAGES_MAX = 10000,
	RANGE_BYTES = 8 << 20, /* of one request */
	RANGE_HEADER_BYTES = 64,
	HTTP_BAD_RANGE = 416
};

/* "/BUCKET/PREFIX" */
static const char *root_of(const struct store *s)
{
	return s->path + strlen("s3:/");
}

static const char *key_of(const struct store *s, const char *name,
			  char out[KEY_BYTES])
{
	snprintf(out, KEY_BYTES, "%.*s/%s", PREFIX_BYTES, root_of(s), name);
	return out;
}

static const uint8_t *find(struct bytes in, const char *text)
{
	return in.len ? memmem(in.data, in.len, text, strlen(text)) : NULL;
}

static const char *right_of(const struct aws_request *r)
{
	if (r->query)
		return "ListBucket";
	if (strcmp(r->method, "PUT") == 0)
		return "PutObject";
	return strcmp(r->method, "DELETE") == 0 ? "DeleteObject" : "GetObject";
}

/* ERR_NOTFOUND is of the key alone. */
static int ask(struct store *s, struct aws_request *r, struct err *e)
{
	const int rc = aws_send(s->aws, r, e);

	if (rc)
		return rc;
	/* A copy says 200 before it begins, and may fail afterwards. */
	if (r->status == 200 && r->method[0] == 'P' &&
	    find(r->answer, "<Error>"))
		r->status = 500;
	if (r->status / 100 == 2)
		return 0;
	if (find(r->answer, "NoSuchBucket"))
		return err_set(e, ERR_INVALID,
			       "%.300s: the bucket does not exist; create it",
			       s->path);
	aws_refusal(r, e);
	if (find(r->answer, "AccessDenied"))
		err_wrap(e, right_of(r));
	if (r->status == 412)
		e->code = ERR_EXISTS;
	if (r->status == 409) /* another write of the key is under way */
		e->code = ERR_BUSY;
	return err_wrap(e, s->path);
}

static int bucket_put(struct store *s, const char *name, struct bytes data,
		      struct err *e)
{
	char key[KEY_BYTES];
	struct aws_request r = {
		.method = "PUT", .path = key_of(s, name, key), .body = data};

	return ask(s, &r, e);
}

static int bucket_claim(struct store *s, const char *name, const char *draft,
			struct bytes data, struct err *e)
{
	char key[KEY_BYTES];
	struct aws_request r = {.method = "PUT",
				.path = key_of(s, name, key),
				.headers = {{"if-none-match", "*"}},
				.body = data};

	return ask(s, &r, e);
}

static int bucket_get(struct store *s, const char *name, struct value_buf *out,
		      struct err *e)
{
	char key[KEY_BYTES];
	struct aws_request r = {.method = "GET", .path = key_of(s, name, key)};
	const int rc = ask(s, &r, e);

	if (rc == 0)
		value_buf_set(out, r.answer);
	return rc;
}

static int bucket_read(struct store *s, const char *name,
		       struct store_range range, struct value_buf *out,
		       struct err *e)
{
	char key[KEY_BYTES], header[RANGE_HEADER_BYTES];

	for (out->len = 0; out->len < range.len;) {
		const uint64_t from = range.offset + out->len;
		const size_t left = range.len - out->len;
		const size_t len = left < RANGE_BYTES ? left : RANGE_BYTES;
		struct aws_request r = {.method = "GET",
					.path = key_of(s, name, key),
					.headers = {{"range", header}}};

		snprintf(header, sizeof header, "bytes=%" PRIu64 "-%" PRIu64,
			 from, from + len - 1);
		const int rc = ask(s, &r, e);

		if (rc && r.status != HTTP_BAD_RANGE)
			return rc;
		if (rc || r.answer.len != len)
			return store_fail_short(s, name, e);
		value_buf_put(out, r.answer.data, len);
	}
	return 0;
}

static int bucket_remove(struct store *s, const char *name, struct err *e)
{
	char key[KEY_BYTES];
	struct aws_request r = {.method = "DELETE",
				.path = key_of(s, name, key)};
	const int rc = ask(s, &r, e);

	return rc == ERR_NOTFOUND ? 0 : rc;
}

/* Servers do not agree on what a copy of nothing is, so that is asked first. */
static int bucket_move(struct store *s, const char *from, const char *to,
		       struct err *e)
{
	char from_key[KEY_BYTES], to_key[KEY_BYTES];
	struct aws_request r = {.method = "HEAD",
				.path = key_of(s, from, from_key)};
	struct arena arena;
	int rc = ask(s, &r, e);

	if (rc)
		return rc == ERR_NOTFOUND ? 0 : rc;
	arena_init(&arena, KEY_BYTES);
	r = (struct aws_request){.method = "PUT",
				 .path = key_of(s, to, to_key),
				 .headers = {{"x-amz-copy-source",
					      sigv4_path(from_key, &arena)}}};
	rc = ask(s, &r, e);
	arena_free(&arena);
	/* Another owner was quicker: the next try finds nothing to do. */
	if (rc == ERR_NOTFOUND || (rc == ERR_INVALID && r.status == 400))
		return e->code = ERR_BUSY;
	return rc ? rc : bucket_remove(s, from, e);
}

/* The text of the next element of that name; *xml then follows it. */
static bool next_element(struct bytes *xml, const char *tag, struct bytes *out)
{
	const uint8_t *at = find(*xml, tag);

	if (!at)
		return false;
	at += strlen(tag);
	const size_t left = xml->len - (size_t)(at - xml->data);
	const uint8_t *end = memchr(at, '<', left);

	if (!end)
		return false;
	*out = (struct bytes){at, (size_t)(end - at)};
	*xml = (struct bytes){end, left - out->len};
	return true;
}

/* Our names have nothing that XML escapes. */
static void take_keys(struct bytes xml, struct map *out)
{
	struct bytes key;

	while (next_element(&xml, "<Key>", &key)) {
		const uint8_t *slash = memrchr(key.data, '/', key.len);
		const uint8_t *end = key.data + key.len;

		if (slash && slash + 1 < end)
			map_put(out,
				(struct bytes){slash + 1,
					       (size_t)(end - slash - 1)},
				bytes_of_text(""));
	}
}

/* A token is opaque, and may have characters that XML escapes. */
static bool unescape(struct bytes text, char out[TOKEN_BYTES])
{
	static const char *const entities[][2] = {
		{"&amp;", "&"},   {"&lt;", "<"},   {"&gt;", ">"},
		{"&quot;", "\""}, {"&#34;", "\""}, {"&apos;", "'"},
		{"&#39;", "'"}};
	size_t len = 0;

	if (text.len >= TOKEN_BYTES)
		return false;
	for (size_t at = 0; at < text.len; len++) {
		size_t step = 1;

		out[len] = (char)text.data[at];
		for (size_t i = 0; i < sizeof entities / sizeof *entities;
		     i++) {
			const size_t n = strlen(entities[i][0]);

			if (n > text.len - at ||
			    memcmp(text.data + at, entities[i][0], n) != 0)
				continue;
			out[len] = entities[i][1][0];
			step = n;
		}
		at += step;
	}
	out[len] = 0;
	return len > 0;
}

/* 1: more pages follow, and token asks for the next. A page may be short or
 * empty although it is not the last. */
static int take_page(const struct store *s, struct bytes xml, struct map *out,
		     char token[TOKEN_BYTES], struct err *e)
{
	struct bytes rest = xml, text;
	char next[TOKEN_BYTES];

	if (!find(xml, "ListBucketResult"))
		return err_set(e, ERR_INVALID,
			       "%.300s: the response is not an S3 listing; "
			       "check `endpoint`",
			       s->path);
	take_keys(xml, out);
	if (!next_element(&rest, "<IsTruncated>", &text) || !find(text, "true"))
		return 0;
	if (!next_element(&xml, "<NextContinuationToken>", &text) ||
	    !unescape(text, next) || strcmp(next, token) == 0)
		return err_set(
			e, ERR_INVALID,
			"%.300s: a truncated listing has no new continuation token; "
			"use a server that supports ListObjectsV2",
			s->path);
	memcpy(token, next, strlen(next) + 1);
	return 1;
}

static int bucket_list(struct store *s, const char *folder, struct map *out,
		       struct err *e)
{
	char bucket[KEY_BYTES], prefix[KEY_BYTES + 1], token[TOKEN_BYTES] = "";
	char *slash = strchr(key_of(s, folder, bucket) + 1, '/');

	*slash = 0;
	snprintf(prefix, sizeof prefix, "%s/", slash + 1);
	for (int i = 0; i < PAGES_MAX; i++) {
		const struct sigv4_pair query[] = {
			{"list-type", "2"},
			{"prefix", prefix},
			{i ? "continuation-token" : NULL, token},
			{NULL, NULL}};
		struct aws_request r = {
			.method = "GET", .path = bucket, .query = query};
		int rc = ask(s, &r, e);

		if (rc && rc != ERR_NOTFOUND)
			return rc;
		rc = take_page(s, rc ? (struct bytes){0} : r.answer, out, token,
			       e);
		if (rc <= 0)
			return rc;
	}
	return err_set(e, ERR_LIMIT,
		       "%.300s: the listing of %.100s has more than %d pages; "
		       "remove the objects that other programs stored under it",
		       s->path, folder, PAGES_MAX);
}

static const struct store_calls bucket_calls = {
	bucket_put,  bucket_claim,  bucket_get, bucket_read,
	bucket_move, bucket_remove, bucket_list};

int store_open_bucket(struct store *s, const struct option_source *options,
		      const char *path, struct err *e)
{
	*s = (struct store){.calls = &bucket_calls, .fd = -1};
	if (snprintf(s->path, PREFIX_BYTES, "%s", path) >= PREFIX_BYTES)
		return err_set(
			e, ERR_INVALID,
			"option path is longer than %d bytes; shorten it",
			PREFIX_BYTES - 1);
	for (size_t len = strlen(s->path); s->path[len - 1] == '/'; len--)
		s->path[len - 1] = 0;
	if (strlen(s->path) <= strlen("s3://") || strstr(root_of(s), "//"))
		return err_set(
			e, ERR_INVALID,
			"option path must have the form s3://BUCKET/PREFIX");
	return aws_open(options, "s3", &s->aws, e);
}
