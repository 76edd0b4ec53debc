package deployment

import (
	"encoding/json"
	"encoding/pem"
	"fmt"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync"
	"time"
)

// installSmall installs volumes that are too small for the memory, under a LimitRange that refuses the default resources.
func (o operator) installSmall() {
	write("limits.yaml", `---
{apiVersion: v1, kind: LimitRange, metadata: {name: limits},
  spec: {limits: [{type: Container, min: {cpu: 100m, memory: 64Mi}, default: {cpu: 300m}, maxLimitRequestRatio: {cpu: 10}}]}}`)
	o.run("kubectl create -f limits.yaml")
	o.expectWarning(o.run(install + ",storage=2Gi,backup.enabled=true,archive.enabled=true,cpuLimit=2,helpers.cpu=100m,helpers.memory=128Mi"))
	o.run("kubectl create job first --from=cronjob/db-backup && kubectl wait --for=condition=Complete job/first --timeout=2m")
}

func (o operator) expectWarning(notes string) {
	o.Helper()
	if !strings.Contains(notes, "Raise storage") {
		o.Errorf("Helm printed no warning:\n%s", notes)
	}
}

// evictDuringUpdate lets a drain take a pod at the worst moment: after the roller has chosen another pod, and before Kubernetes acts on
// its request. An admission webhook holds that request meanwhile.
func (o operator) evictDuringUpdate() {
	drained := make(chan error, 1)
	var once sync.Once
	hook := httptest.NewTLSServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		var review struct{ Request struct{ UID, Name string } }
		check(json.NewDecoder(r.Body).Decode(&review))
		other := "db-0"
		if review.Request.Name == other {
			other = "db-1"
		}
		once.Do(func() { drained <- o.evict(other) })
		response := fields{"uid": review.Request.UID, "allowed": true}
		check(json.NewEncoder(w).Encode(fields{"apiVersion": "admission.k8s.io/v1", "kind": "AdmissionReview", "response": response}))
	}))
	defer hook.Close()
	authority := pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: hook.Certificate().Raw})
	write("hook.yaml", fmt.Sprintf(`---
{apiVersion: admissionregistration.k8s.io/v1, kind: ValidatingWebhookConfiguration, metadata: {name: drain},
  webhooks: [{name: drain.example.com, admissionReviewVersions: [v1], sideEffects: None, clientConfig: {url: %q, caBundle: %s},
    matchConditions: [{name: roller, expression: "request.userInfo.username.endsWith(':db-roller')"}],
    rules: [{apiGroups: [""], apiVersions: [v1], operations: [CREATE, DELETE], resources: [pods, pods/eviction]}]}]}`,
		hook.URL, must(json.Marshal(authority))))
	o.run("kubectl create -f hook.yaml")
	defer o.run("kubectl delete -f hook.yaml")

	o.awaitBudget(1)
	o.underLoad(func() { o.run(upgrade + " --set env.UNDERSTUDY_IDLE_TIMEOUT=5m") })
	if len(drained) == 0 {
		o.Fatal("the roller has not passed the webhook")
	} else if err := <-drained; err != nil {
		o.Fatalf("the drain has failed: %v", err)
	}
	o.expectRoll()
}

// leaveBehind fills the volume of db-2.
func (o operator) leaveBehind() {
	o.awaitBudget(1)
	o.run("! cat /dev/zero >" + o.filler())
	o.await("the node to be left behind", func() bool {
		_, _ = o.try("db-archive-0", "put long "+strings.Repeat("x", 10000)) // writes fail until then
		out, _ := o.try("db-0", "status --json")
		return strings.Contains(strings.ReplaceAll(out, " ", ""), `"leftBehind":true`)
	})
	o.awaitBudget(0)
	o.expectMajorityIsKept()
	o.expect("the restarts", fmt.Sprint(o.takeStops()), "[] 0")
}

// updateBesideFullDisk checks that an update replaces only the pod that is left behind, and finishes once that pod has space.
func (o operator) updateBesideFullDisk() {
	filler, old := o.filler(), o.pod("db-2")
	o.run("helm upgrade db ./chart --reuse-values --set env.UNDERSTUDY_IDLE_TIMEOUT=6m")
	o.await("db-2 to be replaced", func() bool { return o.pod("db-2") != old })
	time.Sleep(15 * time.Second) // for the new pod to start, and for the roller to do harm
	o.expectMajorityIsKept()
	o.expect("the restarts", fmt.Sprint(o.takeStops()), "[db-2] 1")
	o.run("rm " + filler + " && " + awaitRoller)
	if stopped, mostDown := o.takeStops(); len(stopped) != 2 || mostDown != 1 {
		o.Errorf("the pods %v have stopped, and %d at once", stopped, mostDown)
	}
	o.awaitBudget(1)
	o.status()
}

// expectMajorityIsKept requires that db-0 and db-1 cannot be evicted, are the Service's only pods, and accept writes.
func (o operator) expectMajorityIsKept() {
	o.Helper()
	for _, pod := range []string{"db-0", "db-1"} {
		if err := o.evict(pod); err == nil || !strings.Contains(err.Error(), "disruption budget") {
			o.Fatalf("the eviction of %s was not refused: %v", pod, err)
		}
	}
	const ready = "kubectl get endpointslices -l kubernetes.io/service-name=db " +
		"-o 'jsonpath={.items[*].endpoints[?(@.conditions.ready==true)].targetRef.name}' | xargs -n 1 | sort | xargs"
	o.await("the Service to have two pods", func() bool { return o.run(ready) == "db-0 db-1\n" })
	o.await("a write", func() bool {
		_, err := o.try("db-archive-0", "put greeting hello")
		return err == nil
	})
}

// filler returns the path of the file that fills the volume of db-2.
func (o operator) filler() string {
	p := o.pod("db-2")
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.volumes["data"] + "/filler"
}

// evict does what a drain does to a pod.
func (o operator) evict(pod string) error {
	eviction := fields{"apiVersion": "policy/v1", "kind": "Eviction", "metadata": fields{"name": pod}}
	return o.request("POST", namespaced+"pods/"+pod+"/eviction", eviction, nil)
}

func (o operator) awaitBudget(evictions int) {
	o.Helper()
	o.run(fmt.Sprintf("kubectl wait --for=jsonpath={.status.disruptionsAllowed}=%d pdb/db --timeout=1m", evictions))
}
