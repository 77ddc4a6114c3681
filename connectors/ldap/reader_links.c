/* `synodctl link` for a directory. The ID of an entry is its DN. */
#include "connectors/ldap/undo.h"

static struct bytes encode_key(struct reader_handle *h, struct bytes text)
{
	const struct value v = name_to_value(
		&h->d.scratch, directory_type_of(&h->shape, 0), text);
	struct value_buf key = {0};

	if (v.state == VALUE_SET)
		change_key(&key, &v, 1);
	return value_buf_end(&key, &h->d.scratch);
}

static int read_tie(struct reader_handle *h, const struct entry *entry,
		    struct link_entry *out, struct err *e)
{
	const struct entry_work w = {
		.d = &h->d, .s = &h->shape, .entry = *entry};
	struct adopt_note note = {
		.tie = TIE_LINKED,
		.key = entry_first(entry, h->shape.columns[0].attribute)};
	const int rc = note.key.len ? 0 : adopt_read_entry(&w, &note, e);

	out->tie = note.tie;
	if (note.tie != TIE_NONE)
		out->key = encode_key(h, note.key);
	return rc;
}

/* -- the link report ------------------------------------------------------- */
struct entry_listing {
	struct reader_handle *h;
	const struct link_sink *sink;
	struct map *notes; /* their names */
};

static int take_note_name(void *ctx, const struct entry *note, struct err *e)
{
	map_put(ctx, entry_first(note, "cn"), (struct bytes){0});
	return 0;
}

static int list_note_names(const struct entry_listing *l, const char *filter,
			   struct err *e)
{
	static const char *const names[] = {"cn", NULL};
	struct directory *d = &l->h->d;
	const struct entry_search all = {.base = d->home,
					 .scope = LDAP_SCOPE_ONELEVEL,
					 .filter = filter,
					 .attributes = names,
					 .take = take_note_name,
					 .ctx = l->notes};
	struct entry home;
	const int rc = entry_read(d, d->home, names, &home, e);

	return rc || !home.dn ? rc : entry_list(d, &all, e);
}

/* References and groups are absent, because each would need a search. */
static int take_listed(void *ctx, const struct entry *entry, struct err *e)
{
	const struct entry_listing *l = ctx;
	const struct entry_shape *s = &l->h->shape;
	struct directory *d = &l->h->d;
	const struct bytes key = entry_first(entry, s->columns[0].attribute);
	struct link_entry link = {.tie = TIE_NONE};
	struct bytes none;

	arena_clear(&d->scratch);
	struct value *values = arena_zero(&d->scratch, s->n, sizeof *values);

	for (size_t i = 0; i < s->n; i++)
		if (s->columns[i].attribute && !s->columns[i].refers_to)
			values[i] = name_to_value(
				&d->scratch, directory_type_of(s, i),
				entry_first(entry, s->columns[i].attribute));
		else if (i == s->container)
			values[i] = name_to_value(
				&d->scratch, directory_type_of(s, i),
				directory_container_of(l->h, entry));
	const char *note = key.len ? shape_note(d, s, key, "")
				   : adopt_entry_name(d, entry->dn);
	const bool has_note = map_get(l->notes, bytes_of_text(note), &none);

	if ((key.len || has_note) && read_tie(l->h, entry, &link, e))
		return e->code;
	const struct link_record record = {
		.id = bytes_of_text(entry->dn),
		.row = {link.key, values, (uint32_t)s->n, true},
		.tie = key.len && !has_note ? TIE_CARRIED : link.tie,
		.is_inactive = account_is_inactive(d, entry)};

	l->sink->record(l->sink->ctx, &record);
	return 0;
}

static int list_entries(struct reader_handle *h, const struct link_sink *sink,
			struct err *e)
{
	struct entry_listing l = {h, sink, map_new()};
	const struct entry_search all = {
		.scope = LDAP_SCOPE_SUBTREE,
		.filter = name_format(&h->d.arena, "(&%s)", h->shape.filter),
		.attributes = h->shape.attributes,
		.take = take_listed,
		.ctx = &l};
	int rc = list_note_names(&l, "(cn=row-*)", e);

	if (rc == 0 && (rc = list_note_names(&l, "(cn=entry-*)", e)) == 0)
		rc = entry_list(&h->d, &all, e);
	map_free(l.notes);
	return rc;
}

static void directory_rules(struct reader_handle *h, struct link_rules *out)
{
	const size_t at = directory_match_column(h);

	out->is_matched[at] = out->can_change = at != 0;
}

/* -- look-ups -------------------------------------------------------------- */
static int note_found(void *ctx, const struct entry *entry, struct err *e)
{
	*(bool *)ctx = true;
	return 0;
}

/* Finds only an entry that the sync could find by its key afterward. */
static int read_by_dn(struct reader_handle *h, struct bytes id,
		      struct entry *out, struct err *e)
{
	struct directory *d = &h->d;
	struct arena *arena = &d->scratch;
	const char *dn = name_dn(arena, arena_text(arena, id.data, id.len), 0);
	bool has_class = false;
	const struct entry_search search = {.base = dn,
					    .scope = LDAP_SCOPE_BASE,
					    .filter = h->shape.filter,
					    .attributes = h->shape.attributes,
					    .take = note_found,
					    .ctx = &has_class};

	*out = (struct entry){0};
	if (!dn || !(name_is_below(arena, dn, d->base) ||
		     name_is_below(arena, dn, d->move_to)))
		return 0;
	int rc = entry_read(d, dn, h->shape.attributes, out, e);

	if (rc == 0 && out->dn)
		rc = entry_list(d, &search, e);
	if (!has_class)
		out->dn = NULL;
	return rc;
}

static int find_entries(struct reader_handle *h, const struct bytes *ids,
			size_t n, const struct link_sink *sink, struct err *e)
{
	if (h->failure.code)
		return err_copy(e, &h->failure);
	for (size_t i = 0; i < n; i++) {
		struct link_entry link = {0};
		struct entry entry;

		arena_clear(&h->d.scratch);
		if (read_by_dn(h, ids[i], &entry, e) ||
		    (entry.dn && read_tie(h, &entry, &link, e)))
			return e->code;
		const struct link_record found = {
			.id = ids[i],
			.row = {.key = link.key, .is_in = true},
			.tie = link.tie};

		if (entry.dn)
			sink->record(sink->ctx, &found);
	}
	return 0;
}

static struct link_entry link_of_dn(struct reader_handle *h, struct bytes id)
{
	struct link_entry out = {.id = id, .tie = TIE_NONE};
	struct entry entry;

	arena_clear(&h->d.scratch);
	if (h->failure.code || read_by_dn(h, id, &entry, &h->failure) ||
	    !entry.dn)
		return out;
	out.id = bytes_of_text(entry.dn);
	(void)read_tie(h, &entry, &out, &h->failure);
	return out;
}

static struct link_entry link_of_key(struct reader_handle *h, struct bytes key)
{
	struct link_entry out = {key, bytes_of_text(""), .tie = TIE_NONE};
	struct entry_work w = {.d = &h->d, .s = &h->shape};
	struct adopt_note note;

	arena_clear(&h->d.scratch);
	if (h->failure.code || shape_key(w.d, key, &w.key, NULL) ||
	    adopt_read_key(&w, &note, &h->failure) ||
	    shape_find(w.d, w.s, w.key, &w.entry, &h->failure))
		return out;
	if (w.entry.dn) {
		out.tie = TIE_LINKED;
		out.id = bytes_of_text(w.entry.dn);
		out.is_made = note.tie != TIE_NONE;
	} else if (note.tie != TIE_LINKED) {
		out.tie = note.tie;
		out.id = bytes_of_text(note.rest);
	}
	return out;
}

static struct link_entry next_link(struct reader_handle *h)
{
	struct bytes key, none;

	if (h->failure.code ||
	    (!h->keys && directory_list_keys(h, &h->failure)) ||
	    !map_seek(h->keys, value_buf_view(&h->last), true, &key, &none))
		return (struct link_entry){.tie = TIE_NONE};
	value_buf_set(&h->last, key);
	return link_of_key(h, key);
}

static int check_look_ups(struct reader_handle *h, struct err *e)
{
	return h->failure.code ? err_copy(e, &h->failure) : 0;
}

/* -- changes --------------------------------------------------------------- */
static struct bytes prepare_link(struct reader_handle *h,
				 enum link_action action,
				 const struct link_entry *link)
{
	struct bytes text;

	return shape_key(&h->d, link->key, &text, NULL) ? (struct bytes){0}
							: text;
}

/* Only the apply task writes the entry, when the row arrives. */
static int reserve_entry(const struct entry_work *w, struct adopt_note *of_key,
			 struct err *e)
{
	struct adopt_note of_entry, replaced;
	struct entry_work rival = *w;

	if (note_prepare(w->d, e) || adopt_read_entry(w, &of_entry, e))
		return e->code;
	rival.key = of_entry.key;
	if (of_entry.tie == TIE_RESERVED &&
	    bytes_compare(rival.key, w->key) != 0 &&
	    (adopt_read_key(&rival, &replaced, e) ||
	     adopt_write(&rival, &replaced, TIE_NONE, "", e)))
		return e->code;
	if (adopt_write(w, &of_entry, TIE_RESERVED, "", e))
		return e->code;
	return adopt_write(w, of_key, TIE_RESERVED, w->entry.dn, e);
}

/* The notes come first, or the task could match the entry again. */
static int unlink_entry(struct entry_work *w, struct adopt_note *of_key,
			struct err *e)
{
	const struct adopt_note was = *of_key;
	struct entry_changes c = {0};
	struct adopt_note of_entry;
	struct err ignored;

	if (note_prepare(w->d, e) || adopt_read_entry(w, &of_entry, e) ||
	    adopt_write(w, &of_entry, TIE_REMOVED, "", e) ||
	    adopt_write(w, of_key, TIE_REMOVED, "", e))
		return e->code;
	entry_change(w->d, &c, LDAP_MOD_DELETE, w->s->columns[0].attribute,
		     w->key);
	if (row_modify(w, &c, e)) {
		/* The server refuses if the key is required or in the DN. */
		if (w->d->result > 0 &&
		    adopt_write(w, of_key, was.tie, was.rest, &ignored) == 0)
			(void)adopt_write(w, &of_entry, TIE_NONE, "", &ignored);
		return err_wrap(e, "could not remove the key from the entry");
	}
	if (w->s->groups &&
	    note_drop(w->d, shape_note(w->d, w->s, w->key, DIRECTORY_GROUPS),
		      e))
		return e->code;
	return account_forget(w, e);
}

/* The values come first, so that an interrupted undo can be repeated. */
static int undo_link(struct reader_handle *h, struct entry_work w,
		     struct adopt_note *note, const struct link_entry *link,
		     struct err *e)
{
	struct undo_plan p = {.link = link, .digests = note->rest};
	const bool is_container_dn = h->shape.is_container_dn;
	struct err ignored;

	if (undo_plan(h, &w, &p, e))
		return e->code;
	const struct value *container = &p.old[h->shape.container];

	/* A container that is no direct child of the base was read as a DN. */
	h->shape.is_container_dn |=
		container->state == VALUE_SET &&
		container->type == VALUE_TEXT && container->bytes.len &&
		memchr(container->bytes.data, '=', container->bytes.len);
	int rc = row_restore(&w, p.old, e);

	h->shape.is_container_dn = is_container_dn;
	if (rc == 0)
		rc = unlink_entry(&w, note, e);
	/* After a refusal the link remains, and so must the row's values. */
	if (rc == ERR_DATA)
		(void)row_restore(&w, p.current, &ignored);
	return rc;
}

static int change_link(struct reader_handle *h, struct refer *r,
		       enum link_action action, const struct link_entry *link,
		       struct err *e)
{
	struct entry_work w = {.r = r, .d = &h->d, .s = &h->shape};
	struct adopt_note note;

	arena_clear(&h->d.scratch);
	if (shape_key(w.d, link->key, &w.key, e) ||
	    adopt_read_key(&w, &note, e) ||
	    shape_find(w.d, w.s, w.key, &w.entry, e))
		return e->code;
	if (action == LINK_UNDO && w.entry.dn && note.tie == TIE_LINKED)
		return undo_link(h, w, &note, link, e);
	if (action >= LINK_REMOVE && w.entry.dn)
		return unlink_entry(&w, &note, e);
	if (action >= LINK_REMOVE)
		return note.tie == TIE_RESERVED
			       ? adopt_write(&w, &note, TIE_NONE, "", e)
			       : 0;
	if (w.entry.dn)
		return err_set(e, ERR_CHANGED,
			       "a row was linked to %.200s in the meantime; "
			       "run the command again",
			       w.entry.dn);
	w.entry.dn = arena_text(&h->d.scratch, link->id.data, link->id.len);
	return reserve_entry(&w, &note, e);
}

/* An undo can rename the entry, which the references to it must follow. */
static int write_link(struct reader_handle *h, enum link_action action,
		      const struct link_entry *link, struct err *e)
{
	struct refer r = {.d = &h->d, .shapes = &h->shape, .n_shapes = 1};
	int rc = action == LINK_UNDO ? refer_open(&r, e) : 0;

	if (rc == 0)
		rc = change_link(h, &r, action, link, e);
	refer_close(&r);
	return rc;
}

const struct connector_links directory_links = {.rules = directory_rules,
						.list = list_entries,
						.find = find_entries,
						.by_key = link_of_key,
						.by_id = link_of_dn,
						.next = next_link,
						.prepare = prepare_link,
						.write = write_link,
						.check = check_look_ups};
