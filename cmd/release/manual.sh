#!/usr/bin/env bash
# Copies the manual to a directory, with every file that its links lead to. The files keep their paths, so the links
# work without the source tree. Each former path in docs/moved.txt gets a pointer to its present page. release.sh runs
# this script from the top of the repository.
#
#   manual.sh DIRECTORY
set -euo pipefail

top=$(pwd -P) out=${1:?usage: manual.sh DIRECTORY}

# links prints the paths that the page $1 links to outside its code blocks, relative to that page.
links() {
	awk '
		/^ *```/ { code = !code }
		!code {
			while (match($0, /\]\([^)#: ]+[)#]/)) {
				print substr($0, RSTART + 2, RLENGTH - 3)
				$0 = substr($0, RSTART + RLENGTH)
			}
		}' "$1"
}

# copy copies the file or directory $1, and follows the links of each page. Of a Go package outside the folder docs, it
# copies only the file with the package comment, so that a link to a package does not bring its source tree.
copy() {
	local path=$1 directory next overview
	[[ ! -f $out/$path ]] || return 0
	if [[ -d $path ]]; then
		overview=$(grep -ls "^// Package ${path##*/} " "$path"/*.go | head -n 1 || true)
		if [[ -n $overview && $(cd "$path" && pwd -P) != "$top"/docs/* ]]; then
			copy "$overview"
			return
		fi
		for next in "$path"/*; do
			copy "$next"
		done
		return
	fi
	directory=$(cd "${path%/*}" && pwd -P)
	directory=.${directory#"$top"}
	mkdir -p "$out/$directory"
	cp "$path" "$out/$directory"
	if [[ $path == *.md ]]; then
		for next in $(links "$path"); do
			copy "$directory/$next"
		done
	fi
}

# point writes a pointer of one line at the former path $1, which leads to the page $2.
point() {
	local old=$1 new=$2 slashes=${1//[!\/]/}
	local link=${slashes//\//../}$new
	mkdir -p "$out/${old%/*}"
	case $old in
	*.svg) echo "<svg xmlns=\"http://www.w3.org/2000/svg\"><a href=\"$link\"><text y=\"20\">See $new</text></a></svg>" ;;
	*) echo "This page has moved to [$new]($link)." ;;
	esac >"$out/$old"
}

# Every page is copied even if no page links to it, and so are the other files that earlier releases print or install.
for path in ./{LICENSE,README.md,CHANGELOG.md,CONTRIBUTING.md} ./docs/{,*/}*.md \
	./docs/{examples,images,internals,testdata/imports.txt,tracing/tracing.go}; do
	copy "$path"
done
while read -r old new; do
	[[ -z $old || $old == '#'* ]] || point "$old" "$new"
done <docs/moved.txt
