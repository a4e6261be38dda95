package main

import (
	"fmt"
	"runtime"
	"runtime/debug"

	"choir.example/cmd/choir/internal/cli"
	"choir.example/internal/protocol"
	"choir.example/model/kernel"
)

// release and commit are set by the linker for a release: -X main.release=v1.2.3.
var release, commit string

// version is the release, or the version that Go derives from the history: a tag, or
// v0.0.0-TIME-COMMIT.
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

// versionCommand is `choir version`.
type versionCommand struct {
	cli.OutputFlag
}

// Help is the text of --help.
func (versionCommand) Help() string {
	return `Shows the version, the platform, the protocol and the kernels in use: go, avx2, avx512 or neon.
The environment variable CHOIR_KERNEL chooses other kernels than the fastest, for tests and bug
reports. The protocol is the newest one that this version speaks; it speaks all older ones, too.
With -o json it also lists the modules that the binary was built from, with their checksums.

Example: choir version -o json`
}

// dependency is a module that the binary is built from.
type dependency struct {
	Path    string `json:"path"`
	Version string `json:"version"`
	Sum     string `json:"sum,omitempty"`
}

// Run prints the version, the platform, the kernels and, as JSON, the modules it was built from.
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
