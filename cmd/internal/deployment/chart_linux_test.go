package deployment

import (
	"context"
	"encoding/json"
	"fmt"
	"os"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/understudy-kv/understudy/actors/tcp/tcptest"
	"github.com/understudy-kv/understudy/kv/server/status"
)

const (
	install = "helm install db ./chart --wait --set tlsSecret=tls"
	upgrade = "helm upgrade db ./chart --wait --reuse-values"
	service = "db-nodes.default.svc"
)

// An operator takes one release through the steps of docs/kubernetes.md.
type operator struct{ *kubelet }

func TestChart(t *testing.T) {
	o := operator{startKubelet(startControlPlane(t))}
	defer func() {
		if t.Failed() {
			t.Log(shell("kubectl get pods,pvc -o wide; kubectl get events --field-selector type=Warning; tail -n 8 logs/*"))
		}
	}()
	for _, step := range []struct {
		name string
		run  func()
	}{
		{"install", o.install},
		{"upgrade under load", o.upgrade},
		{"roll back a broken upgrade", o.rollBack},
		{"scale up and down", o.scale},
		{"enlarge the template of the volumes", o.enlarge},
		{"uninstall and install again", o.reinstall},
		{"lose all volumes", o.loseVolumes},
	} {
		began := time.Now()
		step.run()
		t.Logf("%s: %.0f s", step.name, time.Since(began).Seconds())
	}
}

func (o operator) install() {
	o.run(*program + " gen chart chart && mkdir tls")
	files := tcptest.NewAuthority(o.T).Issue("tls", tcptest.Leaf{Hosts: []string{service, "*." + service}})
	o.run(fmt.Sprintf("kubectl create secret generic tls --from-file=tls.crt=%s,tls.key=%s,ca.crt=%s", files.Cert, files.Key, files.CA))
	o.run(install + ",backup.enabled=true,archive.enabled=true,monitoring.enabled=true")
	var zones []string
	for _, n := range o.status().Nodes {
		zones = append(zones, n.Zone)
	}
	o.expect("the zones", fmt.Sprint(slices.Sorted(slices.Values(zones))), "[a b c]")
	o.exec("db-0", "put greeting hello")
	o.run("kubectl create job first --from=cronjob/db-backup && kubectl wait --for=condition=Complete job/first --timeout=2m")
	o.run("kubectl wait --for=jsonpath={.status.disruptionsAllowed}=1 pdb/db")
	o.await("the archive", func() bool { return o.status().Archive != nil })
}

func (o operator) upgrade() {
	const master = "db-1"
	o.exec("db-0", "node lead "+master+"."+service+":7100 --wait 2m")
	ctx, stop := context.WithCancel(o.Context())
	defer stop()
	writes := make(chan int, 1)
	go func() {
		n := 0
		for ; ctx.Err() == nil; time.Sleep(200 * time.Millisecond) {
			n++
			if out, err := o.try("db-archive-0", "incr counter"); err != nil {
				o.Errorf("a write has failed: %s", out)
			}
		}
		writes <- n
	}()
	o.run(upgrade + " --set env.UNDERSTUDY_IDLE_TIMEOUT=5m")
	stop()
	want := fmt.Sprint(<-writes)
	o.expect("the counter", o.exec("db-0", "get counter"), want)
	o.expect("the restarts", fmt.Sprint(o.takeStops()), "[db-2 db-0 "+master+"] 1")
}

func (o operator) rollBack() {
	o.refuse(upgrade+" --set env.UNDERSTUDY_IDLE_TIMEOUT=never,automation.timeoutSeconds=20", "db-roll", "is not ready. Repeat")
	o.exec("db-archive-0", "incr counter")
	o.run("helm rollback db 2 --wait")
	if stopped, mostDown := o.takeStops(); len(slices.Compact(stopped)) != 1 || mostDown != 1 {
		o.Errorf("the pods %v have stopped", stopped)
	}
	o.status()
}

func (o operator) scale() {
	o.run(upgrade + " --set replicas=4")
	o.exec("db-0", "node list --wait 3m --expect 4")
	o.refuse(upgrade+" --set replicas=3", "db-check", "node remove 4 --wait")
	o.expect("the pods", o.run("kubectl get statefulset db -o jsonpath={.spec.replicas}"), "4")
	o.expect("the restarts", fmt.Sprint(o.takeStops()), "[] 0")
	o.exec("db-0", "node remove 4 --wait 3m")
	o.run(upgrade + " --set replicas=3 && kubectl delete pvc data-db-3")
	o.takeStops()
}

func (o operator) enlarge() {
	o.run("kubectl delete statefulset db --cascade=orphan && " + upgrade + " --set storage=20Gi")
	o.expect("the restarts", fmt.Sprint(o.takeStops()), "[] 0")
}

func (o operator) reinstall() {
	const readSecret = "kubectl get secret db -o jsonpath={.data.secret}"
	secret := o.run(readSecret)
	o.run("helm uninstall db --wait --cascade foreground && kubectl get pvc db-backups")
	o.run(install)
	o.expect("the secret", o.run(readSecret), secret)
	o.expect("the value", o.exec("db-2", "get greeting"), "hello")
}

func (o operator) loseVolumes() {
	o.run("helm uninstall db --wait --cascade foreground && kubectl delete pvc data-db-{0,1,2}")
	check(os.Remove("logs/db-0"))
	o.refuse(install+",automation.timeoutSeconds=15", "db-0", "delete the ConfigMap db-created")
	if out, err := o.try("db-0", "status --timeout 2s"); err == nil {
		o.Fatalf("a second cluster exists:\n%s", out)
	}
	o.run("kubectl delete configmap/db-created pod/db-0 && " + upgrade + " --set automation.timeoutSeconds=300")
	o.exec("db-0", "put greeting again")
}

// try stands in for "kubectl exec POD -- understudy ARGS".
func (o operator) try(name, args string) (string, error) {
	p := o.pod(name)
	out, err := p.command(p.Spec.Containers[0], strings.Fields("understudy "+args)).CombinedOutput()
	return strings.TrimSpace(string(out)), err
}

func (o operator) exec(pod, args string) string {
	o.Helper()
	out, err := o.try(pod, args)
	if err != nil {
		o.Fatalf("%s in %s: %v\n%s", args, pod, err, out)
	}
	return out
}

// status fails unless the cluster is healthy.
func (o operator) status() (s status.Cluster) {
	o.Helper()
	check(json.Unmarshal([]byte(o.exec("db-0", "status --check --json")), &s))
	return s
}

// refuse requires that a command fails, and that the log of a pod has the reason.
func (o operator) refuse(command, pod, reason string) {
	o.Helper()
	out, err := shell(command)
	if log := o.run("cat logs/" + pod + "*"); err == nil || !strings.Contains(log, reason) {
		o.Fatalf("%s: %v\n%s\n%s", command, err, out, log)
	}
	o.Log(out)
}

func (o operator) expect(what, got, want string) {
	o.Helper()
	if got != want {
		o.Errorf("%s: got %s, want %s", what, got, want)
	}
}
