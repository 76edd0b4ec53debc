package main

import (
	"os"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/spf13/pflag"
)

// The manual must list exactly the flags of the server and client subcommands, with their defaults.
func TestManualListsFlags(t *testing.T) {
	manual, err := os.ReadFile("../../docs/configuration.md")
	if err != nil {
		t.Fatal(err)
	}
	listed := map[string]string{} // the defaults
	for _, row := range regexp.MustCompile("(?m)^\\| (`--[^|]*) \\|([^|]*)\\|").FindAllStringSubmatch(string(manual), -1) {
		for _, flag := range strings.Fields(row[1]) {
			listed[strings.Trim(flag, "`-")] += row[2]
		}
	}
	root, known := newRoot(), []string{}
	for _, verb := range []string{"init", "serve", "dev", "status", "ready", "get", "put", "del", "incr", "cas",
		"node list", "node drain", "node remove", "node keep", "settings", "partitions", "upgrade", "backup",
		"archive follow", "archive list", "archive restore", "archive verify", "archive forget",
		"recover inspect", "recover plan", "recover apply", "recover undo"} {
		cmd, _, err := root.Find(strings.Fields(verb))
		if err != nil {
			t.Fatal(err)
		}
		cmd.Flags().VisitAll(func(f *pflag.Flag) {
			known = append(known, f.Name)
			defaults, found := listed[f.Name]
			initial := strings.Trim(f.DefValue, "[]")
			if !found {
				t.Errorf("the manual does not explain %s --%s", verb, f.Name)
			} else if !slices.Contains([]string{"", "0", "0s", "false"}, initial) && !strings.Contains(defaults, "`"+initial+"`") {
				t.Errorf("the default of %s --%s is %s; the manual says %s", verb, f.Name, initial, defaults)
			}
		})
	}
	for flag := range listed {
		if !slices.Contains(known, flag) {
			t.Errorf("the manual explains --%s, which there is not", flag)
		}
	}
}
