package main

import (
	"debug/buildinfo"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
)

// binary is the choir executable for one platform.
type binary struct {
	os, arch string
	variant  string // architecture variant in container images, such as v7
	debian   string // Debian architecture name; empty if no package is built
	path     string
	info     *buildinfo.BuildInfo
}

// platform returns the name of the binary's platform as used in file names.
func (b binary) platform() string { return b.os + "_" + b.arch + b.variant }

// program returns the binary's file name in its archive.
func (b binary) program() string {
	if b.os == "windows" {
		return "choir.exe"
	}
	return "choir"
}

// platforms returns the platforms that a release supports.
func platforms() []binary {
	return []binary{
		{os: "linux", arch: "amd64", debian: "amd64"},
		{os: "linux", arch: "arm64", debian: "arm64"},
		{os: "linux", arch: "arm", variant: "v7", debian: "armhf"},
		{os: "darwin", arch: "arm64"},
		{os: "windows", arch: "amd64"},
	}
}

// choosePlatforms returns the platforms in a comma-separated list, or all platforms if the list is
// empty.
func choosePlatforms(list string) ([]binary, error) {
	if list == "" {
		return platforms(), nil
	}
	var known []string
	for _, b := range platforms() {
		known = append(known, b.platform())
	}
	names := strings.Split(list, ",")
	for _, name := range names {
		if !slices.Contains(known, name) {
			return nil, fmt.Errorf("unknown platform %q; expected one of %s",
				name, strings.Join(known, ", "))
		}
	}
	return slices.DeleteFunc(platforms(),
		func(b binary) bool { return !slices.Contains(names, b.platform()) }), nil
}

// build compiles the binaries.
func build(root, work string, id releaseVersion, all []binary) ([]binary, error) {
	for i := range all {
		b := &all[i]
		b.path = filepath.Join(work, "choir_"+b.platform())
		// Build 32-bit ARM binaries for ARMv6 (GOARM=6), because Raspberry Pi OS installs the armhf
		// Debian package on ARMv6 processors too.
		err := compile(root, b.path, id, "GOOS="+b.os, "GOARCH="+b.arch, "GOARM=6", "GOAMD64=v1",
			"GOARM64=v8.0")
		if err != nil {
			return nil, fmt.Errorf("build for %s: %w", b.platform(), err)
		}
		if b.info, err = buildinfo.ReadFile(b.path); err != nil {
			return nil, err
		}
	}
	return all, nil
}

// compile builds choir and writes the binary to path. It disables VCS stamping, because Go does not
// record VCS information in every kind of checkout.
func compile(root, path string, id releaseVersion, environment ...string) error {
	flags := fmt.Sprintf("-s -w -X main.release=%s -X main.commit=%s", id.version, id.commit)
	c := exec.Command("go", "build", "-trimpath", "-buildvcs=false", "-o", path, "-ldflags", flags,
		"./cmd/choir")
	c.Dir, c.Stderr = root, os.Stderr
	c.Env = append(append(os.Environ(), "CGO_ENABLED=0", "GOFLAGS=", "GOEXPERIMENT=", "GOWORK=off"),
		environment...)
	return c.Run()
}
