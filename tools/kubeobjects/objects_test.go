package kubeobjects

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/apimachinery/pkg/runtime/serializer"
	"k8s.io/apimachinery/pkg/util/validation/field"
	podutil "k8s.io/kubernetes/pkg/api/pod"
	"k8s.io/kubernetes/pkg/apis/apps"
	appsv1 "k8s.io/kubernetes/pkg/apis/apps/v1"
	appsvalidation "k8s.io/kubernetes/pkg/apis/apps/validation"
	"k8s.io/kubernetes/pkg/apis/batch"
	batchv1 "k8s.io/kubernetes/pkg/apis/batch/v1"
	batchvalidation "k8s.io/kubernetes/pkg/apis/batch/validation"
	"k8s.io/kubernetes/pkg/apis/core"
	corev1 "k8s.io/kubernetes/pkg/apis/core/v1"
	corevalidation "k8s.io/kubernetes/pkg/apis/core/validation"
	"k8s.io/kubernetes/pkg/apis/networking"
	networkingv1 "k8s.io/kubernetes/pkg/apis/networking/v1"
	networkingvalidation "k8s.io/kubernetes/pkg/apis/networking/validation"
	"k8s.io/kubernetes/pkg/apis/policy"
	policyv1 "k8s.io/kubernetes/pkg/apis/policy/v1"
	policyvalidation "k8s.io/kubernetes/pkg/apis/policy/validation"
)

// codecs returns decoders that are as strict as kubectl apply: an unknown or repeated key is an
// error.
func codecs(t *testing.T) serializer.CodecFactory {
	t.Helper()
	scheme := runtime.NewScheme()
	for _, add := range []func(*runtime.Scheme) error{
		core.AddToScheme, corev1.AddToScheme, apps.AddToScheme, appsv1.AddToScheme, batch.AddToScheme,
		batchv1.AddToScheme,
		networking.AddToScheme, networkingv1.AddToScheme, policy.AddToScheme, policyv1.AddToScheme,
	} {
		if err := add(scheme); err != nil {
			t.Fatal(err)
		}
	}
	return serializer.NewCodecFactory(scheme, serializer.EnableStrict)
}

// refusal returns the error with which Kubernetes rejects an object, or nil.
func refusal(decoder runtime.Decoder, text string) error {
	object, _, err := decoder.Decode([]byte(text), nil, nil)
	if err != nil {
		return err
	}
	return validate(object).ToAggregate()
}

// validate runs the checks of the API server for a new object.
func validate(object runtime.Object) field.ErrorList {
	switch o := object.(type) {
	case *core.ConfigMap:
		o.Namespace = namespace
		return corevalidation.ValidateConfigMap(o)
	case *core.Service:
		o.Namespace = namespace
		if o.Spec.ClusterIP != "" {
			o.Spec.ClusterIPs = []string{o.Spec.ClusterIP} // the server fills the list in
		}
		return corevalidation.ValidateServiceCreate(o)
	case *core.PersistentVolumeClaim:
		o.Namespace = namespace
		return corevalidation.ValidatePersistentVolumeClaim(o,
			corevalidation.ValidationOptionsForPersistentVolumeClaim(o, nil))
	case *core.Pod:
		o.Namespace = namespace
		return corevalidation.ValidatePodCreate(o,
			podutil.GetValidationOptionsFromPodSpecAndMeta(&o.Spec, nil, &o.ObjectMeta, nil))
	case *apps.StatefulSet:
		o.Namespace = namespace
		return appsvalidation.ValidateStatefulSet(o, appsvalidation.StatefulSetValidationOptions{},
			podutil.GetValidationOptionsFromPodTemplate(&o.Spec.Template, nil))
	case *apps.DaemonSet:
		o.Namespace = namespace
		return appsvalidation.ValidateDaemonSet(o,
			podutil.GetValidationOptionsFromPodTemplate(&o.Spec.Template, nil))
	case *batch.Job: // without its selector, which the server adds before it validates
		return batchvalidation.ValidateJobTemplateSpec(&batch.JobTemplateSpec{ObjectMeta: o.ObjectMeta,
			Spec: o.Spec}, nil, nil, podutil.GetValidationOptionsFromPodTemplate(&o.Spec.Template, nil))
	case *networking.Ingress:
		o.Namespace = namespace
		return networkingvalidation.ValidateIngressCreate(o)
	case *networking.NetworkPolicy:
		o.Namespace = namespace
		return networkingvalidation.ValidateNetworkPolicy(o,
			networkingvalidation.NetworkPolicyValidationOptions{})
	case *policy.PodDisruptionBudget:
		o.Namespace = namespace
		return policyvalidation.ValidatePodDisruptionBudget(o,
			policyvalidation.PodDisruptionBudgetValidationOptions{})
	}
	return field.ErrorList{field.InternalError(nil,
		fmt.Errorf("this test knows no validation of a %T", object))}
}

// namespace is the default that kubectl fills in.
const namespace = "choir"

// objects returns the YAML documents of a file.
func objects(t *testing.T, path string) []string {
	t.Helper()
	text, err := os.ReadFile(path)
	if err != nil {
		t.Fatal(err)
	}
	return strings.Split(string(text), "\n---\n")
}

// Kubernetes accepts every object in deploy/kubernetes.
func TestKubernetesAcceptsObjects(t *testing.T) {
	decoder := codecs(t).UniversalDecoder()
	files, err := filepath.Glob("../../deploy/kubernetes/*.yaml")
	if err != nil || len(files) < 4 {
		t.Fatalf("%d files: %v", len(files), err)
	}
	for _, path := range files {
		for i, text := range objects(t, path) {
			if err := refusal(decoder, text); err != nil {
				t.Errorf("%s, object %d: %v", filepath.Base(path), i+1, err)
			}
		}
	}
}

// Kubernetes rejects invalid objects.
func TestKubernetesRefusesWrongObjects(t *testing.T) {
	decoder := codecs(t).UniversalDecoder()
	all := strings.Join(append(objects(t, "../../deploy/kubernetes/coordinators.yaml"),
		objects(t, "../../deploy/kubernetes/nodes.yaml")...), "\n---\n")
	for _, c := range []struct{ right, wrong, want string }{
		{"readinessProbe:", "readynessProbe:",
			`unknown field "spec.template.spec.containers[0].readynessProbe"`},
		{"  selector:\n    matchLabels:\n      app: choir-node",
			"  selector:\n    matchLabels:\n      app: node", "`selector` does not match template `labels`"},
		{"podManagementPolicy: Parallel", "podManagementPolicy: parallel", "podManagementPolicy"},
		{"name: tmp\n              mountPath", "name: temp\n              mountPath",
			"volumeMounts[3].name: Not found"},
		{"cidr: 10.0.0.0/8", "cidr: 10.0.0.0", "cidr: Invalid value"},
	} {
		if !strings.Contains(all, c.right) {
			t.Fatalf("nothing says %q", c.right)
		}
		var said []string
		for text := range strings.SplitSeq(strings.Replace(all, c.right, c.wrong, 1), "\n---\n") {
			if err := refusal(decoder, text); err != nil {
				said = append(said, err.Error())
			}
		}
		if len(said) != 1 || !strings.Contains(said[0], c.want) {
			t.Errorf("%q is refused with %q, want %q", c.wrong, said, c.want)
		}
	}
}
