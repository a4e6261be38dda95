package filedigest

import (
	"crypto/sha256"
	"encoding/hex"
	"io"
	"os"
)

// Digest calls write and returns the hex SHA-256 digest of its output.
func Digest(write func(io.Writer) error) (string, error) {
	h := sha256.New()
	if err := write(h); err != nil {
		return "", err
	}
	return hex.EncodeToString(h.Sum(nil)), nil
}

// Bytes returns the digest of b.
func Bytes(b []byte) string {
	sum := sha256.Sum256(b)
	return hex.EncodeToString(sum[:])
}

// File returns the digest of a file's bytes.
func File(path string) (string, error) {
	f, err := os.Open(path)
	if err != nil {
		return "", err
	}
	defer f.Close()
	return Digest(func(w io.Writer) error {
		_, err := io.Copy(w, f)
		return err
	})
}

// IsFile reports whether path names a regular file, which, unlike a pipe, can be read twice.
func IsFile(path string) bool {
	info, err := os.Stat(path)
	return err == nil && info.Mode().IsRegular()
}
