package store

import (
	"github.com/understudy-kv/understudy/kv/scope"
	"github.com/understudy-kv/understudy/raft/field"
)

// Redelivery is the cluster's setting for pops with [Op.Redeliver]. Like the setting of eviction, it changes in all partitions at
// once, and a move of keys copies it from partition 0. A change does not affect elements that were popped before it.
type Redelivery struct {
	On    bool
	Scope scope.Scope
	// AcceptResets counts a reply as delivered if the client's host promptly answers it with a reset. A host that has lost
	// the connection answers in the same way, and the element is then lost. It changes together with On, and needs [FidelityLevel].
	AcceptResets bool
}

// acceptResetsField follows the fields of [scope.AppendSetting].
const acceptResetsField = 4

// With returns r with some parts of another setting.
func (r Redelivery) With(other Redelivery, parts scope.Parts) Redelivery {
	if parts&scope.ValuePart != 0 {
		r.On, r.AcceptResets = other.On, other.AcceptResets
	}
	r.Scope = r.Scope.With(other.Scope, parts)
	return r
}

// AppendTo appends the encoding of r to b. The zero value takes no bytes.
func (r Redelivery) AppendTo(b []byte) []byte {
	if r.On {
		return field.AppendBool(scope.AppendSetting(b, 1, r.Scope), acceptResetsField, r.AcceptResets)
	}
	return scope.AppendSetting(b, 0, r.Scope)
}

// DecodeRedelivery is the inverse of [Redelivery.AppendTo]. It returns the zero value and an error unless the setting is valid.
func DecodeRedelivery(b []byte) (Redelivery, error) {
	value, keys, err := scope.DecodeSetting(b, "redelivery setting", 1)
	setting := Redelivery{On: value == 1, Scope: keys}
	for r := field.NewReader(b); setting.On && r.Next(); {
		if r.Number == acceptResetsField {
			setting.AcceptResets = r.Bool()
		}
	}
	return setting, err
}

// SetRedeliveryOp returns the [SetRedelivery] that replaces some parts of the setting.
func SetRedeliveryOp(r Redelivery, parts scope.Parts) Op {
	return Op{Kind: SetRedelivery, Value: r.AppendTo(nil), Version: uint64(parts)}
}

// redeliveryChange is the inverse of [SetRedeliveryOp], for a valid operation.
func (o *Op) redeliveryChange() (Redelivery, scope.Parts) {
	r, _ := DecodeRedelivery(o.Value)
	return r, scope.Parts(o.Version)
}

// Redelivery decodes the result of a [GetRedelivery].
func (r *Result) Redelivery() (Redelivery, error) { return DecodeRedelivery(r.Value) }

// WithRedelivery returns a [SetLayout] that copies an encoded setting of redelivery along with [Op.WithNotifications].
func (o Op) WithRedelivery(encoded []byte) Op {
	o.Rules = string(encoded)
	return o
}

// copiedRedelivery is the inverse of [Op.WithRedelivery].
func (o *Op) copiedRedelivery() Redelivery {
	r, _ := DecodeRedelivery([]byte(o.Rules)) // an invalid setting is off
	return r
}

// needsRedeliveryLevel reports whether an operation of an older kind needs [RedeliveryLevel].
func (o *Op) needsRedeliveryLevel() bool {
	return o.Redeliver || isUnconfirmedTable(o.DB) || (o.Kind == SetLayout && o.Rules != "")
}

// refinesRedelivery reports whether an operation of redelivery needs [FidelityLevel].
func (o *Op) refinesRedelivery() bool {
	if o.Kind == SetRedelivery {
		setting, _ := o.redeliveryChange()
		return setting.AcceptResets
	}
	return o.Kind == ConfirmPops && o.evidence() != ReplyAcknowledged
}

// ReportedRedelivery returns the encoded setting if this is partition 0, which reports it for the cluster.
func (s *Store) ReportedRedelivery() string {
	if s.place.partition != 0 {
		return ""
	}
	return string(s.redelivery.encoded)
}

// changeRedelivery runs a valid [SetRedelivery]. It cannot fail, so a dry run does nothing.
func (s *Store) changeRedelivery(o *Op) Result {
	if !s.dry {
		s.setRedelivery(s.redelivery.setting.With(o.redeliveryChange()))
	}
	return Result{Code: OK}
}

func (s *Store) setRedelivery(r Redelivery) {
	s.redelivery.setting, s.redelivery.encoded = r, r.AppendTo(nil)
}

// redeliverySection returns the snapshot section with the setting, which is empty if that is zero.
func (s *Store) redeliverySection() encodedSection {
	if len(s.redelivery.encoded) == 0 {
		return nil
	}
	return appendSized([]byte{redeliverySection}, s.redelivery.encoded)
}

func (l *Loader) takeRedelivery(r *stateReader) {
	encoded := r.sized(scope.MaxEncodedBytes)
	switch setting, err := DecodeRedelivery(encoded); {
	case !r.whole():
	case err != nil || len(encoded) == 0 || l.store.level < RedeliveryLevel || l.section == redeliverySection:
		l.fail("its setting of redelivery is invalid or repeated")
	default:
		l.store.setRedelivery(setting)
	}
}
