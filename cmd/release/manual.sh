#!/usr/bin/env bash
# Copies the manual to a directory, with every file that its links lead to. The files keep their paths, so the links
# work without the source tree. release.sh runs it from the top of the repository.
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

# copy copies the file or directory $1, and follows the links of each page.
copy() {
	local path=$1 directory next
	[[ ! -f $out/$path ]] || return 0
	if [[ -d $path ]]; then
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

for path in ./LICENSE ./README.md ./docs/examples; do
	copy $path
done
