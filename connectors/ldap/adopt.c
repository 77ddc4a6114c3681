#include "connectors/ldap/adopt.h"

#include <ctype.h>
#include <strings.h>

#include "base/base64.h"
#include "connectors/ldap/undo.h"

static const char *const tie_words[TIE_NONE] = {[TIE_LINKED] = "made",
						[TIE_RESERVED] = "reserved",
						[TIE_REMOVED] = "removed"};

static struct adopt_note adopt_parse(struct directory *d, const char *name,
				     const char *text)
{
	struct adopt_note out = {name, text, TIE_NONE, .rest = ""};
	const char *space = text ? strchr(text, ' ') : NULL;

	if (!space)
		return out;
	const size_t len = strcspn(space + 1, " ");
	const char *end = space + 1 + len;
	uint8_t *key = arena_zero(&d->scratch, len + 1, 1);

	out.key.data = key;
	if (!base64_read((struct bytes){(const uint8_t *)space + 1, len}, key,
			 &out.key.len))
		return out;
	out.rest = *end ? end + 1 : end;
	for (enum link_tie tie = 0; tie < TIE_NONE; tie++)
		if (tie_words[tie] &&
		    strncmp(text, tie_words[tie], strlen(tie_words[tie])) == 0)
			out.tie = tie;
	return out;
}

static int read_link_note(struct directory *d, const char *name,
			  struct adopt_note *out, struct err *e)
{
	const char *text = NULL;
	const int rc = note_read(d, name, &text, e);

	*out = adopt_parse(d, name, text);
	return rc;
}

const char *adopt_entry_name(struct directory *d, const char *dn)
{
	const char *ascii = name_in_ascii(&d->scratch, dn);
	char *folded = arena_strdup(&d->scratch, ascii ? ascii : dn);

	for (char *c = folded; *c; c++)
		*c = (char)tolower((uint8_t)*c);
	return name_format(&d->scratch, "entry-%s",
			   shape_digest(&d->scratch, folded));
}

int adopt_read_key(const struct entry_work *w, struct adopt_note *out,
		   struct err *e)
{
	return read_link_note(w->d,
			      name_format(&w->d->scratch, "link-%s",
					  shape_note(w->d, w->s, w->key, "")),
			      out, e);
}

int adopt_read_entry(const struct entry_work *w, struct adopt_note *out,
		     struct err *e)
{
	struct adopt_note of_key;
	int rc = read_link_note(w->d, adopt_entry_name(w->d, w->entry.dn), out,
				e);

	if (rc || out->tie != TIE_RESERVED)
		return rc;
	rc = adopt_read_key(
		&(struct entry_work){.d = w->d, .s = w->s, .key = out->key},
		&of_key, e);
	if (of_key.tie != TIE_RESERVED ||
	    !name_is_same(&w->d->scratch, of_key.rest, w->entry.dn))
		out->tie = TIE_NONE;
	return rc;
}

int adopt_write(const struct entry_work *w, struct adopt_note *note,
		enum link_tie tie, const char *rest, struct err *e)
{
	struct directory *d = w->d;
	char *key = arena_zero(&d->scratch, base64_len(w->key.len) + 1, 1);
	const char *was = note->text, *text = NULL;

	base64_write(w->key, key);
	if (tie != TIE_NONE)
		text = name_format(&d->scratch, "%s %s%s%s", tie_words[tie],
				   key, rest[0] ? " " : "", rest);
	*note = adopt_parse(d, note->name, text);
	if (!text)
		return was ? note_drop(d, note->name, e) : 0;
	return was && strcmp(was, text) == 0
		       ? 0
		       : note_swap(d, note->name, was, text, e);
}

static bool carries_key(const struct entry_work *w)
{
	return entry_get(&w->entry, w->s->columns[0].attribute).n > 0;
}

int adopt_find_reserved(struct entry_work *w, struct err *e)
{
	struct adopt_note note;
	int rc = adopt_read_key(w, &note, e);

	if (note.tie == TIE_REMOVED)
		return err_set(e, ERR_DATA,
			       "the row's link was removed; "
			       "link it to an entry with synodctl link set");
	if (rc || note.tie != TIE_RESERVED)
		return rc;
	rc = entry_read(w->d, note.rest, w->s->attributes, &w->entry, e);
	if (rc || (w->entry.dn && !carries_key(w)))
		return rc;
	return err_set(
		e, ERR_DATA,
		"the reserved entry %.200s was moved or has another key; "
		"run synodctl link set again",
		note.rest);
}

bool adopt_is_kept(const struct adopt_note *note, const char *attribute)
{
	const char *at = note->tie == TIE_LINKED && attribute ? note->rest : "";

	while (attribute && *at) {
		const size_t len = strcspn(at, " ");

		if (len == strlen(attribute) &&
		    !strncasecmp(at, attribute, len))
			return true;
		at += len + (at[len] != 0);
	}
	return false;
}

/* With `match`, an administrator can also link by entering the key. */
static bool is_adopting(const struct entry_work *w,
			const struct adopt_note *note)
{
	return note->tie == TIE_RESERVED || !carries_key(w) ||
	       (w->d->match && !w->note);
}

int adopt_would_keep(struct entry_work *w, const char *attribute, struct err *e)
{
	struct adopt_note note;

	if (adopt_read_key(w, &note, e) || account_read(w, e))
		return e->code;
	return is_adopting(w, &note) ? w->s->is_new_sync
				     : adopt_is_kept(&note, attribute);
}

/* The entry gets its key while the reservation still leads to it. */
static int claim_reserved(struct entry_work *w, struct err *e)
{
	struct entry_changes c = {0};
	struct adopt_note note;

	entry_change(w->d, &c, LDAP_MOD_REPLACE, w->s->columns[0].attribute,
		     w->key);
	if (row_modify(w, &c, e) || row_refresh(w, e) ||
	    adopt_read_entry(w, &note, e))
		return e->code;
	return adopt_write(w, &note, TIE_NONE, "", e);
}

int adopt_keep_values(struct entry_work *w, bool is_move, struct err *e)
{
	struct adopt_note note;
	const char *kept = "";

	if (adopt_read_key(w, &note, e) || account_read(w, e))
		return e->code;
	const bool is_first =
		is_adopting(w, &note) && !(is_move && carries_key(w));

	if (!is_first && note.tie != TIE_LINKED)
		return 0;
	/* The note of a former entry must not enable this one. */
	if ((!carries_key(w) && account_forget(w, e)) ||
	    (note.tie == TIE_RESERVED && claim_reserved(w, e)))
		return e->code;
	for (size_t i = 1; i < w->s->n; i++) {
		const char *attribute = w->s->columns[i].attribute;
		struct ldap_cell *c = &w->cells[i];

		if (!attribute || c->text.len || c->wanted.len ||
		    !(is_first ? w->s->is_new_sync &&
					 entry_get(&w->entry, attribute).n
			       : adopt_is_kept(&note, attribute)))
			continue;
		c->is_told = false;
		kept = name_format(&w->d->scratch, "%s%s%s", kept,
				   kept[0] ? " " : "", attribute);
	}
	const char *digests =
		is_first ? undo_digests(w) : strstr(note.rest, UNDO_MARK);

	if (digests && digests[0])
		kept = name_format(&w->d->scratch, "%s%s%s", kept,
				   kept[0] ? " " : "", digests);
	return adopt_write(w, &note, TIE_LINKED, kept, e);
}

int adopt_inherit(const struct entry_work *w, const struct entry_work *old,
		  struct err *e)
{
	struct adopt_note from, to;
	int rc = adopt_read_key(old, &from, e);

	if (rc || !from.text || (rc = adopt_read_key(w, &to, e)) ||
	    (rc = adopt_write(w, &to, from.tie, from.rest, e)))
		return rc;
	return adopt_write(old, &from, TIE_NONE, "", e);
}

int adopt_forget(const struct entry_work *w, struct err *e)
{
	struct adopt_note note;
	const int rc = adopt_read_key(w, &note, e);

	return rc || note.tie != TIE_LINKED
		       ? rc
		       : adopt_write(w, &note, TIE_NONE, "", e);
}
