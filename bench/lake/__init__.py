"""synod-iceberg: the benchmark of the Iceberg target."""
