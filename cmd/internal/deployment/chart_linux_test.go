package deployment

import (
	"context"
	"encoding/json"
	"fmt"
	"net"
	"os"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/understudy-kv/understudy/actors/tcp/tcptest"
	"github.com/understudy-kv/understudy/kv/server/status"
)

const (
	install = "helm install db ./chart --wait --set tlsSecret=tls,passwordSecret=redis"
	upgrade = "helm upgrade db ./chart --wait --reuse-values"
	service = "db-nodes.default.svc"

	// The default strategy of Helm 4 sometimes misses a deletion or returns before it: https://github.com/helm/helm/issues/31766.
	uninstall = "helm uninstall --wait=legacy --cascade foreground"

	awaitRoller = "kubectl rollout status deployment/db-roller --timeout 5m"
	password    = "only-for-applications"
	readSecret  = "kubectl get secret db -o jsonpath={.data.secret} | base64 -d"
)

// An operator takes one release through the steps of docs/operate/kubernetes.md.
type operator struct{ *kubelet }

// A step is a part of a scenario, and depends on the steps before it.
type step struct {
	name string
	run  func()
}

func TestChart(t *testing.T) {
	o := operator{startKubelet(startControlPlane(t))}
	o.run(*program + " gen chart chart && " + *released + " gen chart released && mkdir tls")
	files := tcptest.NewAuthority(t).Issue("tls", tcptest.Leaf{Hosts: []string{service, "*." + service}})
	o.run(fmt.Sprintf("kubectl create secret generic tls --from-file=tls.crt=%s,tls.key=%s,ca.crt=%s", files.Cert, files.Key, files.CA))
	o.run("kubectl create secret generic redis --from-literal=password=" + password)
	for _, scenario := range []struct {
		name  string
		steps []step
	}{
		{"helm", []step{
			{"install", o.install},
			{"upgrade under load", o.upgrade},
			{"roll back a broken upgrade", o.rollBack},
			{"turn TLS off and on", o.switchTLS},
			{"scale up and down", o.scale},
			{"enlarge the template of the volumes", o.enlarge},
			{"uninstall and install again", o.reinstall},
			{"lose all volumes", o.loseVolumes},
		}},
		{"budget", []step{
			{"install on small volumes", o.installSmall},
			{"evict a pod during an update", o.evictDuringUpdate},
			{"leave a pod behind", o.leaveBehind},
			{"update beside that pod", o.updateBesideFullDisk},
		}},
		{"released-image", []step{{"upgrade only the image of the released chart", o.upgradeImageOnly}}},
		{"released", []step{{"upgrade the released chart", o.upgradeReleased}}},
		{"released-repeated", []step{{"upgrade a release that repeats a variable", o.upgradeRepeated}}},
		{"parent", []step{{"install as a dependency", o.installParent}}},
		{"released-parent", []step{{"upgrade a released dependency", o.upgradeReleasedParent}}},
		{"template", []step{
			{"apply twice", o.applyTwice},
			{"apply another image, and the first again", o.applyImages},
			{"correct a broken rollout", o.correctRollout},
		}},
	} {
		if !t.Run(scenario.name, func(t *testing.T) { o.play(t, scenario.steps) }) {
			break
		}
	}
}

// play runs the steps of a scenario, and removes what they have installed.
func (o operator) play(t *testing.T, steps []step) {
	o.T = t
	defer func() {
		if t.Failed() {
			t.Log(shell("kubectl get pods,pvc -o wide; kubectl get events --field-selector type=Warning; tail -n 8 logs/*"))
		}
	}()
	for _, step := range steps {
		began := time.Now()
		step.run()
		t.Logf("%s: %.0f s", step.name, time.Since(began).Seconds())
	}
	if t.Failed() {
		return
	}
	o.run(`set -e
		helm list --short | xargs -r ` + uninstall + `
		kubectl delete deployments,statefulsets,cronjobs,jobs,pdb --all --cascade=foreground
		kubectl delete pvc,configmaps,roles,rolebindings,limitranges --all
		kubectl delete secrets --field-selector metadata.name!=tls,metadata.name!=redis
		rm -f logs/*`)
	o.forgetStops()
}

func (o operator) install() {
	o.run(install + ",backup.enabled=true,archive.enabled=true,monitoring.enabled=true")
	var zones []string
	for _, n := range o.status().Nodes {
		zones = append(zones, n.Zone)
	}
	o.expect("the zones", fmt.Sprint(slices.Sorted(slices.Values(zones))), "[a b c]")
	o.exec("db-0", "put greeting hello")
	o.run("kubectl create job first --from=cronjob/db-backup && kubectl wait --for=condition=Complete job/first --timeout=2m")
	o.awaitBudget(1)
	o.await("the archive", func() bool { return o.status().Archive != nil })
}

func (o operator) upgrade() {
	const master = "db-1"
	o.exec("db-0", "node lead "+master+"."+service+":7100 --wait 2m")
	o.underLoad(func() { o.run(upgrade + " --set env.UNDERSTUDY_IDLE_TIMEOUT=5m") })
	o.expect("the restarts", fmt.Sprint(o.takeStops()), "[db-2 db-0 "+master+"] 1")
}

// underLoad requires that all writes from the archive's pod succeed while a change runs. A scenario can call it once.
func (o operator) underLoad(change func()) {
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
	change()
	stop()
	want := fmt.Sprint(<-writes)
	o.expect("the counter", o.exec("db-0", "get counter"), want)
}

func (o operator) rollBack() {
	o.refuse(upgrade+" --timeout 30s --set env.UNDERSTUDY_IDLE_TIMEOUT=soon", "db-roller", "is not ready")
	o.exec("db-archive-0", "incr counter")
	o.run("helm rollback db 2 --wait")
	if stopped, mostDown := o.takeStops(); len(slices.Compact(stopped)) != 1 || mostDown != 1 {
		o.Errorf("the pods %v have stopped", stopped)
	}
	o.status()
}

func (o operator) switchTLS() {
	set := func(secret string) {
		o.run("helm upgrade db ./chart --reuse-values --set tlsSecret=" + secret)
		o.deletePods("-l app.kubernetes.io/name=db")
		o.run(awaitRoller)
		o.expect("the value", o.exec("db-1", "get greeting"), "hello")
		o.run("kubectl rollout status statefulset/db-archive --timeout 2m")
		o.exec("db-archive-0", "incr counter")
	}
	set("")
	o.expect("the login with the password", o.logIn("db-0", password), "+OK")
	o.expect("the login with the secret", o.logIn("db-0", o.run(readSecret)), "-WRONGPASS")
	set("tls")
	if reply := o.logIn("db-0", password); reply == "+OK" {
		o.Error("a client can log in without TLS")
	}
	o.takeStops()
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
	secret := o.run(readSecret)
	o.run(uninstall + " db && kubectl get pvc db-backups")
	o.run(install)
	o.expect("the secret", o.run(readSecret), secret)
	o.expect("the value", o.exec("db-2", "get greeting"), "hello")
}

func (o operator) loseVolumes() {
	o.run(uninstall + " db && kubectl delete pvc data-db-{0,1,2}")
	check(os.Remove("logs/db-0"))
	o.refuse(install+" --timeout 20s", "db-0", "delete the ConfigMap db-created")
	if out, err := o.try("db-0", "status --timeout 2s"); err == nil {
		o.Fatalf("a second cluster exists:\n%s", out)
	}
	o.run("kubectl delete configmap db-created")
	o.deletePods("db-0")
	o.run(upgrade)
	o.exec("db-0", "put greeting again")
}

// deletePods deletes pods, and waits until they are gone. The wait of kubectl 1.34 can hang if a StatefulSet creates a pod
// of the same name meanwhile: https://github.com/kubernetes/kubernetes/issues/135562.
func (o operator) deletePods(selection string) {
	o.run("kubectl delete pods --wait=false " + selection)
	o.await("the deletion of the pods", func() bool {
		return o.run("kubectl get pods -o jsonpath='{.items[*].metadata.deletionTimestamp}'") == ""
	})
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

// logIn sends AUTH to a pod's standalone port without TLS, and returns the first word of the reply.
func (o operator) logIn(pod, password string) (reply string) {
	conn := must(net.Dial("tcp", o.pod(pod).ip+":6379"))
	defer conn.Close()
	check(conn.SetDeadline(time.Now().Add(10 * time.Second)))
	fmt.Fprintf(conn, "AUTH %s\r\n", password)
	if _, err := fmt.Fscan(conn, &reply); err != nil {
		return err.Error()
	}
	return reply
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
