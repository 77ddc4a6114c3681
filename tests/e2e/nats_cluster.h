/* A case of e2e.nats_nightly: the ordeal with a stream on three servers, whose
 * leader is killed again and again. */
#ifndef TESTS_E2E_NATS_CLUSTER_H
#define TESTS_E2E_NATS_CLUSTER_H

void nats_cluster_ordeal(void **state);

#endif
