synod_module(synod_object_store SOURCES store.c store_bucket.c NEEDS synod_aws)
