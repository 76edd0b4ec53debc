#!/bin/sh
# Records the fixtures of the given servers: for each, an RDB file, and a table with the DUMP payload of every key and
# a description of its content. It also checks that the server loads what we write.
#
#   micromamba create -y -p ./redis-8.8 -c conda-forge redis-server=8.8
#   kv/internal/data/rdb/testdata/record.sh ./redis-8.8/bin/redis-server
set -eu
for server in "$@"; do
	server=$(realpath -s "$server")
	(cd "$(dirname "$0")/.." && go test -count=1 -run '^TestServer' . -record -server "$server")
done
