/* One row becomes its entry. That may take several writes, and each begins with
 * a look at what is there, so the whole can be repeated from any point. */
#include <strings.h>

#include "base/advice.h"
#include "connectors/ldap/adopt.h"
#include "proto/definition.pb-c.h"

int row_refresh(struct entry_work *w, struct err *e)
{
	const char *dn = w->entry.dn;

	if (!w->is_stale)
		return 0;
	const int rc = entry_read(w->d, dn, w->s->attributes, &w->entry, e);

	w->is_stale = false;
	if (rc == 0 && !w->entry.dn)
		return err_set(
			e, ERR_BUSY,
			"%.200s was moved concurrently, or the `bind` account cannot read it" ADVICE_RETRY
			", but if this recurs, grant the account read access",
			dn);
	return rc;
}

int row_modify(struct entry_work *w, const struct entry_changes *c,
	       struct err *e)
{
	w->is_stale |= c->n > 0;
	return entry_modify(w->d, &w->entry, c, e);
}

/* -- what the row says ----------------------------------------------------- */
static int take_container(struct entry_work *w, struct err *e)
{
	struct arena *arena = &w->d->scratch;
	const struct ldap_cell *c = &w->cells[w->s->container];
	const char *dn = NULL;

	if (!w->s->container || !c->is_told)
		return 0;
	w->container = w->d->base;
	if (c->text.len == 0)
		return 0;
	if (!w->s->is_container_dn)
		dn = name_format(arena, "ou=%s", name_escape(arena, c->text));
	else if (!memchr(c->text.data, 0, c->text.len))
		dn = name_dn(arena,
			     arena_text(arena, c->text.data, c->text.len), 0);
	if (!dn)
		return err_set(
			e, ERR_DATA,
			DIRECTORY_CONTAINER_DN
			" must be a DN such as ou=Sales,ou=Europe" ADVICE_VALUE);
	w->container = name_is_below(arena, dn, w->d->base)
			       ? dn
			       : name_format(arena, "%s,%s", dn, w->d->base);
	if (name_is_below(arena, w->container, w->d->move_to) ||
	    name_is_below(arena, w->container, w->d->home))
		return err_set(
			e, ERR_DATA,
			"container %.200s is reserved for deleted entries (move_to) or Synod's state; "
			"give the row another container in the source",
			w->container);
	return 0;
}

static int take_cells(struct entry_work *w, const struct apply_row *row,
		      struct err *e)
{
	size_t n_bytes = 0;

	w->cells[0] = (struct ldap_cell){.is_told = true, .text = w->key};
	for (size_t i = 1; i < w->s->n && i < row->change.n_values; i++) {
		const struct shape_column *column = &w->s->columns[i];
		struct ldap_cell *c = &w->cells[i];

		c->is_told = value_is_told(&row->values[i]) &&
			     (column->attribute || i == w->s->container ||
			      i == w->s->groups);
		if (!c->is_told)
			continue;
		if (name_of_value(&w->d->scratch, &row->values[i], &c->text, e))
			return err_wrap(e, row->table->side->columns[i]);
		if (i == w->s->groups && group_check(w->d, c->text, e))
			return ERR_DATA;
		n_bytes += c->text.len;
		if (!column->refers_to)
			continue;
		const struct bytes wanted = c->text;
		const int rc = refer_resolve(w->d, column, wanted, &c->text, e);

		if (rc)
			return rc;
		if (c->text.len == 0)
			c->wanted = wanted;
	}
	if (n_bytes > DIRECTORY_ROW_BYTES)
		return err_set(
			e, ERR_DATA,
			"the row's values exceed %d MiB; exclude the large column",
			DIRECTORY_ROW_BYTES >> 20);
	return take_container(w, e);
}

/* NULL: the row does not tell that attribute. */
static const struct ldap_cell *cell_of(const struct entry_work *w,
				       const char *attribute)
{
	for (size_t i = 0; attribute && i < w->s->n; i++)
		if (w->cells[i].is_told && w->s->columns[i].attribute &&
		    strcasecmp(w->s->columns[i].attribute, attribute) == 0)
			return &w->cells[i];
	return NULL;
}

static int check_name(const struct ldap_cell *c, const char *attribute,
		      struct err *e)
{
	if (c && c->text.len && c->text.len <= DIRECTORY_NAME_BYTES)
		return 0;
	return err_set(
		e, ERR_DATA,
		"the RDN attribute %s is empty or longer than %d bytes" ADVICE_VALUE,
		attribute, DIRECTORY_NAME_BYTES);
}

int row_is_there(struct directory *d, const struct entry_shape *s,
		 const struct change *c, struct err *e)
{
	struct entry entry = {0};
	struct bytes key = {0};
	int rc = shape_key(d, c->key, &key, e);

	if (rc || (rc = shape_find(d, s, key, &entry, e)) || !entry.dn)
		return rc;
	rc = row_is_gone(d, s, &entry, key, e);
	return rc < 0 ? rc : !rc;
}

/* -- where it stands ------------------------------------------------------- */
/* Behind a refusal those who began to wait for the entry get it back. */
static int stay(struct entry_work *w, int rc, struct err *e)
{
	struct err why = {0};

	if (rc == ERR_DATA && (refer_arrive(w->r, w->entry.dn, &why) ||
			       group_write(w, NULL, &why)))
		return err_copy(e, &why);
	return rc;
}

/* Active Directory takes references along by itself; others mostly do not. */
static int move(struct entry_work *w, const char *rdn, const char *container,
		struct err *e)
{
	int rc = 0;

	if (!w->d->is_active && (rc = group_suspend(w, e)) == 0 &&
	    (rc = row_refresh(w, e)) == 0)
		rc = refer_leave(w->r, &w->entry, false, e);
	if (rc == 0)
		rc = entry_rename(w->d, &w->entry, rdn, container, e);
	if (rc)
		return stay(w, rc, e);
	w->entry.dn = name_format(&w->d->scratch, "%s,%s", rdn, container);
	w->is_stale = true;
	return 0;
}

static int read_name(const struct entry_work *w, struct name_first *out,
		     struct err *e)
{
	if (name_first(&w->d->scratch, w->entry.dn, out))
		return 0;
	return err_set(
		e, ERR_DATA,
		"the name of the row's entry, %.200s, is not a valid DN; "
		"rename the entry in the directory",
		w->entry.dn);
}

/* -- a row that is there --------------------------------------------------- */
/* An older owner's entry may have come since we looked. */
static int judge_making(struct entry_work *w, struct err *e)
{
	struct entry other = {0};
	struct err why = {0};
	const int rc = w->d->result == LDAP_ALREADY_EXISTS
			       ? shape_find(w->d, w->s, w->key, &other, &why)
			       : 0;

	if (rc == 0 && other.dn)
		return err_set(e, ERR_BUSY,
			       "%.200s was created concurrently" ADVICE_RETRY,
			       other.dn);
	if ((rc && rc != ERR_DATA) || account_forget(w, &why))
		return err_copy(e, &why);
	return ERR_DATA;
}

static int create(struct entry_work *w, struct err *e)
{
	struct directory *d = w->d;
	struct entry_changes c = {0};
	const struct ldap_cell *naming = cell_of(w, d->rdn);
	int rc = check_name(naming, d->rdn, e);

	if (rc)
		return rc;
	for (const char **name = w->s->classes; *name; name++)
		entry_change(d, &c, LDAP_MOD_ADD, "objectClass",
			     bytes_of_text(*name));
	for (size_t i = 0; i < w->s->n; i++)
		if (w->s->columns[i].attribute && w->cells[i].text.len)
			entry_change(d, &c, LDAP_MOD_ADD,
				     w->s->columns[i].attribute,
				     w->cells[i].text);
	w->entry.dn = name_format(&d->scratch, "%s=%s,%s", d->rdn,
				  name_escape(&d->scratch, naming->text),
				  w->container ? w->container : d->base);
	w->is_stale = true;
	if ((rc = adopt_forget(w, e)) || (rc = account_begin(w, e)))
		return rc;
	rc = entry_add(d, w->entry.dn, &c, e);
	if (rc == ERR_DATA)
		return judge_making(w, e);
	/* One that cannot be read would be made again and again. */
	return rc ? rc : row_refresh(w, e);
}

/* Its name with the row's values, also one such as cn=Al+sn=Doe. *out is NULL
 * where it has that name. */
static int find_new_name(struct entry_work *w, const char **out, struct err *e)
{
	struct arena *arena = &w->d->scratch;
	struct name_first part;
	const char *rdn = "";
	bool differs = false;

	for (size_t i = 0; name_part(arena, w->entry.dn, i, &part); i++) {
		const struct ldap_cell *c = cell_of(w, part.attribute);

		if (c && bytes_compare(c->text, part.value) != 0) {
			if (check_name(c, part.attribute, e))
				return ERR_DATA;
			part.value = c->text;
			differs = true;
		}
		if (c)
			w->cells[c - w->cells].is_naming = true;
		rdn = name_format(arena, "%s%s%s=%s", rdn, i ? "+" : "",
				  part.attribute,
				  name_escape(arena, part.value));
	}
	*out = differs ? rdn : NULL;
	return 0;
}

/* An attribute that names the entry gets its value with the name. Behind that
 * only other values of it are left to go. */
static int write_cells(struct entry_work *w, bool are_naming, struct err *e)
{
	struct entry_changes c = {0};

	for (size_t i = 0; i < w->s->n; i++) {
		const char *attribute = w->s->columns[i].attribute;
		const struct ldap_cell *cell = &w->cells[i];

		if (!attribute || !cell->is_told ||
		    cell->is_naming != are_naming)
			continue;
		if (entry_get(&w->entry, attribute).n > 1 ||
		    (!are_naming &&
		     bytes_compare(entry_first(&w->entry, attribute),
				   cell->text) != 0))
			entry_change(w->d, &c, LDAP_MOD_REPLACE, attribute,
				     cell->text);
	}
	const int rc = c.n ? row_refresh(w, e) : 0;

	return rc ? rc : row_modify(w, &c, e);
}

static int update(struct entry_work *w, struct err *e)
{
	struct arena *arena = &w->d->scratch;
	const char *above = name_dn(arena, w->entry.dn, 1);
	const char *rdn = NULL, *container = w->container;
	struct name_first name;
	int rc = read_name(w, &name, e);

	if (rc || (rc = account_adopt(w, NOTE_KEPT, e)) ||
	    (rc = find_new_name(w, &rdn, e)))
		return rc;
	if (!container)
		container = name_is_below(arena, above, w->d->move_to) || !above
				    ? w->d->base
				    : above;
	rc = write_cells(w, false, e);
	/* Also in front of a move, which may have it wait for itself. */
	for (size_t i = 0; rc == 0 && i < w->s->n; i++)
		if (w->s->columns[i].refers_to && w->cells[i].is_told)
			rc = refer_wait(w->r,
					&(struct refer_from){w->s, i, w->key},
					w->cells[i].wanted, e);
	if (rc == 0 && (rdn || !name_is_same(arena, container, above)))
		rc = move(w, rdn ? rdn : name.whole, container, e);
	return rc ? rc : write_cells(w, true, e);
}

/* As link_duplicates.check, but never LINK_PENDING. */
static int find_duplicates(struct entry_work *w, const struct apply_row *row,
			   size_t column, struct err *e)
{
	const struct link_duplicates *port = w->d->duplicates;
	bool *is_matched = arena_zero(&w->d->scratch, w->s->n, sizeof(bool));
	const struct link_row asked = {
		row->table->table->id,
		row->values,
		is_matched,
		row->change.n_values < w->s->n ? row->change.n_values : w->s->n,
		row->change.op == CHANGE_READ && !row->is_replay,
		0};
	int rc = port ? LINK_PENDING : LINK_UNIQUE;

	is_matched[column] = true;
	while (rc == LINK_PENDING)
		rc = port->check(port->ctx, &asked, e);
	return rc == LINK_UNCHECKED ? LINK_UNIQUE : rc;
}

/* Looks for an entry that has no key yet but the row's value of `match`. */
static int find_match(struct entry_work *w, const struct apply_row *row,
		      struct err *e)
{
	struct directory *d = w->d;
	const struct ldap_cell *c = cell_of(w, d->match);
	struct adopt_note note;

	if (w->entry.dn || !c || c->text.len == 0)
		return 0;
	int rc = entry_find(d, shape_match_filter(d, w->s, c->text),
			    w->s->attributes, &w->entry, e);

	if (rc || !w->entry.dn || (rc = adopt_read_entry(w, &note, e)))
		return rc;
	if (note.tie == TIE_RESERVED && bytes_compare(note.key, w->key) != 0)
		w->entry = (struct entry){0};
	if (note.tie == TIE_RESERVED)
		return 0;
	const char *why = "several rows match the entry";

	if (note.tie == TIE_REMOVED)
		why = "the row matches the unlinked entry";
	else if (account_is_inactive(d, &w->entry))
		why = "the row matches the inactive entry";
	else if ((rc = find_duplicates(w, row, (size_t)(c - w->cells), e)) !=
		 LINK_DUPLICATE)
		return rc;
	return err_set(
		e, ERR_DATA,
		"%s %.200s; "
		"link them with synodctl link set, or change its %.64s and run synodctl dlq replay",
		why, w->entry.dn, d->match);
}

static int put(struct entry_work *w, const struct apply_row *row, struct err *e)
{
	const struct ldap_cell *groups = &w->cells[w->s->groups];
	int rc = find_match(w, row, e);
	const bool is_new = !w->entry.dn;

	if (rc == 0 && !is_new)
		rc = adopt_keep_values(w, row->change.op == CHANGE_MOVE, e);
	if (rc == 0)
		rc = is_new ? create(w, e) : update(w, e);
	for (size_t i = 0; is_new && rc == 0 && i < w->s->n; i++)
		if (w->s->columns[i].refers_to)
			rc = refer_wait(w->r,
					&(struct refer_from){w->s, i, w->key},
					w->cells[i].wanted, e);
	if (rc == 0)
		rc = account_enable(w, e);
	if (rc == 0)
		rc = refer_arrive(w->r, w->entry.dn, e);
	if (rc || !w->s->groups)
		return rc;
	return group_write(w, groups->is_told ? &groups->text : NULL, e);
}

/* -- a row that goes ------------------------------------------------------- */
/* Nothing is remembered of a key without an entry. */
static int drop_notes(struct entry_work *w, struct err *e)
{
	int rc = adopt_forget(w, e);

	for (size_t i = 0; rc == 0 && i < w->s->n; i++)
		if (w->s->columns[i].refers_to)
			rc = refer_wait(w->r,
					&(struct refer_from){w->s, i, w->key},
					(struct bytes){0}, e);
	return rc ? rc : account_forget(w, e);
}

static int remove_entry(struct entry_work *w, struct err *e)
{
	int rc = refer_leave(w->r, &w->entry, true, e);

	/* It may have referred to itself. */
	w->is_stale = map_count(w->r->by_note) > 0;
	if (rc == 0 && (rc = row_refresh(w, e)) == 0)
		rc = entry_delete(w->d, &w->entry, e);
	return rc ? stay(w, rc, e) : drop_notes(w, e);
}

/* Two who have left may have had one name: the second gets the key behind it.
 * Its row brings the name back when it returns. */
static int move_away(struct entry_work *w, struct err *e)
{
	struct arena *arena = &w->d->scratch;
	struct name_first name;
	struct entry rival;

	if (name_is_below(arena, w->entry.dn, w->d->move_to))
		return 0;
	int rc = read_name(w, &name, e);

	if (rc || (rc = entry_read(w->d,
				   name_format(arena, "%s,%s", name.whole,
					       w->d->move_to),
				   w->s->attributes, &rival, e)))
		return rc;
	if (rival.dn && name.attribute &&
	    strcasecmp(name.attribute, w->s->columns[0].attribute) != 0)
		name.whole = name_format(arena, "%s=%s (%s)", name.attribute,
					 name_escape(arena, name.value),
					 name_escape(arena, w->key));
	return move(w, name.whole, w->d->move_to, e);
}

static int clear_excluded(struct entry_work *w, struct err *e)
{
	struct entry_changes c = {0};
	const int rc = w->s->table->side->n_cleared ? row_refresh(w, e) : 0;

	for (size_t i = 1; rc == 0 && i < w->s->n; i++) {
		const struct shape_column *column = &w->s->columns[i];

		if (column->is_cleared && column->attribute &&
		    entry_get(&w->entry, column->attribute).n)
			entry_change(w->d, &c, LDAP_MOD_REPLACE,
				     column->attribute, (struct bytes){0});
	}
	return rc ? rc : row_modify(w, &c, e);
}

/* Such a write does not say that the source has the row. */
static bool only_clears(const struct entry_shape *s,
			const struct apply_row *row)
{
	size_t n = 0;

	for (size_t i = 1; i < s->n && i < row->change.n_values; i++) {
		if (value_is_told(&row->values[i]) != s->columns[i].is_cleared)
			return false;
		n += s->columns[i].is_cleared;
	}
	return n > 0 && n + 1 < s->n;
}

static int take_away(struct entry_work *w, struct err *e)
{
	const struct bytes none = {0};

	if (!w->entry.dn)
		return group_write(w, &none, e) ? e->code : drop_notes(w, e);
	const int was_gone = row_is_gone(w->d, w->s, &w->entry, w->key, e);
	int rc = was_gone < 0 ? was_gone : 0;

	if (rc == 0 && w->d->removes && (rc = group_write(w, &none, e)) == 0)
		return (rc = remove_entry(w, e)) ? rc : 1;
	if (rc == 0 && w->d->disables && (rc = account_leave(w, e)) == 0)
		rc = account_turn(w, true, 0, e);
	if (rc == 0 && !w->d->disables)
		rc = account_adopt(w, NOTE_MOVED, e);
	if (rc == 0)
		rc = group_write(w, &none, e);
	if (rc == 0 && w->d->move_to && (rc = move_away(w, e)) == 0)
		rc = refer_arrive(w->r, w->entry.dn, e);
	if (rc == 0)
		rc = clear_excluded(w, e);
	return rc ? rc : !was_gone;
}

/* -- another key ----------------------------------------------------------- */
/* The entry of the old key is the row's, unless the new key has one. */
static int take_over(struct entry_work *w, struct bytes old_key, struct err *e)
{
	struct entry_work old = *w;
	int rc = shape_key(w->d, old_key, &old.key, e);

	if (rc)
		return rc;
	const int rc_new = shape_find(w->d, w->s, w->key, &w->entry, e);
	struct err why = {0};

	if (rc_new && rc_new != ERR_DATA)
		return rc_new;
	rc = shape_find(w->d, w->s, old.key, &old.entry, &why);
	/* Keys that are only spelled otherwise find one entry. */
	const bool is_one = old.entry.dn && w->entry.dn &&
			    strcmp(old.entry.dn, w->entry.dn) == 0;

	if (rc && !(rc == ERR_DATA && is_one && rc_new == 0))
		return err_copy(e, &why);
	if (rc_new && !is_one)
		return rc_new;
	if ((rc = watch_begin(&old, e)) || (rc = watch_begin(w, e)))
		return rc;
	if (old.entry.dn && w->entry.dn && !is_one)
		return (rc = take_away(&old, e)) < 0 ? rc : 0;
	if (!w->entry.dn)
		w->entry = old.entry;
	if ((rc = adopt_inherit(w, &old, e)) == 0)
		rc = group_inherit(w, &old, e);
	for (size_t i = 0; rc == 0 && i < w->s->n; i++) {
		struct bytes wanted = {0};

		if (w->s->columns[i].refers_to)
			rc = refer_wanted(
				w->d, &(struct refer_from){w->s, i, old.key},
				&wanted, e);
		if (rc == 0 && wanted.len)
			rc = refer_wait(w->r,
					&(struct refer_from){w->s, i, w->key},
					wanted, e);
	}
	return rc ? rc : drop_notes(&old, e);
}

int row_write(struct refer *r, const struct entry_shape *s,
	      const struct apply_row *row, struct err *e)
{
	const struct change *c = &row->change;
	struct entry_work w = {
		.r = r,
		.d = r->d,
		.s = s,
		.cells = arena_zero(&r->d->scratch, s->n, sizeof *w.cells)};

	if (c->op == CHANGE_ABSENT && !row->is_authority)
		return 0;
	int rc = shape_key(w.d, c->key, &w.key, e);

	if (rc == 0)
		rc = c->op == CHANGE_MOVE
			     ? take_over(&w, c->old_key, e)
			     : shape_find(w.d, s, w.key, &w.entry, e);
	if (rc || (rc = watch_begin(&w, e)))
		return rc;
	if (c->op == CHANGE_DELETE || c->op == CHANGE_ABSENT)
		return take_away(&w, e);
	if (c->op != CHANGE_MOVE && only_clears(s, row))
		return w.entry.dn ? clear_excluded(&w, e) : 0;
	if (!w.entry.dn && (rc = adopt_find_reserved(&w, e)))
		return rc;
	if (!w.entry.dn && c->op != CHANGE_PUT && c->op != CHANGE_READ)
		return c->is_early || c->is_key_changed
			       ? 0
			       : err_set(e, ERR_DATA,
					 "the row has no entry in the directory, "
					 "and the change has too few columns to create one; "
					 "discard this dead letter, then run synodctl repair run");
	rc = take_cells(&w, row, e);
	return rc ? rc : put(&w, row, e);
}

int row_restore(struct entry_work *w, const struct value *values, struct err *e)
{
	const struct apply_row row = {.table = w->s->table,
				      .change = {.n_values = (uint32_t)w->s->n},
				      .values = values};
	const char *rdn = NULL;

	w->cells = arena_zero(&w->d->scratch, w->s->n, sizeof *w->cells);
	w->container = NULL;
	if (row_refresh(w, e) || take_cells(w, &row, e))
		return e->code;
	for (size_t i = 1; i < w->s->n; i++)
		w->cells[i].is_told &= !w->cells[i].wanted.len;
	const int is_gone = row_is_gone(w->d, w->s, &w->entry, w->key, e);

	if (is_gone < 0)
		return is_gone;
	if (is_gone ? find_new_name(w, &rdn, e) || write_cells(w, false, e)
		    : update(w, e) || refer_arrive(w->r, w->entry.dn, e) ||
			      group_write(w, NULL, e))
		return e->code;
	return row_refresh(w, e);
}
