package main

import (
	"fmt"
	"runtime"
	"runtime/debug"

	"choir.example/cmd/choir/internal/cli"
	"choir.example/internal/kernel"
	"choir.example/internal/protocol"
)

// release and commit are set by the linker in release builds, as in -X main.release=v1.2.3.
var release, commit string

// version is the release version if there is one. Otherwise it is the version that Go derives from
// version control: a tag, or v0.0.0-TIME-COMMIT.
var version = versionOf(debug.ReadBuildInfo())

func versionOf(info *debug.BuildInfo, ok bool) string {
	switch {
	case release != "":
		return release
	case ok && info.Main.Version != "" && info.Main.Version != "(devel)":
		return info.Main.Version
	}
	return "development"
}

// versionCommand implements `choir version`.
type versionCommand struct {
	cli.OutputFlag
}

// Help returns the detailed text for --help.
func (versionCommand) Help() string {
	return `Shows the version, the platform, the protocol version and the compute kernels in use (go, avx2,
avx512 or neon). choir uses the fastest kernels unless the environment variable CHOIR_KERNEL selects
others, which is useful for tests and bug reports. The protocol shown is the newest that this
version supports. With -o json, the command also lists the modules
that the binary was built from, with their checksums.

Example: choir version -o json`
}

// dependency is a module that the binary is built from.
type dependency struct {
	Path    string `json:"path"`
	Version string `json:"version"`
	Sum     string `json:"sum,omitempty"`
}

// Run prints the version, the platform and which implementation of the numeric kernels is in use.
// The JSON output also lists the modules that the binary was built from.
func (c *versionCommand) Run(t *cli.Terminal) error {
	if !c.JSON() {
		_, err := fmt.Fprintf(t.Out, "choir %s %s/%s %s, protocol %d, kernels %s\n", version,
			runtime.GOOS, runtime.GOARCH, runtime.Version(), protocol.Current, kernel.Path())
		return err
	}
	deps := []dependency{}
	commit := commit
	if info, ok := debug.ReadBuildInfo(); ok {
		for _, m := range info.Deps {
			deps = append(deps, dependency{m.Path, m.Version, m.Sum})
		}
		for _, s := range info.Settings {
			if s.Key == "vcs.revision" {
				commit = s.Value
			}
		}
	}
	return cli.PrintJSON(t.Out, map[string]any{
		"version": version, "commit": commit, "os": runtime.GOOS, "arch": runtime.GOARCH,
		"go": runtime.Version(), "kernels": kernel.Path(),
		"protocol": protocol.Current, "dependencies": deps,
	})
}
