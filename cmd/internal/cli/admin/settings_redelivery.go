package admin

import (
	"context"
	"fmt"
	"strings"

	"github.com/spf13/pflag"

	"github.com/understudy-kv/understudy/cmd/internal/cli"
	"github.com/understudy-kv/understudy/kv/scope"
	"github.com/understudy-kv/understudy/kv/store"
)

const (
	redeliverFlag = "redeliver"
	// exceptResets is the value of that flag for [store.Redelivery.AcceptResets].
	exceptResets = "except-resets"
)

// redeliveryFlags are the flags of settings that change redelivery.
type redeliveryFlags struct {
	state string
	scope scopeFlags
}

// A redeliveryChange replaces some parts of the setting of redelivery. The zero value changes nothing.
type redeliveryChange struct {
	setting store.Redelivery
	parts   scope.Parts
}

func (f *redeliveryFlags) add(flags *pflag.FlagSet) {
	flags.StringVar(&f.state, redeliverFlag, "", "`mode` of redelivery, which returns a popped element to its list if the reply may not "+
		"have reached the client: on, off or "+exceptResets)
	cli.NotFromEnvironment(flags, redeliverFlag)
	f.scope.add(flags, redeliverFlag, "get redelivery")
}

// parse returns the change that the flags ask for.
func (f *redeliveryFlags) parse(flags *pflag.FlagSet) (c redeliveryChange, err error) {
	c.setting.Scope, c.parts, err = f.scope.parse(flags)
	if err != nil || !flags.Changed(redeliverFlag) {
		return c, err
	}
	c.parts |= scope.ValuePart
	c.setting.AcceptResets = strings.EqualFold(f.state, exceptResets)
	c.setting.On = c.setting.AcceptResets || strings.EqualFold(f.state, "on")
	if !c.setting.On && !strings.EqualFold(f.state, "off") {
		return c, fmt.Errorf("--redeliver %q: choose on, off or %s", f.state, exceptResets)
	}
	return c, nil
}

func (r adminRun) setRedelivery(ctx context.Context, c redeliveryChange) error {
	name := "redelivery"
	if c.setting.AcceptResets {
		name = "--redeliver " + exceptResets
	}
	result, err := r.changeInPartitions(ctx, name, store.SetRedeliveryOp(c.setting, c.parts), store.GetRedelivery)
	if err != nil {
		return err
	}
	setting, err := result.Redelivery()
	if err != nil {
		return err
	}
	setting = setting.With(c.setting, c.parts)
	if !setting.On && c.parts&scope.ValuePart == 0 {
		fmt.Fprintln(r.errs, "understudy: redelivery is off, so its scope has no effect; add --redeliver on")
	}
	return r.printSettings(ctx, func(s *SettingsStatus) { s.Redelivery = NewRedeliveryStatus(setting) })
}

// A RedeliveryStatus is the setting of redelivery, as settings prints it.
type RedeliveryStatus struct {
	On           bool `json:"on"`
	AcceptResets bool `json:"acceptResets,omitempty"`
	ScopeStatus

	keys scope.Scope
}

// NewRedeliveryStatus describes a setting.
func NewRedeliveryStatus(r store.Redelivery) *RedeliveryStatus {
	return &RedeliveryStatus{On: r.On, AcceptResets: r.AcceptResets, ScopeStatus: newScopeStatus(r.Scope), keys: r.Scope}
}

// Setting is the inverse of [NewRedeliveryStatus], for a status that was decoded from JSON.
func (s *RedeliveryStatus) Setting() (store.Redelivery, error) {
	keys, err := s.scope(redeliverFlag)
	return store.Redelivery{On: s.On, AcceptResets: s.AcceptResets, Scope: keys}, err
}

// String continues the lines of [SettingsStatus].
func (s *RedeliveryStatus) String() string {
	text := "redelivery          off\n"
	if s.AcceptResets {
		text = "redelivery          on, except after a prompt reset\n"
	} else if s.On {
		text = "redelivery          on\n"
	}
	if s.On || !s.keys.IsAll() {
		text += "redelivery scope    " + s.keys.String() + "\n"
	}
	return text
}
