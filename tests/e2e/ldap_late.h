/* Writes of a frozen owner that reach the directory behind those of the next
 * one: e2e.ldap_active tells this story with both servers. */
#ifndef TESTS_E2E_LDAP_LATE_H
#define TESTS_E2E_LDAP_LATE_H

#include "tests/e2e/ldap_rig.h"

/* The server runs, the rig is open and has the secret. */
void ldap_late_run(struct ldap_rig *r, bool is_active);

#endif
