/* Bonds: which rows of a group have to keep their order, if they do not all
 * keep it. Two changes of one row do; so do one that refers to a row and one
 * that takes a row away (others may go with it), and two that want one value
 * which must be unique. What keeps it comes to the same as the group in order.
 *
 * Rows and values are known by digests: two that are one by accident only wait
 * for each other in vain. Pure; one thread; borrows the rows and keys. */
#ifndef CONNECTORS_BONDS_H
#define CONNECTORS_BONDS_H

#include "connectors/refs.h"

/* keys: of the tables, as the system has them; may be none. */
struct bonds *bonds_new(const struct apply_group *g,
			const struct refs_key *keys, size_t n_keys);
void bonds_free(struct bonds *b);
/* Does an earlier row that is not done hold this one back? */
bool bonds_block(const struct bonds *b, size_t row);
/* Nothing goes on: some bonds give way. The first time a parent no longer waits
 * for what went along with it, then what is taken away no longer waits for all
 * that refer to anything, at last a child no longer for its parent's new key.
 */
enum { BONDS_LOOSE = 3 };
void bonds_loosen(struct bonds *b);
void bonds_done(struct bonds *b, size_t row);

#endif
