#!/bin/sh
# sh tests/prepare.sh TIER: installs the packages and servers that a tier of
# tests/run.sh needs, and builds the release preset.
set -eu
cd "$(dirname "$0")/.."
. tests/packages.sh
. tests/servers.sh
tier=$1

install_servers() {
	mariadb_install
	duckdb_install
	[ "$tier" != quick ] || return 0
	pyyaml_install
	couchdb_install
	kafka_install
	confluent_install
	playwright_install
	mongodb_install
	openapi_install
	[ "$tier" != push ] || return 0
	mariadb11_install
	mysql_install 8.0 mysql80
	mysql_install 8.4 mysql
	mysql_install 9 mysql9
	postgres_install 13 18
	writers_install
	crm_clients_install
	apicurio_install
	kubernetes_install
	opensearch_install
	kinesis_install
	elasticsearch_install
	s3_install
	iceberg_install
	applications_install calibre davical libawl-php pdns-backend-pgsql \
		roundcube-core wordpress zoneminder
	[ "$tier" != ci ] || return 0
	postgres_install 14 15 16 17
	pgvector_install
	trackers_install
	scripting_install
	older_kafka_install 2.8.2 3.9.1
	keycloak_install
	vault_install
	mongosh_install
	debezium_mongodb_install
	applications_install cacti icinga2-ido-pgsql mediawiki request-tracker5 \
		zabbix-server-pgsql
	synapse_install
	wagtail_install
	iceberg_engines_install
	dbt_install
	[ "$tier" != full ] || return 0
	postgres_install 17.4
}

case $tier in
quick | push) packages_install build test java ;;
ci) packages_install build test java ci ;;
full) packages_install build test java ci full ;;
nightly) packages_install build test java ci full nightly ;;
esac
# Debian's package would conflict with a Node.js from elsewhere.
command -v npm >/dev/null || packages_install node

# The servers are downloaded during the build. A pipeline, unlike a background
# job, ends on Ctrl-C.
mkdir -p build
log=build/release.build.log
install_servers >&2 |
	{ cmake --preset release && cmake --build --preset release; } >$log 2>&1 ||
	{ tail -n 60 $log; exit 1; }
