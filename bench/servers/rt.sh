#!/bin/sh
# Becomes a temporary Request Tracker on 127.0.0.1, which serves only the REST
# API. It creates the directory DIR, and writes the token of the user "root" to
# DIR.secret before it listens.
#
#   rt.sh INSTALLATION DIR PORT
set -eu
installation=$1 dir=$2 port=$3
cp -R "$installation/data" "$dir"
cp "$dir/token" "$dir.secret"
# RT's own server would listen on every address.
RT_HOME=$dir exec "$installation/bin/perl" -e '
	use RT; RT::LoadConfig(); RT::Init();
	require RT::Interface::Web::Handler; require HTTP::Server::PSGI;
	require RT::REST2;
	HTTP::Server::PSGI->new(host => "127.0.0.1", port => shift)->run(
		RT::REST2->PSGIWrap(sub { [404, [], []] }));' "$port"
