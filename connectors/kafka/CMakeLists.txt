synod_room(synod_kafka
  SOURCES apply.c apply_open.c apply_topics.c creation.c
    capture.c check.c checkpoint.c client.c feed.c
    kafka.c keys.c landmark.c merge.c position.c producer.c rights.c tail.c topic.c
  NEEDS synod_avro synod_connectors synod_event synod_inflow PkgConfig::RDKAFKA)
