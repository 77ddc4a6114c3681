#include "connectors/mongodb/indexes.h"

#include "connectors/mongodb/element.h"
#include "proto/definition.pb-c.h"

enum { NAMESPACE_NOT_FOUND = 26, CLOCK_SKEW_S = 5 };

static int take_index(void *ctx, const bson_t *index, struct err *e)
{
	struct mongodb_indexes *x = ctx;
	const struct mongodb_mapping *m = x->mapping;
	size_t field = m->n_fields;
	const char *name = "";
	bool is_of_key = true;
	bson_iter_t it, path;

	if (!element_find(index, "key", &it) || !element_enter(&it, &path))
		return 0;
	while (bson_iter_next(&path)) {
		name = bson_iter_key(&path);
		field = mongodb_mapping_find(m, name);
		is_of_key &= field < m->n_keys;
	}
	x->has_unique_key |= is_of_key && element_find(index, "unique", &it) &&
			     bson_iter_as_bool(&it);
	if (x->n_ttl == MONGODB_TTL_INDEXES_MAX ||
	    !element_find(index, "expireAfterSeconds", &it))
		return 0;
	struct mongodb_ttl *ttl = &x->ttl[x->n_ttl++];

	ttl->field = field;
	ttl->seconds = bson_iter_as_int64(&it);
	bson_strncpy(ttl->path, name, sizeof ttl->path);
	return 0;
}

int mongodb_indexes_read(struct mongodb_client *c,
			 const struct mongodb_mapping *m,
			 struct mongodb_indexes *out, struct err *e)
{
	*out = (struct mongodb_indexes){.mapping = m};
	const int rc = mongodb_query(
		c, BCON_NEW("listIndexes", BCON_UTF8(m->table->side->table)),
		take_index, out, e);

	return c->error_code == NAMESPACE_NOT_FOUND ||
			       c->error_code == MONGODB_UNAUTHORIZED
		       ? 0
		       : rc;
}

bool mongodb_indexes_expire(const struct mongodb_indexes *x,
			    const struct value *values, size_t n)
{
	const struct mongodb_mapping *m = x->mapping;
	bool has_expired = false;

	for (size_t i = 0; i < x->n_ttl; i++) {
		const struct mongodb_ttl *ttl = &x->ttl[i];
		const bool is_column = ttl->field < m->n_fields;
		const struct mongodb_field *f =
			is_column ? &m->fields[ttl->field] : m->whole;

		if (!f || (size_t)(f - m->fields) >= n)
			continue;
		bson_t holder = BSON_INITIALIZER;
		char *path = bson_strdup_printf("v.%s", ttl->path);
		bson_iter_t it;

		has_expired |=
			!mongodb_field_append(f, &values[f - m->fields], "v",
					      &holder, NULL) &&
			element_find(&holder, is_column ? "v" : path, &it) &&
			BSON_ITER_HOLDS_DATE_TIME(&it) &&
			connector_wall_us() / 1000000 + CLOCK_SKEW_S -
					bson_iter_date_time(&it) / 1000 >=
				ttl->seconds;
		bson_free(path);
		bson_destroy(&holder);
	}
	return has_expired;
}
