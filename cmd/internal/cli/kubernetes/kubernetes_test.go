package kubernetes

import (
	"context"
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"os"
	"path"
	"strings"
	"testing"

	"github.com/understudy-kv/understudy/actors/disk"
	"github.com/understudy-kv/understudy/kv/server"
	"github.com/understudy-kv/understudy/ring"
)

// newRelease serves objects by their names. A POST adds the marker. Pod i holds node i+1.
func newRelease(t *testing.T, pods int, objects map[string]string, cluster clusterState) release {
	objects["db"] = fmt.Sprintf(`{"spec": {"replicas": %d}, "status": {"updateRevision": "new"}}`, pods)
	for i := range pods {
		cluster.members = append(cluster.members, ring.Member{ID: ring.NodeID(i + 1), Address: fmt.Sprintf("db-%d.db-nodes:7100", i)})
	}
	s := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		switch text := objects[path.Base(r.URL.Path)]; {
		case r.Method == http.MethodPost:
			objects["db-created"] = "{}"
		case text == "":
			w.WriteHeader(http.StatusNotFound)
		case text == "error":
			w.WriteHeader(http.StatusServiceUnavailable)
		default:
			io.WriteString(w, text)
		}
	}))
	t.Cleanup(s.Close)
	observe := func(context.Context) (clusterState, error) { return cluster, nil }
	return release{"db", &api{s.Client(), s.URL, "default", os.DevNull}, io.Discard, observe}
}

// podObject returns the JSON of a pod that is described as REVISION or REVISION/STATE.
func podObject(name, description string) string {
	states := map[string]string{
		"":        `"conditions": [{"type": "Ready", "status": "True"}]`,
		"unready": `"containerStatuses": [{"name": "understudy", "state": {"running": {}}}]`,
		"crashed": `"containerStatuses": [{"name": "understudy", "state": {"waiting": {}}}]`,
	}
	revision, state, _ := strings.Cut(description, "/")
	const format = `{"metadata": {"name": %q, "labels": {"controller-revision-hash": %q}}, "status": {%s}}`
	return fmt.Sprintf(format, name, revision, states[state])
}

// nextStep returns "done", "wait" with the reason, or the name of the pod to replace.
func nextStep(t *testing.T, r roller) (string, error) {
	pod, err := r.choosePod(t.Context())
	switch {
	case err != nil:
		return "wait", err
	case pod == nil:
		return "done", nil
	}
	return pod.Metadata.Name, nil
}

func TestChoiceOfTheNextPod(t *testing.T) {
	for _, test := range []struct{ pods, obstacle, want string }{
		{"new new new", "", "done"},
		{"old old old", "", "db-1"},
		{"new new old", "", "db-2"},
		{"old old old", "a link is cut", "wait"},
		{"new new new", "replicas are missing", "wait"},
		{"old new/crashed old", "", "wait"},
		{"old/unready old old", "node 1 is damaged", "db-0"},
		{"old/unready new/crashed old", "", "wait"},
		{"old/unready old/crashed old", "", "db-1"},
		{"old old old", "stopped on node 1", "db-0"},
		{"new old old", "stopped on node 1", "wait"},
		{"old old", "", "wait"},
		{"old/unready old/unready old", "stopped on node 1", "db-0"},
		{"old/unready old/unready old", "nodes 1 and 2 are left behind", "wait"},
		{"old/unready old/unready old", "", "wait"},
		{"old old/unready old/unready", "stopped on node 1", "wait"},
	} {
		objects := map[string]string{}
		for i, pod := range strings.Fields(test.pods) {
			name := fmt.Sprint("db-", i)
			objects[name] = podObject(name, pod)
		}
		cluster := clusterState{master: 3, obstacle: test.obstacle}
		if test.obstacle == "stopped on node 1" {
			cluster.exempt = []ring.NodeID{1}
		}
		if got, err := nextStep(t, roller{release: newRelease(t, 3, objects, cluster)}); got != test.want {
			t.Errorf("%+v: got %s (%v)", test, got, err)
		}
	}
}

func TestRollerEvictsReadyPods(t *testing.T) {
	for _, test := range []struct {
		pod      string
		eviction int // the answer to it
		want     string
	}{
		{"old", http.StatusCreated, "POST eviction"},
		{"old", http.StatusTooManyRequests, "POST eviction, failed"},
		{"old", http.StatusForbidden, "POST eviction, DELETE db-0"},
		{"old/unready", http.StatusTooManyRequests, "DELETE db-0"},
	} {
		var requests []string
		s := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
			requests = append(requests, r.Method+" "+path.Base(r.URL.Path))
			if r.Method == http.MethodPost {
				w.WriteHeader(test.eviction)
			}
		}))
		var pod object
		if err := json.Unmarshal([]byte(podObject("db-0", test.pod)), &pod); err != nil {
			t.Fatal(err)
		}
		r := roller{release: release{api: &api{s.Client(), s.URL, "default", os.DevNull}, out: io.Discard}}
		err := r.replace(t.Context(), pod)
		s.Close()
		if err != nil {
			requests = append(requests, "failed")
		}
		if got := strings.Join(requests, ", "); got != test.want {
			t.Errorf("%+v: got %s (%v)", test, got, err)
		}
	}
}

func TestRollerWaitsForTheChangeAndRepairsTheArchive(t *testing.T) {
	const set = `{"metadata": {"annotations": {"understudy/rollout": %q}}, "spec": {"replicas": 1}, "status": {"updateRevision": "new"}}`
	for _, test := range []struct{ nodesRollout, archiveRollout, node, archive, want string }{
		{"2", "2", "new", "new", "done"},
		{"1", "2", "new", "new", "wait"},
		{"2", "1", "new", "new/crashed", "wait"},
		{"2", "1", "old", "new", "db-0"},
		{"2", "2", "new/crashed", "old/crashed", "db-archive-0"},
		{"2", "2", "new", "old", "done"},
		{"2", "2", "new", "new/crashed", "done"},
	} {
		objects := map[string]string{"db-0": podObject("db-0", test.node), "db-archive-0": podObject("db-archive-0", test.archive)}
		r := roller{newRelease(t, 1, objects, clusterState{}), "2", "db-archive"}
		objects["db"], objects["db-archive"] = fmt.Sprintf(set, test.nodesRollout), fmt.Sprintf(set, test.archiveRollout)
		if got, err := nextStep(t, r); got != test.want {
			t.Errorf("%+v: got %s (%v)", test, got, err)
		}
	}
}

func TestFewerPodsThanMembersAreRefused(t *testing.T) {
	objects := map[string]string{"data-db-3": "{}"}
	r := newRelease(t, 5, objects, clusterState{})
	if err := r.checkCount(t.Context(), 3); err == nil || !strings.Contains(err.Error(), "node remove 4 5 --wait") {
		t.Errorf("with five members: %v", err)
	}
	delete(objects, "db")
	if three, four := r.checkCount(t.Context(), 3), r.checkCount(t.Context(), 4); three == nil || four != nil {
		t.Errorf("with four volumes: %v and %v", three, four)
	}
}

func TestAnotherNameForAClusterIsRefused(t *testing.T) {
	for _, test := range []struct{ former, current, want string }{
		{"", "", "<nil>"},
		{"{}", "", "fullnameOverride=shop to keep it"},
		{"{}", "{}", "<nil>"},
		{"error", "", "503"},
	} {
		r := newRelease(t, 3, map[string]string{"shop-created": test.former, "db-created": test.current}, clusterState{})
		if err := r.checkName(t.Context(), "shop"); !strings.Contains(fmt.Sprint(err), test.want) {
			t.Errorf("%+v: got %v", test, err)
		}
	}
}

func TestAClusterIsCreatedOnce(t *testing.T) {
	objects := map[string]string{}
	r := newRelease(t, 1, objects, clusterState{})
	first := t.TempDir()
	for _, step := range []struct {
		pod, volume, marker      string
		hasData, isMarked, fails bool
	}{
		{pod: "db-1", volume: t.TempDir()},
		{pod: "db-0", volume: first, marker: "error", fails: true},
		{pod: "db-0", volume: first, hasData: true, isMarked: true},
		{pod: "db-0", volume: first, hasData: true, isMarked: true}, // it was interrupted before the marker
		{pod: "db-0", volume: first, marker: "error", hasData: true},
		{pod: "db-0", volume: t.TempDir(), marker: "{}", isMarked: true},
	} {
		objects["db-created"] = step.marker
		err := preparation{pod: step.pod, cluster: server.InitConfig{DataDir: step.volume}}.run(t.Context(), r)
		_, noData := disk.Peek(step.volume)
		if (err != nil) != step.fails || (noData == nil) != step.hasData || (objects["db-created"] == "{}") != step.isMarked {
			t.Errorf("%+v: error %v, data %v, marker %q", step, err, noData, objects["db-created"])
		}
	}
}
