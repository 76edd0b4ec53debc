package main

import (
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"runtime"
	"slices"
	"strconv"
	"strings"
	"testing"

	"github.com/goccy/go-yaml"

	"github.com/understudy-kv/understudy/cmd/internal/cli"
)

// The versions that release 0.7 had. Its packages were named 0.0.0+TIME.COMMIT.
const releasedVersion, releasedChart = "0.8.0", "1.2.0"

func versionNumbers(t *testing.T, version string) (numbers []int) {
	t.Helper()
	version = strings.TrimSuffix(version, "-dev") // between two releases
	if !regexp.MustCompile(`^\d+\.\d+\.\d+$`).MatchString(version) {
		t.Fatalf("version %q is not of the form 1.2.3", version)
	}
	for part := range strings.SplitSeq(version, ".") {
		number, _ := strconv.Atoi(part)
		numbers = append(numbers, number)
	}
	return numbers
}

func TestTheChartHasTheVersionAndBothRise(t *testing.T) {
	text, err := deployFiles.ReadFile("deploy/Chart.yaml")
	if err != nil {
		t.Fatal(err)
	}
	var chart struct {
		Version    string
		AppVersion string `yaml:"appVersion"`
	}
	if err := yaml.Unmarshal(text, &chart); err != nil {
		t.Fatal(err)
	}
	if chart.AppVersion != cli.Version() {
		t.Errorf("the chart's appVersion is %q, but the version is %q", chart.AppVersion, cli.Version())
	}
	for released, present := range map[string]string{releasedVersion: cli.Version(), releasedChart: chart.Version} {
		if slices.Compare(versionNumbers(t, present), versionNumbers(t, released)) <= 0 {
			t.Errorf("version %s is not above the released %s", present, released)
		}
	}
}

func TestVersionLine(t *testing.T) {
	committed, err := os.ReadFile("../internal/cli/VERSION")
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { cli.ReleaseVersion, cli.ReleaseCommit = "", "" })
	platform := " " + runtime.Version() + " " + runtime.GOOS + "/" + runtime.GOARCH
	for _, c := range []struct{ version, commit, want string }{
		{"", "", "understudy " + strings.TrimSpace(string(committed)) + platform + "\n"},
		{"1.2.3", "0123456789ab", "understudy 1.2.3" + platform + " commit 0123456789ab\n"},
	} {
		cli.ReleaseVersion, cli.ReleaseCommit = c.version, c.commit
		if _, out, _ := understudy(t, "version"); out != c.want {
			t.Errorf("got %q, want %q", out, c.want)
		}
	}
}

// fakeGo stands in for the go command. Its only build is a script that does nothing, and it logs its arguments.
const fakeGo = `#!/usr/bin/env bash
echo "$*" >>"$0.log"
[[ $1 == build ]] || exit 0
while [[ $1 != -o ]]; do shift; done
[[ -d $2 ]] && file=$2/understudy || file=$2
echo '#!/bin/sh' >"$file" && chmod +x "$file"
`

func TestReleaseTakesTheCommittedVersionUnlessOneIsGiven(t *testing.T) {
	if testing.Short() || runtime.GOOS != "linux" {
		t.Skip("short: packs the manual twice, with GNU tar")
	}
	for given, want := range map[string]string{"": cli.Version(), "v1.2.3-rc.1": "1.2.3-rc.1"} {
		dir := t.TempDir()
		goCommand := filepath.Join(dir, "go")
		if err := os.WriteFile(goCommand, []byte(fakeGo), 0o755); err != nil {
			t.Fatal(err)
		}
		script := exec.CommandContext(t.Context(), "cmd/release/release.sh", dir, "darwin/arm64")
		script.Dir, script.Env = "../..", append(os.Environ(), "GO="+goCommand, "VERSION="+given)
		if output, err := script.CombinedOutput(); err != nil {
			t.Fatalf("%v\n%s", err, output)
		}
		if _, err := os.Stat(filepath.Join(dir, "understudy_"+want+"_darwin_arm64.tar.gz")); err != nil {
			t.Error(err)
		}
		if log, _ := os.ReadFile(goCommand + ".log"); !strings.Contains(string(log), "-X main.releaseVersion="+want+" ") {
			t.Errorf("the binary was not linked with version %s:\n%s", want, log)
		}
	}
}
