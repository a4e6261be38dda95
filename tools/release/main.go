// Command release makes the files that choir is installed from, out of a checkout, without network
// and without root:
//
//	go -C tools run ./release                     into dist/, with the version that git knows
//	go -C tools run ./release --version v1.2.3
//	go -C tools run ./release --platform linux_arm64
//	go -C tools run ./release --npm               only the package for npm
//
// These are archives with the binary for each platform, Debian packages, an OCI image for three of
// them, lists of the modules in each binary, a wheel for Python, a package for npm, and SHA256SUMS.
// The same commit and the same version of Go give the same bytes.
package main

import (
	"flag"
	"fmt"
	"os"
	"path/filepath"

	"golang.org/x/sync/errgroup"
)

func main() {
	root := flag.String("source", "..", "the checkout")
	out := flag.String("out", "",
		"where the files go, in the place of an earlier release; default: dist in the checkout")
	version := flag.String("version", "",
		"version of the release, such as v1.2.3; default: git's tag, or the commit's date and hash")
	only := flag.String("platform", "",
		"platforms to build, with commas, such as linux_amd64,linux_armv7; default: all")
	npm := flag.Bool("npm", false, "make only the package for npm")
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

// release makes all files.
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
