/* Counts who names what in a depot, from all that is in the kv. */
#ifndef TESTS_UNIT_CORE_DEPOT_AUDIT_H
#define TESTS_UNIT_CORE_DEPOT_AUDIT_H

#include "cluster/core/storage/depot.h"

/* NULL: every value is named as often as it says, and has its pieces; else what
 * is wrong. */
const char *depot_audit(const struct kv *kv, const struct depot *d);

#endif
