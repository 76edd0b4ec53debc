// Package schemas_test checks the manifests in this repository against the API types of Kubernetes.
// It is a module of its own, so that users of Understudy do not depend on those.
package schemas_test

import (
	"errors"
	"fmt"
	"os"
	"slices"
	"strings"
	"testing"

	apps "k8s.io/api/apps/v1"
	batch "k8s.io/api/batch/v1"
	core "k8s.io/api/core/v1"
	policy "k8s.io/api/policy/v1"
	meta "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/labels"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/apimachinery/pkg/runtime/serializer/json"
	"k8s.io/apimachinery/pkg/util/intstr"
)

const (
	jobFile     = "../examples/kubernetes-job.yaml"
	clusterFile = "../../cmd/understudy/deploy/kubernetes.yaml"
	backupFile  = "../../cmd/understudy/deploy/cronjob.yaml"
	archiveFile = "../../cmd/understudy/deploy/archive.yaml"
)

func TestManifests(t *testing.T) {
	if _, err := decode(read(t, jobFile)); err != nil {
		t.Error(err)
	}
	if err := checkCluster(read(t, clusterFile)); err != nil {
		t.Error(err)
	}
	if err := checkBackup(read(t, backupFile), read(t, clusterFile)); err != nil {
		t.Error(err)
	}
	if err := checkArchive(read(t, archiveFile), read(t, clusterFile)); err != nil {
		t.Error(err)
	}
}

func TestBackupMistakes(t *testing.T) {
	for _, c := range []struct{ right, wrong, want string }{
		{"timeZone", "timezone", "unknown field"},
		{`"7"`, "7", "cannot unmarshal number"},
		{"name: understudy-backup}", "name: understudy}", "selected as a node"},
		{"claimName: understudy-backups", "claimName: backups", "no claim backups"},
		{"{name: backups, mountPath", "{name: data, mountPath", "no volume data"},
	} {
		err := checkBackup(strings.Replace(read(t, backupFile), c.right, c.wrong, 1), read(t, clusterFile))
		if err == nil || !strings.Contains(err.Error(), c.want) {
			t.Errorf("%s: got %v, want %q", c.wrong, err, c.want)
		}
	}
}

func TestArchiveMistakes(t *testing.T) {
	for _, c := range []struct{ right, wrong, want string }{
		{"volumeClaimTemplates", "volumeClaims", "unknown field"},
		{"replicas: 1", "replicas: 2", "one writer"},
		{"name: understudy-archive}", "name: other}", "selects no pod"},
		{" labels: {app.kubernetes.io/name: understudy-archive}", " labels: {app.kubernetes.io/name: understudy}", "selected as a node"},
		{"limits: {memory: 384Mi}", "limits: {memory: 256Mi}", "memory limit"},
		{"{name: data, mountPath", "{name: archive, mountPath", "no volume archive"},
	} {
		err := checkArchive(strings.Replace(read(t, archiveFile), c.right, c.wrong, 1), read(t, clusterFile))
		if err == nil || !strings.Contains(err.Error(), c.want) {
			t.Errorf("%s: got %v, want %q", c.wrong, err, c.want)
		}
	}
}

func TestMistakes(t *testing.T) {
	for _, c := range []struct{ right, wrong, want string }{
		{"readinessProbe", "readinessprobe", "unknown field"},
		{"preStop", "postStart", "does not wait"},
		{"replicas: 3", "replicas: three", "cannot unmarshal string"},
		{"minReadySeconds", "replicas", "already set"},
		{"10Gi", "10GB", "quantities must match"},
		{"policy/v1", "policy/v1beta1", "no kind"},
		{"name: understudy}", "name: other}", "selects no pod"},
		{"targetPort: redis", "targetPort: resp", "no port resp"},
		{"port: http", "port: web", "no port web"},
		{"Addresses: true", "Addresses: false", "no headless service"},
		{"serviceName: understudy-nodes", "serviceName: understudy", "no headless service"},
	} {
		err := checkCluster(strings.Replace(read(t, clusterFile), c.right, c.wrong, 1))
		if err == nil || !strings.Contains(err.Error(), c.want) {
			t.Errorf("%s: got %v, want %q", c.wrong, err, c.want)
		}
	}
}

func read(t *testing.T, name string) string {
	t.Helper()
	text, err := os.ReadFile(name)
	if err != nil {
		t.Fatal(err)
	}
	return string(text)
}

// decode reads manifests as an API server does with strict field validation.
func decode(text string) (objects []runtime.Object, err error) {
	scheme := runtime.NewScheme()
	groups := runtime.NewSchemeBuilder(apps.AddToScheme, batch.AddToScheme, core.AddToScheme, policy.AddToScheme)
	if err := groups.AddToScheme(scheme); err != nil {
		return nil, err
	}
	strict := json.NewSerializerWithOptions(json.DefaultMetaFactory, scheme, scheme, json.SerializerOptions{Yaml: true, Strict: true})
	for document := range strings.SplitSeq(text, "\n---\n") {
		object, _, err := strict.Decode([]byte(document), nil, nil)
		if err != nil {
			return nil, err
		}
		objects = append(objects, object)
	}
	return objects, nil
}

// checkCluster also checks what no schema does: that the objects refer to the StatefulSet, which is
// the last of them.
func checkCluster(text string) error {
	objects, err := decode(text)
	if err != nil {
		return err
	}
	set := objects[len(objects)-1].(*apps.StatefulSet).Spec
	container := set.Template.Spec.Containers[0]
	selectors := []*meta.LabelSelector{set.Selector}
	ports := []intstr.IntOrString{container.ReadinessProbe.HTTPGet.Port, container.LivenessProbe.HTTPGet.Port}
	headless := false
	for _, object := range objects {
		switch o := object.(type) {
		case *policy.PodDisruptionBudget:
			selectors = append(selectors, o.Spec.Selector)
		case *core.Service:
			selectors = append(selectors, meta.SetAsLabelSelector(o.Spec.Selector))
			for _, p := range o.Spec.Ports {
				ports = append(ports, p.TargetPort)
			}
			if o.Name == set.ServiceName {
				headless = o.Spec.ClusterIP == core.ClusterIPNone && o.Spec.PublishNotReadyAddresses
			}
		}
	}
	for _, s := range selectors {
		if !selects(s, set.Template) {
			return fmt.Errorf("%v selects no pod", s.MatchLabels)
		}
	}
	for _, port := range ports {
		if !slices.ContainsFunc(container.Ports, func(p core.ContainerPort) bool { return p.Name == port.String() }) {
			return fmt.Errorf("the container has no port %s", &port)
		}
	}
	if l := container.Lifecycle; l == nil || l.PreStop == nil || l.PreStop.Sleep == nil {
		return errors.New("a terminating pod does not wait for the services to drop it")
	}
	if !headless {
		return errors.New("no headless service names the pods before they are ready")
	}
	return nil
}

// checkBackup also checks that the CronJob finds its claim, and applies checkClientPod.
func checkBackup(text, clusterText string) error {
	objects, err := decode(text + "\n---\n" + clusterText)
	if err != nil {
		return err
	}
	claim, pod := objects[0].(*core.PersistentVolumeClaim), objects[1].(*batch.CronJob).Spec.JobTemplate.Spec.Template
	for _, v := range pod.Spec.Volumes {
		if c := v.PersistentVolumeClaim; c != nil && c.ClaimName != claim.Name {
			return fmt.Errorf("there is no claim %s", c.ClaimName)
		}
	}
	return checkClientPod(pod, objects[len(objects)-1].(*apps.StatefulSet))
}

// checkArchive also checks that the archive has one writer, with its volumes and enough memory.
func checkArchive(text, clusterText string) error {
	const followMemory = 256 << 20
	objects, err := decode(text + "\n---\n" + clusterText)
	if err != nil {
		return err
	}
	set := objects[0].(*apps.StatefulSet).Spec
	pod := set.Template
	for _, claim := range set.VolumeClaimTemplates {
		pod.Spec.Volumes = append(pod.Spec.Volumes, core.Volume{Name: claim.Name})
	}
	if err := checkClientPod(pod, objects[len(objects)-1].(*apps.StatefulSet)); err != nil {
		return err
	}
	switch limit := pod.Spec.Containers[0].Resources.Limits.Memory(); {
	case *set.Replicas != 1:
		return errors.New("an archive must have one writer")
	case !selects(set.Selector, pod):
		return fmt.Errorf("%v selects no pod", set.Selector.MatchLabels)
	case limit.Value() <= followMemory:
		return fmt.Errorf("the memory limit %v leaves no memory beside the writer", limit)
	}
	return nil
}

func selects(s *meta.LabelSelector, pod core.PodTemplateSpec) bool {
	return labels.SelectorFromSet(s.MatchLabels).Matches(labels.Set(pod.Labels))
}

// checkClientPod checks that a pod has the volumes that it mounts, and that the cluster does not take it for a node.
func checkClientPod(pod core.PodTemplateSpec, nodes *apps.StatefulSet) error {
	if selects(nodes.Spec.Selector, pod) {
		return errors.New("the pod is selected as a node")
	}
	for _, m := range pod.Spec.Containers[0].VolumeMounts {
		if !slices.ContainsFunc(pod.Spec.Volumes, func(v core.Volume) bool { return v.Name == m.Name }) {
			return fmt.Errorf("there is no volume %s", m.Name)
		}
	}
	return nil
}
