pkg_check_modules(CODECS REQUIRED IMPORTED_TARGET liblz4 libzstd)
# batch.c loads it at run time.
pkg_check_modules(SNAPPY REQUIRED snappy)
synod_module(synod_kafka
  SOURCES apply.c apply_open.c apply_recreated.c apply_topics.c check_creation.c
    batch.c broker.c capture.c check.c check_meta.c
    checkpoint.c client.c cluster.c coordinator.c creation.c feed.c group.c kafka.c
    keys.c landmark.c login.c merge.c msk.c position.c producer.c protocol.c acl.c
    sasl.c tail.c tombstones.c topic.c topic_id.c tunnel.c
  NEEDS synod_avro synod_aws synod_connectors synod_event synod_httpclient
    synod_ingest synod_socket PkgConfig::CODECS PkgConfig::CRYPTO PkgConfig::RDKAFKA
    PkgConfig::ZLIB)
