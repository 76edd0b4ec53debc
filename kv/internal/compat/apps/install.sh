#!/usr/bin/env bash
# Installs the applications that apps_test.go runs. It needs Debian 12, npm and micromamba. Only the Debian packages are
# installed outside the repository, and only if this runs as root.
set -euo pipefail
cd "$(dirname "$0")"

for program in apt-get npm micromamba; do
	command -v $program >/dev/null || { echo "make apps needs $program" >&2; exit 1; }
done

# Debian replaces a package's revision with each security update, so only upstream versions are pinned.
missing=()
for package in 'ruby-sidekiq=6.4.1*' 'python3-channels-redis=4.0.0*' 'php-cli=2:8.2*' 'php-redis=5.3.7*' 'redis-tools=5:7.0.15*' \
	'prometheus-redis-exporter=1.45.0*' 'php-predis=1.1.10*' 'haproxy=2.6.12*' 'redis-sentinel=5:7.0.15*' 'redis-server=5:7.0.15*' \
	'iproute2=6.1.0*' 'nftables=1.0.6*'; do
	[[ $(dpkg-query --show --showformat '${Package}=${Version}' "${package%=*}" 2>/dev/null) == $package ]] || missing+=("$package")
done
if [[ ${#missing[@]} -gt 0 ]]; then
	[[ $EUID == 0 ]] || { echo "run this first: sudo apt-get install ${missing[*]@Q}" >&2; exit 1; }
	apt-get update --quiet
	apt-get install --quiet --yes --no-install-recommends "${missing[@]}"
fi

python=../../../../bin/apps/python
if ! cmp --silent environment.yml $python/environment.yml; then
	micromamba create --quiet --yes --prefix "$(realpath --canonicalize-missing $python)" --file environment.yml
	cp environment.yml $python
fi

npm ci --ignore-scripts --no-audit --no-fund
