#!/usr/bin/env bash
# Completes RedisShake's copy of Understudy in Redis. Start it while the writers and RedisShake still run. It does the
# slow work first, and then asks you to stop the writers. It deletes the keys in Redis that Understudy lacks.
# See docs/operate/back-to-redis.md.
set -euo pipefail
export LC_ALL=C

if [[ $# != 2 ]]; then
	echo "usage: $0 redis://UNDERSTUDY redis://REDIS" >&2
	exit 2
fi
source=$1
target=$2
timeout=${TIMEOUT:-60}
name=back-to-redis:$$:$RANDOM
work=$(mktemp -d)
trap 'kill $(jobs -p) 2>/dev/null || true; rm -r "$work"' EXIT

fail() {
	echo "$*" >&2
	exit 1
}

# await WHAT COMMAND repeats a command until it succeeds.
await() {
	local deadline=$((SECONDS + timeout))
	until "${@:2}"; do
		((SECONDS < deadline)) || fail "timed out after $timeout s waiting for $1"
		sleep 0.02
	done
}

# run URL DB [COMMAND] runs one command, or the commands on standard input, and fails if a reply is an error.
# Replies quote their keys in the syntax that commands accept, so any key is safe on one line.
run() {
	local replies
	replies=$(redis-cli -e --no-auth-warning --no-raw -u "$1" -n "$2" "${@:3}" 2>&1) || fail "$replies"
	if grep -m 1 -E '^(\(error\)|Error|Could not connect)' <<<"$replies" >&2; then
		exit 1
	fi
	echo "$replies"
}

# quoted prints the quoted strings of replies without their numbering.
quoted() {
	sed -n 's/^[ 0-9)]*"/"/p'
}

# databases URL prints the numbers of the databases that hold keys.
databases() {
	run "$1" 0 INFO keyspace | sed -n 's/^db\([0-9]*\):.*/\1/p'
}

# scan URL DB [OPTIONS] prints the sorted keys of a database.
scan() {
	local cursor=0 page
	while :; do
		page=$(run "$1" "$2" SCAN "$cursor" COUNT 5000 "${@:3}")
		tail -n +2 <<<"$page" | quoted
		cursor=$(sed -n '1 s/^1) "\(.*\)"/\1/p' <<<"$page")
		[[ $cursor != 0 ]] || break
	done | sort -u
}

# for_keys URL DB LUA runs Lua code for each key on standard input, and prints the keys for which it returns true.
for_keys() {
	local script="local function f(key) $3 end
		local chosen = {}
		for _, key in ipairs(KEYS) do if f(key) then table.insert(chosen, key) end end
		return chosen"
	awk -v script="${script//$'\n'/ }" '
		function send() { if (n > 0) printf "EVAL \"%s\" %d%s\n", script, n, keys; n = 0; keys = "" }
		{ keys = keys " " $0 }
		++n == 500 { send() }
		END { send() }
	' | run "$1" "$2" | quoted
}

# existing URL DB prints those keys on standard input that exist.
existing() {
	for_keys "$1" "$2" "return redis.call('EXISTS', key) == 1"
}

# A key can expire before RedisShake has read its new TTL, and before the expiry is announced, so setting a TTL counts as a
# removal. So does an arrival, which can bring a TTL as well as a consumer group.
removals='del|expire|hexpire|expired|evicted|rename_from|move_from'
arrivals='xgroup-create|rename_to|move_to|copy_to|restore'

# record subscribes to those events.
record() {
	local events
	IFS='|' read -r -a events <<<"$removals|$arrivals"
	touch "$work/events"
	redis-cli --no-auth-warning --csv -u "$source" PSUBSCRIBE "${events[@]/#/__keyevent@*__:}" >>"$work/events" </dev/null &
	await "the subscription to notifications" has_recorded ${#events[@]} '"psubscribe"'
}

# has_recorded COUNT TEXT reports whether COUNT of the recorded lines contain the text.
has_recorded() {
	[[ $(grep -c -F "$2" "$work/events") == "$1" ]]
}

# recorded DB EVENTS prints the keys of the recorded events.
recorded() {
	sed -E -n "s/^\"pmessage\",\"[^\"]*\",\"__keyevent@$1__:($2)\",//p" "$work/events"
}

# has_all KEYS reports whether Redis has all the keys.
has_all() {
	[[ $(run "$target" 0 EXISTS "$@") == "(integer) $#" ]]
}

# catch_up STAGE returns when all earlier writes have been copied and recorded. A partition's notifications arrive in order,
# and RedisShake copies in that order, so a marker that has arrived follows all earlier writes of its partition.
catch_up() {
	local markers
	mapfile -t markers < <(seq -f "$name:$1:{%g}" 1000)
	printf 'MSET%s\n' "$(printf ' %s 1' "${markers[@]}")" | run "$source" 0 >/dev/null
	if ! (await "RedisShake to catch up; check that it runs and that notifications are on" has_all "${markers[@]}"); then
		run "$source" 0 DEL "${markers[@]}" >/dev/null
		exit 1
	fi
	run "$source" 0 DEL "${markers[@]}" >/dev/null
	run "$target" 0 DEL "${markers[@]}" >/dev/null
	await "notifications; the subscription may have been disconnected" has_recorded ${#markers[@]} "__:del\",\"$name:$1:"
}

about_source=$(run "$source" 0 INFO server)
about_target=$(run "$target" 0 INFO server)
[[ $about_source == *understudy_version:* ]] || fail "the first server is not Understudy"
[[ $about_target != *understudy_version:* ]] || fail "the second server is not Redis"

# While the writers run, find the streams and the keys that only one side has. The events cover later changes.
record
catch_up before
in_source=$(databases "$source")
in_target=$(databases "$target")
touch "$work"/{suspects,streams}.{0..15}
for db in $(printf '%s\n' "$in_source" "$in_target" | sort -nu); do
	scan "$source" "$db" TYPE stream >"$work/streams.$db"
	scan "$source" "$db" >"$work/source"
	scan "$target" "$db" >"$work/target"
	sort "$work/source" "$work/target" | uniq -u >"$work/suspects.$db"
done

echo "Ready. Stop the writers, and then press Enter."
read -r || fail "standard input was closed; the copy is not complete"

# Reading and acknowledging in a consumer group have no notification. Creating a group has one.
catch_up stopped
in_source=$(databases "$source")
for db in $in_source; do
	recorded "$db" "$arrivals" | sort -u - "$work/streams.$db" | for_keys "$source" "$db" "
		if redis.call('TYPE', key).ok == 'stream' then
			redis.call('XGROUP', 'CREATE', key, '$name', 0)
			redis.call('XGROUP', 'DESTROY', key, '$name')
		end"
done
catch_up streams

# RedisShake leaves some removed keys behind, such as the old name of a renamed key.
in_target=$(databases "$target")
for db in $(printf '%s\n' "$in_source" "$in_target" | sort -nu); do
	recorded "$db" "$removals|$arrivals" | sed "/^\"$name:/d" | sort -u - "$work/suspects.$db" >"$work/suspects"
	# Redis is asked first, so that a key that expires in between does not count as missing.
	existing "$target" "$db" <"$work/suspects" >"$work/target"
	existing "$source" "$db" <"$work/suspects" >"$work/source"
	missing=$(comm -23 "$work/source" "$work/target" | wc -l)
	((missing == 0)) || fail "database $db: Redis lacks $missing keys; do not switch over"
	deleted=$(comm -13 "$work/source" "$work/target" | for_keys "$target" "$db" "return redis.call('UNLINK', key) == 1" | wc -l)
	echo "database $db: $deleted leftover keys deleted"
done

# RedisShake copies only keys.
libraries=$(run "$source" 0 FUNCTION DUMP)
echo "FUNCTION RESTORE $libraries REPLACE" | run "$target" 0 >/dev/null
echo "The copy is complete."
