/* The keys of `requires`. */
#include <stddef.h>

#include "connectors/http/discover_inner.h"
#include "connectors/http/preflight.h"

#define OWN(n, f, text) .name = (n), .form = (f), .doc = (text)
#define WORD(n, h, member, f, text)          \
	OWN(n, f, text), .how = API_HOW_##h, \
			 .place = offsetof(struct requirement, member)

/* clang-format off */
static const struct connector_option keys[] = {
	{OWN("for", "TABLE[.FIELD] | [TABLE[.FIELD], ...]",
		"The check runs for each of these that a sync uses."),
		.is_required = true},
	{WORD("call", CALL, request, "METHOD /path",
		"Request that changes nothing. Its path can contain {table}, "
		"and {name} for the table's fields."), .is_required = true},
	{WORD("body", JSON, request.body, "JSON", "Request body.")},
	{WORD("lookup", CALL, lookup, "METHOD /path",
		"Request that is sent first, to find the {id} of `call`.")},
	{WORD("id", PATH, lookup_id, "PATH",
		"Path of that ID in the response to `lookup`.")},
	{WORD("denied", TEXT, denied, "TEXT",
		"What is missing if the API rejects the request. Without it, a "
		"rejection is only a warning.")},
	{OWN("read", "{TEXT: CONDITION}",
		"What the account needs, and the condition or alternatives "
		"that show it in the response. Both can contain {field}, for "
		"each mapped field, and {key}, the field that stores the "
		"key.")},
	{OWN("write", "{TEXT: CONDITION}",
		"Like `read`, for a table that is a target.")},
	{WORD("optional", TRUTH, is_optional, "true|false",
		"Whether the plan only warns of what is missing."),
		.preset = "false"},
	{WORD("skip", TRUTH, is_skipped, "true|false",
		"Whether the check is turned off."), .preset = "false"},
	{0}};
const struct connector_option requirement_words[] = {
	{OWN("*", "{for, call, ...}", "One check."), .below = keys},
	{0}};
/* clang-format on */

struct requirement requirement_read(const struct api_reader *r,
				    const struct connector_tree *t)
{
	struct requirement out = {.tree = t};

	api_read_words(r, keys, t, &out);
	return out;
}

static void vet_conditions(const struct api_reader *r,
			   const struct connector_tree *all)
{
	if (all && api_is_mapping(r, all))
		for (const struct connector_tree *m = all->first; m;
		     m = m->next)
			(void)api_read_conditions(r, m);
}

void requirement_vet_all(const struct api_reader *r,
			 const struct connector_tree *all)
{
	if (!all || !api_is_mapping(r, all))
		return;
	for (const struct connector_tree *t = all->first; t; t = t->next) {
		const struct requirement q = requirement_read(r, t);
		const struct connector_tree *names =
			connector_tree_at(t, "for");

		for (const struct connector_tree *m = NULL;
		     (m = discover_next(names, m));)
			(void)api_text(r, m);
		vet_conditions(r, connector_tree_at(t, "read"));
		vet_conditions(r, connector_tree_at(t, "write"));
		if (!q.lookup.method != !q.lookup_id)
			api_report(r, t, CONNECTOR_MISSING_KEY,
				   "a check has only one of 'lookup' and 'id'",
				   "write both, or neither");
	}
}
