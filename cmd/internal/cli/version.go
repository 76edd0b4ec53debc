package cli

import "runtime/debug"

// Program is the name under which the binary was started. Commands that are printed for the user to paste begin with it.
var Program = "understudy"

// ReleaseVersion is the version of a release build. It is empty in other builds.
var ReleaseVersion string

// Version returns the version of the release, or else the commit or module version that the binary was built from.
func Version() string {
	if ReleaseVersion != "" {
		return ReleaseVersion
	}
	info, ok := debug.ReadBuildInfo()
	if !ok {
		return "unknown"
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
		return info.Main.Version
	}
	return revision + modified
}
