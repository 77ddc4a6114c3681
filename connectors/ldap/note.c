/* Notes: what we have to remember stands in the directory itself, in entries
 * below cn=synod whose `description` is the text. So it is as durable as what
 * it is about, and goes back with it when the directory is restored. */
#include "base/advice.h"
#include "connectors/ldap/directory.h"

static const char *const wanted[] = {"description", NULL};

/* What goes wrong with a note must not cost a row. */
static int judge_note(struct directory *d, int rc, struct err *e)
{
	if (rc != ERR_DATA && rc != ERR_SCHEMA)
		return rc;
	const struct err why = *e;
	/* The advice for a rejected row does not apply. */
	const char *step = strstr(why.text, "; ");

	return err_set(
		e, ERR_PERMISSION,
		"could not write Synod's state: %.*s; "
		"set `state` to a container in which Synod can create its own entries",
		step ? (int)(step - why.text) : ERR_TEXT_MAX, why.text);
}

static int add_own(struct directory *d, const char *dn, const char *name,
		   const char *text, struct err *e)
{
	struct entry_changes c = {0};

	entry_change(d, &c, LDAP_MOD_ADD, "objectClass",
		     bytes_of_text(d->is_active ? "container"
						: "applicationProcess"));
	entry_change(d, &c, LDAP_MOD_ADD, "cn", bytes_of_text(name));
	entry_change(d, &c, LDAP_MOD_ADD, "description", bytes_of_text(text));
	const int rc = entry_add(d, dn, &c, e);

	if (rc == ERR_DATA && d->result == LDAP_ALREADY_EXISTS)
		return err_set(e, ERR_BUSY,
			       "%.200s was created concurrently" ADVICE_RETRY,
			       dn);
	return judge_note(d, rc, e);
}

int note_prepare(struct directory *d, struct err *e)
{
	struct entry home;
	const int rc = entry_read(d, d->home, wanted, &home, e);

	if (rc || home.dn)
		return rc;
	return add_own(d, d->home, "synod",
		       "Synod stores its checkpoints here. Do not edit.", e);
}

const char *note_dn(struct directory *d, const char *name)
{
	return name_format(&d->scratch, "cn=%s,%s", name, d->home);
}

int note_read(struct directory *d, const char *name, const char **out,
	      struct err *e)
{
	struct entry note;
	const int rc = entry_read(d, note_dn(d, name), wanted, &note, e);

	if (rc == 0)
		*out = note.dn ? (const char *)entry_first(&note, wanted[0])
					 .data
			       : NULL;
	return rc;
}

int note_swap(struct directory *d, const char *name, const char *was,
	      const char *text, struct err *e)
{
	const struct entry note = {.dn = note_dn(d, name)};
	struct entry_changes c = {0};

	if (!was)
		return add_own(d, note.dn, name, text, e);
	entry_change(d, &c, LDAP_MOD_DELETE, wanted[0], bytes_of_text(was));
	entry_change(d, &c, LDAP_MOD_ADD, wanted[0], bytes_of_text(text));
	const int rc = entry_modify(d, &note, &c, e);

	if (rc == ERR_DATA && d->result == LDAP_NO_SUCH_ATTRIBUTE)
		return err_set(
			e, ERR_BUSY,
			"another client modified Synod's state entry %.200s" ADVICE_RETRY
			", but if this recurs, find out what else writes to it",
			note.dn);
	return judge_note(d, rc, e);
}

int note_drop(struct directory *d, const char *name, struct err *e)
{
	const int rc =
		entry_delete(d, &(struct entry){.dn = note_dn(d, name)}, e);

	if (rc == ERR_DATA && d->result == LDAP_NO_SUCH_OBJECT)
		return 0;
	return judge_note(d, rc, e);
}
