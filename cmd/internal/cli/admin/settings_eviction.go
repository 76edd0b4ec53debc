package admin

import (
	"context"
	"fmt"
	"io"
	"time"

	"github.com/spf13/pflag"

	"github.com/understudy-kv/understudy/cmd/internal/cli"
	"github.com/understudy-kv/understudy/kv/eviction"
	"github.com/understudy-kv/understudy/kv/router"
	"github.com/understudy-kv/understudy/kv/server/status"
	"github.com/understudy-kv/understudy/kv/store"
	"github.com/understudy-kv/understudy/raft/message"
)

const evictionStem = "eviction"

// evictionFlags are the flags of settings that change eviction.
type evictionFlags struct {
	policy string
	scope  scopeFlags
}

// An evictionChange replaces some parts of the setting of eviction. The zero value changes nothing.
type evictionChange struct {
	setting eviction.Setting
	parts   eviction.Parts
}

func (f *evictionFlags) add(flags *pflag.FlagSet) {
	flags.StringVar(&f.policy, "eviction-policy", "", "`policy` by which keys are evicted when memory is nearly full: "+eviction.PolicyNames())
	cli.NotFromEnvironment(flags, "eviction-policy")
	f.scope.add(flags, evictionStem, "may be evicted")
}

// parse returns the change that the flags ask for.
func (f *evictionFlags) parse(flags *pflag.FlagSet) (evictionChange, error) {
	keys, parts, err := f.scope.parse(flags)
	policy, isKnown := eviction.ParsePolicy(f.policy)
	if flags.Changed("eviction-policy") {
		parts |= eviction.PolicyPart
		if !isKnown {
			err = fmt.Errorf("--eviction-policy %q: choose one of %s", f.policy, eviction.PolicyNames())
		}
	}
	return evictionChange{eviction.NewSetting(policy, keys), parts}, err
}

func (r adminRun) setEviction(ctx context.Context, c evictionChange) error {
	result, err := r.changeInPartitions(ctx, "eviction", store.SetEvictionOp(c.setting, c.parts), store.GetEviction)
	if err != nil {
		return err
	}
	setting, err := result.Eviction()
	if err != nil {
		return err
	}
	setting = setting.With(c.setting, c.parts)
	changed := NewEvictionStatus(setting)
	changed.warn(r.errs)
	r.warnOfEmptyScope(ctx, setting)
	return r.printSettings(ctx, func(s *SettingsStatus) { s.Eviction = changed })
}

// warnOfEmptyScope reports that a new setting may evict no key, if the leaders find that out soon.
func (r adminRun) warnOfEmptyScope(ctx context.Context, s eviction.Setting) {
	if r.dryRun || s.Policy == eviction.None {
		return
	}
	ctx, cancel := context.WithTimeout(ctx, 2*time.Second)
	defer cancel()
	_, err := r.call(ctx, store.Op{Kind: store.Size}, router.Everywhere) // waits until every leader has applied the setting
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

// An EvictionStatus is the setting of eviction, as settings prints it.
type EvictionStatus struct {
	Policy string `json:"policy"`
	ScopeStatus

	setting eviction.Setting
}

// NewEvictionStatus describes a setting.
func NewEvictionStatus(s eviction.Setting) *EvictionStatus {
	return &EvictionStatus{Policy: s.Policy.String(), ScopeStatus: newScopeStatus(s.Keys()), setting: s}
}

// Setting is the inverse of [NewEvictionStatus], for a status that was decoded from JSON.
func (s *EvictionStatus) Setting() (setting eviction.Setting, err error) {
	policy, known := eviction.ParsePolicy(s.Policy)
	if !known {
		return setting, fmt.Errorf("the eviction policy %q is unknown", s.Policy)
	}
	keys, err := s.scope(evictionStem)
	return eviction.NewSetting(policy, keys), err
}

// String continues the lines of [SettingsStatus].
func (s *EvictionStatus) String() string {
	text := "eviction policy     " + s.Policy + "\n"
	if s.setting.Policy != eviction.None || s.setting.HasScope() {
		text += "eviction scope      " + s.setting.Scope() + "\n"
	}
	return text
}

// warn reports that the policy can evict locks.
func (s *EvictionStatus) warn(errs io.Writer) {
	if s.setting.Policy != eviction.None && !s.setting.HasScope() {
		fmt.Fprintf(errs, "understudy: %s has no scope, so it can evict locks; confine it with --eviction-databases or --eviction-prefix\n", s.Policy)
	}
}
