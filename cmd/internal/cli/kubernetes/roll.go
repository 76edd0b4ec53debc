package kubernetes

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/spf13/cobra"

	"github.com/understudy-kv/understudy/cmd/internal/cli"
	"github.com/understudy-kv/understudy/ring"
)

func newRoll() *cobra.Command {
	var limit time.Duration
	cmd := &cobra.Command{Use: "roll RELEASE", Short: "Replace outdated pods one at a time, and wait until the cluster is ready"}
	cmd.Flags().DurationVar(&limit, "wait", time.Hour, "time limit for all pods together")
	cli.SetDurationParser(cmd.Flags().Lookup("wait"), cli.ParseSeconds)
	return newStep(cmd, new(cli.ClientFlags), func(ctx context.Context, r release) error { return r.roll(ctx, limit) })
}

func (r release) roll(ctx context.Context, limit time.Duration) error {
	end, shown := time.Now().Add(limit), ""
	for ; ctx.Err() == nil; cli.Sleep(ctx, time.Second) {
		pod, err := r.choosePod(ctx)
		switch {
		case err == nil && pod == nil:
			r.logf("All pods are up to date, and the cluster is ready.")
			return nil
		case err == nil:
			r.logf("Replacing %s.", pod.Metadata.Name)
			err = r.api.deletePod(ctx, *pod)
		}
		if err != nil && err.Error() != shown {
			shown = err.Error()
			r.logf("Waiting: %s", shown)
		}
		if time.Now().After(end) {
			return fmt.Errorf("the pods are not up to date and ready after %v: %s. Repeat the Helm command to continue", limit, shown)
		}
	}
	return context.Cause(ctx)
}

// choosePod returns the pod to replace now, or nil if the work is done. An error is a reason to wait.
func (r release) choosePod(ctx context.Context) (*object, error) {
	pods, revision, err := r.readPods(ctx)
	if err != nil {
		return nil, err
	}
	isCurrent := func(pod object) bool { return pod.Metadata.Labels["controller-revision-hash"] == revision }
	unready := slices.DeleteFunc(slices.Clone(pods), object.isReady)
	for _, pod := range unready {
		// An unready node may still vote, so it stays while another node has trouble too.
		if !isCurrent(pod) && (!pod.isRunning() || len(unready) == 1) {
			return &pod, nil
		}
	}
	if len(unready) > 0 {
		return nil, fmt.Errorf("%s is not ready", unready[0].Metadata.Name)
	}

	cluster, err := r.observe(ctx)
	if err != nil {
		return nil, err
	}
	var master *object // comes last, so that its clients move only once
	for ordinal, pod := range slices.Backward(pods) {
		isMaster := func(m ring.Member) bool { return m.ID == cluster.master && r.ordinalOf(m) == ordinal }
		isExempt := func(m ring.Member) bool { return slices.Contains(cluster.exempt, m.ID) && r.ordinalOf(m) == ordinal }
		switch {
		case isCurrent(pod):
		case cluster.obstacle != "" && !slices.ContainsFunc(cluster.members, isExempt):
		case slices.ContainsFunc(cluster.members, isMaster):
			master = &pod
		default:
			return &pod, nil
		}
	}
	if master == nil && cluster.obstacle != "" {
		return nil, errors.New(cluster.obstacle)
	}
	return master, nil
}

// readPods returns all pods in their order, and the revision that they should have. It fails while a pod is being replaced.
func (r release) readPods(ctx context.Context) (pods []object, revision string, err error) {
	set, err := r.api.get(ctx, "statefulsets", r.name)
	if err != nil {
		return nil, "", err
	} else if set.Status.ObservedGeneration < set.Metadata.Generation {
		return nil, "", errors.New("the StatefulSet's controller has not seen the change")
	}
	for ordinal := range set.Spec.Replicas {
		pod, err := r.api.get(ctx, "pods", r.podName(ordinal))
		if err != nil {
			return nil, "", err
		} else if pod.Metadata.DeletionTimestamp != "" {
			return nil, "", fmt.Errorf("%s is stopping", pod.Metadata.Name)
		}
		pods = append(pods, pod)
	}
	return pods, set.Status.UpdateRevision, nil
}

func (pod object) isReady() bool {
	return slices.Contains(pod.Status.Conditions, condition{"Ready", "True"})
}

func (pod object) isRunning() bool {
	return slices.ContainsFunc(pod.Status.ContainerStatuses, func(c containerStatus) bool { return c.Name == "understudy" && c.State.Running != nil })
}
