package cli

import (
	"cmp"
	_ "embed"
	"runtime/debug"
	"strings"
)

// Program is the name under which the binary was started. Commands that are printed for the user to paste begin with it.
var Program = "understudy"

// committedVersion is the number of this release. cmd/release/release.sh reads the same file, and a test compares it
// with the appVersion of the Helm chart.
//
//go:embed VERSION
var committedVersion string

// ReleaseVersion and ReleaseCommit describe a build by "make release". They are empty in other builds.
var ReleaseVersion, ReleaseCommit string

// Version returns the number of the release, such as 1.2.3. It is only shown to people and monitoring: nodes and
// clients decide what they may send by feature levels.
func Version() string {
	return cmp.Or(ReleaseVersion, strings.TrimSpace(committedVersion))
}

// Commit returns the commit that the binary was built from, or "" if the build did not record it.
func Commit() string {
	info, ok := debug.ReadBuildInfo()
	if ReleaseCommit != "" || !ok {
		return ReleaseCommit
	}
	revision, modified := "", ""
	for _, s := range info.Settings {
		switch {
		case s.Key == "vcs.revision":
			revision = s.Value[:min(12, len(s.Value))]
		case s.Key == "vcs.modified" && s.Value == "true":
			modified = "+changes"
		}
	}
	if revision == "" {
		return ""
	}
	return revision + modified
}
