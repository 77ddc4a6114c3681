/* Cases of lake_test.c: the ordeal of files, for a reader that globs and one
 * that follows the manifests. That of the bucket needs SYNOD_S3 to be set. */
#ifndef TESTS_E2E_LAKE_FILES_H
#define TESTS_E2E_LAKE_FILES_H

void test_ordeal_of_a_folder(void **state);
void test_bucket_stands_the_ordeal(void **state);

#endif
