# Parquet files, for the connectors files and iceberg.
synod_module(synod_parquet
  SOURCES bounds.c cell_decode.c chunk.c codec.c footer_decode.c footer_encode.c
    page_decode.c reader.c thrift.c writer.c
  NEEDS synod_connectors synod_event synod_warehouse PkgConfig::ZLIB PkgConfig::ZSTD)
