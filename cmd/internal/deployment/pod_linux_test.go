package deployment

import (
	"context"
	"fmt"
	"os"
	"os/exec"
	"strings"
	"sync"
	"syscall"
)

type fields = map[string]any

// releasedImage holds the released binary. Any other image holds the current binary.
const releasedImage = "understudy:released"

// A pod has the fields of the Kubernetes API that the chart uses, and its local state.
type pod struct {
	Metadata struct{ Name, UID, DeletionTimestamp string }
	Spec     struct {
		NodeName, Subdomain, RestartPolicy, ServiceAccountName string
		SecurityContext                                        struct{ RunAsUser int }
		InitContainers, Containers                             []container
		Volumes                                                []volume
	}

	ip, network string
	life        context.Context
	stop        context.CancelFunc
	reported    string

	mu      sync.Mutex
	volumes map[string]string // their directories, by name
}

type container struct {
	Name, Image   string
	Command, Args []string
	Env           []struct {
		Name, Value string
		ValueFrom   struct{ FieldRef struct{ FieldPath string } }
	}
	Ports []struct {
		Name          string
		ContainerPort int
	}
	VolumeMounts   []struct{ Name, MountPath string }
	ReadinessProbe struct{ HTTPGet struct{ Path, Port string } }
	Lifecycle      struct {
		PreStop struct{ Sleep struct{ Seconds int } }
	}
}

type volume struct {
	Name                  string
	Projected             *struct{} // always a service account
	PersistentVolumeClaim *struct{ ClaimName string }
	Secret                *struct {
		SecretName string
		Optional   bool
	}
}

// connect gives the pod a network namespace with a new address.
func (p *pod) connect(number int) {
	p.ip, p.network = fmt.Sprint("10.77.1.", number), fmt.Sprint("pod", number)
	must(shell(fmt.Sprintf(`set -e
		ip netns add %s
		ip link add %[1]s type veth peer name eth0 netns %[1]s
		ip link set %[1]s master pods up
		ip -n %[1]s address add %s/16 dev eth0
		ip -n %[1]s link set eth0 up
		ip -n %[1]s link set lo up`, p.network, p.ip)))
}

// mountVolumes reports false while an object that a volume needs is missing.
func (p *pod) mountVolumes(api *controlPlane) bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.volumes = map[string]string{}
	for _, v := range p.Spec.Volumes {
		dir := fmt.Sprintf("%s/volumes/%s/%s", workDir, p.network, v.Name)
		var object struct {
			Metadata struct{ UID string }
			Data     map[string][]byte
			Status   struct{ Token string }
		}
		switch {
		case v.PersistentVolumeClaim != nil:
			check(api.request("GET", namespaced+"persistentvolumeclaims/"+v.PersistentVolumeClaim.ClaimName, nil, &object))
			dir = workDir + "/claims/" + object.Metadata.UID
			if _, err := os.Stat(dir); err != nil { // a file system of its own, which a test can fill
				check(os.MkdirAll(dir, 0o755))
				check(syscall.Mount("tmpfs", dir, "tmpfs", 0, "size=1g,mode=755"))
			}
		case v.Secret != nil:
			if api.request("GET", namespaced+"secrets/"+v.Secret.SecretName, nil, &object) != nil && !v.Secret.Optional {
				return false
			}
		case v.Projected != nil:
			var authority struct{ Data map[string]string }
			if api.request("GET", namespaced+"configmaps/kube-root-ca.crt", nil, &authority) != nil {
				return false
			}
			check(api.request("POST", namespaced+"serviceaccounts/"+p.Spec.ServiceAccountName+"/token", fields{}, &object))
			write(dir+"/token", object.Status.Token)
			write(dir+"/ca.crt", authority.Data["ca.crt"])
			write(dir+"/namespace", "default")
		}
		check(os.MkdirAll(dir, 0o755))
		for name, content := range object.Data {
			check(os.WriteFile(dir+"/"+name, content, 0o440))
		}
		must(shell(fmt.Sprintf("chgrp -R %d %s && chmod g+ws %[2]s", p.Spec.SecurityContext.RunAsUser, dir))) // as fsGroup does
		p.volumes[v.Name] = dir
	}
	return true
}

// command returns a process in a container. Its root directory holds only the binary and the volumes.
func (p *pod) command(c container, args []string) *exec.Cmd {
	if args[0] == "sleep" { // the real image has this command too
		return exec.Command("sleep", args[1:]...)
	}
	user := fmt.Sprintf("--userspec=%d:%[1]d", p.Spec.SecurityContext.RunAsUser)
	cmd := exec.Command("nsenter", "--net=/run/netns/"+p.network, must(exec.LookPath("chroot")), user, p.rootOf(c))
	cmd.Args = append(cmd.Args, args...)
	cmd.Env = []string{"PATH=/bin", "KUBERNETES_SERVICE_HOST=" + apiHost, "KUBERNETES_SERVICE_PORT=6443"}
	ownFields := map[string]string{"metadata.name": p.Metadata.Name, "metadata.namespace": "default", "spec.nodeName": p.Spec.NodeName}
	var references []string
	for _, v := range c.Env {
		value := strings.NewReplacer(references...).Replace(v.Value) + ownFields[v.ValueFrom.FieldRef.FieldPath]
		references = append(references, "$("+v.Name+")", value)
		cmd.Env = append(cmd.Env, v.Name+"="+value)
	}
	return cmd
}

func (p *pod) rootOf(c container) string {
	p.mu.Lock()
	defer p.mu.Unlock()
	root := fmt.Sprintf("%s/roots/%s/%s", workDir, p.network, c.Name)
	if _, err := os.Stat(root); err == nil {
		return root
	}
	mounts := map[string]string{"/bin/understudy": *program, "/etc/hosts": hostsFile, "/proc": "/proc"}
	if c.Image == releasedImage {
		mounts["/bin/understudy"] = *released
	}
	for _, m := range c.VolumeMounts {
		mounts[m.MountPath] = p.volumes[m.Name]
	}
	for path, source := range mounts {
		if must(os.Stat(source)).IsDir() {
			check(os.MkdirAll(root+path, 0o755))
		} else {
			write(root+path, "")
		}
		check(syscall.Mount(source, root+path, "", syscall.MS_BIND, ""))
	}
	return root
}
