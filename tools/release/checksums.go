package main

import (
	"bytes"
	"crypto/sha256"
	"fmt"
	"io"
	"os"
	"path/filepath"
)

// releaseFiles returns the release files in a directory, except SHA256SUMS.
func releaseFiles(dir string) ([]string, error) {
	var all []string
	for _, pattern := range []string{"choir-*.whl", "choir-*.tgz", "choir_*"} {
		paths, err := filepath.Glob(filepath.Join(dir, pattern))
		if err != nil {
			return nil, err
		}
		all = append(all, paths...)
	}
	return all, nil
}

// writeChecksums writes SHA256SUMS in the format that sha256sum -c reads.
func writeChecksums(out string) error {
	paths, err := releaseFiles(out)
	if err != nil {
		return err
	}
	var sums bytes.Buffer
	for _, path := range paths {
		sum, err := fileSHA256(path)
		if err != nil {
			return err
		}
		fmt.Fprintf(&sums, "%s  %s\n", sum, filepath.Base(path))
	}
	return os.WriteFile(filepath.Join(out, "SHA256SUMS"), sums.Bytes(), 0o644)
}

// fileSHA256 returns the SHA-256 of a file in hex.
func fileSHA256(path string) (string, error) {
	f, err := os.Open(path)
	if err != nil {
		return "", err
	}
	defer f.Close()
	h := sha256.New()
	_, err = io.Copy(h, f)
	return fmt.Sprintf("%x", h.Sum(nil)), err
}
