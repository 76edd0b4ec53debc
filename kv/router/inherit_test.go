package router

import (
	"reflect"
	"slices"
	"strings"
	"testing"
	"unsafe"
)

// inheritedByAll and inheritedBy list the fields that a child gets from its parent.
const inheritedByAll = "Timeout Session Linearizable"

var inheritedBy = [childRoleCount]string{
	asBatch:       "MasterEpoch Pipelined SpareBytes write layout needsLeader readyAt",
	asReadRun:     "MasterEpoch Pipelined SpareBytes write layout needsLeader readyAt Stream",
	asPlaceholder: "MasterEpoch Partition layout home",
	asKeysPart:    "Stream Pipelined SpareBytes ReplyBytes",
	asSingleWrite: "MasterEpoch Stream Pipelined Ordered SpareBytes",
	asSingleRead:  "MasterEpoch Stream Pipelined Ordered SpareBytes ReplyBytes NeedsService abandoned",
	asPop:         "MasterEpoch",
}

// neverInherited lists the other fields, by reason.
var neverInherited = map[string]string{
	"it describes the call's own operations":          "Ops Assumes Series Block Repeats bytes args prepared",
	"it has done its work before there is a child":    "ByPartition Imports Unreserved",
	"it leads to whoever has made the call":           "Done NeedsRoom NeedsDivision Parked Popping HasLeft client whole ticket kind noticeID",
	"it is an outcome":                                "Results Stamp Followed Contended Err Errs Repeated attempts changedAt",
	"it says where the call is":                       "actor stage queue dependent partition streamPlace request withdrawn",
	"it belongs to the call's own waits":              "deadline blockedAt obstacle extensions waitReason announcements",
	"it is a lesson from the call's earlier requests": "unbatched bounced withScripts inRound lackingBytes unreservedBytes",
	"it leads to what runs on the call's behalf":      "batch fanOut waiter upload singles counted",
}

func TestEachFieldOfCallIsClassified(t *testing.T) {
	inherited := strings.Fields(inheritedByAll + " " + strings.Join(inheritedBy[:], " "))
	classified := slices.Compact(slices.Sorted(slices.Values(inherited)))
	for _, names := range neverInherited {
		classified = append(classified, strings.Fields(names)...)
	}
	for name := range fieldsOf(new(Call)) {
		i := slices.Index(classified, name)
		if i < 0 {
			t.Errorf("decide which children inherit Call.%s: add it to Call.inherit and inheritedBy, or to neverInherited", name)
			continue
		}
		classified = slices.Delete(classified, i, i+1)
	}
	if len(classified) > 0 {
		t.Errorf("these names are no fields of Call, or are classified twice: %v", classified)
	}
}

func TestChildInheritsTheFieldsOfItsRole(t *testing.T) {
	parent := new(Call)
	fill(reflect.ValueOf(parent).Elem())
	parent.positions[0].key.key = wholeStream
	for role := range childRoleCount {
		child, want := new(Call), strings.Fields(inheritedByAll+" "+inheritedBy[role])
		child.inherit(parent, role)
		for name, field := range fieldsOf(child) {
			if inherits := !field.IsZero(); inherits != slices.Contains(want, name) {
				t.Errorf("role %d inherits %s: %v, want %v", role, name, inherits, !inherits)
			}
		}
	}
}

// fieldsOf returns the fields of a call, of its callState and of its form.
func fieldsOf(c *Call) map[string]reflect.Value {
	fields := map[string]reflect.Value{}
	for _, part := range []any{c, &c.callState, &c.form} {
		v := reflect.ValueOf(part).Elem()
		for i := range v.NumField() {
			fields[v.Type().Field(i).Name] = v.Field(i)
		}
	}
	delete(fields, "callState")
	delete(fields, "form")
	return fields
}

// fill makes a value and all its fields differ from zero, except for arrays and for interfaces other than error.
func fill(v reflect.Value) {
	v = reflect.NewAt(v.Type(), unsafe.Pointer(v.UnsafeAddr())).Elem() // unexported fields are otherwise read-only
	switch kind := v.Kind(); {
	case kind == reflect.Struct:
		for i := range v.NumField() {
			fill(v.Field(i))
		}
	case kind == reflect.Bool:
		v.SetBool(true)
	case kind == reflect.Pointer:
		v.Set(reflect.New(v.Type().Elem()))
	case kind == reflect.Slice:
		v.Set(reflect.MakeSlice(v.Type(), 1, 1))
	case kind == reflect.Func:
		v.Set(reflect.MakeFunc(v.Type(), nil))
	case v.Type() == reflect.TypeFor[error]():
		v.Set(reflect.ValueOf(errTimeout))
	case kind != reflect.Array && kind != reflect.Interface:
		v.Set(reflect.ValueOf(1).Convert(v.Type()))
	}
}
