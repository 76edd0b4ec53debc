package libraries_test

import (
	"fmt"
	"io"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/understudy-kv/understudy/kv/internal/servertest"
)

// nchanModule is in Debian's package libnginx-mod-nchan.
const nchanModule = "/usr/lib/nginx/modules/ngx_nchan_module.so"

const nchanConfig = `load_module %s;
daemon off;
pid pid;
events {}
http {
	access_log off;
	upstream store { nchan_redis_server redis://%s; }
	server {
		listen %s;
		location / { nchan_pubsub; nchan_channel_id $uri; nchan_redis_pass store; }
	}
}`

// Nchan connects to all servers that it finds in INFO or CLUSTER NODES, and checks their roles.
func TestNchan(t *testing.T) {
	if _, err := os.Stat(nchanModule); err != nil {
		t.Skipf("needs Nchan: %v", err)
	}
	for _, mode := range clusterModes {
		// A cluster from init has one partition, and therefore standbys.
		for _, shape := range []struct{ fromInit, replicaPorts bool }{{false, false}, {false, true}, {true, false}, {true, true}} {
			t.Run(fmt.Sprintf("%s %+v", mode, shape), func(t *testing.T) {
				nodes := servertest.StartCluster(t, servertest.ClusterConfig{
					Program: program, Init: shape.fromInit, SentinelPorts: true, ReplicaPorts: shape.replicaPorts, Flags: []string{"--cluster-mode", mode},
				})
				for _, n := range nodes {
					t.Run("standalone port", func(t *testing.T) { relayWithNchan(t, n.Standalone) })
					t.Run("Redis port", func(t *testing.T) { relayWithNchan(t, n.Address) })
				}
			})
		}
	}
}

// relayWithNchan publishes messages at one nginx, and receives them at another.
func relayWithNchan(t *testing.T, address string) {
	client := http.Client{Timeout: patience, Transport: &http.Transport{DisableKeepAlives: true}}
	publish := func(url string) bool {
		response, err := client.Post(url, "text/plain", strings.NewReader("hello"))
		return err == nil && response.Body.Close() == nil && response.StatusCode < http.StatusMultipleChoices
	}
	publisher, subscriber := startNchan(t, address), startNchan(t, address)
	await(t, "Nchan has connected", func() bool { return publish(publisher+"/ready") && publish(subscriber+"/ready") })
	for i := range 5 {
		channel := fmt.Sprintf("/%s-%d", address, i)
		published := make(chan bool, 1)
		time.AfterFunc(50*time.Millisecond, func() { published <- publish(publisher + channel) }) // the subscriber is usually waiting by then
		response, err := client.Get(subscriber + channel)
		check(t, err)
		body, err := io.ReadAll(response.Body)
		response.Body.Close()
		if !<-published || string(body) != "hello" {
			t.Fatalf("publishing failed, or the subscriber received %s, %q, %v", response.Status, body, err)
		}
	}
}

func startNchan(t *testing.T, store string) (url string) {
	dir, address := t.TempDir(), "127.0.0.1:"+servertest.FreePort(t)
	check(t, os.WriteFile(filepath.Join(dir, "nginx.conf"), fmt.Appendf(nil, nchanConfig, nchanModule, store, address), 0o600))
	cmd := exec.CommandContext(t.Context(), "/usr/sbin/nginx", "-p", dir, "-c", "nginx.conf", "-e", "stderr")
	cmd.Cancel = func() error { return cmd.Process.Signal(os.Interrupt) } // so that its worker exits too
	servertest.Start(t, cmd)
	return "http://" + address
}
