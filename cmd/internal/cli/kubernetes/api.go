package kubernetes

import (
	"bytes"
	"context"
	"crypto/tls"
	"crypto/x509"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"os"
	"time"
)

// An api makes the few requests that the chart needs. They do not justify the size of Kubernetes' own client.
type api struct {
	client    *http.Client
	server    string
	namespace string
	tokenFile string // is read for each request, because tokens are rotated
}

var (
	errNotFound  = errors.New("not found")
	errConflict  = errors.New("conflict")
	errForbidden = errors.New("403 Forbidden")
)

func connectFromPod() (*api, error) {
	const account = "/var/run/secrets/kubernetes.io/serviceaccount/"
	ca, caErr := os.ReadFile(account + "ca.crt")
	namespace, err := os.ReadFile(account + "namespace")
	if err = errors.Join(caErr, err); err != nil {
		return nil, fmt.Errorf("this command must run in a pod with a service account: %w", err)
	}
	roots := x509.NewCertPool()
	roots.AppendCertsFromPEM(ca)
	return &api{
		client:    &http.Client{Timeout: 15 * time.Second, Transport: &http.Transport{TLSClientConfig: &tls.Config{RootCAs: roots}}},
		server:    "https://" + net.JoinHostPort(os.Getenv("KUBERNETES_SERVICE_HOST"), os.Getenv("KUBERNETES_SERVICE_PORT")),
		namespace: string(namespace), tokenFile: account + "token",
	}, nil
}

// An object has the fields of pods, nodes and StatefulSets that the chart reads.
type object struct {
	Metadata struct {
		Name, UID, ResourceVersion, DeletionTimestamp string
		Generation                                    int64
		Labels, Annotations                           map[string]string
	}
	Spec   struct{ Replicas int }
	Status struct {
		ObservedGeneration int64
		UpdateRevision     string
		Conditions         []condition
		ContainerStatuses  []containerStatus
	}
}

type condition struct{ Type, Status string }

type containerStatus struct {
	Name  string
	State struct{ Running *struct{} }
}

type fields = map[string]any

func (a *api) url(resource string) string {
	switch resource {
	case "nodes":
		return a.server + "/api/v1/nodes"
	case "statefulsets":
		return a.server + "/apis/apps/v1/namespaces/" + a.namespace + "/statefulsets"
	}
	return a.server + "/api/v1/namespaces/" + a.namespace + "/" + resource
}

func (a *api) get(ctx context.Context, resource, name string) (o object, err error) {
	reply, err := a.request(ctx, http.MethodGet, a.url(resource)+"/"+name, nil)
	if err != nil {
		return o, fmt.Errorf("%s/%s: %w", resource, name, err)
	}
	err = json.Unmarshal(reply, &o)
	return o, err
}

// createOnce leaves an existing object as it is.
func (a *api) createOnce(ctx context.Context, resource, name string, content fields) error {
	content["metadata"] = fields{"name": name}
	if _, err := a.request(ctx, http.MethodPost, a.url(resource), content); err != nil && !errors.Is(err, errConflict) {
		return fmt.Errorf("cannot create %s/%s: %w", resource, name, err)
	}
	return nil
}

// evictPod fails while the disruption budget is used up. It never evicts a later pod of the same name.
func (a *api) evictPod(ctx context.Context, pod object) error {
	eviction := fields{
		"apiVersion": "policy/v1", "kind": "Eviction", "metadata": fields{"name": pod.Metadata.Name},
		"deleteOptions": fields{"preconditions": fields{"uid": pod.Metadata.UID}},
	}
	_, err := a.request(ctx, http.MethodPost, a.url("pods")+"/"+pod.Metadata.Name+"/eviction", eviction)
	return err
}

// deletePod ignores the disruption budget. It fails if the pod has changed since it was read, because it may have become ready.
func (a *api) deletePod(ctx context.Context, pod object) error {
	options := fields{"preconditions": fields{"uid": pod.Metadata.UID, "resourceVersion": pod.Metadata.ResourceVersion}}
	_, err := a.request(ctx, http.MethodDelete, a.url("pods")+"/"+pod.Metadata.Name, options)
	return err
}

func (a *api) request(ctx context.Context, method, url string, content fields) ([]byte, error) {
	var body []byte
	if content != nil {
		body, _ = json.Marshal(content) // it holds only strings and maps
	}
	token, tokenErr := os.ReadFile(a.tokenFile)
	request, err := http.NewRequestWithContext(ctx, method, url, bytes.NewReader(body))
	if err = errors.Join(tokenErr, err); err != nil {
		return nil, err
	}
	request.Header.Set("Authorization", "Bearer "+string(bytes.TrimSpace(token)))
	request.Header.Set("Content-Type", "application/json")
	response, err := a.client.Do(request)
	if err != nil {
		return nil, err
	}
	defer response.Body.Close()
	reply, err := io.ReadAll(io.LimitReader(response.Body, 8<<20))
	switch {
	case response.StatusCode == http.StatusNotFound:
		return nil, errNotFound
	case response.StatusCode == http.StatusConflict:
		return nil, errConflict
	case response.StatusCode >= http.StatusMultipleChoices:
		var failure struct{ Message string }
		_ = json.Unmarshal(reply, &failure) // without a message, the status has to do
		code := errors.New(response.Status)
		if response.StatusCode == http.StatusForbidden {
			code = errForbidden
		}
		return nil, fmt.Errorf("the Kubernetes API answered %w: %s", code, failure.Message)
	}
	return reply, err
}
