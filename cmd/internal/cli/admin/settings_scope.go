package admin

import (
	"fmt"
	"slices"
	"strconv"
	"strings"

	"github.com/spf13/pflag"

	"github.com/understudy-kv/understudy/cmd/internal/cli"
	"github.com/understudy-kv/understudy/kv/scope"
	"github.com/understudy-kv/understudy/kv/store"
)

// scopeFlags are the three flags that confine a setting to some keys.
type scopeFlags struct {
	stem      string // the first word of their names
	databases []string
	prefixes  []string
	anyPrefix bool
}

// add defines the flags. The effect completes the words "keys that".
func (f *scopeFlags) add(flags *pflag.FlagSet, stem, effect string) {
	f.stem = stem
	flags.StringSliceVar(&f.databases, stem+"-databases", nil, "`numbers` of the only databases whose keys "+effect+", separated by commas, or all")
	flags.StringArrayVar(&f.prefixes, stem+"-prefix", nil, "`prefix` of the only keys that "+effect+"; repeat the flag for several "+
		`prefixes, which replace the previous ones. In double quotes, it may have escapes such as \x00`)
	flags.BoolVar(&f.anyPrefix, stem+"-any-prefix", false, "remove the prefixes, so that keys of any name "+effect)
	cli.NotFromEnvironment(flags, stem+"-databases", stem+"-prefix", stem+"-any-prefix")
}

// parse returns the parts of a scope that the flags replace.
func (f *scopeFlags) parse(flags *pflag.FlagSet) (s scope.Scope, parts scope.Parts, err error) {
	if flags.Changed(f.stem + "-databases") {
		parts |= scope.DatabasesPart
		s.Databases, err = f.parseDatabases()
		if err != nil {
			return s, 0, err
		}
	}
	if f.anyPrefix && len(f.prefixes) > 0 {
		return s, 0, fmt.Errorf("--%[1]s-any-prefix and --%[1]s-prefix exclude each other", f.stem)
	}
	if f.anyPrefix || len(f.prefixes) > 0 {
		parts |= scope.PrefixesPart
	}
	s.Prefixes, err = parseScopePrefixes(f.stem, f.prefixes)
	return s, parts, err
}

// parseDatabases returns the [scope.Scope.Databases] for a list of numbers.
func (f *scopeFlags) parseDatabases() (bits uint16, err error) {
	list := f.databases
	if len(list) == 1 && strings.EqualFold(list[0], "all") {
		return 0, nil
	}
	invalid := fmt.Errorf("--%s-databases %q: list numbers from 0 to %d, or write all", f.stem, strings.Join(list, ","), store.Databases-1)
	if len(list) == 0 {
		return 0, invalid
	}
	for _, text := range list {
		db, err := strconv.ParseUint(strings.TrimSpace(text), 10, 8)
		if err != nil || db >= store.Databases {
			return 0, invalid
		}
		bits |= 1 << db
	}
	return bits, nil
}

func parseScopePrefixes(stem string, texts []string) (prefixes []string, err error) {
	for _, text := range texts {
		prefix, err := parsePrefix(text)
		if err != nil {
			return nil, fmt.Errorf("--%s-prefix %q: %w", stem, text, err)
		}
		if prefix == "" {
			return nil, fmt.Errorf("--%[1]s-prefix %[2]q would match every key: use --%[1]s-any-prefix if you mean that", stem, text)
		}
		if !slices.Contains(prefixes, prefix) {
			prefixes = append(prefixes, prefix)
		}
	}
	if err := (scope.Scope{Prefixes: prefixes}).Validate(); err != nil {
		return nil, fmt.Errorf("--%s-prefix: %w", stem, err)
	}
	return prefixes, nil
}

// A ScopeStatus is a scope, as settings prints it.
type ScopeStatus struct {
	Databases []int `json:"databases,omitempty"`
	// Prefixes are in the form that the flags read, which has quotes only where they are needed.
	Prefixes []string `json:"prefixes,omitempty"`
}

func newScopeStatus(s scope.Scope) ScopeStatus {
	status := ScopeStatus{Databases: s.DatabaseList()}
	for _, prefix := range s.Prefixes {
		if quoted := strconv.Quote(prefix); quoted[1:len(quoted)-1] != prefix || strings.Contains(prefix, "*") {
			prefix = quoted
		}
		status.Prefixes = append(status.Prefixes, prefix)
	}
	return status
}

// scope is the inverse of newScopeStatus.
func (s ScopeStatus) scope(stem string) (keys scope.Scope, err error) {
	for _, db := range s.Databases {
		if db < 0 || db >= store.Databases {
			return keys, fmt.Errorf("there is no database %d", db)
		}
		keys.Databases |= 1 << db
	}
	keys.Prefixes, err = parseScopePrefixes(stem, s.Prefixes)
	return keys, err
}
