/* Fold: which texts a server takes for one key. A collation that ignores case
 * or accents, or blanks at the end, makes one row of 'Bob' and 'bob ', and so
 * must the log: the key of a change has one text for all that are equal, while
 * its values have what was written (Field.collation).
 *
 * What is equal the server says, character by character: each becomes the one
 * that stands for all its equals; or several ('ß' is "ss" to some), or none.
 * Collations of single languages, to which two characters are one, tell more
 * keys apart than the server does; the second of such two is refused there.
 *
 * A fold is made once for a process and lives as long; any thread may use it.
 */
#ifndef CONNECTORS_COMMON_VALUE_FOLD_KEY_H
#define CONNECTORS_COMMON_VALUE_FOLD_KEY_H

#include "base/arena.h"
#include "proto/definition_types.h"
#include "proto/value.h"

/* Those that are asked about; beyond are signs that are equal to themselves. */
enum { FOLD_CHARACTERS = 0x20000 };

struct fold;

/* NULL: nobody has made it yet. */
const struct fold *fold_find(const char *collation);

/* -- making one ------------------------------------------------------------ */
/* pads: blanks at the end do not count. */
struct fold *fold_new(const char *collation, bool pads);
void fold_free(struct fold *f); /* one that was not published */
/* Characters of one weight are equal. One that is not weighed is itself. */
void fold_weigh(struct fold *f, uint32_t character, struct bytes weight);
/* From now on it is found; unless another one of that name is already. */
void fold_publish(struct fold *f);

/* -- using it -------------------------------------------------------------- */
/* Appends the text that stands for all that are equal to it. */
void fold_text(const struct fold *f, struct bytes text, struct value_buf *out);
/* Appends the key of a row of the table, as change_key_read does. Its folds
 * have been made. */
void fold_key(const Synod__Definition__Table *table, struct value *values,
	      struct value_buf *out);

#endif
