package server

import (
	"context"
	"net/http"
	"testing"

	"github.com/understudy-kv/understudy/kv/internal/servertest"
)

func TestStoppingNodeServesThroughTwoFailedHealthChecks(t *testing.T) {
	cluster := must(StartLocal(t.Context(), LocalConfig{HTTPAddr: loopback(0)}))
	defer cluster.Shutdown(context.Background())
	s := cluster.Node(1)
	serves := func() bool {
		response, err := http.Get("http://" + s.HTTPAddr() + "/servez")
		if err != nil {
			return false
		}
		response.Body.Close()
		return response.StatusCode == http.StatusOK
	}
	servertest.Await(t, "a passing health check", serves)
	go s.Shutdown(context.Background())
	servertest.Await(t, "a failing health check", func() bool { return !serves() })
	if serves() {
		t.Error("the second check has passed")
	}
	client := servertest.Dial(t, s.StandaloneAddr())
	client.Expect("SET k 1", "+OK\r\n")
	if serves() {
		t.Error("the third check has passed")
	}
	client.ExpectRest("")
}
