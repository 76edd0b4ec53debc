#!/usr/bin/env bash
# Builds a release: an archive for each target, deb and rpm packages for each Linux target, and their checksums.
# "make release" runs it from the top of the repository.
#
#   release.sh DIRECTORY [OS/ARCH...]
#
# VERSION overrides the version, which is in the file cmd/internal/cli/VERSION. Package managers upgrade only to a higher
# version, so give a build between two releases its own, such as 1.2.3+build.2. MAINTAINER sets the name and address in
# the packages. SOURCE_DATE_EPOCH overrides the time of all files, which is the commit's time, so the same commit and Go
# version give the same bytes. Nothing is signed.
set -euo pipefail
umask 022
export LC_ALL=C TZ=UTC CGO_ENABLED=0

fail() {
	echo "release: $*" >&2
	exit 1
}

# notices prints the licenses of the code that is linked into the binary for the current GOOS and GOARCH.
notices() {
	local module directory file found
	{
		echo "Go $("$go" env GOROOT)"
		"$go" list -deps -f '{{with .Module}}{{if not .Main}}{{.Path}} {{.Dir}}{{end}}{{end}}' ./cmd/understudy | sort -u
	} | while read -r module directory; do
		found=
		for file in "$directory"/{LICEN[CS]E,COPYING,NOTICE}*; do
			[[ -f $file ]] || continue
			printf '==== %s: %s\n\n%s\n\n' "$module" "${file##*/}" "$(<"$file")"
			found=yes
		done
		[[ -n $found ]] || echo "release: warning: found no license file of $module" >&2
	done
}

# stage_shared copies the files that are the same for all targets to the directory $1.
stage_shared() {
	local shell host=$work/understudy
	mkdir -p "$1/completions"
	cp -R "$work/manual/." "$1"
	cp -R cmd/understudy/deploy "$1"
	"$go" build -trimpath -buildvcs=false -o "$host" ./cmd/understudy
	for shell in bash zsh fish; do
		"$host" completion $shell >"$1/completions/understudy.$shell"
	done
	"$host" --help | sed -e 's/\\/\\e/g' -e 's/-/\\-/g' -e 's/^/\\\&/' >"$work/help"
	sed -e "/^@HELP@/{r $work/help" -e 'd;}' cmd/release/understudy.1 >"$1/understudy.1"
}

# build_target writes the archive and the packages for the current GOOS and GOARCH.
build_target() {
	local name=understudy_${VERSION}_${GOOS}_$GOARCH entry format
	cp -R "$work/shared" "$work/$name"
	"$go" build -trimpath -buildvcs=false -ldflags "-s -w -X main.releaseVersion=$VERSION -X main.releaseCommit=$commit" \
		-o "$work/$name" ./cmd/understudy
	notices >"$work/$name/THIRD-PARTY-NOTICES"
	chmod -R u=rwX,go=rX "$work/$name"
	"$tar" -C "$work" --format=ustar --sort=name --owner=0 --group=0 --numeric-owner --mtime="@$SOURCE_DATE_EPOCH" -cf - "$name" |
		gzip -n >"$work/out/$name.tar.gz"
	[[ $GOOS == linux ]] || return 0
	"$tar" -C "$work" -xzf "$work/out/$name.tar.gz" # fixes the times of the files, some of which nfpm copies
	cp cmd/release/{copyright,lintian-overrides,needrestart.conf,*install.sh,*remove.sh} "$work/$name"
	mkdir "$work/$name/manual"
	for entry in "$work"/manual/*; do
		mv "$work/$name/${entry##*/}" "$work/$name/manual"
	done
	gzip -9n "$work/$name/understudy.1"
	for format in deb rpm; do
		(cd "$work/$name" && "$nfpm" package --config "$top/cmd/release/nfpm.yaml" --packager $format --target "$work/out" >/dev/null)
	done
}

[[ $# -gt 0 ]] || fail "usage: release.sh DIRECTORY [OS/ARCH...]"
top=$PWD out=$1 go=${GO:-go}
shift
[[ $# -gt 0 ]] || set -- linux/amd64 linux/arm64 darwin/amd64 darwin/arm64
for target; do
	[[ $target =~ ^(linux|darwin)/(amd64|arm64)$ ]] || fail "unknown target $target: use linux or darwin, with /amd64 or /arm64"
done
tar=$(command -v gtar || command -v tar)
[[ $("$tar" --version) == *'GNU tar'* ]] || fail "GNU tar is needed; on macOS, run 'brew install gnu-tar'"

commit=
if [[ -e .git ]]; then
	changes=$(git --no-optional-locks status --porcelain)
	commit=$(git rev-parse --short=12 HEAD)${changes:++changes}
	: "${SOURCE_DATE_EPOCH:=$(git log -1 --format=%ct)}"
fi
: "${VERSION:=$(<cmd/internal/cli/VERSION)}"
export VERSION=${VERSION#v} SOURCE_DATE_EPOCH=${SOURCE_DATE_EPOCH:-$(date +%s)}
export MAINTAINER=${MAINTAINER:-Understudy maintainers <maintainers@understudy.invalid>}
[[ $VERSION =~ ^[0-9]+\.[0-9]+\.[0-9]+(-[0-9A-Za-z.]+)?(\+[0-9A-Za-z.]+)?$ ]] ||
	fail "version $VERSION is not of the form 1.2.3 or 1.2.3-rc.1"

work=$(mktemp -d)
trap 'rm -rf "$work"' EXIT
mkdir "$work/out"
cmd/release/manual.sh "$work/manual"
stage_shared "$work/shared"
nfpm=$work/nfpm
[[ $* != *linux* ]] || "$go" build -C cmd/release -trimpath -buildvcs=false -o "$nfpm" github.com/goreleaser/nfpm/v2/cmd/nfpm
for target; do
	echo "building understudy $VERSION for $target"
	GOOS=${target%/*} GOARCH=${target#*/} build_target
done
(
	cd "$work/out"
	if command -v sha256sum >/dev/null; then sha256sum understudy*; else shasum -a 256 understudy*; fi >SHA256SUMS
)

# The previous release goes only now that this one is complete.
mkdir -p "$out"
rm -f "$out"/understudy[_-]*.{tar.gz,deb,rpm}
mv "$work"/out/* "$out"
ls -1 "$out"/*
