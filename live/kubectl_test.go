//go:build linux

package live_test

import (
	"bufio"
	"encoding/json"
	"fmt"
	"io"
	"net"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
)

// kubectl is a fake kubectl script for the commands in docs/how-to/kubernetes.md. It forwards its
// arguments to the test.
const kubectl = `#!/usr/bin/env bash
exec 3<>/dev/tcp/127.0.0.1/%s
printf '%%s\n' "$PWD" "$@" '' >&3
read -r code <&3
cat <&3
exit "$code"
`

// serve handles requests from the fake kubectl until the test ends. It returns the port.
func (c *cluster) serve() (port string) {
	c.t.Helper()
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		c.t.Fatal(err)
	}
	c.t.Cleanup(func() { _ = l.Close() })
	go func() {
		for {
			conn, err := l.Accept()
			if err != nil {
				return
			}
			go c.answer(conn)
		}
	}()
	_, port, _ = net.SplitHostPort(l.Addr().String())
	return port
}

func (c *cluster) answer(conn net.Conn) {
	defer conn.Close()
	var args []string
	for in := bufio.NewScanner(conn); in.Scan() && in.Text() != ""; {
		args = append(args, in.Text())
	}
	if len(args) < 2 {
		return
	}
	out, err := c.kubectl(args[0], args[1:])
	code := 0
	if err != nil {
		out, code = fmt.Sprintf("%skubectl %s: %v\n", out, strings.Join(args[1:], " "), err), 1
	}
	fmt.Fprintf(conn, "%d\n%s", code, out)
}

// kubectl runs a command.
func (c *cluster) kubectl(dir string, args []string) (string, error) {
	if args[0] == "port-forward" {
		return "", c.forward(strings.TrimPrefix(args[1], "pod/"), args[2])
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	switch verb := args[0] + " " + args[1]; {
	case verb == "create namespace" || verb == "config set-context":
		return "", nil
	case verb == "create secret":
		return "", c.createSecret(dir, args[3], args[4:])
	case verb == "apply -f":
		return "", c.applyFile(filepath.Join(dir, args[2]))
	case verb == "label node":
		return "", c.label(args[2:])
	case verb == "get pods":
		machine := strings.TrimPrefix(args[5], "spec.nodeName=")
		return "pod/node-on-" + machine + "\n", nil
	case verb == "delete pod":
		return "", c.restart(args[2])
	case verb == "delete secret":
		delete(c.secrets, args[2])
		return "", nil
	case verb == "delete pvc":
		c.deleted = append(c.deleted, args[2])
		return "", nil
	case verb == "rollout status":
		_, name, _ := strings.Cut(args[2], "/")
		return "", c.ready(name)
	case args[0] == "wait":
		what := args[len(args)-1]
		if name, ok := strings.CutPrefix(what, "statefulset/"); ok { // wait for its first pod
			return "", c.pods[name+"-0"].ready()
		}
		return "", nil // other pods are already running when apply returns
	case args[0] == "cp":
		return "", c.copy(filepath.Join(dir, args[1]), args[2])
	case args[0] == "logs":
		return c.pods[args[1]].process.log.String(), nil
	case args[0] == "exec":
		return c.pods[strings.TrimPrefix(args[1], "pod/")].exec(args[3:]...)
	}
	return "", fmt.Errorf("this test does not know what that does")
}

func (c *cluster) applyFile(path string) error {
	text, err := os.ReadFile(path)
	if err != nil {
		return err
	}
	all, err := manifests(c.move(string(text)))
	if err != nil {
		return err
	}
	for _, m := range all {
		if err := c.apply(m); err != nil {
			return fmt.Errorf("%s %s: %w", m.Kind, m.Metadata.Name, err)
		}
	}
	return nil
}

func (c *cluster) createSecret(dir, name string, flags []string) error {
	c.secrets[name] = map[string]string{}
	for _, f := range flags {
		file := strings.TrimPrefix(f, "--from-file=")
		text, err := os.ReadFile(filepath.Join(dir, file))
		if err != nil {
			return err
		}
		c.secrets[name][file] = string(text)
	}
	return nil
}

// label adds a label to machines. args lists the machines, followed by the label.
func (c *cluster) label(args []string) error {
	for _, machine := range args[:len(args)-1] {
		c.labels[machine] = map[string]bool{args[len(args)-1]: true}
	}
	return c.everywhere()
}

// copy copies a directory into a pod, as the pod's user.
func (c *cluster) copy(from, to string) error {
	name, path, _ := strings.Cut(to, ":")
	to = filepath.Join(c.pods[name].root, path)
	if out, err := exec.Command("cp", "-r", "--preserve=mode", from, to).CombinedOutput(); err != nil {
		return fmt.Errorf("%w: %s", err, out)
	}
	return exec.Command("chown", "-R", "65532:65532", to).Run()
}

// ready waits until all pods of a controller are ready.
func (c *cluster) ready(controller string) error {
	for name, p := range c.pods {
		if !strings.HasPrefix(name, controller+"-") {
			continue
		}
		if err := p.ready(); err != nil {
			return err
		}
	}
	return nil
}

// forward forwards a port of this machine to a pod until the test ends.
func (c *cluster) forward(pod, port string) error {
	l, err := net.Listen("tcp", "127.0.0.1:"+port)
	if err != nil {
		return err
	}
	c.t.Cleanup(func() { _ = l.Close() })
	c.mu.Lock()
	to := c.address(pod) + ":" + port
	c.mu.Unlock()
	for {
		conn, err := l.Accept()
		if err != nil {
			return nil
		}
		go relay(conn, to)
	}
}

// relay forwards a connection to an address.
func relay(conn net.Conn, to string) {
	defer conn.Close()
	there, err := net.Dial("tcp", to)
	if err != nil {
		return
	}
	defer there.Close()
	go func() {
		_, _ = io.Copy(there, conn) // either side may close at any time
		_ = there.(*net.TCPConn).CloseWrite()
	}()
	_, _ = io.Copy(conn, there)
}

// lookup is an HTTP proxy that resolves host names from a file. The file stands in for the
// operator's /etc/hosts, which a test must not change.
func lookup(hosts string) http.HandlerFunc {
	return func(w http.ResponseWriter, r *http.Request) {
		name, port, _ := net.SplitHostPort(r.Host)
		text, _ := os.ReadFile(hosts) // the file is created during the test
		for line := range strings.Lines(string(text)) {
			address, names, _ := strings.Cut(strings.TrimSpace(line), " ")
			if !strings.Contains(" "+names+" ", " "+name+" ") {
				continue
			}
			conn, _, err := http.NewResponseController(w).Hijack()
			if err != nil {
				return
			}
			fmt.Fprint(conn, "HTTP/1.1 200 OK\r\n\r\n")
			relay(conn, address+":"+port)
			return
		}
		http.Error(w, "no such host", http.StatusBadGateway)
	}
}

func decoded[T any](b json.RawMessage) (v T, err error) { return v, json.Unmarshal(b, &v) }
