# One room: files in a folder or a bucket, written and read.
synod_room(synod_files
  SOURCES files.c
  NEEDS synod_connectors synod_aws PkgConfig::ZSTD)
