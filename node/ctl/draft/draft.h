/* Draft: a new sync between two connections while somebody chooses it, by
 * questions or by flags. What fits and what would be lost is asked of a node's
 * plan; nothing is judged here. The result is the definition in force with the
 * new sync in it.
 *
 *   open -> sides, name -> look -> tick, rules -> write
 *
 * Functions that give an int give 0, or the exit code with the failure set.
 * Texts are borrowed, or of the arena. One thread. */
#ifndef NODE_CTL_DRAFT_DRAFT_H
#define NODE_CTL_DRAFT_DRAFT_H

#include "base/arena.h"
#include "node/ctl/config_plan.h"
#include "node/ctl/overview.h"
#include "node/define/common/db_url.h"
#include "node/define/define.h"

enum { DRAFT_SIDES = 2, DRAFT_SETTINGS_MAX = 32 };

struct draft_side {
	const char *name;
	struct draft_setting {
		const char *name, *value;
	} settings[DRAFT_SETTINGS_MAX]; /* none: it is in force */
	size_t n_settings;
	bool has_url_password; /* `password` is still in plain text */
};

/* From good to bad; a table has the worst that is true of it. */
enum draft_state {
	DRAFT_FITS,
	DRAFT_WARNED,
	DRAFT_REPAIR, /* a database lacks something for it */
	DRAFT_CREATE, /* a side lacks it */
	DRAFT_LOSES,  /* it takes `lossy: allow` */
	DRAFT_LEFT_OUT,
	DRAFT__N
};

enum draft_needs { DRAFT_NEEDS_NOTHING, DRAFT_NEEDS_SIDE, DRAFT_NEEDS_STEPS };

/* What a column may be to people, and the rule that it gets then. */
struct draft_example {
	const char *name; /* NULL ends them */
	const char *label, *effect;
	const char *key, *value; /* of the rule; neither: it is not synced */
	enum draft_needs needs;  /* in place of value */
};
extern const struct draft_example draft_examples[];

struct draft_rule {
	const struct draft_example *example; /* NULL: the default */
	const char *argument;
};

struct draft_table {
	const Synod__Admin__DefineResponse *look; /* that speaks of it */
	const Synod__Admin__TablePair *pair;
	enum draft_state state;
	const char *why; /* the worst that is said of it; or NULL */
	const char
		*loss; /* what its `lossy: allow` does; NULL: it needs none */
	bool may_tick, is_ticked;
	bool is_in_all; /* it fits; or a side is empty, and can get it */
	struct draft_rule *rules; /* one a column of the pair */
};

struct draft {
	struct ctl *c;
	struct arena arena;
	struct overview now;
	/* What is in force: the texts that name it, the newest first. */
	const char *texts[LIMIT_REVISIONS + LIMIT_SYNCS + LIMIT_CONNECTIONS];
	size_t n_texts;
	struct draft_side sides[DRAFT_SIDES];
	bool is_two_way;
	bool is_replica_mode; /* set by draft_write */
	bool counts_rows;     /* in draft_look */
	bool is_alone; /* what is in force is not written, and so not planned */
	const char *name;
	/* Whose rows win at first: with a journal, or without; or NULL. */
	const char *first, *authority;
	Synod__Admin__Response *look;       /* a plan of all their tables */
	Synod__Admin__Response *lossy_look; /* with `lossy: allow`; or NULL */
	struct draft_side *failed;          /* why the look failed; or NULL */
	bool is_password_refused;           /* there */
	struct draft_table *tables;
	size_t n_tables;
	struct config_wanted wanted; /* what was written */
};

/* -- draft.c --------------------------------------------------------------- */
/* Asks what is in force. Close it in any case. */
int draft_open(struct draft *d, struct ctl *c);
void draft_close(struct draft *d);
/* Asks again. It fails if the name of a new connection was taken meanwhile. */
int draft_catch_up(struct draft *d);
/* The three as one text. */
const char *draft_join(struct draft *d, const char *a, const char *b,
		       const char *c);
/* Is it a database that a few questions describe? */
bool draft_is_offered(const struct connector *kind);
/* The offered one that people mean: "postgres", "jdbc:mysql". NULL: none. */
const struct connector *draft_kind(const char *word);
/* Is that setting one of them? */
bool draft_is_asked(const struct connector_option *option);
/* Does it name a file of the nodes? */
bool draft_is_file(const struct connector_option *option);
/* Its value; NULL: it is not set. */
const char *draft_setting(const struct draft_side *side, const char *setting);
int draft_set(struct draft *d, struct draft_side *side, const char *setting,
	      const char *value);
/* Both have their names, and the new ones their settings. A host is taken apart
 * as an address; a ca without tls means verify-full. */
int draft_check_sides(struct draft *d);
/* Of the sync. NULL: one is made of those of the sides. */
int draft_name(struct draft *d, const char *name);

/* -- address.c ------------------------------------------------------- */
/* Adds the settings of a host or URL to told, which has its name. given has the
 * connection's type and its other settings. A password is added in plain text,
 * and must not reach any definition or message. */
int draft_address_read(struct draft *d, const struct draft_side *given,
		       const char *written, struct draft_side *told);
/* written is the name of the side, or the URL of a new connection, which is
 * then named after stem. */
int draft_address_name(struct draft *d, struct draft_side *side,
		       const char *written, const char *stem);
/* Replaces the password from a URL, if any, with a new cluster secret. */
int draft_address_store_password(struct draft *d, struct draft_side *side);

/* -- inspect.c ---------------------------------------------------------- */
/* Fills tables, of which none is ticked. */
int draft_look(struct draft *d);
/* Does that line of the look speak of the table? t NULL: of a whole database.
 */
bool draft_is_about(const struct draft *d, const Synod__Admin__DefineChange *x,
		    const struct draft_table *t);
/* What it says, without the name of its table. */
const char *draft_said(const Synod__Admin__DefineChange *x);
/* A name without the schema that need not be written. */
const char *draft_short(const char *table);
/* By its name on the first side. */
int draft_tick(struct draft *d, const char *table);
void draft_tick_all(struct draft *d);

/* -- rule.c ---------------------------------------------------------- */
/* TABLE.COLUMN, as --rule has it; NULL: it can have no rule. */
const char *draft_rule_place(struct draft *d, const struct draft_table *t,
			     size_t column);
bool draft_rule_is_offered(const struct draft *d,
			   const struct draft_example *example);
/* Does the type of the column allow it, as far as that is known? */
bool draft_rule_fits(const Synod__Admin__ColumnPair *column,
		     const struct draft_example *example);
int draft_rule_set(struct draft *d, struct draft_table *t, size_t column,
		   struct draft_rule rule);
/* TABLE.COLUMN=EXAMPLE[:ARGUMENT], of a table that is ticked. */
int draft_rule_read(struct draft *d, const char *written);
/* The script for steps, "new,paid,shipped". */
const char *draft_rule_script(struct draft *d, const char *steps);

/* -- yaml.c ---------------------------------------------------------- */
/* Fills texts. */
int draft_text_read(struct draft *d);
/* Does the newest of them name it? */
bool draft_text_has_sync(const struct draft *d, const char *name);
/* A definition of nothing but the two sides and all their tables. The caller
 * frees it. */
char *draft_text_look(struct draft *d, bool is_lossy);
/* Refuses a new connection that is one in force under another name. */
int draft_text_check_sides(struct draft *d);
/* Fills wanted. A table that is left out, and stays so, is refused. */
int draft_write(struct draft *d);

/* -- show.c ---------------------------------------------------------- */
int draft_show_choices(struct draft *d);
void draft_show_tables(struct draft *d);
/* For people: its columns side by side. */
void draft_show_table(struct draft *d, const struct draft_table *t);
/* For people: what the look says of t, as in draft_is_about. */
void draft_show_notes(struct draft *d, const struct draft_table *t);

/* -- forms.c --------------------------------------------------------- */
/* Adds the data from which the console builds its forms to a JSON summary. */
void draft_forms_put(struct draft *d);

/* -- sides.c --------------------------------------------------------- */
/* By questions, until both have been looked into. */
int draft_ask_sides(struct draft *d);

/* -- ask.c ----------------------------------------------------------- */
/* All of it by questions, up to a file and the offer to apply it. */
int draft_ask(struct draft *d);

extern const struct shape shape_draft_connection, shape_draft_rule,
	shape_draft_setting, shape_draft_table;

#endif
