package deployment

import (
	"fmt"
	"strings"
)

// upgradeReleased changes first the chart and then the image. The release has too much memory for its volumes.
func (o operator) upgradeReleased() {
	const identities = "kubectl get statefulsets,services,pvc,pdb,cronjobs -o custom-columns=:metadata.name,:metadata.uid"
	o.run("helm install db ./released --wait --set memory=16Gi,backup.enabled=true,archive.enabled=true,image=" + releasedImage)
	o.exec("db-0", "put greeting hello")
	before := o.run(identities)
	secret := o.run(readSecret)
	o.expectWarning(o.run(upgrade))
	o.expectRoll()
	o.run(upgrade + " --set image=understudy:new")
	o.expectRoll()
	o.expect("the objects", o.run(identities), before)
	o.expect("the value", o.exec("db-2", "get greeting"), "hello")
	o.expect("the login with the secret", o.logIn("db-0", secret), "+OK")
}

// upgradeImageOnly runs the current roller with a role that allows no evictions.
func (o operator) upgradeImageOnly() {
	o.run("helm install db ./released --wait --set image=" + releasedImage)
	o.run("helm upgrade db ./released --wait --reuse-values --set image=understudy:new")
	o.expectRoll()
}

// upgradeRepeated applies on the client, as Helm 3 does. Only then can the released chart override one of its own variables.
func (o operator) upgradeRepeated() {
	const variable = "UNDERSTUDY_SENTINEL_LOGIN"
	o.run("helm install db ./released --wait --server-side=false --set env." + variable + "=optional")
	out, err := shell(upgrade)
	_, remedy, found := strings.Cut(out, "keeps the pods running: ")
	if err == nil || !found {
		o.Fatalf("the upgrade was not refused: %v\n%s", err, out)
	}
	o.run(remedy)
	o.run(upgrade)
	o.expectRoll()
	o.expect(variable, o.run(`kubectl get pod db-0 -o 'jsonpath={..env[?(@.name=="`+variable+`")].value}'`), "optional")
}

// expectRoll checks that each of three nodes has been replaced once, and one at a time.
func (o operator) expectRoll() {
	o.Helper()
	if stopped, mostDown := o.takeStops(); len(stopped) != 3 || mostDown != 1 {
		o.Errorf("the pods %v have stopped, and %d at once", stopped, mostDown)
	}
}

// writeParent writes a chart in the directory parent that depends on the chart in another directory.
func (o operator) writeParent(dependency string) {
	o.run("rm -rf parent && mkdir -p parent/charts && cp -r " + dependency + " parent/charts/understudy")
	write("parent/Chart.yaml", `{apiVersion: v2, name: shop, version: 1.0.0,
  dependencies: [{name: understudy, version: "*", condition: understudy.enabled}]}`)
}

// installParent installs an application that has a Service with the release's name, and that creates all Secrets itself.
func (o operator) installParent() {
	o.writeParent("chart")
	write("parent/values.yaml", "understudy: {enabled: true, existingSecret: shop, passwordSecret: shop}")
	write("parent/templates/service.yaml", `{apiVersion: v1, kind: Service, metadata: {name: shop},
  spec: {selector: {app.kubernetes.io/name: shop}, ports: [{port: 80}]}}`)
	write("parent/templates/secret.yaml", fmt.Sprintf(`{apiVersion: v1, kind: Secret, metadata: {name: shop},
  stringData: {secret: only-for-nodes-and-operators, password: %s}}`, password))
	o.run("helm install shop ./parent --wait")
	o.expect("the login", o.logIn("shop-understudy-0", password), "+OK")
	const endpoints = "kubectl get endpointslices -o jsonpath={..targetRef.name} -l kubernetes.io/service-name="
	o.await("the Service", func() bool { return strings.Count(o.run(endpoints+"shop-understudy"), "shop-understudy-") == 3 })
	o.expect("the application's endpoints", o.run(endpoints+"shop"), "")
	o.run("helm upgrade shop ./parent --wait --reuse-values")
	o.expect("the restarts", fmt.Sprint(o.takeStops()), "[] 0")
}

// upgradeReleasedParent upgrades a dependency that has the name of its release.
func (o operator) upgradeReleasedParent() {
	o.writeParent("released")
	o.run("helm install db ./parent --wait")
	o.exec("db-0", "put greeting hello")
	o.writeParent("chart")
	o.run("helm upgrade db ./parent --wait --reuse-values")
	o.expectRoll()
	o.expect("the StatefulSets", o.run("kubectl get statefulsets -o name"), "statefulset.apps/db\n")

	// The chart now cannot see the StatefulSet, as under Argo CD.
	o.run(uninstall + " db")
	o.refuse("helm install db ./parent --wait", "db-understudy-check", "Set fullnameOverride=db to keep it")
	o.run("helm uninstall db && helm install db ./parent --wait --set understudy.fullnameOverride=db")
	o.expect("the value", o.exec("db-2", "get greeting"), "hello")
}

// apply applies the output of "helm template". The pods get a user ID of the kind that OpenShift assigns.
func (o operator) apply(values string) {
	o.Helper()
	write("applied.yaml", `{backup: {enabled: true}, archive: {enabled: true}, commonLabels: {team: shop}, jobAnnotations: {mesh: "off"},
  openshift: true, podSecurityContext: {runAsUser: 1000730000, fsGroup: 1000730000},
  extraVolumes: [{name: spare, emptyDir: {}}], extraVolumeMounts: [{name: spare, mountPath: /spare}],
  env: {UNDERSTUDY_MAX_MEMORY: 0, UNDERSTUDY_ADVERTISE_SENTINEL: off, UNDERSTUDY_SENTINEL_LOGIN: required}}`)
	o.run("set -o pipefail; helm template db ./chart --values applied.yaml --set " + values + " | kubectl apply -f -")
}

func (o operator) applyTwice() {
	o.apply("image=understudy:1")
	o.run(awaitRoller)
	o.exec("db-0", "put greeting hello")
	o.apply("image=understudy:1")
	o.run(awaitRoller)
	o.expect("the restarts", fmt.Sprint(o.takeStops()), "[] 0")
}

func (o operator) applyImages() {
	for _, image := range []string{"understudy:2", "understudy:1"} {
		o.apply("image=" + image)
		o.run(awaitRoller)
		o.expectRoll()
		o.expect("the image", o.pod("db-0").Spec.Containers[0].Image, image)
	}
}

// correctRollout breaks a node and the archive. No machine has capacity for the archive's pod.
func (o operator) correctRollout() {
	o.apply("image=understudy:1,env.UNDERSTUDY_IDLE_TIMEOUT=soon,archive.memory=1Ti")
	o.await("a node to fail", func() bool { return strings.Contains(o.run("cat logs/db-?"), `UNDERSTUDY_IDLE_TIMEOUT="soon"`) })
	o.await("the archive to fail", func() bool {
		return strings.Contains(o.run("kubectl get pods --field-selector status.phase=Pending"), "db-archive-0")
	})
	o.apply("image=understudy:1")
	o.run(awaitRoller + " && kubectl rollout status statefulset/db-archive --timeout 2m")
	o.expect("the value", o.exec("db-archive-0", "get greeting"), "hello")
	o.status()
}
