# shellcheck shell=sh
# Sourced by tests/prepare.sh from the top folder: puts the servers that Debian 12
# lacks, or would start, below build/. If one cannot be installed, its tests are
# skipped, which fails the run in CI.

# Each run of Maven is too short to repay the optimizing compiler.
export MAVEN_OPTS="-XX:TieredStopAtLevel=1 ${MAVEN_OPTS:-}"

# server_install NAME FOLDER TOOL COMMAND...: the command fills $home, with the
# help of that tool.
server_install() {
	server=$1 home=$PWD/build/$2 tool=$3
	shift 3
	if [ -e "$home/complete" ]; then
		echo "$server is present"
	elif ! command -v "$tool" >/dev/null; then
		echo "no $tool to get $server with: its tests are skipped"
	elif
		echo "installing: $server into $home"
		rm -rf "$home"
		"$@" >"$home.log" 2>&1
	then
		touch "$home/complete"
	else
		tail -n 3 "$home.log" >&2
		echo "no $server ($home.log): its tests are skipped" >&2
		rm -rf "$home"
	fi
}

conda_make() {
	micromamba create -y -p "$home" --override-channels -c conda-forge "$@"
}

# postgres_install VERSION...: each into build/postgresVERSION.
postgres_install() {
	for version in "$@"; do
		server_install "PostgreSQL $version" "postgres$version" micromamba \
			postgres_make "$version"
	done
}

# PostgreSQL does not run as root. If the user postgres cannot reach the checkout,
# as under /root, the server is installed in /var/tmp and linked from build/.
postgres_make() {
	if [ "$(id -u)" -eq 0 ] && ! runuser -u postgres -- test -x "$PWD/build"; then
		public=$(mktemp -d /var/tmp/synod-postgres.XXXXXX) &&
			chmod 755 "$public" && ln -s "$public/$1" "$home" || return
		home=$public/$1
	fi
	conda_make "postgresql=$1" ${2:+"$2"}
}

# Debian 12 has no package of this extension.
pgvector_install() {
	server_install "PostgreSQL with pgvector" pgvector micromamba \
		postgres_make 16 pgvector
}

# mysql_install VERSION FOLDER
mysql_install() {
	server_install "MySQL $1" "$2" micromamba mysql_make "$1"
}

# With an empty data directory, which each test copies.
mysql_make() {
	conda_make "mysql-server=$1" &&
		SYNOD_MYSQLD=$home/bin/mysqld sh bench/servers/mysql.sh init "$home"
}

mariadb_install() {
	server_install "an empty MariaDB" mariadb mariadb-install-db mariadb_blank
}

# 11.8 writes another binlog than that of Debian 12.
mariadb11_install() {
	server_install "MariaDB 11.8" mariadb11 apt-get mariadb_make
}

# A data directory, which each test copies.
mariadb_blank() {
	SYNOD_MYSQLD='' sh bench/servers/mysql.sh init "$home"
}

# own_apt_open RELEASE: lists and a cache below $home, for that Debian.
own_apt_open() {
	mkdir -p "$home/apt/lists/partial" "$home/apt/cache/archives/partial" \
		"$home/bin"
	echo "deb [signed-by=/usr/share/keyrings/debian-archive-keyring.gpg]" \
		"http://deb.debian.org/debian $1 main" >"$home/apt/sources.list"
	own_apt update
}

own_apt() {
	apt-get -q -o Dir::Etc::SourceList="$home/apt/sources.list" \
		-o Dir::Etc::SourceParts=/dev/null \
		-o Dir::State::Lists="$home/apt/lists" \
		-o Dir::Cache="$home/apt/cache" \
		-o APT::Sandbox::User="$(id -un)" "$@"
}

# Its package of Debian 13 is unpacked with the libraries that it was built for,
# and installed nowhere.
mariadb_make() (
	set -e
	own_apt_open trixie
	cd "$home/apt"
	own_apt download mariadb-server-core libaio1t64 libc6 libcap2 \
		libcrypt1 libgcc-s1 libnuma1 libpcre2-8-0 libssl3t64 libstdc++6 \
		libsystemd0 liburing2 libzstd1 zlib1g
	for package in *.deb; do
		dpkg-deb -x "$package" "$home/root"
	done
	cd "$home"
	rm -rf apt
	lib=$(dirname "$(find "$home/root" -name 'libc.so.6')")
	cat >"$home/bin/mariadbd" <<-END
		#!/bin/sh
		exec "$lib"/ld-linux-*.so.* --library-path "$lib" \\
			"$home/root/usr/sbin/mariadbd" "\$@" \\
			--lc-messages-dir="$home/root/usr/share/mariadb" \\
			--character-sets-dir="$home/root/usr/share/mariadb/charsets"
	END
	chmod 755 "$home/bin/mariadbd"
	"$home/bin/mariadbd" --no-defaults --version
)

# Applications with an HTTP API, for tests/e2e/api_real.sh and tests/stories.
couchdb_install() {
	server_install "CouchDB 3.3" couchdb micromamba conda_make couchdb=3.3
}

trackers_install() {
	server_install "Gitea 1.25" gitea micromamba \
		conda_make --no-deps gitea=1.25
	server_install "Redmine 5" redmine apt-get redmine_make
}

rt_install() {
	server_install "Request Tracker 5" rt apt-get rt_make
}

# Installed, it would bring a mail server, a cron job and a service. So it is
# unpacked, with those of its Perl modules that the host lacks. bin/perl runs
# its programs; RT_HOME names a folder with their rtdb, for all that they write.
# Each step is chained, for `set -e` does not hold within a condition.
rt_make() (
	rt=$home/root/usr/share/request-tracker5
	own_apt_open bookworm &&
		own_apt install -y --download-only --no-install-recommends \
			-o Debug::NoLocking=1 request-tracker5 rt5-db-sqlite \
			rt5-standalone &&
		cd "$home/apt/cache/archives" &&
		own_apt download request-tracker5/bookworm || exit
	for package in *.deb; do
		dpkg-deb -x "$package" "$home/root" || exit
	done
	cd "$home" && rm -rf apt &&
		mkdir -p data/var/cache/request-tracker5/session_data || exit
	# $home is inserted last, because it may itself begin with /var.
	sed -i -e "s#'/\(var\|etc\|usr/local\)/#\$ENV{RT_HOME} . '/\1/#" \
		-e "s|'/usr/share/|'$home/root/usr/share/|" \
		"$rt/lib/RT/Generated.pm" &&
		sed -i "s|\"/usr/share/|\"$home/root/usr/share/|" \
			root/usr/sbin/rt-setup-database-5 || exit
	cat >site.pm <<-'END'
		Set($rtname, 'localhost');
		Set($Organization, 'localhost');
		Set($WebDomain, 'localhost');
		Set($Timezone, 'UTC');
		Set($DatabaseType, 'SQLite');
		Set($DatabaseName, "$ENV{RT_HOME}/rtdb");
		Set($LogToSyslog, undef);
		Set($LogToSTDERR, 'warning');
		Set($BcryptCost, 4); # paid with each request
		Set(@LexiconLanguages, 'en');
		Set(%GnuPG, Enable => 0);
		Set(%SMIME, Enable => 0);
		1;
	END
	lib=$home/root/usr/lib/$(uname -m)-linux-gnu
	cat >bin/perl <<-END
		#!/bin/sh
		export RT_SITE_CONFIG="$home/site.pm" RT_SITE_CONFIG_DIR="$home/none"
		export PERL5LIB="$rt/lib:$home/root/usr/share/perl5:$lib/perl5/5.36"
		export LD_LIBRARY_PATH="$lib"
		exec /usr/bin/perl "\$@"
	END
	chmod 755 bin/perl
	export RT_HOME="$home/data"
	bin/perl root/usr/sbin/rt-setup-database-5 --action init --dba-password '' &&
		bin/perl -MRT=-init -e '
			my $root = RT::CurrentUser->new("root");
			my ($id, $why, $token) = RT::AuthToken->new($root)->Create(
				Owner => $root->Id, Description => "tests");
			$id or die $why;
			$RT::Handle->dbh->do("UPDATE Scrips SET Disabled = 1"); # mails
			print $token' >data/token
)

# Unpacked like Request Tracker, together with Ruby. bin/ruby runs in Redmine's
# folder; REDMINE_HOME names a copy of data/, for all that it writes.
redmine_make() (
	app=$home/root/usr/share/redmine
	own_apt_open bookworm &&
		own_apt install -y --download-only --no-install-recommends \
			--reinstall -o Debug::NoLocking=1 redmine redmine-sqlite \
			ruby3.1 libruby3.1 ruby-rubygems ruby-bundler ruby-webrick || exit
	for package in "$home"/apt/cache/archives/*.deb; do
		dpkg-deb -x "$package" "$home/root" || exit
	done
	cd "$home" && rm -rf apt && mkdir -p data/config data/log data/files &&
		rm "$app/Gemfile.lock" "$app/config/database.yml" &&
		echo "gem 'sqlite3'; gem 'webrick'" >"$app/Gemfile.local" &&
		sed -i "s|File.join(Rails.root, 'instances', tenant)|ENV['REDMINE_HOME']|" \
			"$app/lib/redmine/multi_tenancy.rb" &&
		sed -i "s|\([\"']\)/usr/|\1$home/root/usr/|" \
			root/usr/lib/ruby/vendor_ruby/rubygems/defaults/operating_system.rb ||
		exit
	echo 'a secret for tests on loopback' >data/config/secret_key.txt
	cat >data/config/database.yml <<-'END'
		production:
		  adapter: sqlite3
		  database: <%= ENV['REDMINE_HOME'] %>/redmine.db
		  timeout: 20000
	END
	usr=$home/root/usr arch=$(uname -m)-linux-gnu
	cat >bin/ruby <<-END
		#!/bin/sh
		export LD_LIBRARY_PATH="$usr/lib/$arch" RAILS_ENV=production LANG=C.UTF-8
		export RUBYLIB="$usr/lib/ruby/vendor_ruby:$usr/lib/$arch/ruby/vendor_ruby/3.1.0:$usr/lib/ruby/3.1.0:$usr/lib/$arch/ruby/3.1.0"
		export HOME="\$REDMINE_HOME"
		cd "$app" && exec "$usr/bin/ruby3.1" "\$@"
	END
	chmod 755 bin/ruby
	REDMINE_HOME=$home/data bin/ruby -r ./config/environment -e '
		ActiveRecord::Base.connection.execute("PRAGMA synchronous = OFF")
		ActiveRecord::Base.connection.migration_context.migrate' &&
		REDMINE_HOME=$home/data bin/ruby -r ./config/environment -e '
			Redmine::DefaultData::Loader.load("en")
			Setting.rest_api_enabled = "1"
			Setting.text_formatting = "common_mark"
			Setting.notified_events = []
			admin = User.find_by_login("admin")
			admin.update_column(:must_change_passwd, false)
			File.write("#{Redmine.root}/token", admin.api_key)'
)

# applications_install PACKAGE...: unpacks each package of Debian 12, without its
# dependencies, into build/applications/PACKAGE, for tests/stories/moves. The
# release is fixed, so the tests see the same schemas on Debian 13.
applications_install() {
	mkdir -p build/applications/apt
	for package in "$@"; do
		server_install "package $package" "applications/$package" \
			apt-get application_make "$package"
	done
	rm -rf build/applications/apt
}

# The packages of one call share the package lists.
application_make() (
	mkdir "$home" && ln -s ../apt "$home/apt" && cd "$home/apt" || exit
	[ -e sources.list ] || own_apt_open bookworm || exit
	own_apt download "$1" && dpkg-deb -x "$1"_*.deb "$home" && rm "$home/apt"
)

synapse_install() {
	server_install "Synapse 1.98" applications/matrix-synapse python3 \
		synapse_make
}

# Only its SQL files are read, so the wheel of any platform will do.
synapse_make() {
	python3 -m pip install --quiet --no-deps --no-compile --only-binary :all: \
		--platform manylinux2014_x86_64 --target "$home" matrix-synapse==1.98.0
}

# django_install NAME [PACKAGE...]: Django with these packages, into
# build/applications/NAME.
django_install() {
	application=$1
	shift
	server_install "application $application" "applications/$application" \
		python3 django_make "$@"
}

# Python compiles the modules that the tests import, which are a small part.
django_make() {
	python3 -m pip install --quiet --no-compile --target "$home" \
		'django==5.2.*' 'psycopg[binary]' pymysql "$@"
}

# The jars of Kafka, Connect and Debezium.
kafka_install() {
	server_install "Kafka and Debezium" kafka mvn kafka_make
}

kafka_make() {
	mvn -q -B -f tests/kafka/pom.xml dependency:copy-dependencies \
		-DoutputDirectory="$home/jars"
}

# older_kafka_install VERSION...: each broker into build/kafkaMAJOR.MINOR.
older_kafka_install() {
	for version in "$@"; do
		server_install "Kafka $version" "kafka${version%.*}" mvn \
			older_kafka_make "$version"
	done
}

older_kafka_make() {
	mvn -q -B -f tests/kafka/broker-pom.xml dependency:copy-dependencies \
		-Dkafka="$1" -DoutputDirectory="$home/jars"
}

# Debezium's ContentBasedRouter and a language for it, for tests/stories.
scripting_install() {
	server_install debezium-scripting scripting mvn scripting_make
}

# Not every Maven repository serves the parent POM of debezium-scripting. Version
# 2.8 of the plugin copies a jar without reading its POM.
scripting_make() {
	for artifact in io.debezium:debezium-scripting:3.5.0.Final \
		org.apache.groovy:groovy:4.0.27 org.apache.groovy:groovy-jsr223:4.0.27; do
		mvn -q -B org.apache.maven.plugins:maven-dependency-plugin:2.8:copy \
			-DoutputDirectory="$home" -Dartifact="$artifact" || return
	done
}

# Confluent's Kafka client and Avro serializers, for tests/stories.
confluent_install() {
	server_install confluent-kafka confluent python3 confluent_make
}

confluent_make() {
	python3 -m pip install --quiet --only-binary :all: --target "$home" \
		'confluent-kafka[avro]'
}

# A schema registry, and its Avro converter for Debezium.
apicurio_install() {
	server_install "Apicurio Registry 2.6" apicurio mvn apicurio_make
}

apicurio_make() {
	mvn -q -B dependency:copy -DoutputDirectory="$home" \
		-Dartifact=io.apicurio:apicurio-registry-app:2.6.13.Final:tar.gz:all &&
		tar -xzf "$home"/*.tar.gz -C "$home" && rm "$home"/*.tar.gz &&
		mv "$home"/*-runner.jar "$home/registry.jar" &&
		mvn -q -B -f tests/kafka/avro-pom.xml dependency:copy-dependencies \
			-DoutputDirectory="$home/converter"
}

mongodb_install() {
	server_install "MongoDB 8.0" mongodb micromamba conda_make mongodb=8.0
	server_install pymongo pymongo python3 pymongo_make
}

mongosh_install() {
	server_install mongosh mongosh npm mongosh_make
}

mongosh_make() {
	mkdir -p "$home" &&
		npm install --prefix "$home" --ignore-scripts --omit=optional \
			--no-package-lock --no-audit --no-fund mongosh@2.3.8
}

# Connect's class path for Debezium's MongoDB connector; after kafka_install.
debezium_mongodb_install() {
	server_install "Debezium for MongoDB" debezium-mongodb mvn \
		debezium_mongodb_make
}

debezium_mongodb_make() {
	[ -e build/kafka/complete ] &&
		mvn -q -B -f tests/kafka/mongodb-pom.xml dependency:copy-dependencies \
			-DincludeGroupIds=io.debezium,org.mongodb -DincludeScope=runtime \
			-DoutputDirectory="$home/jars" &&
		find build/kafka/jars/ -name '*.jar' ! -name 'debezium-*' \
			-exec ln -sr {} "$home/jars" \;
}

pymongo_make() {
	python3 -m pip install --quiet --only-binary :all: --target "$home" pymongo
}

opensearch_install() {
	server_install "OpenSearch 2.19" opensearch micromamba \
		conda_make opensearch=2.19.1
	server_install "OpenSearch's security plugin" opensearch-security mvn \
		maven_unzip org.opensearch.plugin:opensearch-security:2.19.1.0:zip
}

# The distribution for plugin tests: the server and its security, without the
# other modules.
elasticsearch_install() {
	server_install "Elasticsearch 8.19" elasticsearch mvn elasticsearch_make
}

elasticsearch_make() {
	maven_unzip \
		org.elasticsearch.distribution.integ-test-zip:elasticsearch:8.19.4:zip &&
		mv "$home"/elasticsearch-*/* "$home" && chmod 755 "$home"/bin/*
}

maven_unzip() {
	mvn -q -B dependency:copy -DoutputDirectory="$home" -Dartifact="$1" &&
		python3 -m zipfile -e "$home"/*.zip "$home" && rm "$home"/*.zip
}

# An OpenID provider, for tests/stories.
keycloak_install() {
	server_install "Keycloak 26" keycloak mvn keycloak_make
}

# This version does not run on Java 25, so bin/kc prefers Debian's Java.
keycloak_make() {
	mvn -q -B dependency:copy -DoutputDirectory="$home" \
		-Dartifact=org.keycloak:keycloak-quarkus-dist:26.0.7:tar.gz &&
		tar -xzf "$home"/*.tar.gz -C "$home" --strip-components=1 &&
		rm "$home"/*.tar.gz || return
	cat >"$home/bin/kc" <<-END
		#!/bin/sh
		java=/usr/lib/jvm/default-java/bin/java
		[ ! -x \$java ] || export JAVA=\$java
		export JAVA_OPTS="-Xmx512m -XX:+UseSerialGC -XX:TieredStopAtLevel=1"
		exec "$home/bin/kc.sh" "\$@"
	END
	chmod 755 "$home/bin/kc" && "$home/bin/kc" build --db=dev-file
}

# A secret store, for tests/stories.
vault_install() {
	server_install Vault vault micromamba conda_make vault
}

duckdb_install() {
	server_install "DuckDB 1.5" duckdb micromamba \
		conda_make libduckdb=1.5 duckdb-cli=1.5
}

# Python libraries that write Parquet and .xlsx files, for tests/stories.
writers_install() {
	server_install "pyarrow, openpyxl and XlsxWriter" writers python3 \
		writers_make
}

writers_make() {
	python3 -m pip install --quiet --only-binary :all: --target "$home" \
		pyarrow openpyxl XlsxWriter
}

# An outside generator and validators for tests/stories/http_api_test.py.
openapi_install() {
	server_install "the OpenAPI tools" openapi python3 openapi_make
}

openapi_make() {
	python3 -m pip install --quiet --only-binary :all: --target "$home" \
		openapi-python-client openapi-spec-validator openapi-schema-validator
}

# Debian's python3-yaml serves only Debian's own Python.
pyyaml_install() {
	python3 -c 'import yaml' 2>/dev/null ||
		server_install PyYAML pyyaml python3 pyyaml_make
}

pyyaml_make() {
	python3 -m pip install --quiet --only-binary :all: --target "$home" pyyaml
}

# Public clients of Salesforce and HubSpot, for tests/stories/crm_clients_test.py.
crm_clients_install() {
	server_install "the CRM clients" crm-clients python3 crm_clients_make
}

# They have thousands of modules, of which the test imports few.
crm_clients_make() {
	python3 -m pip install --quiet --no-compile --only-binary :all: \
		--target "$home" simple-salesforce==1.12.10 aiocometd-ng==0.5.6 \
		hubspot-api-client==12.0.0 hubspot-sdk==0.1.0a9
}

# A control plane, Helm and Compose, for the stories of the chart.
kubernetes_install() {
	server_install "Kubernetes 1.34 and Helm" kubernetes micromamba \
		conda_make kubernetes-server=1.34 kubernetes-client=1.34 etcd \
		kubernetes-helm=4 docker-compose
}

# What drives Chromium for tests/page. It brings no browser of its own.
playwright_install() {
	cmp -s tests/page/package.json build/playwright/package.json ||
		rm -f build/playwright/complete
	server_install playwright-core playwright npm playwright_make
}

playwright_make() {
	mkdir -p "$home" && cp tests/page/package.json "$home/" &&
		npm install --prefix "$home" --ignore-scripts --no-package-lock \
			--no-audit --no-fund
}

# Two that speak as AWS does: S3 with its signatures, and Kinesis.
s3_install() {
	server_install SeaweedFS seaweedfs micromamba conda_make seaweedfs
}

kinesis_install() {
	server_install moto moto micromamba conda_make moto flask flask-cors
}

# Apache's REST catalog server, and the reader that CI uses.
iceberg_install() {
	server_install "the Iceberg REST catalog" iceberg mvn iceberg_make
	server_install PyIceberg pyiceberg /usr/bin/python3 debian_python_make \
		--only-binary :all: 'pyiceberg[pyarrow,pyiceberg-core]'
}

iceberg_make() {
	mvn -q -B -f tests/iceberg/pom.xml dependency:copy-dependencies \
		-DoutputDirectory="$home/jars"
}

# debian_python_make PIP_ARGUMENT...: for packages that have no build for the
# newest Python. bin/python is Debian's Python with only these packages.
debian_python_make() {
	/usr/bin/python3 -m pip install --quiet --target "$home/lib" "$@" &&
		mkdir "$home/bin" || return
	cat >"$home/bin/python" <<-END
		#!/bin/sh
		PYTHONPATH="$home/lib" exec /usr/bin/python3 -S "\$@"
	END
	chmod 755 "$home/bin/python"
}

# Two more engines that read Iceberg tables.
iceberg_engines_install() {
	server_install "Spark 4.1" spark mvn spark_make
	server_install chDB chdb /usr/bin/python3 debian_python_make \
		--only-binary :all: chdb-core pyarrow
}

# Iceberg has no runtime for a later Spark.
spark_make() {
	debian_python_make 'pyspark==4.1.*' pyarrow || return
	for artifact in iceberg-spark-runtime-4.1_2.13 iceberg-aws-bundle; do
		mvn -q -B dependency:copy -DoutputDirectory="$home/lib/pyspark/jars" \
			-Dartifact="org.apache.iceberg:$artifact:1.12.0" || return
	done
}

dbt_install() {
	server_install dbt dbt /usr/bin/python3 dbt_make
}

# A dependency of dbt 1.12 downloads its binary from outside PyPI.
dbt_make() {
	debian_python_make --no-compile --only-binary :all: 'dbt-core==1.11.*' \
		dbt-postgres dbt-duckdb 'pyiceberg[pyarrow,pyiceberg-core]' || return
	cat >"$home/bin/dbt" <<-END
		#!/bin/sh
		export DO_NOT_TRACK=1
		exec "$home/bin/python" "$home/lib/bin/dbt" "\$@"
	END
	chmod 755 "$home/bin/dbt"
}
