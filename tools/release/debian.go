package main

import (
	"bytes"
	"compress/gzip"
	"embed"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"strings"
	"time"

	"github.com/goreleaser/nfpm/v2"
	"github.com/goreleaser/nfpm/v2/deb"
	"github.com/goreleaser/nfpm/v2/files"
)

// installPaths maps each shared file or directory to its location in the Debian package. deploy/ is
// installed outside /usr/share/doc, because minimal container images exclude that directory.
var installPaths = []struct {
	from, to string
	kind     string // nfpm content type
	change   func([]byte) []byte
}{
	{from: "README.md", to: "/usr/share/doc/choir/README.md"},
	{from: "THIRD_PARTY_LICENSES", to: "/usr/share/doc/choir/THIRD_PARTY_LICENSES"},
	{from: "CHANGELOG.md", to: "/usr/share/doc/choir/CHANGELOG.md"},
	{from: "docs/", to: "/usr/share/doc/choir/docs/"},
	{from: "coordinator/", to: "/usr/share/doc/choir/coordinator/"},
	{from: "examples/", to: "/usr/share/doc/choir/examples/"},
	{from: "model/", to: "/usr/share/doc/choir/model/"},
	{from: "node/", to: "/usr/share/doc/choir/node/"},
	{from: "privacy/", to: "/usr/share/doc/choir/privacy/"},
	{from: "proto/", to: "/usr/share/doc/choir/proto/"},
	{from: "simulate/", to: "/usr/share/doc/choir/simulate/"},
	{from: "deploy/", to: "/usr/share/choir/deploy/"},
	{from: "man/choir.1", to: "/usr/share/man/man1/choir.1.gz", change: gzipped},
	{from: "completions/choir.bash", to: "/usr/share/bash-completion/completions/choir"},
	{from: "completions/_choir", to: "/usr/share/zsh/vendor-completions/_choir"},
	{from: "completions/choir.fish", to: "/usr/share/fish/vendor_completions.d/choir.fish"},
	{from: "deploy/systemd/coordinator.yaml", to: "/etc/choir/coordinator.yaml",
		kind: files.TypeConfigNoReplace, change: relocatePaths},
	{from: "deploy/systemd/node.yaml", to: "/etc/choir/node.yaml", kind: files.TypeConfigNoReplace,
		change: relocatePaths},
	{from: "deploy/systemd/choir-coordinator.service",
		to: "/usr/lib/systemd/system/choir-coordinator.service", change: systemdUnit},
	{from: "deploy/systemd/choir-node.service", to: "/usr/lib/systemd/system/choir-node.service",
		change: systemdUnit},
	{from: "deploy/systemd/choir-trainer.socket", to: "/usr/lib/systemd/system/choir-trainer.socket",
		change: systemdUnit},
	{from: "deploy/systemd/choir-trainer@.service",
		to: "/usr/lib/systemd/system/choir-trainer@.service", change: systemdUnit},
}

// maintainerScripts holds the scripts that the package manager runs: postinst, prerm and postrm.
//
//go:embed debian
var maintainerScripts embed.FS

const maintainer = "The choir maintainers <maintainers@choir.example>"

// copyright is the Debian copyright file. It refers to the licence text that every Debian system
// includes.
const copyright = `Copyright 2026 the authors of choir.

choir is distributed under the Apache License, version 2.0; see /usr/share/common-licenses/Apache-2.0.
The licences of the modules in its binary are in /usr/share/doc/choir/THIRD_PARTY_LICENSES.
`

// lintianOverrides lists the warnings that lintian, Debian's package checker, should suppress. The
// .gitignore file is shipped on purpose: it keeps keys out of git when users copy its directory.
const lintianOverrides = `choir: statically-linked-binary [usr/bin/choir]
choir: package-contains-vcs-control-file [usr/share/choir/deploy/local/.gitignore]
`

// changelog is the format string for the Debian changelog.
const changelog = `choir (%s) unstable; urgency=medium

  * See CHANGELOG.md for the list of changes.

 -- %s  %s
`

// writeDeb writes choir_VERSION_ARCHITECTURE.deb.
func writeDeb(out, work string, id releaseVersion, b binary, shared []file) error {
	staged := stagingDir{dir: filepath.Join(work, "deb-"+b.debian), id: id}
	if err := os.CopyFS(staged.dir, maintainerScripts); err != nil {
		return err
	}
	// Debian sorts "~" before everything else, so 1.0~rc1 is correctly treated as older than 1.0.
	version := strings.ReplaceAll(id.name(), "-", "~")
	staged.add(b.path, "/usr/bin/choir", "", 0o755)
	staged.write("/usr/share/doc/choir/copyright", "", []byte(copyright))
	staged.write("/usr/share/doc/choir/changelog.gz", "",
		gzipped(fmt.Appendf(nil, changelog, version, maintainer, id.time.Format(time.RFC1123Z))))
	staged.write("/usr/share/lintian/overrides/choir", "", []byte(lintianOverrides))
	// The documentation has relative links to deploy/, which the package installs in another
	// directory. This symlink keeps those links working.
	staged.add("../../choir/deploy", "/usr/share/doc/choir/deploy", files.TypeSymlink, 0)
	for _, f := range shared {
		staged.install(f)
	}
	if staged.err != nil {
		return staged.err
	}
	script := func(name string) string { return filepath.Join(staged.dir, "debian", name) }
	info := nfpm.WithDefaults(&nfpm.Info{
		Name: "choir", Arch: b.debian, Platform: "linux", MTime: id.time, Section: "science",
		Priority: "optional",
		Version:  version, VersionSchema: "none", Maintainer: maintainer,
		Description: "federated learning for fleets of edge nodes\nNodes train a common model on their " +
			"local data and send encrypted updates\nto a few replicated coordinators. A single binary " +
			"provides the coordinator,\nthe node and the command-line interface.",
		DisableGlobbing: true,
		Overridables: nfpm.Overridables{
			Contents: staged.contents, Depends: []string{"passwd"},
			Scripts: nfpm.Scripts{PostInstall: script("postinst"), PreRemove: script("prerm"),
				PostRemove: script("postrm")},
			Deb: nfpm.Deb{Compression: "gzip:6"}, // level 9 takes longer and saves only 0.3 %
		},
	})
	return create(filepath.Join(out, deb.Default.ConventionalFileName(info)),
		func(w io.Writer) error { return deb.Default.Package(info, w) })
}

// stagingDir is a temporary directory in which a package's files are collected for nfpm.
type stagingDir struct {
	dir      string
	id       releaseVersion
	contents files.Contents
	err      error
}

// install adds a platform-independent file to the package, at every location that installPaths
// lists for it.
func (s *stagingDir) install(f file) {
	for _, place := range installPaths {
		rest, inside := strings.CutPrefix(f.path, place.from)
		if !inside || rest != "" && !strings.HasSuffix(place.from, "/") {
			continue
		}
		body := f.body
		if place.change != nil {
			body = place.change(body)
		}
		s.write(place.to+rest, place.kind, body)
	}
}

func (s *stagingDir) write(to, kind string, body []byte) {
	path := filepath.Join(s.dir, fmt.Sprint(len(s.contents)))
	if s.err == nil {
		s.err = os.WriteFile(path, body, 0o644)
	}
	s.add(path, to, kind, file{to, body}.mode())
}

func (s *stagingDir) add(from, to, kind string, mode os.FileMode) {
	s.contents = append(s.contents, &files.Content{Source: from, Destination: to, Type: kind,
		FileInfo: &files.ContentFileInfo{Owner: "root", Group: "root", Mode: mode, MTime: s.id.time}})
}

// relocatePaths rewrites the paths in a text to the locations where the package installs those
// files.
func relocatePaths(text []byte) []byte {
	return []byte(strings.NewReplacer("/usr/local/bin/choir", "/usr/bin/choir", " docs/",
		" /usr/share/doc/choir/docs/", "deploy/", "/usr/share/choir/deploy/").Replace(string(text)))
}

// systemdUnit adapts a systemd unit for the package. It replaces the comment about manual
// installation and rewrites the paths.
func systemdUnit(text []byte) []byte {
	_, body, _ := bytes.Cut(text, []byte("\n[Unit]\n"))
	return relocatePaths(append([]byte("# For first-time setup, see docs/how-to/install.md\n\n"+
		"[Unit]\n"), body...))
}

func gzipped(text []byte) []byte {
	var b bytes.Buffer
	z, err := gzip.NewWriterLevel(&b, gzip.BestCompression)
	if err != nil {
		panic(err) // this happens only if the compression level is invalid
	}
	z.Write(text) // writing to a buffer cannot fail
	z.Close()
	return b.Bytes()
}
