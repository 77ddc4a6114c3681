/* Group memberships of an entry. The row's `groups` value names groups below
 * the `groups` DN. A note stores the value that was applied last, so Synod
 * revokes only memberships that a row has asked for. A membership is revoked
 * before the note changes and granted afterward: wherever a node dies, the note
 * covers all that was granted. */
#include <ctype.h>
#include <strings.h>

#include "base/advice.h"
#include "base/base64.h"
#include "connectors/interface/option_tree.h"
#include "connectors/ldap/row_inner.h"

enum {
	GROUPS_BYTES = 8192,
	/* In Base64, this fits the 1,024 characters of `description`. */
	GROUPS_ACTIVE_BYTES = 768,
	NAMESAKES_MAX = 16, /* groups of one name that are left in one call */
};

struct names {
	struct bytes *list;
	size_t n;
};

/* -- the row's value ------------------------------------------------------- */
static void add_name(struct arena *arena, struct names *names,
		     struct bytes name)
{
	while (name.len && isspace(name.data[0]))
		name = (struct bytes){name.data + 1, name.len - 1};
	while (name.len && isspace(name.data[name.len - 1]))
		name.len--;
	if (name.len == 0)
		return;
	names->list = arena_widen(arena, names->list, names->n, 1, sizeof name);
	names->list[names->n++] = (struct bytes){
		(const uint8_t *)arena_text(arena, name.data, name.len),
		name.len};
}

/* False: it looks like a JSON array, but is not one of strings. */
static bool split_names(struct arena *arena, struct bytes text,
			struct names *out)
{
	struct connector_tree tree = {0};

	*out = (struct names){0};
	if (text.len && text.data[0] == '[') {
		if (!connector_tree_read(&tree, text, arena))
			return false;
		for (const struct connector_tree *t = tree.first; t;
		     t = t->next) {
			if (t->kind != CONNECTOR_TREE_TEXT)
				return false;
			add_name(arena, out, bytes_of_text(t->text));
		}
		return true;
	}
	for (size_t start = 0, i = 0; text.len && i <= text.len; i++) {
		if (i < text.len && text.data[i] != ';')
			continue;
		add_name(arena, out,
			 (struct bytes){text.data + start, i - start});
		start = i + 1;
	}
	return true;
}

static bool has_name(const struct names *names, struct bytes name)
{
	for (size_t i = 0; i < names->n; i++)
		if (strcasecmp((const char *)names->list[i].data,
			       (const char *)name.data) == 0)
			return true;
	return false;
}

int group_check(struct directory *d, struct bytes text, struct err *e)
{
	const size_t max = d->is_active ? GROUPS_ACTIVE_BYTES : GROUPS_BYTES;
	struct names names;

	if (text.len > max)
		return err_set(e, ERR_DATA,
			       "the list of groups is longer than %zu bytes; "
			       "use fewer groups, and nest them",
			       max);
	if (!split_names(&d->scratch, text, &names))
		return err_set(
			e, ERR_DATA,
			"groups must be a JSON array of strings, or names separated by semicolons" ADVICE_VALUE);
	for (size_t i = 0; i < names.n; i++)
		if (names.list[i].len > DIRECTORY_NAME_BYTES)
			return err_set(
				e, ERR_DATA,
				"a group name is longer than %d bytes" ADVICE_VALUE,
				DIRECTORY_NAME_BYTES);
	return 0;
}

/* -- the note -------------------------------------------------------------- */
struct applied_member {
	const char *name, *note; /* note is NULL if there is none */
	struct bytes text;
	struct names names;
};

static int read_applied(const struct entry_work *w, struct applied_member *out,
			struct err *e)
{
	struct directory *d = w->d;

	*out = (struct applied_member){
		.name = shape_note(d, w->s, w->key, DIRECTORY_GROUPS)};
	const int rc =
		w->s->groups ? note_read(d, out->name, &out->note, e) : 0;

	if (rc || !out->note)
		return rc;
	const struct bytes note = bytes_of_text(out->note);
	uint8_t *text = arena_zero(&d->scratch, note.len + 1, 1);
	size_t len = 0;

	if (base64_read(note, text, &len))
		out->text = (struct bytes){text, len};
	(void)split_names(&d->scratch, out->text, &out->names);
	return 0;
}

static int write_applied(struct directory *d, const struct applied_member *was,
			 struct bytes text, struct err *e)
{
	if (text.len == 0)
		return was->note ? note_drop(d, was->name, e) : 0;
	if (bytes_compare(was->text, text) == 0)
		return 0;
	char *note = arena_zero(&d->scratch, base64_len(text.len) + 1, 1);

	base64_write(text, note);
	return note_swap(d, was->name, was->note, note, e);
}

/* -- one group ------------------------------------------------------------- */
struct found {
	struct directory *d;
	size_t n;
	struct entry group; /* the last one, with its entryCSN */
	const char *member; /* the attribute that lists its members */
};

static int take_group(void *ctx, const struct entry *entry, struct err *e)
{
	struct found *f = ctx;
	struct arena *arena = &f->d->scratch;
	const struct entry_attribute classes = entry_get(entry, "objectClass");
	const struct bytes csn = entry_first(entry, "entryCSN");
	const struct bytes copy = {
		(const uint8_t *)arena_text(arena, csn.data, csn.len), csn.len};
	const struct entry_attribute version = {
		"entryCSN", arena_copy(arena, &copy, sizeof copy), 1};

	f->n++;
	f->group =
		(struct entry){arena_strdup(arena, entry->dn),
			       arena_copy(arena, &version, sizeof version), 1};
	f->member = "member";
	for (size_t i = 0; i < classes.n; i++)
		if (strcasecmp((const char *)classes.values[i].data,
			       "groupOfUniqueNames") == 0)
			f->member = "uniqueMember";
	return 0;
}

/* With `dn`, only groups that have this member. The members are never read,
 * because a group may have very many. */
static int find_groups(struct directory *d, struct bytes name, const char *dn,
		       struct found *out, struct err *e)
{
	static const char *const attributes[] = {"objectClass", "entryCSN",
						 NULL};
	struct arena *arena = &d->scratch;
	const char *member = dn ? name_escape(arena, bytes_of_text(dn)) : NULL;
	const char *condition =
		member ? name_format(arena, "(|(member=%s)(uniqueMember=%s))",
				     member, member)
		       : "(|(objectClass=group)(objectClass=groupOfNames)"
			 "(objectClass=groupOfUniqueNames))";

	*out = (struct found){.d = d};
	return entry_list(d,
			  &(struct entry_search){
				  .base = d->groups,
				  .scope = LDAP_SCOPE_SUBTREE,
				  .filter = name_format(
					  arena, "(&(cn=%s)%s)",
					  name_escape(arena, name), condition),
				  .attributes = attributes,
				  .take = take_group,
				  .ctx = out},
			  e);
}

static int create_group(struct directory *d, struct bytes name, const char *dn,
			struct err *e)
{
	struct entry_changes c = {0};

	entry_change(d, &c, LDAP_MOD_ADD, "objectClass",
		     bytes_of_text(d->is_active ? "group" : "groupOfNames"));
	entry_change(d, &c, LDAP_MOD_ADD, "cn", name);
	entry_change(d, &c, LDAP_MOD_ADD, "member", bytes_of_text(dn));
	return entry_add(d,
			 name_format(&d->scratch, "cn=%s,%s",
				     name_escape(&d->scratch, name), d->groups),
			 &c, e);
}

static int grant(struct directory *d, struct bytes name, const char *dn,
		 struct err *e)
{
	struct entry_changes c = {0};
	struct found f, empty = {0};
	int rc = find_groups(d, name, dn, &f, e);

	if (rc || f.n || (rc = find_groups(d, name, NULL, &f, e)))
		return rc;
	if (f.n == 0)
		return create_group(d, name, dn, e);
	if (f.n > 1)
		return err_set(e, ERR_DATA,
			       "%zu groups have the name of %.200s; "
			       "rename all but one, then replay",
			       f.n, f.group.dn);
	if (!d->is_active && (rc = find_groups(d, name, d->home, &empty, e)))
		return rc;
	entry_change(d, &c, LDAP_MOD_ADD, f.member, bytes_of_text(dn));
	/* The first real member replaces the placeholder of remove_member. */
	if (empty.n)
		entry_change(d, &c, LDAP_MOD_DELETE, f.member,
			     bytes_of_text(d->home));
	return entry_modify(d, &f.group, &c, e);
}

/* The standard group classes require a member, so the last one is replaced with
 * Synod's own container, which cannot log in. */
static int remove_member(const struct found *f, const char *dn, struct err *e)
{
	struct directory *d = f->d;
	struct entry_changes c = {0};

	entry_change(d, &c, LDAP_MOD_DELETE, f->member, bytes_of_text(dn));
	const int rc = entry_modify(d, &f->group, &c, e);

	if (rc != ERR_DATA || d->result != LDAP_OBJECT_CLASS_VIOLATION)
		return rc;
	entry_change(d, &c, LDAP_MOD_ADD, f->member, bytes_of_text(d->home));
	return entry_modify(d, &f->group, &c, e);
}

static int revoke_name(struct directory *d, struct bytes name, const char *dn,
		       struct err *e)
{
	struct found f = {.n = 2};
	int rc = 0;

	for (size_t i = 0; rc == 0 && f.n > 1 && i < NAMESAKES_MAX; i++)
		if ((rc = find_groups(d, name, dn, &f, e)) == 0 && f.n)
			rc = remove_member(&f, dn, e);
	return rc;
}

/* -- all groups of an entry ------------------------------------------------ */
static int revoke_others(const struct entry_work *w,
			 const struct applied_member *was,
			 const struct names *kept, struct err *e)
{
	int rc = 0;

	for (size_t i = 0; rc == 0 && w->entry.dn && i < was->names.n; i++)
		if (!has_name(kept, was->names.list[i]))
			rc = revoke_name(w->d, was->names.list[i], w->entry.dn,
					 e);
	return rc;
}

int group_write(const struct entry_work *w, const struct bytes *text,
		struct err *e)
{
	struct applied_member was;
	struct names wanted;
	int rc = read_applied(w, &was, e);

	if (rc)
		return rc;
	if (!text)
		text = &was.text;
	(void)split_names(&w->d->scratch, *text, &wanted);
	rc = revoke_others(w, &was, &wanted, e);
	if (rc == 0)
		rc = write_applied(w->d, &was, *text, e);
	for (size_t i = 0; rc == 0 && i < wanted.n; i++)
		rc = grant(w->d, wanted.list[i], w->entry.dn, e);
	return rc;
}

int group_suspend(const struct entry_work *w, struct err *e)
{
	struct applied_member was;
	const int rc = read_applied(w, &was, e);

	return rc ? rc : revoke_others(w, &was, &(struct names){0}, e);
}

int group_inherit(const struct entry_work *w, const struct entry_work *old,
		  struct err *e)
{
	struct applied_member from, to;
	int rc = read_applied(old, &from, e);

	if (rc || !from.note || (rc = read_applied(w, &to, e)) ||
	    (rc = write_applied(w->d, &to, from.text, e)))
		return rc;
	return note_drop(w->d, from.name, e);
}

int group_read(const struct refer_from *row, struct directory *d,
	       const char *dn, struct bytes *out, struct err *e)
{
	const struct entry_work w = {.d = d, .s = row->shape, .key = row->key};
	const char *held = "";
	size_t n_held = 0;
	struct applied_member was;
	int rc = read_applied(&w, &was, e);

	for (size_t i = 0; rc == 0 && i < was.names.n; i++) {
		struct found f;

		rc = find_groups(d, was.names.list[i], dn, &f, e);
		if (f.n)
			held = name_format(
				&d->scratch, "%s%s%s", held,
				n_held++ ? "; " : "",
				(const char *)was.names.list[i].data);
	}
	*out = n_held == was.names.n ? was.text : bytes_of_text(held);
	return rc;
}
