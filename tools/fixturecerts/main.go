// Command fixturecerts reads a compatibility fixture (tar.gz) from standard input, and lists the
// certificates that are not valid from now until tomorrow. Such a fixture must be rebuilt.
//
// It checks the *.crt files, which hold the certificates of users and roots. The others are
// encrypted and need no check: the scripts renew those of nodes, and those of coordinators outlive
// those of users.
package main

import (
	"archive/tar"
	"compress/gzip"
	"crypto/x509"
	"encoding/pem"
	"errors"
	"fmt"
	"io"
	"os"
	"path"
	"time"
)

// margin keeps a certificate from expiring while its fixture is open.
const margin = 24 * time.Hour

func main() {
	if err := listInvalid(os.Stdout, os.Stdin, time.Now()); err != nil {
		fmt.Fprintln(os.Stderr, "fixturecerts: error:", err)
		os.Exit(1)
	}
}

func listInvalid(w io.Writer, fixture io.Reader, now time.Time) error {
	unzipped, err := gzip.NewReader(fixture)
	if err != nil {
		return err
	}
	files, found := tar.NewReader(unzipped), false
	for {
		file, err := files.Next()
		switch {
		case err == io.EOF && !found:
			return errors.New("the fixture has no certificate")
		case err == io.EOF:
			return nil
		case err != nil:
			return err
		case path.Ext(file.Name) != ".crt":
			continue
		}
		found = true
		c, err := readCertificate(files)
		if err != nil {
			return fmt.Errorf("read %s: %w", file.Name, err)
		}
		if now.Before(c.NotBefore) || now.Add(margin).After(c.NotAfter) {
			fmt.Fprintf(w, "%s is valid only from %s to %s\n", file.Name,
				c.NotBefore.Format(time.DateOnly), c.NotAfter.Format(time.DateOnly))
		}
	}
}

func readCertificate(r io.Reader) (*x509.Certificate, error) {
	text, err := io.ReadAll(r)
	if err != nil {
		return nil, err
	}
	block, _ := pem.Decode(text)
	if block == nil {
		return nil, errors.New("not a PEM file")
	}
	return x509.ParseCertificate(block.Bytes)
}
