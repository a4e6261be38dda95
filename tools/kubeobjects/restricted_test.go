package kubeobjects

import (
	"testing"

	appsv1 "k8s.io/api/apps/v1"
	batchv1 "k8s.io/api/batch/v1"
	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/pod-security-admission/api"
	"k8s.io/pod-security-admission/policy"
)

// Everything but the nodes runs in a namespace that enforces the Pod Security Standard
// "restricted".
func TestPodsMeetRestrictedStandard(t *testing.T) {
	evaluator, err := policy.NewEvaluator(policy.DefaultChecks(), nil)
	if err != nil {
		t.Fatal(err)
	}
	restricted := api.LevelVersion{Level: api.LevelRestricted, Version: api.LatestVersion()}
	for file, want := range map[string]bool{"coordinators.yaml": true, "founding.yaml": true,
		"sweep.yaml": true, "nodes.yaml": false} {
		pods := 0
		for _, text := range objects(t, "../../deploy/kubernetes/"+file) {
			object, _, err := codecs(t).UniversalDeserializer().Decode([]byte(text), nil, nil)
			if err != nil {
				t.Fatal(err)
			}
			pod := template(object)
			if pod == nil {
				continue
			}
			pods++
			got := policy.AggregateCheckResults(evaluator.EvaluatePod(restricted, &pod.ObjectMeta,
				&pod.Spec))
			if got.Allowed != want {
				t.Errorf("%s is allowed: %v, want %v; %s", file, got.Allowed, want, got.ForbiddenDetail())
			}
		}
		if pods != 1 {
			t.Errorf("%s has %d kinds of pods, want 1", file, pods)
		}
	}
}

// template returns the pod template of an object, or nil.
func template(object runtime.Object) *corev1.PodTemplateSpec {
	switch o := object.(type) {
	case *corev1.Pod:
		return &corev1.PodTemplateSpec{ObjectMeta: o.ObjectMeta, Spec: o.Spec}
	case *appsv1.StatefulSet:
		return &o.Spec.Template
	case *appsv1.DaemonSet:
		return &o.Spec.Template
	case *batchv1.Job:
		return &o.Spec.Template
	}
	return nil
}
