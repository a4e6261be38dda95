package main

import (
	"bytes"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"
)

func TestPythonVersion(t *testing.T) {
	for version, want := range map[string]string{
		"v1.2.3": "1.2.3", "v1.2.3-rc1": "1.2.3rc1", "v1.2.3-beta.2+dirty": "1.2.3b2+dirty",
		"v0.0.0-20260102030405-0123456789ab": "0.0.0.dev20260102030405",
		"v1.2.3-odd+A-b":                     "1.2.3.dev20260102030405+a.b",
	} {
		id := releaseVersion{version: version, time: time.Date(2026, 1, 2, 3, 4, 5, 0, time.UTC)}
		if got := pythonVersion(id); got != want {
			t.Errorf("%s: %s, want %s", version, got, want)
		}
	}
}

func TestWheelRejectsUnknownMetadata(t *testing.T) {
	root := t.TempDir()
	writeText(t, filepath.Join(root, "pyproject.toml"), "[project]\ndependencies = ['numpy']\n")
	_, err := readProject(root)
	if err == nil || !strings.Contains(err.Error(), "project.dependencies") {
		t.Errorf("got %v, want an error that names the key", err)
	}
}

// The wheel is reproducible and has a checksum. pip installs it without a registry, its core is the
// single-file SDK, and a script written for protocol 2 can save its model with it.
func TestWheel(t *testing.T) {
	const name = "choir-1.2.3rc1-py3-none-any.whl"
	read := func(path ...string) []byte {
		body, err := os.ReadFile(filepath.Join(path...))
		if err != nil {
			t.Fatal(err)
		}
		return body
	}
	dirs := []string{t.TempDir(), t.TempDir()}
	for _, out := range dirs {
		if err := writeWheel("../..", out, releaseVersion{version: "v1.2.3-rc1", time: time.Unix(2e9, 0)}); err != nil {
			t.Fatal(err)
		}
	}
	if !bytes.Equal(read(dirs[0], name), read(dirs[1], name)) {
		t.Error("two wheels differ")
	}
	if err := writeChecksums(dirs[0]); err != nil || !bytes.Contains(read(dirs[0], "SHA256SUMS"), []byte(name)) {
		t.Errorf("it has no checksum: %v", err)
	}
	site := t.TempDir()
	script, err := git("../..", "show", "eccf927:examples/trainer/plain.py")
	if err != nil {
		t.Fatal(err)
	}
	for _, args := range [][]string{
		{"-m", "pip", "install", "--no-index", "--target", site, filepath.Join(dirs[0], name)},
		{"-c", script, "--save", "start.safetensors"},
	} {
		c := exec.Command("python3", args...)
		c.Dir = site
		if out, err := c.CombinedOutput(); err != nil {
			t.Fatalf("%v\n%s", err, out)
		}
	}
	read(site, "start.safetensors")
	read(site, "choir/py.typed")
	if !bytes.Equal(read(site, "choir/__init__.py"), read("../../examples/trainer/choir.py")) {
		t.Error("its core is not the single file")
	}
}
