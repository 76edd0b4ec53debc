package kubernetes

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/spf13/cobra"

	"github.com/understudy-kv/understudy/cmd/internal/cli"
	"github.com/understudy-kv/understudy/ring"
)

// rolloutAnnotation is the annotation with which the chart identifies each version of a StatefulSet.
const rolloutAnnotation = "understudy/rollout"

// A roller replaces the outdated pods of a release.
type roller struct {
	release
	rollout    string // the value of [rolloutAnnotation] to wait for, or empty
	archiveSet string // the name of the archive's StatefulSet, or empty
}

func newRoll() *cobra.Command {
	var limit time.Duration
	var rollout, archiveSet string
	cmd := &cobra.Command{Use: "roll RELEASE", Short: "Replace outdated pods one at a time, and wait until the cluster is ready"}
	flags := cmd.Flags()
	flags.DurationVar(&limit, "wait", time.Hour, "time limit for all pods together")
	cli.SetDurationParser(flags.Lookup("wait"), cli.ParseSeconds)
	flags.StringVar(&rollout, "rollout", "", "value of the annotation "+rolloutAnnotation+" that the StatefulSets must have first")
	flags.StringVar(&archiveSet, "archive-set", "", "name of the archive's StatefulSet, whose pod is replaced if it is outdated and broken")
	return newStep(cmd, new(cli.ClientFlags), func(ctx context.Context, r release) error {
		return roller{r, rollout, archiveSet}.roll(ctx, limit)
	})
}

func (r roller) roll(ctx context.Context, limit time.Duration) error {
	end, shown := time.Now().Add(limit), ""
	for ; ctx.Err() == nil; cli.Sleep(ctx, time.Second) {
		pod, err := r.choosePod(ctx)
		switch {
		case err == nil && pod == nil:
			r.logf("All pods are up to date, and the cluster is ready.")
			return nil
		case err == nil:
			err = r.replace(ctx, *pod)
		}
		if err != nil && err.Error() != shown {
			shown = err.Error()
			r.logf("Waiting: %s", shown)
		}
		if time.Now().After(end) {
			return fmt.Errorf("the pods are not up to date and ready after %v: %s", limit, shown)
		}
	}
	return context.Cause(ctx)
}

// replace evicts a ready pod, because a drain may have taken another pod since the pods were read. It deletes an unready pod, which
// the disruption budget already counts as missing, and would keep beside a second unready pod.
func (r roller) replace(ctx context.Context, pod object) error {
	stop := r.api.deletePod
	if pod.isReady() {
		stop = r.api.evictPod
	}
	err := stop(ctx, pod)
	if pod.isReady() && errors.Is(err, errForbidden) { // charts before 1.2.0 allow no evictions
		r.logf("Deleting %s without the disruption budget, because its eviction is forbidden. Upgrade the chart.", pod.Metadata.Name)
		err = r.api.deletePod(ctx, pod)
	}
	if err != nil {
		return fmt.Errorf("cannot stop %s: %w", pod.Metadata.Name, err)
	}
	r.logf("Replacing %s.", pod.Metadata.Name)
	return nil
}

// choosePod returns the pod to replace now, or nil if the work is done. An error is a reason to wait.
func (r roller) choosePod(ctx context.Context) (*object, error) {
	if pod := r.stuckArchivePod(ctx); pod != nil {
		return pod, nil
	}
	pod, err := r.chooseNode(ctx)
	if pod == nil && err == nil && r.archiveSet != "" {
		_, err = r.readSet(ctx, r.archiveSet) // its pod may turn out to be stuck once the change has arrived
	}
	return pod, err
}

// stuckArchivePod returns the archive's pod if it is outdated and not ready, because Kubernetes updates that pod only while it is ready.
// It ignores errors, so that the archive never delays the nodes.
func (r roller) stuckArchivePod(ctx context.Context) *object {
	if r.archiveSet == "" {
		return nil
	}
	pods, revision, err := r.readPods(ctx, r.archiveSet)
	if err != nil || len(pods) == 0 || pods[0].isReady() || pods[0].revision() == revision {
		return nil
	}
	return &pods[0]
}

// chooseNode is choosePod for the pods of the nodes.
func (r roller) chooseNode(ctx context.Context) (*object, error) {
	pods, revision, err := r.readPods(ctx, r.name)
	if err != nil {
		return nil, err
	}
	isCurrent := func(pod object) bool { return pod.revision() == revision }
	unready := slices.DeleteFunc(slices.Clone(pods), object.isReady)
	for _, pod := range unready {
		// An unready node may still vote, so it stays while another node has trouble too.
		if !isCurrent(pod) && (!pod.isRunning() || len(unready) == 1) {
			return &pod, nil
		}
	}
	var notReady error
	if len(unready) > 0 {
		notReady = fmt.Errorf("%s is not ready", unready[0].Metadata.Name)
		if !slices.ContainsFunc(unready, func(pod object) bool { return !isCurrent(pod) }) {
			return nil, notReady
		}
	}

	cluster, err := r.observe(ctx)
	if err != nil {
		return nil, cmp.Or(notReady, err)
	}
	var master *object // comes last, so that its clients move only once
	for ordinal, pod := range slices.Backward(pods) {
		isMaster := func(m ring.Member) bool { return m.ID == cluster.master && r.ordinalOf(m) == ordinal }
		isExempt := func(m ring.Member) bool { return slices.Contains(cluster.exempt, m.ID) && r.ordinalOf(m) == ordinal }
		switch {
		case isCurrent(pod):
		case notReady != nil:
			// Stopped replicas can make several pods unready, and only a corrected binary cures them.
			if !pod.isReady() && slices.ContainsFunc(cluster.members, isExempt) {
				return &pod, nil
			}
		case cluster.obstacle != "" && !slices.ContainsFunc(cluster.members, isExempt):
		case slices.ContainsFunc(cluster.members, isMaster):
			master = &pod
		default:
			return &pod, nil
		}
	}
	if master == nil && cluster.obstacle != "" {
		return nil, cmp.Or(notReady, errors.New(cluster.obstacle))
	}
	return master, notReady
}

// readSet returns a StatefulSet. It fails until the change has been applied, which may be after the roller has started.
func (r roller) readSet(ctx context.Context, name string) (object, error) {
	set, err := r.api.get(ctx, "statefulsets", name)
	switch {
	case err != nil:
		return set, err
	case r.rollout != "" && set.Metadata.Annotations[rolloutAnnotation] != r.rollout:
		return set, fmt.Errorf("the change has not been applied to the StatefulSet %s", name)
	case set.Status.ObservedGeneration < set.Metadata.Generation:
		return set, errors.New("the StatefulSet's controller has not seen the change")
	}
	return set, nil
}

// readPods returns the pods of a StatefulSet in their order, and the revision that they should have. It fails while a pod is being replaced.
func (r roller) readPods(ctx context.Context, name string) (pods []object, revision string, err error) {
	set, err := r.readSet(ctx, name)
	if err != nil {
		return nil, "", err
	}
	for ordinal := range set.Spec.Replicas {
		pod, err := r.api.get(ctx, "pods", fmt.Sprint(name, "-", ordinal))
		if err != nil {
			return nil, "", err
		} else if pod.Metadata.DeletionTimestamp != "" {
			return nil, "", fmt.Errorf("%s is stopping", pod.Metadata.Name)
		}
		pods = append(pods, pod)
	}
	return pods, set.Status.UpdateRevision, nil
}

func (pod object) revision() string { return pod.Metadata.Labels["controller-revision-hash"] }

func (pod object) isReady() bool {
	return slices.Contains(pod.Status.Conditions, condition{"Ready", "True"})
}

func (pod object) isRunning() bool {
	return slices.ContainsFunc(pod.Status.ContainerStatuses, func(c containerStatus) bool { return c.Name == "understudy" && c.State.Running != nil })
}
