package main

import (
	"archive/tar"
	"bytes"
	"crypto/x509"
	"io"
	"os"
	"path/filepath"
	"testing"
)

func TestImageHasNameLicencesAndAuthorities(t *testing.T) {
	id, b := releaseVersion{version: "v1.2.3"}, binary{os: "linux", arch: "amd64", path: "image.go"}
	work, shared := t.TempDir(), []file{{"LICENSE", []byte("a")}, {"THIRD_PARTY_LICENSES", []byte("b")}}
	if err := writeImage(t.TempDir(), work, id, []binary{b}, shared); err != nil {
		t.Fatal(err)
	}
	index, err := os.ReadFile(filepath.Join(work, "image", "index.json"))
	if !bytes.Contains(index, []byte(`"io.containerd.image.name": "docker.io/library/choir:1.2.3"`)) {
		t.Errorf("%s, %v", index, err)
	}
	content, err := layer(id, b, shared)
	if err != nil {
		t.Fatal(err)
	}
	files, r := map[string][]byte{}, tar.NewReader(bytes.NewReader(content))
	for h, err := r.Next(); err == nil; h, err = r.Next() {
		files[h.Name], _ = io.ReadAll(r)
	}
	if string(files["licenses/LICENSE"])+string(files["licenses/THIRD_PARTY_LICENSES"]) != "ab" {
		t.Error("licences are missing")
	}
	if !x509.NewCertPool().AppendCertsFromPEM(files["etc/ssl/certs/ca-certificates.crt"]) {
		t.Error("CA certificates are missing")
	}
}
