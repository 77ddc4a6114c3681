synod_module(synod_iceberg
  SOURCES apply.c catalog.c catalog_auth.c changes.c changes_flush.c check.c
    checkpoint.c commit.c compact.c container.c deletes.c duplicates.c expire.c
    files.c iceberg.c index.c key.c maintenance.c manifest_read.c manifest_write.c
    metadata.c partition.c partition_option.c reader.c scan.c schema.c session.c
    storage.c table.c takeover.c types.c writer.c
  NEEDS synod_connectors synod_avro synod_aws synod_event synod_object_store
    synod_parquet synod_warehouse PkgConfig::JANSSON PkgConfig::ZLIB
    PkgConfig::ZSTD)
