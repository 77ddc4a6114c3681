/* What is wrong with the references and child tables of a new description. */
#include <string.h>

#include "connectors/http/api_draft.h"

struct vet {
	const struct api_reader *r;
	const struct connector_tree *tree; /* of the table */
	const struct service_table *s;
	const struct api_table *t;
};

static void conflict(const struct vet *v, const char *key, const char *text,
		     const char *note)
{
	const struct connector_tree *at = connector_tree_at(v->tree, key);

	api_report(v->r, at ? at : v->tree, CONNECTOR_CONFLICT, text, note);
}

static void vet_field(const struct vet *v, size_t i)
{
	const struct api_field *f = &v->t->fields[i];
	const struct service_field *column = &v->s->fields[i];
	const struct connector_tree *at = connector_tree_at(
		connector_tree_at(v->tree, "fields"), column->name);

	if (!at)
		return;
	if (!f->reference.table &&
	    (f->reference.by || f->reference.is_many || f->reference.item))
		api_report(
			v->r, at, CONNECTOR_MISSING_KEY,
			api_say(v->r, "'%.64s' has no 'references'",
				column->name),
			"`by`, `many` and `item` describe a reference; name its table");
	if (f->reference.skips_missing &&
	    (!f->reference.by || f->reference.is_many))
		api_report(v->r, at, CONNECTOR_CONFLICT,
			   "`missing: skip` needs a single reference with `by`",
			   "add `by`, or remove `missing`");
	if (i == 0 && f->reference.table)
		api_report(
			v->r, at, CONNECTOR_CONFLICT,
			"the key field cannot be a reference",
			"for an association, write key: { of: [FIELD, ...] }");
	if (column->is_byline &&
	    (v->s->fields[f->byline.field].type != VALUE_TEXT ||
	     f->byline.field == i || column->type != VALUE_TEXT))
		api_report(v->r, at, CONNECTOR_CONFLICT,
			   "a byline needs two different fields of type text",
			   "name the comment's text in `in`");
}

static void vet_parent(const struct vet *v)
{
	const struct api_table *t = v->t;
	const struct api_reference *parent =
		&t->fields[t->parent_field].reference;

	if (!t->parent_field)
		return;
	if (!parent->table || parent->by || parent->is_many ||
	    !parent->translates || strcmp(parent->table, v->s->name) == 0)
		conflict(
			v, "parent",
			"the parent field must refer to one record of another table",
			"give the field `references: TABLE`, without `by`, "
			"`many` or `translate`");
	if (!t->changes.request.method && !t->children.request.method &&
	    (t->get.method || t->webhook.header))
		conflict(v, "parent", "the child table cannot be listed",
			 "add `list`, or `changes`");
	if (t->changes.request.method && api_names(&t->get, "parent"))
		conflict(
			v, "get",
			"a table with 'changes' must be readable by {id} alone",
			"remove {parent} from `get`, or remove `changes`");
}

static void vet_child_ids(const struct vet *v)
{
	static const char *const refused[] = {"webhook", "find", "history",
					      "deleted", NULL};
	const struct api_table *t = v->t;

	if (v->s->key == SERVICE_KEY_ID)
		conflict(
			v, "key",
			"the IDs of a table that is listed by parent cannot be its key",
			"remove `key`, or store the key in a field or a marker");
	for (const char *const *key = refused; *key; key++) {
		const bool is_condition_only = strcmp(*key, "deleted") == 0 &&
					       !t->deleted.request.method;

		if (connector_tree_at(v->tree, *key) && !is_condition_only)
			conflict(
				v, *key,
				api_say(v->r,
					"a table that is listed by parent cannot have '%s'",
					*key),
				"remove it; the records are read when their parent changes");
	}
}

void api_vet_links(const struct api_reader *r,
		   const struct connector_tree *tree,
		   const struct service_table *s, const struct api_table *t)
{
	const struct vet v = {r, tree, s, t};
	const struct api_request *const requests[] = {
		&t->children.request, &t->get,    &t->create,
		&t->update,           &t->upsert, &t->remove};
	bool names_parent = false;

	for (size_t i = 0; i < s->n_fields; i++)
		vet_field(&v, i);
	for (size_t i = 0; i < sizeof requests / sizeof(void *); i++)
		names_parent |= api_names(requests[i], "parent");
	if (names_parent && !connector_tree_at(tree, "parent"))
		conflict(
			&v, "parent",
			"a request contains {parent}, but the table has no 'parent'",
			"name the field that refers to the owning record, as in parent: issue");
	vet_parent(&v);
	if (s->has_child_ids)
		vet_child_ids(&v);
}
