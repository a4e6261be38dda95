package main

import (
	"bytes"
	"fmt"
	"maps"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
)

// licences returns the licence texts of the modules in the binaries and of the Go standard library.
func licences(root string, binaries []binary) ([]byte, error) {
	modules := map[string]bool{}
	for _, b := range binaries {
		for _, m := range b.info.Deps {
			modules[m.Path] = true
		}
	}
	return licencesOf(root, modules)
}

// licencesOf returns the licence texts of the given modules and of the Go standard library.
func licencesOf(root string, modules map[string]bool) ([]byte, error) {
	list := exec.Command("go", append([]string{"list", "-m", "-f", "{{.Path}} {{.Version}}\t{{.Dir}}"},
		slices.Sorted(maps.Keys(modules))...)...)
	list.Dir, list.Stderr = root, os.Stderr
	out, err := list.Output()
	if err != nil {
		return nil, fmt.Errorf("list modules: %w", err)
	}
	goroot, err := exec.Command("go", "env", "GOROOT").Output()
	if err != nil {
		return nil, err
	}
	var all bytes.Buffer
	for line := range strings.Lines(string(out) + "Go's library\t" + string(goroot)) {
		name, dir, _ := strings.Cut(strings.TrimSpace(line), "\t")
		if err := appendLicence(&all, name, dir); err != nil {
			return nil, err
		}
	}
	return all.Bytes(), nil
}

func appendLicence(all *bytes.Buffer, name, dir string) error {
	entries, err := os.ReadDir(dir)
	if err != nil {
		return fmt.Errorf("licence of %s: %w", name, err)
	}
	found := false
	for _, e := range entries {
		upper := strings.ToUpper(e.Name())
		if e.IsDir() || !strings.HasPrefix(upper, "LICEN") && !strings.HasPrefix(upper, "COPYING") &&
			!strings.HasPrefix(upper, "NOTICE") {
			continue
		}
		text, err := os.ReadFile(filepath.Join(dir, e.Name()))
		if err != nil {
			return err
		}
		fmt.Fprintf(all, "==== %s: %s\n\n%s\n\n", name, e.Name(), bytes.TrimSpace(text))
		found = true
	}
	if !found {
		return fmt.Errorf("no licence file for %s was found in %s", name, dir)
	}
	return nil
}
