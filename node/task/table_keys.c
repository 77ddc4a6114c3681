#include "node/task/table_keys.h"

#include "connectors/interface/apply.h"
#include "connectors/interface/connector.h"
#include "proto/definition.pb-c.h"

static bool is_wanted(const struct table_keys_request *request, size_t i)
{
	return !request->is_skipped || !request->is_skipped[i];
}

static void add_keys(const struct table_keys_request *request, size_t place,
		     struct table_keys *out)
{
	const struct connector_look *look = &out->looks[place];

	for (size_t i = 0; !look->code && i < look->schema.n_keys; i++) {
		struct foreign_key *key = foreign_keys_add(&out->keys);

		*key = look->schema.keys[i];
		key->child = &request->tables[place];
		key->parent = key->parent_name
				      ? foreign_keys_table(request->tables,
							   request->n,
							   key->parent_name)
				      : NULL;
	}
}

int table_keys_read(const struct table_keys_request *request,
		    struct arena *arena, struct table_keys *out, struct err *e)
{
	const struct task_spec *spec = request->spec;
	struct connector_look *asked =
		arena_zero(arena, request->n + 1, sizeof *asked);
	size_t n_asked = 0;

	for (size_t i = 0; i < request->n; i++)
		if (is_wanted(request, i))
			asked[n_asked++] = (struct connector_look){
				.name = request->tables[i].side->table,
				.wants_keys = true};
	const int rc =
		spec->connector->describe_all
			? spec->connector->describe_all(&spec->target, asked,
							n_asked, arena, e)
			: 0;

	if (rc)
		return rc;
	*out = (struct table_keys){
		.keys = {.arena = arena},
		.looks = arena_zero(arena, request->n + 1, sizeof *out->looks)};
	for (size_t i = 0; i < request->n; i++) {
		if (!is_wanted(request, i))
			continue;
		out->looks[i] = *asked++;
		add_keys(request, i, out);
	}
	return 0;
}

static void add_listed_key(void *ctx, const char *child, const char *parent,
			   bool has_action)
{
	struct foreign_keys *keys = ctx;

	*foreign_keys_add(keys) = (struct foreign_key){
		.child_name = arena_strdup(keys->arena, child),
		.parent_name = arena_strdup(keys->arena, parent),
		.on_delete = has_action ? FOREIGN_KEY_CASCADE
					: FOREIGN_KEY_NO_ACTION};
}

struct apply_referrers table_keys_sink(struct foreign_keys *out)
{
	return (struct apply_referrers){out, add_listed_key};
}

int table_keys_list(const struct task_spec *spec, struct apply_handle *target,
		    struct foreign_keys *out, struct err *e)
{
	const struct connector_apply *apply = &spec->connector->apply;
	const struct apply_referrers sink = table_keys_sink(out);

	return apply->references.list_foreign_keys
		       ? apply->references.list_foreign_keys(target, &sink, e)
		       : 0;
}
