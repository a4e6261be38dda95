//go:build linux

package live_test

import (
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"syscall"
	"testing"
	"time"
)

// pod runs the processes of a pod. Each process sees only the pod's files and runs as the pod's
// user, with the permissions that the kubelet would set. Instead of its own network, the pod has a
// loopback address.
type pod struct {
	t       testing.TB
	name    string
	machine string // the machine that the pod runs on
	ip      string
	spec    podSpec
	root    string            // the root directory of the pod's processes
	volumes map[string]string // where each persistent volume is kept while the pod is stopped, by name
	process *process          // the container's process
}

// anyAddress matches the addresses on which a program in a pod listens: all of the pod's addresses,
// or its loopback.
var anyAddress = regexp.MustCompile(`\b(0\.0\.0\.0|127\.0\.0\.1)\b`)

// start writes the pod's files and starts its containers.
func (p *pod) start(c *cluster) error {
	if err := errors.Join(os.Mkdir(p.root, 0o755), os.Mkdir(filepath.Join(p.root, "etc"), 0o755),
		os.Link(c.path("choir"), filepath.Join(p.root, "choir")),
		os.WriteFile(filepath.Join(p.root, "etc", "hosts"), []byte(c.hosts()), 0o644)); err != nil {
		return err
	}
	main := p.spec.Containers[0]
	for _, m := range main.VolumeMounts {
		at, err := filepath.Join(p.root, m.MountPath), error(nil)
		if m.SubPath != "" {
			err = p.mountFile(c, m.Name, m.SubPath, at)
		} else {
			err = p.mount(c, m.Name, at)
		}
		if err != nil {
			return fmt.Errorf("pod %s, volume %s: %w", p.name, m.Name, err)
		}
	}
	for _, init := range p.spec.InitContainers {
		if out, err := p.foreign(init).CombinedOutput(); err != nil {
			return fmt.Errorf("pod %s, container %s: %w\n%s", p.name, init.Name, err, out)
		}
	}
	if main.Image != "choir" { // only the pod's files are needed
		return nil
	}
	p.process = spawnAs(p.t, p.name, "/", p.env(main), p.as(main), p.command(main)...)
	return nil
}

// stop stops the pod and keeps its persistent volumes.
func (p *pod) stop() error {
	if p.process != nil {
		p.process.stop(p.t)
	}
	for _, m := range p.spec.Containers[0].VolumeMounts {
		if kept := p.volumes[m.Name]; kept != "" {
			if err := os.Rename(filepath.Join(p.root, m.MountPath), kept); err != nil {
				return err
			}
		}
	}
	return os.RemoveAll(p.root)
}

// mount puts a volume's directory where the container sees it.
func (p *pod) mount(c *cluster, name, at string) error {
	if err := os.MkdirAll(filepath.Dir(at), 0o755); err != nil {
		return err
	}
	if kept := p.volumes[name]; kept != "" {
		return errors.Join(os.Rename(kept, at), p.open(name, at))
	}
	if err := os.Mkdir(at, 0o755); err != nil {
		return err
	}
	for _, v := range p.spec.Volumes {
		switch {
		case v.Name != name:
		case v.ConfigMap != nil:
			return p.files(at, c.configs[v.ConfigMap.Name], *v.ConfigMap)
		case v.Secret != nil:
			return p.secret(c, at, v.Secret.SecretName, *v.Secret)
		case v.Projected != nil:
			for _, s := range v.Projected.Sources {
				if err := p.secret(c, at, s.Secret.Name,
					source{Optional: s.Secret.Optional, DefaultMode: v.Projected.DefaultMode}); err != nil {
					return err
				}
			}
			return nil
		default: // emptyDir
			return os.Chmod(at, 0o777)
		}
	}
	return fmt.Errorf("the pod has none")
}

// mountFile puts one file of a ConfigMap where the container sees it. It appends to an existing
// file, because /etc/hosts also simulates the cluster's DNS.
func (p *pod) mountFile(c *cluster, name, file, at string) error {
	for _, v := range p.spec.Volumes {
		if v.Name != name || v.ConfigMap == nil {
			continue
		}
		if text, has := c.configs[v.ConfigMap.Name][file]; has {
			before, _ := os.ReadFile(at) // the file may not exist
			return os.WriteFile(at, append([]byte(text), before...), 0o644)
		}
	}
	return fmt.Errorf("no ConfigMap of the pod has the file %s", file)
}

// open gives the pod's group access to a claimed volume, as the kubelet does. This applies to all
// files in the volume, unless the pod's fsGroupChangePolicy is OnRootMismatch.
func (p *pod) open(name, at string) error {
	for _, v := range p.spec.Volumes {
		if v.Name == name && v.PersistentVolumeClaim != nil &&
			p.spec.SecurityContext.FSGroupChangePolicy != "OnRootMismatch" {
			return exec.Command("chmod", "-R", "g+rwX", at).Run()
		}
	}
	return nil
}

func (p *pod) secret(c *cluster, at, name string, s source) error {
	files, ok := c.secrets[name]
	if !ok && !s.Optional {
		return fmt.Errorf("there is no secret %s", name)
	}
	return p.files(at, files, s)
}

// files writes a volume of files as the kubelet does: they belong to root, and the pod's group may
// read them.
func (p *pod) files(at string, files map[string]string, s source) error {
	mode := os.FileMode(0o644)
	if s.DefaultMode != nil {
		mode = os.FileMode(*s.DefaultMode)
	}
	for name, text := range files {
		path := filepath.Join(at, name)
		if err := errors.Join(os.WriteFile(path, []byte(anyAddress.ReplaceAllString(text, p.ip)), 0o600),
			os.Chown(path, 0, int(*p.spec.SecurityContext.FSGroup)),
			os.Chmod(path, mode|0o440)); err != nil {
			return err
		}
	}
	return nil
}

// env returns the container's environment, without the test's own variables.
func (p *pod) env(c container) (env []string) {
	fields := map[string]string{"metadata.name": p.name, "metadata.namespace": "choir",
		"spec.nodeName": p.machine}
	for _, v := range c.Env {
		value := v.Value
		if v.ValueFrom.FieldRef.FieldPath != "" {
			value = fields[v.ValueFrom.FieldRef.FieldPath]
		}
		env = append(env, v.Name+"="+expand(value, env))
	}
	return append(env, "HOME=/") // as container engines set it for a user without a name
}

// expand fills in $(NAME).
func expand(text string, env []string) string {
	for _, v := range env {
		name, value, _ := strings.Cut(v, "=")
		text = strings.ReplaceAll(text, "$("+name+")", value)
	}
	return text
}

// command returns the image's entry point with the container's arguments.
func (p *pod) command(c container) []string {
	args := append(c.Command, "/choir")[:max(1, len(c.Command))]
	for _, a := range c.Args {
		args = append(args, expand(a, p.env(c)))
	}
	return args
}

// as returns the process attributes that set a container's user and root directory.
func (p *pod) as(c container) syscall.SysProcAttr {
	user, group := p.spec.SecurityContext.RunAsUser, p.spec.SecurityContext.RunAsGroup
	if c.SecurityContext.RunAsUser != nil {
		user, group = c.SecurityContext.RunAsUser, c.SecurityContext.RunAsGroup
	}
	return syscall.SysProcAttr{Chroot: p.root, Credential: &syscall.Credential{Uid: *user, Gid: *group,
		Groups: []uint32{*p.spec.SecurityContext.FSGroup}}}
}

// exec runs a command in the pod's container.
func (p *pod) exec(args ...string) (out string, err error) {
	c := p.spec.Containers[0]
	as := p.as(c)
	cmd := exec.Command(args[0], args[1:]...)
	cmd.Dir, cmd.Env, cmd.SysProcAttr = "/", p.env(c), &as
	b, err := cmd.CombinedOutput()
	return string(b), err
}

// ready runs the container's startup, readiness and liveness probes until all of them pass.
func (p *pod) ready() error {
	c := p.spec.Containers[0]
	for _, probe := range []probe{c.StartupProbe, c.ReadinessProbe, c.LivenessProbe} {
		if err := within(time.Minute, func() error {
			out, err := p.exec(probe.Exec.Command...)
			if err != nil && !p.process.running() {
				err = errEnded
			}
			if err != nil {
				return fmt.Errorf("pod %s: %w: %s", p.name, err, out)
			}
			return nil
		}); err != nil {
			return err
		}
	}
	return nil
}

// foreign runs the command of a non-choir image, using this machine's copy of the program and the
// pod's files.
func (p *pod) foreign(c container) *exec.Cmd {
	var args []string
	for _, a := range c.Command {
		if strings.HasPrefix(a, "/") {
			a = filepath.Join(p.root, a)
		}
		args = append(args, a)
	}
	return exec.Command(args[0], args[1:]...)
}
