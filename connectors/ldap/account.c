/* Whose an entry is, and whether it is enabled. Each entry that a row has made
 * or taken over has a note, "STATE OWNER", and while it is made "new OWNER DN".
 * Those without one are other
 * people's: no comparison sees them, so none deletes them. And only one whose
 * note says that we have disabled it, or not enabled it yet, is ever enabled:
 * what an administrator has disabled stays so. */
#include <inttypes.h>
#include <strings.h>
#include <sys/random.h>

#include "base/check.h"
#include "connectors/common/value/text.h"
#include "connectors/ldap/row_inner.h"

enum { ACCOUNT_DISABLED = 2, ACCOUNT_NO_PASSWORD = 32, PASSWORD_LETTERS = 48 };

static int64_t account_of(const struct entry *entry)
{
	int64_t bits = 0;

	(void)text_read_i64(entry_first(entry, DIRECTORY_ACCOUNT), &bits);
	return bits;
}

bool account_is_off(const struct directory *d, const struct entry *entry)
{
	if (d->is_active)
		return account_of(entry) & ACCOUNT_DISABLED;
	return strcasecmp(
		       (const char *)entry_first(entry, d->off_attribute).data,
		       d->off_value) == 0;
}

bool account_is_inactive(struct directory *d, const struct entry *entry)
{
	return account_is_off(d, entry) ||
	       name_is_below(&d->scratch, entry->dn, d->move_to);
}

/* The other bits of an account are other people's. */
int account_turn(struct entry_work *w, bool to_off, int64_t bits_gone,
		 struct err *e)
{
	struct directory *d = w->d;
	const int rc = row_refresh(w, e);
	const int64_t bits = account_of(&w->entry) & ~bits_gone;
	const char *value = to_off ? d->off_value : "";
	struct entry_changes c = {0};

	if (rc || account_is_off(d, &w->entry) == to_off)
		return rc;
	if (d->is_active)
		value = name_format(&d->scratch, "%" PRId64,
				    to_off ? bits | ACCOUNT_DISABLED
					   : bits & ~(int64_t)ACCOUNT_DISABLED);
	entry_change(d, &c, LDAP_MOD_REPLACE, d->off_attribute,
		     bytes_of_text(value));
	return row_modify(w, &c, e);
}

/* Nobody ever learns it. The four sorts of letters take turns, which meets the
 * rule of complexity and spells no part of a name. UTF-16, in quotes. */
static int set_password(struct entry_work *w, struct err *e)
{
	static const char *const sorts[] = {
		"ABCDEFGHJKLMNPQR", "2345678923456789", "abcdefghijkmnpqr",
		"!#$%&*+-=?@^_~:;"};
	uint8_t dice[PASSWORD_LETTERS], text[2 * PASSWORD_LETTERS + 4] = {'"'};
	struct entry_changes c = {0};

	CHECK(getrandom(dice, sizeof dice, 0) == (ssize_t)sizeof dice);
	for (size_t i = 0; i < PASSWORD_LETTERS; i++)
		text[2 + 2 * i] = (uint8_t)sorts[i % 4][dice[i] % 16];
	text[sizeof text - 2] = '"';
	entry_change(w->d, &c, LDAP_MOD_REPLACE, "unicodePwd",
		     (struct bytes){text, sizeof text});
	const int rc = row_modify(w, &c, e);

	explicit_bzero(dice, sizeof dice);
	explicit_bzero(text, sizeof text);
	if (rc == ERR_PERMISSION && w->d->result == LDAP_INSUFFICIENT_ACCESS)
		return err_reword(
			e, rc,
			"could not set the initial password of %.200s; "
			"delegate the \"Reset password\" permission to the `bind` account",
			w->entry.dn);
	return rc;
}

/* -- the note -------------------------------------------------------------- */
static const char *text_of(struct directory *d, const struct entry_shape *s,
			   const char *state)
{
	return name_format(&d->scratch, "%s %s", state, s->owner);
}

/* Whoever wrote it. */
static bool says(const char *note, const char *state)
{
	const size_t len = strlen(state);

	return note && strncmp(note, state, len) == 0 && note[len] == ' ';
}

static bool says_gone(const char *note)
{
	return says(note, NOTE_GONE) || says(note, NOTE_UNUSED) ||
	       says(note, NOTE_LOCKED);
}

static bool is_account(const struct entry_work *w)
{
	return w->d->is_active &&
	       (strcasecmp(w->s->classes[0], "user") == 0 ||
		strcasecmp(w->s->classes[0], "inetOrgPerson") == 0);
}

/* An account begins disabled, and without a password. */
static bool is_unused(const struct entry_work *w)
{
	return is_account(w) &&
	       (says(w->note, NOTE_NEW) || says(w->note, NOTE_UNUSED));
}

int account_read(struct entry_work *w, struct err *e)
{
	if (w->knows_note)
		return 0;
	const int rc = note_read(w->d, shape_note(w->d, w->s, w->key, ""),
				 &w->note, e);

	w->knows_note = rc == 0;
	return rc;
}

static int write_note(struct entry_work *w, const char *text, struct err *e)
{
	int rc = account_read(w, e);

	if (rc || (w->note && strcmp(w->note, text) == 0))
		return rc;
	rc = note_swap(w->d, shape_note(w->d, w->s, w->key, ""), w->note, text,
		       e);
	w->note = text;
	return rc;
}

int account_note(struct entry_work *w, const char *state, struct err *e)
{
	return write_note(w, text_of(w->d, w->s, state), e);
}

int account_begin(struct entry_work *w, struct err *e)
{
	const char *dn = name_in_ascii(&w->d->scratch, w->entry.dn);

	if (!dn || strlen(dn) > DIRECTORY_DN_BYTES)
		return err_set(
			e, ERR_DATA,
			"the DN is longer than %d bytes (a non-ASCII character counts as six or more); "
			"use a shorter name or container",
			DIRECTORY_DN_BYTES);
	return write_note(w,
			  name_format(&w->d->scratch, "%s %s",
				      text_of(w->d, w->s, NOTE_NEW), dn),
			  e);
}

int account_making(struct entry_work *w, const char **out, struct err *e)
{
	const int rc = account_read(w, e);

	if (rc)
		return rc;
	const char *blank = says(w->note, NOTE_NEW)
				    ? strchr(w->note + sizeof NOTE_NEW, ' ')
				    : NULL;

	*out = blank ? blank + 1 : NULL;
	return 0;
}

int account_leave(struct entry_work *w, struct err *e)
{
	const int rc = account_read(w, e);

	if (rc)
		return rc;
	if (is_unused(w))
		return account_note(w, NOTE_UNUSED, e);
	const bool is_locked = w->s->is_new_sync && !says(w->note, NOTE_GONE) &&
			       account_is_off(w->d, &w->entry);

	return account_note(w, is_locked ? NOTE_LOCKED : NOTE_GONE, e);
}

int account_forget(struct entry_work *w, struct err *e)
{
	const int rc = account_read(w, e);

	if (rc || !w->note)
		return rc;
	w->note = NULL;
	return note_drop(w->d, shape_note(w->d, w->s, w->key, ""), e);
}

int account_adopt(struct entry_work *w, const char *state, struct err *e)
{
	const int rc = account_read(w, e);

	if (rc)
		return rc;
	if (says_gone(w->note))
		return account_leave(w, e);
	return account_note(w, is_unused(w) ? NOTE_NEW : state, e);
}

int account_enable(struct entry_work *w, struct err *e)
{
	int rc = account_read(w, e);
	const bool is_new = is_unused(w);

	if (rc == 0 && is_new && (rc = row_refresh(w, e)) == 0 &&
	    account_is_off(w->d, &w->entry) &&
	    entry_has(&w->entry, "pwdLastSet", bytes_of_text("0")))
		rc = set_password(w, e);
	if (rc == 0 && (is_new || says(w->note, NOTE_GONE)))
		rc = account_turn(w, false, is_new ? ACCOUNT_NO_PASSWORD : 0,
				  e);
	return rc ? rc : account_note(w, NOTE_KEPT, e);
}

int account_is_ours(struct directory *d, const struct entry_shape *s,
		    struct bytes key, struct err *e)
{
	struct entry_work w = {.d = d, .s = s, .key = key};
	const int rc = account_read(&w, e);
	const char *blank = w.note ? strchr(w.note, ' ') : NULL;

	return rc ? rc
		  : blank && strncmp(blank + 1, s->owner, strlen(s->owner)) ==
				       0;
}

static int count_note(void *ctx, const struct entry *entry, struct err *e)
{
	++*(uint64_t *)ctx;
	return 0;
}

int account_count(struct directory *d, const struct entry_shape *s, uint64_t *n,
		  struct err *e)
{
	static const char *const nothing[] = {LDAP_NO_ATTRS, NULL};

	return entry_list(
		d,
		&(struct entry_search){
			.base = d->home,
			.scope = LDAP_SCOPE_ONELEVEL,
			.filter = name_format(&d->scratch, "(description=%s)",
					      text_of(d, s, NOTE_KEPT)),
			.attributes = nothing,
			.take = count_note,
			.ctx = n},
		e);
}

int row_is_gone(struct directory *d, const struct entry_shape *s,
		const struct entry *entry, struct bytes key, struct err *e)
{
	struct entry_work w = {.d = d, .s = s, .key = key};

	if (name_is_below(&d->scratch, entry->dn, d->move_to))
		return 1;
	if (!account_is_off(d, entry))
		return 0;
	const int rc = account_read(&w, e);

	return rc ? rc : says_gone(w.note);
}
