package main

import (
	"archive/tar"
	"bytes"
	"compress/gzip"
	"errors"
	"fmt"
	"io"
	"os"
	"os/exec"
	"path"
	"path/filepath"
	"strings"
)

// wasmProgram is the package that is compiled to choir.wasm.
const wasmProgram = "./web/wasm"

// writeNPM writes web/npm and the WebAssembly predictor as choir-VERSION.tgz, for npm install.
func writeNPM(root, out, work string, id releaseVersion) error {
	files, err := trackedFiles(root, "web/npm", "LICENSE")
	if err != nil {
		return err
	}
	built, err := wasmFiles(root, work)
	if err != nil {
		return fmt.Errorf("build for js_wasm: %w", err)
	}
	return create(filepath.Join(out, "choir-"+id.name()+".tgz"), func(w io.Writer) (err error) {
		z := gzip.NewWriter(w)
		t := tar.NewWriter(z)
		for _, f := range append(files, built...) {
			name := path.Base(f.path)
			if name == "package.json" {
				f.body = bytes.Replace(f.body, []byte(`"0.0.0"`), []byte(`"`+id.name()+`"`), 1)
			}
			err = errors.Join(err,
				add(t, tar.Header{Name: "package/" + name, Mode: 0o644, ModTime: id.time}, f.body))
		}
		return errors.Join(err, t.Close(), z.Close())
	})
}

// wasmFiles builds choir.wasm. It returns that file, the matching wasm_exec.js from the Go
// toolchain, and the licence texts for both.
func wasmFiles(root, work string) ([]file, error) {
	program := filepath.Join(work, "choir.wasm")
	if _, err := goForWasm(root, "build", "-trimpath", "-buildvcs=false", "-ldflags", "-s -w",
		"-o", program, wasmProgram); err != nil {
		return nil, err
	}
	goroot, err := goForWasm(root, "env", "GOROOT")
	if err != nil {
		return nil, err
	}
	var files []file
	for _, name := range []string{program, filepath.Join(goroot, "lib", "wasm", "wasm_exec.js")} {
		body, err := os.ReadFile(name)
		if err != nil {
			return nil, err
		}
		files = append(files, file{filepath.Base(name), body})
	}
	listed, err := goForWasm(root, "list", "-deps", "-f",
		"{{with .Module}}{{if not .Main}}{{.Path}}{{end}}{{end}}", wasmProgram)
	if err != nil {
		return nil, err
	}
	modules := map[string]bool{}
	for module := range strings.FieldsSeq(listed) {
		modules[module] = true
	}
	texts, err := licencesOf(root, modules)
	return append(files, file{"THIRD_PARTY_LICENSES", texts}), err
}

// goForWasm runs the go command with WebAssembly as its target and returns its output.
func goForWasm(root string, args ...string) (string, error) {
	c := exec.Command("go", args...)
	c.Dir, c.Stderr = root, os.Stderr
	c.Env = append(os.Environ(), "CGO_ENABLED=0", "GOFLAGS=", "GOEXPERIMENT=", "GOWORK=off",
		"GOOS=js", "GOARCH=wasm", "GOWASM=")
	out, err := c.Output()
	return strings.TrimSpace(string(out)), err
}

// releaseNPM builds only the npm package, which takes a few seconds.
func releaseNPM(root, out, version string) error {
	id, err := readReleaseVersion(root, version)
	if err != nil {
		return err
	}
	work, err := os.MkdirTemp("", "choir-release-")
	if err != nil {
		return err
	}
	defer os.RemoveAll(work)
	if err := prepareOutputDir(out); err != nil {
		return err
	}
	return writeNPM(root, out, work, id)
}
