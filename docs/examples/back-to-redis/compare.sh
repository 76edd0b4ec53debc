#!/usr/bin/env bash
# Compares the keys and function libraries of two RDB files, by loading each into a temporary redis-server, of version 7.0 or later.
# The exit code is 0 if they are equal, 1 if they differ, and 2 if they cannot be compared. See docs/operate/back-to-redis.md.
set -Eeuo pipefail
export LC_ALL=C
unset REDISCLI_AUTH

if [[ $# != 2 ]]; then
	echo "usage: $0 UNDERSTUDY.rdb REDIS.rdb" >&2
	exit 2
fi
tolerance=5000 # milliseconds by which the expiry times of a key may differ
work=$(mktemp -d)
servers=()
trap 'kill -9 "${servers[@]}" 2>/dev/null || true; rm -r "$work"' EXIT
trap 'exit 2' ERR

fail() {
	echo "$*" >&2
	exit 2
}

# load NAME FILE starts a server that listens only on a private socket, and never writes the file.
load() {
	[[ -f $2 && -r $2 ]] || fail "cannot read $2"
	ln -s "$(realpath "$2")" "$work/$1.rdb"
	redis-server --port 0 --unixsocket "$work/$1.sock" --dir "$work" --dbfilename "$1.rdb" --save '' >"$work/$1.log" 2>&1 &
	servers+=($!)
	disown
	until [[ $(redis-cli -s "$work/$1.sock" PING 2>&1 || true) == PONG ]]; do
		kill -0 $! 2>/dev/null || fail "redis-server cannot load $2: $(tail -n 5 "$work/$1.log")"
		sleep 0.1
	done
}

list() {
	redis-cli -e -s "$work/$1.sock" EVAL "$(<"$(dirname "$0")/list.lua")" 0 "$horizon" >"$work/$1.keys"
}

# libraries NAME prints the sorted texts of the function libraries, each quoted on one line.
libraries() {
	redis-cli -e --no-raw -s "$work/$1.sock" FUNCTION LIST WITHCODE | sed -n 's/^[ 0-9)]*"#!/"#!/p' | sort
}

load source "$1"
load target "$2"

# Redis expires nothing during a script, so both lists show the same moment if both scripts start before the horizon.
horizon=$(($(date +%s) * 1000 + tolerance))
list source &
listing=$!
list target
wait $listing
libraries source >"$work/source.libraries"
libraries target >"$work/target.libraries"
differences=0
if ! cmp -s "$work/source.libraries" "$work/target.libraries"; then
	echo "different function libraries"
	differences=1
fi

trap - ERR
awk -F '\t' -v soon=$((horizon + tolerance)) -v tolerance=$tolerance -v differences=$differences '
	function report(what, key) { print what ": database " key; differences++ }
	function lasts(time) { return time == -1 || time > soon + 0 }
	NF == 0 { next }
	{ key = $1 ", key " $2 }
	FILENAME == ARGV[1] { value[key] = $3; expiry[key] = $4; keys++; next }
	!(key in value) { if (lasts($4)) report("extra in Redis", key); next }
	value[key] != $3 { report("different value", key) }
	expiry[key] - $4 > tolerance || $4 - expiry[key] > tolerance { report("different TTL", key) }
	{ delete value[key] }
	END {
		for (key in value) if (lasts(expiry[key])) report("missing in Redis", key)
		printf "%d keys compared, %d differences\n", keys, differences
		exit differences > 0
	}
' "$work/source.keys" "$work/target.keys"
