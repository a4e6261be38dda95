package main

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"choir.example/cmd/choir/internal/coordinatorfile"
	"choir.example/cmd/choir/internal/localnode"
)

// unit returns the keys of a systemd unit. A repeated key has its last value.
func unit(t *testing.T, name string) map[string]string {
	t.Helper()
	b, err := os.ReadFile(filepath.Join("..", "..", "deploy", "systemd", name))
	if err != nil {
		t.Fatal(err)
	}
	keys := map[string]string{}
	for line := range strings.Lines(string(b)) {
		if key, value, ok := strings.Cut(strings.TrimSpace(line), "="); ok &&
			!strings.HasPrefix(key, "#") {
			keys[key] = value
		}
	}
	return keys
}

// systemd always restarts a node, but does not keep restarting a coordinator that rejects its own
// log.
func TestUnitsStartAgain(t *testing.T) {
	t.Parallel()
	if u := unit(t, "choir-node.service"); u["Restart"] != "always" ||
		u["StartLimitIntervalSec"] != "0" {
		t.Errorf("the node: Restart=%s, StartLimitIntervalSec=%s", u["Restart"],
			u["StartLimitIntervalSec"])
	}
	if u := unit(t, "choir-coordinator.service"); u["Restart"] != "on-failure" ||
		u["StartLimitBurst"] == "" {
		t.Errorf("the coordinator: Restart=%s, StartLimitBurst=%s", u["Restart"], u["StartLimitBurst"])
	}
}

// Go reads the maximum listen backlog from /proc/sys, so the units must not hide that directory.
func TestUnitsShowTheKernelsLimits(t *testing.T) {
	t.Parallel()
	for _, name := range []string{"choir-node.service", "choir-coordinator.service"} {
		if u := unit(t, name); u["ProcSubset"] == "pid" {
			t.Errorf("%s hides net.core.somaxconn", name)
		}
	}
}

// The command that waits for a sweep on Kubernetes also exits if the sweep fails.
func TestKubernetesWaitEnds(t *testing.T) {
	t.Parallel()
	b, err := os.ReadFile(filepath.Join("..", "..", "deploy", "kubernetes", "sweep.yaml"))
	if err != nil {
		t.Fatal(err)
	}
	if text := string(b); strings.Contains(text, "kubectl wait") &&
		!strings.Contains(text, "in complete failed;") {
		t.Error("kubectl wait does not return when the job fails")
	}
}

// The daemons accept the configuration files next to the systemd units. Each data directory is the
// one that the unit makes writable.
func TestServiceConfigurations(t *testing.T) {
	t.Parallel()
	coordinator, err := coordinatorfile.Read("../../deploy/systemd/coordinator.yaml")
	if want := "/var/lib/" + unit(t, "choir-coordinator.service")["StateDirectory"]; err != nil ||
		coordinator.Dir != want {
		t.Errorf("the coordinator's directory is %s, want %s: %v", coordinator.Dir, want, err)
	}
	node, err := localnode.ReadConfig("../../deploy/systemd/node.yaml")
	if want := "/var/lib/" + unit(t, "choir-node.service")["StateDirectory"]; err != nil ||
		node.Dir != want {
		t.Errorf("the node's directory is %s, want %s: %v", node.Dir, want, err)
	}
}
