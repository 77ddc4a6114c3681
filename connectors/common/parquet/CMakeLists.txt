# Parquet files, for the connectors files and iceberg.
synod_module(synod_parquet SOURCES writer.c
  NEEDS synod_connectors synod_event synod_warehouse PkgConfig::ZSTD)
