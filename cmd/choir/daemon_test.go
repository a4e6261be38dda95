package main

import (
	"errors"
	"fmt"
	"log/slog"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"time"

	"choir.example/cmd/choir/internal/coordinatorfile"
	"choir.example/cmd/choir/internal/daemon"
	"choir.example/cmd/choir/internal/localnode"
	"choir.example/internal/config/setting"
	"choir.example/internal/testutil/tier"
)

// SIGHUP reloads the configuration.
func TestReloadOnSIGHUP(t *testing.T) {
	path := filepath.Join(t.TempDir(), "n1.yaml")
	if err := os.WriteFile(path, []byte("name: n1\ndir: n1\nlevel: error\n"), 0o600); err != nil {
		t.Fatal(err)
	}
	old, err := localnode.ReadConfig(path)
	if err != nil {
		t.Fatal(err)
	}
	old.Level = "info"
	said, level := make(told, 10), &slog.LevelVar{}
	daemon.ReloadOnHangup(t.Context(), slog.New(slog.NewTextHandler(said, nil)), level, old,
		func() (any, error) { return localnode.ReadConfig(path) })
	if err := syscall.Kill(os.Getpid(), syscall.SIGHUP); err != nil {
		t.Fatal(err)
	}
	select {
	case line := <-said:
		if !strings.Contains(line, `msg="configuration reloaded" level=error`) ||
			level.Level() != slog.LevelError {
			t.Errorf("level %v, said %q", level.Level(), line)
		}
	case <-time.After(tier.Timeout):
		t.Fatal("SIGHUP did not lead to a reload")
	}
}

// told is a log writer that lets a test wait for lines.
type told chan string

func (c told) Write(line []byte) (int, error) {
	c <- string(line)
	return len(line), nil
}

// An error about a field names the file, the line and the key.
func TestErrorsNameFileAndLine(t *testing.T) {
	path := filepath.Join(t.TempDir(), "c1.yaml")
	if err := os.WriteFile(path,
		[]byte("name: c1\n\nbatch_updates: 99\nmetrics:\n  listen: 0.0.0.0:9301\n"), 0o600); err != nil {
		t.Fatal(err)
	}
	for want, said := range map[string]error{
		path + ":3: batch_updates is 99, want 1 to 64 updates": setting.Errorf("BatchUpdates",
			" is %d, want 1 to 64 updates", 99),
		path + ": uploads is 0, want 1": setting.Errorf("Uploads",
			" is 0, want 1"),
		path + ":1: name: it is taken": setting.In("Name",
			errors.New("it is taken")),
		path + ":5: metrics: listen is no address": setting.Errorf("Metrics.Listen",
			" is no address"),
		path + ":4: metrics: token_file is missing": setting.Errorf("Metrics.TokenFile",
			" is missing"),
		"coordinator config: Name: Length is 0": setting.Errorf("Name.Length", " is 0"),
		"coordinator config: Voters is 0":       setting.Errorf("Voters", " is 0"),
		"coordinator config: something else":    errors.New("something else"),
	} {
		if got := daemon.LocateError(path, coordinatorfile.File{},
			fmt.Errorf("coordinator config: %w", said)).Error(); got != want {
			t.Errorf("%q becomes %q, want %q", said, got, want)
		}
	}
	if daemon.LocateError(path, coordinatorfile.File{}, nil) != nil {
		t.Error("no error becomes one")
	}
}

// written writes text to a new file and returns its path.
func written(t *testing.T, name, text string) string {
	t.Helper()
	path := filepath.Join(t.TempDir(), name)
	if err := os.WriteFile(path, []byte(text), 0o600); err != nil {
		t.Fatal(err)
	}
	return path
}

// Replicas that share a configuration file take their names and addresses from the environment.
// Errors about these values name the environment variable.
func TestNamesFromTheEnvironment(t *testing.T) {
	path := written(t, "c1.yaml", "name: c1\ncluster: shop\ndir: c1\n")
	t.Setenv("CHOIR_NAME", "c2")
	t.Setenv("CHOIR_ADDRESS", "c2.example:7101")
	c, err := coordinatorfile.Read(path)
	if err != nil || c.Name != "c2" || c.Address != "c2.example:7101" {
		t.Errorf("a coordinator %q at %q: %v", c.Name, c.Address, err)
	}
	n, err := localnode.ReadConfig(written(t, "n1.yaml", "dir: n1\n"))
	if err != nil || n.Name != "c2" {
		t.Errorf("a node %q: %v", n.Name, err)
	}
	t.Setenv("CHOIR_ADDRESS", "c2.example")
	if _, err := coordinatorfile.Read(path); err == nil ||
		!strings.HasPrefix(err.Error(), "CHOIR_ADDRESS: address is c2.example") {
		t.Errorf("an address without a port: %v", err)
	}
}
