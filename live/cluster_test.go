//go:build linux

package live_test

import (
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"sync"
	"testing"
)

// cluster simulates a Kubernetes cluster by running the objects of deploy/kubernetes as processes
// on this machine. It schedules pods, mounts volumes, assigns addresses and names, and runs probes.
type cluster struct {
	t    testing.TB
	dir  string // holds a copy of choir, because the pods' hard links cannot cross file systems
	net  string // prefix of the pods' loopback addresses
	move func(string) string

	mu        sync.Mutex                   // guards the fields below
	configs   map[string]map[string]string // ConfigMaps, by name and file
	secrets   map[string]map[string]string
	addresses map[string]string          // addresses of pods and machines
	names     map[string]string          // DNS names of pods and machines
	labels    map[string]map[string]bool // machine labels, as KEY=VALUE
	daemons   []manifest
	pods      map[string]*pod
	deleted   []string // deleted claims; each is removed with the pod that uses it
}

func newCluster(t testing.TB, move func(string) string) *cluster {
	t.Helper()
	c := &cluster{
		t: t, dir: t.TempDir(), net: fmt.Sprintf("127.%d.%d.", 64+os.Getpid()%64, os.Getpid()/64%256),
		move:    move,
		configs: map[string]map[string]string{}, secrets: map[string]map[string]string{},
		addresses: map[string]string{}, names: map[string]string{},
		labels: map[string]map[string]bool{}, pods: map[string]*pod{},
	}
	if err := errors.Join(os.Mkdir(c.path("pods"), 0o755), os.Mkdir(c.path("volumes"), 0o755),
		exec.Command("cp", choir, c.path("choir")).Run()); err != nil {
		t.Fatal(err)
	}
	return c
}

func (c *cluster) path(name ...string) string {
	return filepath.Join(append([]string{c.dir}, name...)...)
}

// address returns the fixed address of a pod or a machine.
func (c *cluster) address(of string) string {
	if c.addresses[of] == "" {
		c.addresses[of] = c.net + fmt.Sprint(len(c.addresses)+1)
	}
	return c.addresses[of]
}

// hosts returns the cluster's DNS records as a hosts file.
func (c *cluster) hosts() (text string) {
	for name, of := range c.names {
		text += c.address(of) + " " + name + "\n"
	}
	return text
}

// apply creates an object.
func (c *cluster) apply(m manifest) error {
	switch m.Kind {
	case "ConfigMap":
		c.configs[m.Metadata.Name] = m.Data
	case "PersistentVolumeClaim":
		return c.claim(m.Metadata.Name)
	case "Pod":
		spec, err := decoded[podSpec](m.Spec)
		if err != nil {
			return err
		}
		return c.run(m.Metadata.Name, "", spec)
	case "StatefulSet":
		return c.replicas(m)
	case "DaemonSet":
		c.daemons = append(c.daemons, m)
		return c.everywhere()
	}
	return nil
}

// replicas starts the pods of a StatefulSet, each with its own claims.
func (c *cluster) replicas(m manifest) error {
	w, err := decoded[workload](m.Spec)
	if err != nil {
		return err
	}
	for i := range w.Replicas {
		name := fmt.Sprintf("%s-%d", m.Metadata.Name, i)
		c.names[name+"."+w.ServiceName+".choir.svc"] = name
	}
	for i := range w.Replicas {
		name, spec := fmt.Sprintf("%s-%d", m.Metadata.Name, i), w.Template.Spec
		for _, t := range w.VolumeClaimTemplates {
			v := volume{Name: t.Metadata.Name}
			v.PersistentVolumeClaim = &struct{ ClaimName string }{t.Metadata.Name + "-" + name}
			spec.Volumes = append(spec.Volumes[:len(spec.Volumes):len(spec.Volumes)], v)
		}
		if err := c.run(name, "", spec); err != nil {
			return err
		}
	}
	return nil
}

// claim creates an empty volume if there is none. As with the kubelet, its directory belongs to
// root and is accessible to the pod's group.
func (c *cluster) claim(name string) error {
	err := os.Mkdir(c.path("volumes", name), 0o755)
	if errors.Is(err, os.ErrExist) {
		return nil
	}
	return errors.Join(err, os.Chown(c.path("volumes", name), 0, 65532),
		os.Chmod(c.path("volumes", name), 0o775|os.ModeSetgid))
}

// everywhere starts each DaemonSet's missing pods on the machines whose labels match.
func (c *cluster) everywhere() error {
	for _, m := range c.daemons {
		w, err := decoded[workload](m.Spec)
		if err != nil {
			return err
		}
		for machine, labels := range c.labels {
			name, fits := m.Metadata.Name+"-on-"+machine, true
			for k, v := range w.Template.Spec.NodeSelector {
				fits = fits && labels[k+"="+v]
			}
			if !fits || c.pods[name] != nil {
				continue
			}
			if err := c.run(name, machine, w.Template.Spec); err != nil {
				return err
			}
		}
	}
	return nil
}

// run starts a pod with its persistent volumes.
func (c *cluster) run(name, machine string, spec podSpec) error {
	p := &pod{t: c.t, name: name, machine: machine, ip: c.address(name), spec: spec,
		root: c.path("pods", name), volumes: map[string]string{}}
	for _, v := range spec.Volumes {
		switch {
		case v.PersistentVolumeClaim != nil:
			p.volumes[v.Name] = c.path("volumes", v.PersistentVolumeClaim.ClaimName)
			if err := c.claim(v.PersistentVolumeClaim.ClaimName); err != nil {
				return err
			}
		case v.HostPath != nil:
			p.volumes[v.Name] = c.path("volumes", machine+strings.ReplaceAll(v.HostPath.Path, "/", "-"))
			if err := os.Mkdir(p.volumes[v.Name], 0o755); err != nil && !errors.Is(err, os.ErrExist) {
				return err
			}
		}
	}
	c.pods[name] = p
	return p.start(c)
}

// restart stops a pod and starts it again, as its controller would. A pod without a controller is
// not restarted.
func (c *cluster) restart(name string) error {
	p := c.pods[name]
	if p == nil {
		return fmt.Errorf("there is no pod %s", name)
	}
	delete(c.pods, name)
	if err := p.stop(); err != nil || p.process == nil {
		return err
	}
	for _, claim := range c.deleted {
		if err := os.RemoveAll(c.path("volumes", claim)); err != nil {
			return err
		}
	}
	c.deleted = nil
	return c.run(name, p.machine, p.spec)
}
