package cluster

import (
	"reflect"
	"slices"
	"testing"
	"time"

	"github.com/understudy-kv/understudy/kv/node"
	"github.com/understudy-kv/understudy/kv/store"
	"github.com/understudy-kv/understudy/raft/peer"
	"github.com/understudy-kv/understudy/ring"
)

// A method that a wrapper hides is a feature that no simulation tests.
func TestWrappersHideNoMethod(t *testing.T) {
	observe := func(m peer.StateMachine) peer.StateMachine {
		return (&observedMachine{StateMachine: m, monitor: &monitor{}}).complete()
	}
	partition, directory := node.NewMachine(time.Minute).(peer.Store), node.NewDirectory(ring.Map{})
	observed := observe(node.NewMachine(time.Minute)).(peer.Store)
	query := store.Command{Large: true, Ops: []store.Op{{Kind: store.Get, Key: []byte("a")}}}.AppendTo(nil)
	job, observedJob := partition.StartRead(query, 0), observed.StartRead(query, 0)
	defer job.Cancel()
	defer observedJob.Cancel()

	for _, c := range []struct {
		inner, wrapper any
		notForPeers    []string
	}{
		{partition, observed, []string{"Digest", "Items"}},
		{job, observedJob, nil},
		{partition.Capture(), observed.Capture(), nil},
		{partition.Restore(), observed.Restore(), []string{"Store", "Stream"}},
		{directory, observe(directory), []string{"Digest"}},
		{directory.Capture(), observe(directory).Capture(), nil},
		{directory.Restore(), observe(directory).Restore(), []string{"Next", "Close"}},
	} {
		for method := range reflect.TypeOf(c.inner).Methods() {
			_, isOffered := reflect.TypeOf(c.wrapper).MethodByName(method.Name)
			if !isOffered && !slices.Contains(c.notForPeers, method.Name) {
				t.Errorf("%T hides the method %s of %T; a store's methods belong in peer.Store", c.wrapper, method.Name, c.inner)
			}
		}
	}
}
