#!/usr/bin/env bash
# Runs units of the test suite of Redis 7.0.15 against one node of a cluster of three.
#
#   run.sh PROGRAM SUITE PORT LOGS [UNIT...]
#
# It uses the ports PORT to PORT+502, and keeps the clusters' data below TMPDIR. Each unit runs once for each partition
# count in PARTITIONS ("1 16"), and has LIMIT seconds (1200). It needs tclsh and the source of Redis:
#
#   make suite SUITE=../redis-7.0.15 UNITS="type/hash expire" PARTITIONS=1 PORT=7400
#
# By default, it runs the 15 units on data types, keys, expiry, transactions and the protocol, without the tests of internal
# encodings, DEBUG, replication and persistence. Redis passes 987 of these tests. Understudy passes 980, and skip.txt skips
# seven: four need BUSY and SCRIPT KILL, two need SAVE or SHUTDOWN, and one needs jemalloc.
#
# These further units can be named. They skip MIGRATE, killing scripts and changes of maxmemory, which are not supported.
#
#   Unit                 Passed          Remaining tests
#   scripting            168 of 172      Two need string.dump, and two set min-replicas-to-write or maxmemory.
#   functions            83 of 83
#   pubsub               29 of 29
#   type/stream          61 of 63        Two change the size of a stream's blocks.
#   type/stream-cgroups  Up to 48 of 48  Three may fail, because they remove a stream without waiting for its reader to block.
#   geo                  59 of 59
#   hyperloglog          19 of 20        One expects PFCOUNT to store its estimate.
#   dump                 8 of 8
#
# Some units send over 100,000 commands one at a time, so TMPDIR=/dev/shm helps. One test in type/list expects commands on two
# connections to run in the order sent, and can hang on a busy machine.
set -euo pipefail

if [[ $# -lt 4 || ! -f $2/tests/test_helper.tcl ]] || ! command -v tclsh >/dev/null; then
	echo "make suite needs tclsh, and SUITE=directory with the source of Redis 7.0.15" >&2
	exit 2
fi
program=$1 suite=$2 port=$3 logs=$4
shift 4
[[ $# -gt 0 ]] || set -- type/{string,incr,list,list-2,list-3,set,hash,zset} expire keyspace scan multi protocol quit other

profile=(
	--durable --cluster-mode --ignore-encoding --ignore-digest
	--tags "-needs:debug -needs:repl -needs:save -needs:config-maxmemory -needs:config-resetstat"
	--skipfile "$(realpath "$(dirname "$0")")/skip.txt"
)

# A test that fails leaves keys and settings behind, so each unit has a cluster of its own.
start_cluster() {
	"$program" dev --partitions "$partitions" --port "$port" --data "$work/data" --http off >"$1" 2>&1 &
	cluster=$!
	until grep -qs Ctrl-C "$1"; do
		kill -0 "$cluster" 2>/dev/null || { cat "$1" >&2; exit 2; }
		sleep 0.1
	done
}

stop_cluster() {
	if kill "$cluster" 2>/dev/null; then wait "$cluster" || true; fi
	cluster=
	rm -rf "$work/data"
}

# results prints the lines of a log that begin with one of the given verdicts.
results() { sed '/The following tests failed/,$d' "$1" | grep -aE "^\[($2)\]: " || true; }

row() { printf '%-12s %7s %7s %8s %8s\n' "$@"; }

work=$(mktemp -d) cluster=
trap 'stop_cluster; rm -rf "$work"' EXIT
cp -R "$suite/tests" "$work" # the suite writes below its own directory

# run_units prints a table of results for one partition count.
run_units() {
	local passed=0 failed=0 skipped=0 first=$SECONDS
	mkdir -p "$logs/$partitions"
	printf '\npartitions: %s\n' "$partitions"
	row unit passed failed skipped seconds
	for unit; do
		name=$logs/$partitions/${unit##*/} began=$SECONDS status=0
		rm -f "$name.cluster.log"
		start_cluster "$name.cluster.log"
		(cd "$work" && TERM=dumb timeout --foreground "${LIMIT:-1200}" tclsh tests/test_helper.tcl "${profile[@]}" \
			--host 127.0.0.1 --port "$port" --baseport $((port + 299)) --single "unit/$unit") >"$name.log" 2>&1 </dev/null || status=$?
		stop_cluster
		grep -q 'The End' "$name.log" || echo "[err]: the unit did not finish: exit code $status" >>"$name.log"

		ok=$(results "$name.log" ok | wc -l)
		err=$(results "$name.log" err | wc -l)
		skip=$(results "$name.log" 'ignore|skip' | wc -l)
		row "$unit" $ok $err $skip $((SECONDS - began))
		results "$name.log" err | sed 's/^/    /'
		passed=$((passed + ok)) failed=$((failed + err)) skipped=$((skipped + skip))
	done
	row total $passed $failed $skipped $((SECONDS - first))
	failures=$((failures + failed))
}

failures=0
for partitions in ${PARTITIONS:-1 16}; do
	run_units "$@"
done
echo "logs are in $logs"
[[ $failures -eq 0 ]]
