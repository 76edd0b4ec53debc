package cli

import (
	"errors"
	"fmt"
	"os"
	"regexp"
	"slices"
	"strings"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/understudy-kv/understudy/sim/plan"
)

// VariablePrefix begins the name of every environment variable that sets a flag.
const VariablePrefix = "UNDERSTUDY_"

// VariablesOf returns the variables that can set a flag, in order of precedence.
func VariablesOf(f *pflag.Flag) []string {
	if names, ok := f.Annotations[variablesAnnotation]; ok {
		return names
	}
	return []string{UsualVariable(f)}
}

// UsualVariable returns the variable that is named after a flag.
func UsualVariable(f *pflag.Flag) string {
	return VariablePrefix + strings.ToUpper(strings.ReplaceAll(f.Name, "-", "_"))
}

const variablesAnnotation = "variables"

// SetVariables makes a flag read the given variables instead of the variable that is named after it.
func SetVariables(flags *pflag.FlagSet, flag string, variables ...string) {
	flags.Lookup(flag).Annotations = map[string][]string{variablesAnnotation: variables}
}

// NotFromEnvironment makes flags ignore the environment. Use it where a variable that is meant for another subcommand
// could do harm, as with flags that change a cluster.
func NotFromEnvironment(flags *pflag.FlagSet, names ...string) {
	for _, name := range names {
		SetVariables(flags, name)
	}
}

// FromEnvironment sets the flags that are not on the command line from their variables. Templates often produce empty
// variables, so an empty variable counts as unset, unless that could turn a protection off.
func FromEnvironment(flags *pflag.FlagSet) error {
	var failures []error
	flags.VisitAll(func(f *pflag.Flag) {
		for _, variable := range VariablesOf(f) {
			switch value, set := os.LookupEnv(variable); {
			case f.Changed || !set || isServiceLink(variable, value):
			case strings.TrimSpace(value) != "":
				if err := flags.Set(f.Name, value); err != nil {
					failures = append(failures, fmt.Errorf("%s=%q: %w", variable, value, err))
				}
			case isSecurityName(variable):
				failures = append(failures, fmt.Errorf("%s is empty, which is not allowed for a security setting: give it a value or unset it", variable))
			}
		}
	})
	return Usage(errors.Join(failures...))
}

// checkVariables reports variables that look like settings but are not. A server refuses to start if such
// a variable concerns security, since it would run without the intended protection. Other subcommands only
// warn of those variables, and ignore the rest. Values are never printed.
func checkVariables(cmd *cobra.Command) error {
	known := allVariables(cmd.Root(), func(f *pflag.Flag) []string { return append([]string{UsualVariable(f)}, VariablesOf(f)...) })
	isServer := cmd.Flags().Lookup("log-level") != nil
	var failures []error
	for _, entry := range slices.Sorted(slices.Values(os.Environ())) {
		name, value, _ := strings.Cut(entry, "=")
		prefix, setting, _ := strings.Cut(strings.ToUpper(name), "_")
		if setting == "" || !resembles(prefix, "UNDERSTUDY") || slices.Contains(known, name) || isServiceLink(name, value) || strings.HasPrefix(setting, "TEST_") {
			continue
		}
		problem := fmt.Errorf("%s is not a setting%s", name, suggestVariable(setting, known))
		file := cmd.Flags().Lookup(strings.ToLower(setting) + "-file")
		protected := Given(file) && file.Value.String() != "" // the variable may be meant for clients
		switch security := isSecurityName(setting); {
		case security && isServer && !protected:
			failures = append(failures, problem)
		case security || isServer:
			Warn(cmd, "%v", problem)
		}
	}
	return Usage(errors.Join(failures...))
}

// warnOfIgnoredVariable reports a variable that is named after a flag but does not set it, unless another subcommand reads it.
func warnOfIgnoredVariable(cmd *cobra.Command, f *pflag.Flag) {
	name := UsualVariable(f)
	if f.Changed || os.Getenv(name) == "" || slices.Contains(allVariables(cmd.Root(), VariablesOf), name) {
		return
	}
	Warn(cmd, "%s is ignored; use %s", name, strings.Join(append([]string{"--" + f.Name}, VariablesOf(f)...), " or "))
}

// allVariables returns the variables of a command and all its subcommands, which often share an environment.
func allVariables(cmd *cobra.Command, of func(*pflag.Flag) []string) (all []string) {
	cmd.Flags().VisitAll(func(f *pflag.Flag) { all = append(all, of(f)...) })
	for _, sub := range cmd.Commands() {
		all = append(all, allVariables(sub, of)...)
	}
	return all
}

func suggestVariable(setting string, known []string) string {
	if slices.Contains(known, VariablePrefix+setting+"_FILE") {
		return fmt.Sprintf("; put the value in a file, and set %s%s_FILE to its path", VariablePrefix, setting)
	}
	var settings []string
	for _, name := range known {
		settings = append(settings, strings.TrimPrefix(name, VariablePrefix))
	}
	if hint := plan.Suggest(setting, settings); hint != "" {
		return strings.Replace(hint, `"`, `"`+VariablePrefix, 1)
	}
	if isSecurityName(setting) {
		return "; unset it, and protect the node with UNDERSTUDY_SECRET_FILE, UNDERSTUDY_PASSWORD_FILE or UNDERSTUDY_TLS_CERT"
	}
	return ""
}

var securityWords = regexp.MustCompile(`PASS|PWD|SECR|SECUR|TLS|TSL|SSL|AUTH|CERT|TOKEN|CREDENTIAL|ENCRYPT|KEYFILE|LOGIN_USER|(^|_)(KEY|CA|CRT|ACL|PW|PSK)($|_)`)

// isSecurityName reports whether an upper-case variable name concerns access control, even if misspelt.
func isSecurityName(name string) bool {
	misspelt := func(word string) bool { return resembles(strings.TrimSuffix(word, "FILE"), "PASSWORD", "SECRET") }
	return securityWords.MatchString(name) || slices.ContainsFunc(strings.Split(name, "_"), misspelt)
}

func resembles(word string, known ...string) bool { return plan.Suggest(word, known) != "" }

var serviceVariable = regexp.MustCompile(`_SERVICE_(HOST$|PORT)|_PORT_\d+_(TCP|UDP|SCTP)`)

// isServiceLink reports whether Kubernetes or Docker has set a variable. For a service named understudy, they pass its
// address to other containers in variables such as UNDERSTUDY_PORT=tcp://10.0.0.1:7000.
func isServiceLink(variable, value string) bool {
	protocol, _, found := strings.Cut(value, "://")
	return serviceVariable.MatchString(variable) ||
		(found && strings.Contains(variable, "_PORT") && slices.Contains([]string{"tcp", "udp", "sctp"}, strings.ToLower(protocol)))
}
