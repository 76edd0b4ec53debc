package peer

import (
	"reflect"
	"slices"
	"testing"
)

// Programs that embed Defaults must keep compiling when Store grows.
func TestNewMethodsOfAStoreHaveDefaults(t *testing.T) {
	type embedding struct {
		Defaults
		StateMachine
		Expiring
		Stored
		Awaitable
		Sequential
		DirectReader
	}
	for method := range reflect.TypeFor[Store]().Methods() {
		if _, has := reflect.TypeFor[embedding]().MethodByName(method.Name); !has && method.IsExported() {
			t.Errorf("Store.%s has no default", method.Name)
		}
	}
}

type markingMachine struct{ StateMachine }

func (markingMachine) Reached() []string { return []string{"its own"} }

func TestAPartialMachineKeepsItsMethodsAndGetsTheDefaults(t *testing.T) {
	store := asStore(markingMachine{})
	if !slices.Equal(store.Reached(), []string{"its own"}) || !store.Quick(nil) {
		t.Errorf("Reached returns %q, and Quick %v", store.Reached(), store.Quick(nil))
	}
}
