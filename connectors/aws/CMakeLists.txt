synod_room(synod_aws SOURCES aws.c credentials.c sigv4.c
  NEEDS synod_connectors synod_httpclient PkgConfig::CRYPTO)
