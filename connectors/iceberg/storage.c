#include "connectors/iceberg/storage.h"

#include <pthread.h>
#include <stdio.h>
#include <stdlib.h>

#include "base/check.h"
#include "base/progress.h"

enum {
	BUCKET_BYTES = 300,
	/* S3 answers an occasional request with status 500 or 503. */
	ATTEMPTS = 3
};

struct ice_storage {
	const struct option_source *options;
	char root[PATH_MAX + sizeof "file://"];
	struct store directory; /* calls is NULL unless `path` is a directory */
	char *real_directory;   /* its path without symbolic links */
	pthread_mutex_t lock;   /* keeps an interrupt from a closing bucket */
	struct store bucket;    /* the one that was used last */
	atomic_bool is_interrupted;
};

/* A location as a store and a name in it. */
struct ice_address {
	struct store *store;
	const char *name;
};

static void trim_slashes(char *path)
{
	for (size_t len = strlen(path); len > 1 && path[len - 1] == '/'; len--)
		path[len - 1] = 0;
}

static int open_root(struct ice_storage *s, struct err *e)
{
	if (store_is_bucket(s->options)) {
		if (store_open(&s->bucket, s->options, e))
			return e->code;
		snprintf(s->root, sizeof s->root, "%s", s->bucket.path);
		store_close(&s->bucket);
		return 0;
	}
	if (store_open(&s->directory, s->options, e))
		return e->code;
	trim_slashes(s->directory.path);
	s->real_directory = realpath(s->directory.path, NULL);
	if (!s->real_directory)
		s->real_directory = mem_strdup(s->directory.path);
	snprintf(s->root, sizeof s->root, "file://%s", s->real_directory);
	return 0;
}

int ice_storage_open(const struct option_source *options,
		     struct ice_storage **out, struct err *e)
{
	struct ice_storage *s = mem_zero(1, sizeof *s);

	s->options = options;
	CHECK(pthread_mutex_init(&s->lock, NULL) == 0);
	if (option_find(options, "path") && open_root(s, e)) {
		ice_storage_close(s);
		return e->code;
	}
	*out = s;
	return 0;
}

void ice_storage_close(struct ice_storage *s)
{
	if (!s)
		return;
	store_close(&s->directory);
	store_close(&s->bucket);
	pthread_mutex_destroy(&s->lock);
	free(s->real_directory);
	free(s);
}

void ice_storage_interrupt(struct ice_storage *s)
{
	atomic_store(&s->is_interrupted, true);
	pthread_mutex_lock(&s->lock);
	store_interrupt(&s->bucket);
	pthread_mutex_unlock(&s->lock);
}

const char *ice_storage_root(const struct ice_storage *s)
{
	return s->root[0] ? s->root : NULL;
}

/* -- locations ------------------------------------------------------------- */
static const char *after_prefix(const char *text, const char *prefix)
{
	return strncmp(text, prefix, strlen(prefix)) == 0
		       ? text + strlen(prefix)
		       : NULL;
}

/* Returns the part of a path below a directory, or NULL. */
static const char *below(const char *path, const char *directory)
{
	const char *rest = after_prefix(path, directory);

	if (!rest || rest[0] != '/' || strstr(rest, "/../"))
		return NULL;
	return rest + strspn(rest, "/");
}

static int find_in_directory(struct ice_storage *s, const char *path,
			     struct ice_address *out, struct err *e)
{
	while (path[0] == '/' && path[1] == '/')
		path++;
	out->store = &s->directory;
	if (s->directory.calls &&
	    ((out->name = below(path, s->directory.path)) ||
	     (out->name = below(path, s->real_directory))))
		return 0;
	return err_set(e, ERR_SCHEMA,
		       "%.300s is not below the option path; "
		       "set `path` to the directory that contains the tables",
		       path);
}

static int find_in_bucket(struct ice_storage *s, const char *path,
			  struct ice_address *out, struct err *e)
{
	const size_t len = strcspn(path, "/");
	char bucket[BUCKET_BYTES];

	snprintf(bucket, sizeof bucket, "s3://%.*s", (int)len, path);
	*out = (struct ice_address){&s->bucket, path + len + (path[len] != 0)};
	if (s->bucket.aws && strcmp(s->bucket.path, bucket) == 0)
		return 0;
	struct store opened, closed = s->bucket;

	if (store_open_bucket(&opened, s->options, bucket, e))
		return e->code;
	pthread_mutex_lock(&s->lock);
	s->bucket = opened;
	pthread_mutex_unlock(&s->lock);
	store_close(&closed);
	return 0;
}

static int find_address(struct ice_storage *s, const char *location,
			struct ice_address *out, struct err *e)
{
	const char *path = NULL;
	int rc;

	progress_note();
	if (atomic_exchange(&s->is_interrupted, false))
		rc = err_set(e, ERR_CLOSED, "interrupted");
	else if ((path = after_prefix(location, "s3://")) ||
		 (path = after_prefix(location, "s3a://")))
		rc = find_in_bucket(s, path, out, e);
	else if ((path = after_prefix(location, "file:")) || location[0] == '/')
		rc = find_in_directory(s, path ? path : location, out, e);
	else
		rc = err_set(
			e, ERR_SCHEMA,
			"%.300s is neither in S3-compatible storage nor in a directory; "
			"set the option `path` to one of these",
			location);
	if (rc == 0 && strlen(out->name) >= STORE_NAME_BYTES)
		rc = err_set(e, ERR_SCHEMA,
			     "the location %.300s is longer than %d bytes",
			     location, STORE_NAME_BYTES - 1);
	return rc;
}

int ice_storage_check(struct ice_storage *s, const char *location,
		      struct err *e)
{
	struct ice_address a = {.name = ""};

	return find_address(s, location, &a, e);
}

/* -- files ----------------------------------------------------------------- */
enum storage_verb { VERB_PUT, VERB_GET, VERB_READ, VERB_REMOVE, VERB_LIST };

struct storage_call {
	enum storage_verb verb;
	struct bytes data;
	struct store_range range;
	struct value_buf *out;
	struct map *names;
};

static int call_once(const struct ice_address *a, const struct storage_call *c,
		     struct err *e)
{
	const struct store_calls *calls = a->store->calls;

	switch (c->verb) {
	case VERB_PUT:
		return calls->put(a->store, a->name, c->data, e);
	case VERB_GET:
		return calls->get(a->store, a->name, c->out, e);
	case VERB_READ:
		return calls->read(a->store, a->name, c->range, c->out, e);
	case VERB_REMOVE:
		return calls->remove(a->store, a->name, e);
	default:
		return calls->list(a->store, a->name, c->names, e);
	}
}

static int call_store(struct ice_storage *s, const char *location,
		      const struct storage_call *c, struct err *e)
{
	struct ice_address a = {&s->directory, ""};
	int rc = find_address(s, location, &a, e);

	if (rc)
		return rc;
	rc = ERR_BUSY;
	for (int i = 0; rc == ERR_BUSY && i < ATTEMPTS; i++)
		rc = call_once(&a, c, e);
	return rc == ERR_NOTFOUND
		       ? err_set(e, rc, "the file %.400s is missing", location)
		       : rc;
}

int ice_storage_put(struct ice_storage *s, const char *location,
		    struct bytes data, struct err *e)
{
	return call_store(s, location,
			  &(struct storage_call){VERB_PUT, .data = data}, e);
}

int ice_storage_get(struct ice_storage *s, const char *location,
		    struct value_buf *out, struct err *e)
{
	return call_store(s, location,
			  &(struct storage_call){VERB_GET, .out = out}, e);
}

int ice_storage_read(struct ice_storage *s, const char *location,
		     struct store_range range, struct value_buf *out,
		     struct err *e)
{
	return call_store(
		s, location,
		&(struct storage_call){VERB_READ, .range = range, .out = out},
		e);
}

int ice_storage_remove(struct ice_storage *s, const char *location,
		       struct err *e)
{
	return call_store(s, location,
			  &(struct storage_call){.verb = VERB_REMOVE}, e);
}

int ice_storage_list(struct ice_storage *s, const char *location,
		     struct map *out, struct err *e)
{
	return call_store(s, location,
			  &(struct storage_call){VERB_LIST, .names = out}, e);
}
