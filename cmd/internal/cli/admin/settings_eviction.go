package admin

import (
	"context"
	"errors"
	"fmt"
	"io"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/spf13/pflag"

	"github.com/understudy-kv/understudy/client"
	"github.com/understudy-kv/understudy/cmd/internal/cli"
	"github.com/understudy-kv/understudy/kv"
	"github.com/understudy-kv/understudy/kv/eviction"
	"github.com/understudy-kv/understudy/kv/router"
	"github.com/understudy-kv/understudy/kv/server/status"
	"github.com/understudy-kv/understudy/raft/message"
)

// evictionFlags are the flags of settings that change eviction.
type evictionFlags struct {
	policy    string
	databases []string
	prefixes  []string
	anyPrefix bool
}

// An evictionChange replaces some parts of the setting of eviction. The zero value changes nothing.
type evictionChange struct {
	setting eviction.Setting
	parts   eviction.Parts
}

func (f *evictionFlags) add(flags *pflag.FlagSet) {
	flags.StringVar(&f.policy, "eviction-policy", "", "`policy` by which keys are evicted when memory is nearly full: "+eviction.PolicyNames())
	flags.StringSliceVar(&f.databases, "eviction-databases", nil, "`numbers` of the only databases whose keys may be evicted, separated by commas, or all")
	flags.StringArrayVar(&f.prefixes, "eviction-prefix", nil, "`prefix` of the only keys that may be evicted; repeat the flag for several "+
		`prefixes, which replace the previous ones. In double quotes, it may have escapes such as \x00`)
	flags.BoolVar(&f.anyPrefix, "eviction-any-prefix", false, "remove the prefixes, so that keys of any name may be evicted")
	cli.NotFromEnvironment(flags, "eviction-policy", "eviction-databases", "eviction-prefix", "eviction-any-prefix")
}

// parse returns the change that the flags ask for.
func (f *evictionFlags) parse(flags *pflag.FlagSet) (c evictionChange, err error) {
	if flags.Changed("eviction-policy") {
		policy, ok := eviction.ParsePolicy(f.policy)
		if !ok {
			return c, fmt.Errorf("--eviction-policy %q: choose one of %s", f.policy, eviction.PolicyNames())
		}
		c.setting.Policy, c.parts = policy, eviction.PolicyPart
	}
	if flags.Changed("eviction-databases") {
		c.parts |= eviction.DatabasesPart
		c.setting.Databases, err = parseDatabases(f.databases)
		if err != nil {
			return c, err
		}
	}
	if f.anyPrefix && len(f.prefixes) > 0 {
		return c, errors.New("--eviction-any-prefix and --eviction-prefix exclude each other")
	}
	if f.anyPrefix || len(f.prefixes) > 0 {
		c.parts |= eviction.PrefixesPart
	}
	for _, text := range f.prefixes {
		prefix, err := parsePrefix(text)
		if err != nil {
			return c, err
		}
		if !slices.Contains(c.setting.Prefixes, prefix) {
			c.setting.Prefixes = append(c.setting.Prefixes, prefix)
		}
	}
	if err := c.setting.Validate(); err != nil {
		return c, fmt.Errorf("--eviction-prefix: %w", err)
	}
	return c, nil
}

// parseDatabases returns the [eviction.Setting.Databases] for a list of numbers.
func parseDatabases(list []string) (bits uint16, err error) {
	if len(list) == 1 && strings.EqualFold(list[0], "all") {
		return 0, nil
	}
	invalid := fmt.Errorf("--eviction-databases %q: list numbers from 0 to %d, or write all", strings.Join(list, ","), kv.Databases-1)
	if len(list) == 0 {
		return 0, invalid
	}
	for _, text := range list {
		db, err := strconv.ParseUint(strings.TrimSpace(text), 10, 8)
		if err != nil || db >= kv.Databases {
			return 0, invalid
		}
		bits |= 1 << db
	}
	return bits, nil
}

// parsePrefix reads a prefix in quotes exactly. Without quotes, it also accepts a pattern such as cache:* for its prefix.
func parsePrefix(text string) (string, error) {
	if strings.HasPrefix(text, `"`) {
		prefix, err := strconv.Unquote(text)
		if err != nil {
			return "", fmt.Errorf("--eviction-prefix %q: the closing quote is missing, or an escape is invalid", text)
		}
		return prefix, nil
	}
	switch prefix := strings.TrimSuffix(text, "*"); {
	case prefix == "":
		return "", fmt.Errorf("--eviction-prefix %q would match every key: use --eviction-any-prefix if you mean that", text)
	case strings.Contains(prefix, "*,"):
		return "", fmt.Errorf("--eviction-prefix %q: lists are not supported; for several prefixes, repeat the flag", text)
	case strings.Contains(prefix, "*"):
		return "", fmt.Errorf("--eviction-prefix %q: patterns are not supported; put the prefix in double quotes if keys contain the *", text)
	default:
		return prefix, nil
	}
}

// changeEviction changes the setting in all partitions at once, and returns it. With --dry-run it only returns it.
func (r adminRun) changeEviction(ctx context.Context, c evictionChange) (eviction.Setting, error) {
	m, reached, err := r.awaitLevel(ctx, kv.AvailabilityLevel)
	if err != nil {
		return eviction.Setting{}, err
	}
	if !reached {
		return eviction.Setting{}, fmt.Errorf("eviction needs feature level %d, but the cluster is at level %d: upgrade all nodes. Nothing "+
			"was changed; see 'understudy upgrade'", kv.AvailabilityLevel, m.Level)
	}
	if !r.dryRun {
		if _, err := r.call(ctx, kv.SetEvictionOp(c.setting, c.parts), router.Everywhere); err != nil {
			return eviction.Setting{}, err
		}
	}
	result, err := r.call(ctx, kv.Op{Kind: kv.GetEviction}, 0)
	if err != nil {
		return eviction.Setting{}, err
	}
	setting, err := result.Eviction()
	return setting.With(c.setting, c.parts), err
}

// warnOfEmptyScope reports that a new setting may evict no key, if the leaders find that out soon.
func (r adminRun) warnOfEmptyScope(ctx context.Context, s eviction.Setting) {
	if r.dryRun || s.Policy == eviction.None {
		return
	}
	ctx, cancel := context.WithTimeout(ctx, 2*time.Second)
	defer cancel()
	_, err := r.call(ctx, kv.Op{Kind: kv.Size}, router.Everywhere) // waits until every leader has applied the setting
	for ; err == nil && ctx.Err() == nil; cli.Sleep(ctx, 50*time.Millisecond) {
		state := status.Observe(ctx, r.cluster).EvictionScope()
		if state == message.ScopeEmpty {
			fmt.Fprintln(r.errs, "understudy:", status.DescribeEmptyScope(s.Policy.String(), s.Scope()))
		}
		if state != message.ScopeUnexamined {
			return
		}
	}
}

// call runs an operation without keys.
func (r adminRun) call(ctx context.Context, op kv.Op, partition int) (kv.Result, error) {
	done := make(chan struct{})
	c := &client.Call{Ops: []kv.Op{op}, Partition: partition, Linearizable: true, Timeout: r.Timeout, Done: func(*client.Call) { close(done) }}
	r.cluster.Submit([]*client.Call{c})
	select {
	case <-ctx.Done():
		return kv.Result{}, ctx.Err()
	case <-done:
	}
	switch {
	case c.Err != nil:
		return kv.Result{}, fmt.Errorf("%w. It is safe to repeat the command; see 'understudy status'", c.Err)
	case c.Results[0].Code != kv.OK:
		return kv.Result{}, errors.New(kv.ErrorText(c.Results[0].Code))
	}
	return c.Results[0], nil
}

// An EvictionStatus is the setting of eviction, as settings prints it.
type EvictionStatus struct {
	Policy    string `json:"policy"`
	Databases []int  `json:"databases,omitempty"`
	// Prefixes are in the form that --eviction-prefix reads, which has quotes only where they are needed.
	Prefixes []string `json:"prefixes,omitempty"`

	setting eviction.Setting
}

// NewEvictionStatus describes a setting.
func NewEvictionStatus(s eviction.Setting) *EvictionStatus {
	status := &EvictionStatus{Policy: s.Policy.String(), Databases: s.DatabaseList(), setting: s}
	for _, prefix := range s.Prefixes {
		if quoted := strconv.Quote(prefix); quoted[1:len(quoted)-1] != prefix || strings.Contains(prefix, "*") {
			prefix = quoted
		}
		status.Prefixes = append(status.Prefixes, prefix)
	}
	return status
}

// Setting is the inverse of [NewEvictionStatus], for a status that was decoded from JSON.
func (s *EvictionStatus) Setting() (setting eviction.Setting, err error) {
	policy, known := eviction.ParsePolicy(s.Policy)
	if !known {
		return setting, fmt.Errorf("the eviction policy %q is unknown", s.Policy)
	}
	setting.Policy = policy
	for _, db := range s.Databases {
		if db < 0 || db >= kv.Databases {
			return setting, fmt.Errorf("there is no database %d", db)
		}
		setting.Databases |= 1 << db
	}
	for _, text := range s.Prefixes {
		prefix, err := parsePrefix(text)
		if err != nil {
			return setting, err
		}
		setting.Prefixes = append(setting.Prefixes, prefix)
	}
	return setting, setting.Validate()
}

// String continues the lines of [SettingsStatus].
func (s *EvictionStatus) String() string {
	text := "eviction policy     " + s.Policy + "\n"
	if s.setting.Policy != eviction.None || s.setting.HasScope() {
		text += "eviction scope      " + s.setting.Scope() + "\n"
	}
	return text
}

// warn reports that the policy can evict locks, and the prefixes that look like lists.
func (s *EvictionStatus) warn(errs io.Writer) {
	for _, prefix := range s.setting.Prefixes {
		if strings.ContainsAny(prefix, ",; ") {
			fmt.Fprintf(errs, "understudy: %q is one prefix, not a list; for several prefixes, repeat --eviction-prefix\n", prefix)
		}
	}
	if s.setting.Policy != eviction.None && !s.setting.HasScope() {
		fmt.Fprintf(errs, "understudy: %s has no scope, so it can evict locks; confine it with --eviction-databases or --eviction-prefix\n", s.Policy)
	}
}
