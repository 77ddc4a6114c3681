/* The cases of e2e.released about members, roles, backups and encryption. */
#ifndef TESTS_E2E_RELEASED_LIFE_H
#define TESTS_E2E_RELEASED_LIFE_H

void test_two_releases_live_side_by_side(void **state);
void test_a_backup_of_two_releases_is_restored(void **state);
void test_a_backup_of_the_release_is_restored(void **state);
void test_a_directory_of_the_release_is_saved(void **state);
/* For releases from level 4 on. */
void test_encrypted_state_opens_whole(void **state);
void test_encrypted_state_is_restored(void **state);
void test_encrypted_nodes_are_upgraded_in_turn(void **state);

#endif
