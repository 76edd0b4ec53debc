#!/bin/sh
# Runs Debian's Prometheus against three real nodes, kills one node, and checks the scraped metrics.
# The package is not installed, but unpacked into a temporary directory. CI does not run this script,
# because it needs apt-get, curl, redis-cli and a download of 30 MB or more.
#
#   kv/server/metrics/prometheus.sh [FIRST-PORT]
set -eu
port=${1:-24300}
cd "$(dirname "$0")/../../.."
work=$(mktemp -d)
pids=
trap 'kill $pids 2>/dev/null || true; wait; rm -rf "$work"' EXIT INT TERM

go build -o "$work/understudy" ./cmd/understudy
(cd "$work" && apt-get download -q prometheus >/dev/null && dpkg -x prometheus_*.deb .)

members= targets=
for i in 1 2 3; do
  members="$members${members:+,}$i=127.0.0.1:$((port + 10 + i))/127.0.0.1:$((port + i))"
  targets="$targets${targets:+,}'127.0.0.1:$((port + 20 + i))'"
done
for i in 1 2 3; do
  "$work/understudy" serve --node $i --members "$members" --data-dir "$work/$i" \
    --http "127.0.0.1:$((port + 20 + i))" --log-level error >/dev/null &
  pids="$pids $!"
  eval "node$i=$!"
done
cat >"$work/prometheus.yml" <<YAML
global: {scrape_interval: 1s}
scrape_configs: [{job_name: understudy, static_configs: [{targets: [$targets]}]}]
YAML
"$work/usr/bin/prometheus" --config.file="$work/prometheus.yml" --storage.tsdb.path="$work/tsdb" \
  --web.listen-address="127.0.0.1:$port" --log.level=error &
pids="$pids $!"

# ask prints the sum of a query, or nothing.
ask() {
  curl -sf --get "http://127.0.0.1:$port/api/v1/query" --data-urlencode "query=$1" |
    sed -n 's/.*"value":\[[^,]*,"\([^"]*\)".*/\1/p'
}
# expect waits until a query has a value.
expect() {
  for _ in $(seq 60); do
    if [ "$(ask "$1")" = "$2" ]; then echo "ok    $1 = $2"; return; fi
    sleep 0.5
  done
  echo "FAIL  $1 is $(ask "$1"), not $2"
  exit 1
}

for i in 1 2 3; do
  "$work/understudy" ready --addr "127.0.0.1:$((port + 10 + i))" --wait 1m
done
expect 'sum(up{job="understudy"})' 3
expect 'sum(understudy_ready)' 3
expect 'sum(understudy_replicas{state="leader"})' 16
expect 'sum(understudy_warning)' 0
for i in $(seq 100); do redis-cli -c -p $((port + 1)) set "key$i" value >/dev/null; done
expect 'sum(understudy_partition_keys)' 100
kill -9 "$node2"
expect 'sum(up{job="understudy"})' 2
expect 'sum(understudy_ready)' 2
expect 'sum(understudy_peer_up{node="2"})' 0
expect 'sum(understudy_replicas{state="leader"})' 16
expect 'sum(understudy_partition_keys)' 100
expect 'sum(increase(understudy_leader_changes_total[1m])) > bool 0' 1
expect 'sum(rate(understudy_disk_sync_duration_seconds_count[1m])) > bool 0' 1
