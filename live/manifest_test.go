//go:build linux

package live_test

import (
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"strings"

	"go.yaml.in/yaml/v4"
)

// manifest holds the fields of an object in deploy/kubernetes that define what runs. Kubernetes'
// own validation checks the rest.
type manifest struct {
	Kind     string
	Metadata struct{ Name string }
	Data     map[string]string // a ConfigMap's files
	Spec     json.RawMessage
}

// workload is the spec of a StatefulSet or a DaemonSet.
type workload struct {
	Replicas    int
	ServiceName string
	Template    struct{ Spec podSpec }

	VolumeClaimTemplates []struct{ Metadata struct{ Name string } }
}

type podSpec struct {
	NodeSelector    map[string]string
	SecurityContext userKeys
	InitContainers  []container
	Containers      []container
	Volumes         []volume
}

type userKeys struct {
	RunAsUser, RunAsGroup, FSGroup *uint32
	FSGroupChangePolicy            string
}

type container struct {
	Name, Image     string
	Command, Args   []string
	Env             []variable
	SecurityContext userKeys
	VolumeMounts    []struct{ Name, MountPath, SubPath string }
	StartupProbe    probe
	ReadinessProbe  probe
	LivenessProbe   probe
}

type variable struct {
	Name, Value string
	ValueFrom   struct{ FieldRef struct{ FieldPath string } }
}

type probe struct{ Exec struct{ Command []string } }

type volume struct {
	Name                  string
	ConfigMap             *source
	Secret                *source
	Projected             *source
	HostPath              *struct{ Path string }
	PersistentVolumeClaim *struct{ ClaimName string }
}

// source describes where a volume's files come from. A volume names its Secret with SecretName,
// whereas a source in a projected volume uses Name.
type source struct {
	Name, SecretName string
	Optional         bool
	DefaultMode      *uint32
	Sources          []struct{ Secret source }
}

// manifests reads the objects of a file.
func manifests(text string) (all []manifest, err error) {
	d := yaml.NewDecoder(strings.NewReader(text))
	for {
		var object map[string]any
		if err := d.Decode(&object); errors.Is(err, io.EOF) {
			return all, nil
		} else if err != nil {
			return nil, err
		}
		b, err := json.Marshal(object)
		if err != nil {
			return nil, err
		}
		var m manifest
		if err := json.Unmarshal(b, &m); err != nil {
			return nil, fmt.Errorf("%s: %w", object["kind"], err)
		}
		all = append(all, m)
	}
}
