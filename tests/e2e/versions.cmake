# A bidirectional sync under writers on the oldest and the newest supported
# version of each database server.
foreach(version 13 18)
  synod_test_postgres(e2e.postgres${version} test_e2e_pair
    SYNOD_POSTGRES ${version} it)
  set_tests_properties(e2e.postgres${version} PROPERTIES
    ENVIRONMENT SYNOD_TEST=test_postgres_postgres_end_equal)
endforeach()
foreach(server mysql80/bin/mysqld mysql9/bin/mysqld mariadb11/bin/mariadbd)
  string(REGEX REPLACE "/.*" "" name ${server})
  synod_test_mysql(e2e.${name} test_e2e_mariadb LABELS it SERVER ${server}
    FILTER test_postgres_mariadb_end_equal)
endforeach()
