/* Enabled or not. An entry that we have disabled, or made and not enabled yet,
 * has a note. Only such a one is ever enabled: what an administrator has
 * disabled stays so. */
#include <inttypes.h>
#include <strings.h>
#include <sys/random.h>

#include "base/check.h"
#include "connectors/ldap/row_inner.h"
#include "connectors/text.h"

enum { ACCOUNT_DISABLED = 2, ACCOUNT_NO_PASSWORD = 32, PASSWORD_LETTERS = 48 };

static int64_t account_of(const struct entry *entry)
{
	int64_t bits = 0;

	(void)text_read_i64(entry_first(entry, DIRECTORY_ACCOUNT), &bits);
	return bits;
}

static bool is_off(const struct directory *d, const struct entry *entry)
{
	if (d->is_active)
		return account_of(entry) & ACCOUNT_DISABLED;
	return strcasecmp(
		       (const char *)entry_first(entry, d->off_attribute).data,
		       d->off_value) == 0;
}

/* The other bits of an account are other people's. */
int account_turn(struct work *w, bool to_off, int64_t bits_gone, struct err *e)
{
	struct directory *d = w->d;
	const int64_t bits = account_of(&w->entry) & ~bits_gone;
	const char *value = to_off ? d->off_value : "";
	struct entry_changes c = {0};

	if (is_off(d, &w->entry) == to_off)
		return 0;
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
static int set_password(struct work *w, struct err *e)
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
	return rc;
}

int account_enable(struct work *w, struct err *e)
{
	const char *name = shape_note(w->d, w->s, w->key, ""), *note = NULL;
	int rc = note_read(w->d, name, &note, e);

	if (rc || !note)
		return rc;
	const bool is_new = strcmp(note, NOTE_NEW) == 0;

	if (is_new && is_off(w->d, &w->entry) &&
	    entry_has(&w->entry, "pwdLastSet", bytes_of_text("0")))
		rc = set_password(w, e);
	if (rc == 0)
		rc = account_turn(w, false, is_new ? ACCOUNT_NO_PASSWORD : 0,
				  e);
	return rc ? rc : note_drop(w->d, name, e);
}

int account_note(struct work *w, const char *text, struct err *e)
{
	const char *name = shape_note(w->d, w->s, w->key, ""), *was = NULL;
	const int rc = note_read(w->d, name, &was, e);

	if (rc || (was && strcmp(was, text) == 0))
		return rc;
	return was ? note_swap(w->d, name, was, text, e)
		   : note_add(w->d, name, text, e);
}

int row_is_gone(struct directory *d, const struct shape *s,
		const struct entry *entry, struct bytes key, struct err *e)
{
	const char *note = NULL;

	if (name_is_below(&d->scratch, entry->dn, d->move_to))
		return 1;
	if (!is_off(d, entry))
		return 0;
	const int rc = note_read(d, shape_note(d, s, key, ""), &note, e);

	return rc ? rc : note && strcmp(note, NOTE_GONE) == 0;
}
