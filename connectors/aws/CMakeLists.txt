synod_room(synod_aws SOURCES aws.c sigv4.c
  NEEDS synod_connectors PkgConfig::CURL PkgConfig::CRYPTO)
