// Command release builds choir's release artefacts from a checkout. It needs neither network access
// nor root:
//
//	go -C tools run ./release                     write to dist/, with the version from git
//	go -C tools run ./release --version v1.2.3
//	go -C tools run ./release --platform linux_arm64
//	go -C tools run ./release --npm               build only the npm package
//
// The artefacts are a binary archive for each platform, Debian packages, an OCI image for the three
// Linux architectures, a software bill of materials for each binary, a Python wheel, an npm package
// and SHA256SUMS. Builds are reproducible: the same commit and Go version produce the same bytes.
package main

import (
	"flag"
	"fmt"
	"os"
	"path/filepath"

	"golang.org/x/sync/errgroup"
)

func main() {
	root := flag.String("source", "..", "path of the source checkout")
	out := flag.String("out", "",
		"output directory, in which any earlier release is replaced; default: dist in the checkout")
	version := flag.String("version", "",
		"version of the release, such as v1.2.3; default: the git tag, or the commit's date and hash")
	only := flag.String("platform", "",
		"comma-separated platforms to build, such as linux_amd64,linux_armv7; default: all")
	npm := flag.Bool("npm", false, "build only the npm package")
	flag.Parse()
	if *out == "" {
		*out = filepath.Join(*root, "dist")
	}
	var err error
	if *npm {
		err = releaseNPM(*root, *out, *version)
	} else {
		err = release(*root, *out, *version, *only)
	}
	if err != nil {
		fmt.Fprintln(os.Stderr, "release: error:", err)
		os.Exit(1)
	}
}

// release builds all release artefacts.
func release(root, out, version, only string) error {
	wanted, err := choosePlatforms(only)
	if err != nil {
		return err
	}
	id, err := readReleaseVersion(root, version)
	if err != nil {
		return err
	}
	work, err := os.MkdirTemp("", "choir-release-")
	if err != nil {
		return err
	}
	defer os.RemoveAll(work)
	binaries, err := build(root, work, id, wanted)
	if err != nil {
		return err
	}
	shared, err := sharedFiles(root, work, id, binaries)
	if err != nil {
		return err
	}
	if err := prepareOutputDir(out); err != nil {
		return err
	}
	var g errgroup.Group
	for _, b := range binaries {
		g.Go(func() error { return writeArchive(out, id, b, shared) })
		g.Go(func() error { return writeSBOM(out, id, b) })
		if b.debian != "" {
			g.Go(func() error { return writeDeb(out, work, id, b, shared) })
		}
	}
	g.Go(func() error { return writeImage(out, work, id, binaries, shared) })
	g.Go(func() error { return writeWheel(root, out, id) })
	g.Go(func() error { return writeNPM(root, out, work, id) })
	if err := g.Wait(); err != nil {
		return err
	}
	return writeChecksums(out)
}
