package main

import (
	"archive/tar"
	"bytes"
	"encoding/json"
	"encoding/pem"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"strings"

	v1 "github.com/google/go-containerregistry/pkg/v1"
	"github.com/google/go-containerregistry/pkg/v1/empty"
	"github.com/google/go-containerregistry/pkg/v1/layout"
	"github.com/google/go-containerregistry/pkg/v1/mutate"
	"github.com/google/go-containerregistry/pkg/v1/tarball"
	"github.com/google/go-containerregistry/pkg/v1/types"
	"golang.org/x/crypto/x509roots/fallback/bundle"
)

// containerUser is the user id that the image runs as.
const containerUser = 65532

// writeImage writes choir_VERSION_oci.tar, an OCI index with one image for each Linux architecture.
// The images match what deploy/container/Containerfile builds.
func writeImage(out, work string, id releaseVersion, binaries []binary, shared []file) error {
	index := mutate.IndexMediaType(v1.ImageIndex(empty.Index), types.OCIImageIndex)
	var first v1.Image
	for _, b := range binaries {
		if b.os != "linux" {
			continue
		}
		image, err := imageOf(id, b, shared)
		if err != nil {
			return err
		}
		if first == nil {
			first = image
		}
		index = mutate.AppendManifests(index,
			mutate.IndexAddendum{Add: image, Descriptor: v1.Descriptor{Platform: b.container()}})
	}
	if first == nil {
		return nil // no Linux platform was selected
	}
	name := "choir:" + strings.ReplaceAll(id.name(), "+", "-")
	dir := filepath.Join(work, "image")
	l, err := layout.Write(dir, empty.Index)
	if err != nil {
		return err
	}
	// Use the fully qualified image name in the annotation for containerd. containerd stores the
	// name unchanged, and Docker finds an image only under its fully qualified name.
	names := map[string]string{"org.opencontainers.image.ref.name": name,
		"io.containerd.image.name": "docker.io/library/" + name}
	if err := l.AppendIndex(index, layout.WithAnnotations(names)); err != nil {
		return err
	}
	older, err := dockerManifest(name, first)
	if err != nil {
		return err
	}
	if err := l.WriteFile("manifest.json", older, 0o644); err != nil {
		return err
	}
	return create(filepath.Join(out, "choir_"+id.name()+"_oci.tar"),
		func(w io.Writer) error { return writeTree(w, dir, id) })
}

// dockerManifest returns a manifest.json for versions of Docker that cannot read an OCI index. It
// refers to a single image.
func dockerManifest(name string, image v1.Image) ([]byte, error) {
	m, err := image.Manifest()
	if err != nil {
		return nil, err
	}
	blob := func(d v1.Descriptor) string { return "blobs/sha256/" + d.Digest.Hex }
	return json.Marshal([]any{map[string]any{"Config": blob(m.Config), "RepoTags": []string{name},
		"Layers": []string{blob(m.Layers[0])}}})
}

func (b binary) container() *v1.Platform {
	return &v1.Platform{OS: b.os, Architecture: b.arch, Variant: b.variant}
}

// imageOf returns the container image for one platform.
func imageOf(id releaseVersion, b binary, shared []file) (v1.Image, error) {
	content, err := layer(id, b, shared)
	if err != nil {
		return nil, err
	}
	packed, err := tarball.LayerFromOpener(func() (io.ReadCloser,
		error) {
		return io.NopCloser(bytes.NewReader(content)), nil
	},
		tarball.WithMediaType(types.OCILayer), tarball.WithCompressedCaching)
	if err != nil {
		return nil, err
	}
	image := mutate.ConfigMediaType(mutate.MediaType(empty.Image, types.OCIManifestSchema1),
		types.OCIConfigJSON)
	image, err = mutate.Append(image, mutate.Addendum{Layer: packed,
		History: v1.History{Created: v1.Time{Time: id.time}, CreatedBy: "choir " + id.version}})
	if err != nil {
		return nil, err
	}
	conf, err := image.ConfigFile()
	if err != nil {
		return nil, err
	}
	conf.OS, conf.Architecture, conf.Variant, conf.Created = b.os, b.arch, b.variant,
		v1.Time{Time: id.time}
	conf.Config = v1.Config{
		User: fmt.Sprintf("%d:%d", containerUser, containerUser), Entrypoint: []string{"/choir"},
		Env: []string{"HOME=/var/lib/choir"}, WorkingDir: "/var/lib/choir",
		Volumes: map[string]struct{}{"/var/lib/choir": {}}, StopSignal: "SIGTERM",
		Labels: map[string]string{"org.opencontainers.image.version": id.version,
			"org.opencontainers.image.revision": id.commit},
	}
	return mutate.ConfigFile(image, conf)
}

// layer returns the image's only layer as a tar archive. It contains the binary, licences, CA
// certificates, /tmp, and a state directory owned by containerUser. The state directory holds a
// copy of deploy/local, so that a first federation needs no other files. Container engines copy
// that directory into each new volume.
func layer(id releaseVersion, b binary, shared []file) ([]byte, error) {
	program, err := os.ReadFile(b.path)
	if err != nil {
		return nil, err
	}
	var layer bytes.Buffer
	t := tar.NewWriter(&layer)
	directory := func(name string, mode int64, owner int) error {
		return add(t, tar.Header{Name: name, Mode: mode, Uid: owner, Gid: owner, ModTime: id.time}, nil)
	}
	err = errors.Join(add(t, tar.Header{Name: "choir", Mode: 0o755, ModTime: id.time}, program),
		directory("tmp/", 0o1777, 0), directory("var/", 0o755, 0), directory("var/lib/", 0o755, 0),
		directory("var/lib/choir/", 0o700, containerUser), directory("var/lib/choir/local/", 0o700,
			containerUser))
	readable := func(name string, body []byte) error {
		return add(t, tar.Header{Name: name, Mode: 0o644, ModTime: id.time}, body)
	}
	for _, name := range []string{"etc/", "etc/ssl/", "etc/ssl/certs/", "licenses/"} {
		err = errors.Join(err, directory(name, 0o755, 0))
	}
	err = errors.Join(err, readable("etc/ssl/certs/ca-certificates.crt", caCertificates()))
	for _, f := range shared {
		if f.path == "LICENSE" || f.path == "THIRD_PARTY_LICENSES" {
			err = errors.Join(err, readable("licenses/"+f.path, f.body))
		}
		if name, ok := strings.CutPrefix(f.path, "deploy/local/"); ok {
			err = errors.Join(err,
				add(t, tar.Header{Name: "var/lib/choir/local/" + name, Mode: 0o600, Uid: containerUser,
					Gid:     containerUser,
					ModTime: id.time}, f.body))
		}
	}
	err = errors.Join(err, t.Close())
	return layer.Bytes(), err
}

// caCertificates returns the public CA certificates, which choir needs to connect to an HTTPS
// proxy. They come from a Go module with a fixed version, so that every machine builds the same
// image.
func caCertificates() []byte {
	all := []byte("# From Mozilla's NSS trust store. Licence: https://mozilla.org/MPL/2.0/\n")
	for root := range bundle.Roots() {
		// Skip root certificates that are trusted only under extra conditions, because a PEM file
		// cannot express those conditions.
		if root.Constraint == nil {
			all = append(all, pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: root.Certificate})...)
		}
	}
	return all
}

// writeTree writes a directory tree as a tar archive.
func writeTree(w io.Writer, dir string, id releaseVersion) error {
	t := tar.NewWriter(w)
	err := filepath.WalkDir(dir, func(path string, d fs.DirEntry, err error) error {
		if err != nil || d.IsDir() {
			return err
		}
		name, err := filepath.Rel(dir, path)
		if err != nil {
			return err
		}
		body, err := os.ReadFile(path)
		if err != nil {
			return err
		}
		return add(t, tar.Header{Name: filepath.ToSlash(name), Mode: 0o644, ModTime: id.time}, body)
	})
	return errors.Join(err, t.Close())
}
