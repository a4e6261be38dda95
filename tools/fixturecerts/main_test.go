package main

import (
	"archive/tar"
	"bytes"
	"compress/gzip"
	"crypto/ed25519"
	"crypto/rand"
	"crypto/x509"
	"encoding/pem"
	"errors"
	"io"
	"strings"
	"testing"
	"testing/fstest"
	"time"
)

func fixtureWith(t *testing.T, name string, content []byte) io.Reader {
	var b bytes.Buffer
	zipped := gzip.NewWriter(&b)
	files := tar.NewWriter(zipped)
	err := errors.Join(files.AddFS(fstest.MapFS{name: {Data: content}}), files.Close(), zipped.Close())
	if err != nil {
		t.Fatal(err)
	}
	return &b
}

func TestListInvalid(t *testing.T) {
	key, issued := ed25519.NewKeyFromSeed(make([]byte, ed25519.SeedSize)), time.Now()
	c := &x509.Certificate{NotBefore: issued, NotAfter: issued.Add(100 * time.Hour)}
	der, err := x509.CreateCertificate(rand.Reader, c, c, key.Public(), key)
	if err != nil {
		t.Fatal(err)
	}
	text := pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: der})
	for hours, want := range map[time.Duration]bool{-1: true, 75: false, 77: true, 101: true} {
		var out strings.Builder
		err := listInvalid(&out, fixtureWith(t, "a/b.crt", text), issued.Add(hours*time.Hour))
		if err != nil || strings.Contains(out.String(), "a/b.crt") != want {
			t.Errorf("after %d hours: %q, %v; want it listed: %v", hours, &out, err, want)
		}
	}
	for _, name := range []string{"damaged.crt", "rows.csv"} {
		if listInvalid(io.Discard, fixtureWith(t, name, nil), issued) == nil {
			t.Errorf("a fixture with only %s was accepted", name)
		}
	}
}
