package main

import (
	"archive/tar"
	"compress/gzip"
	"errors"
	"io"
	"os"
	"path/filepath"
)

// writeArchive writes choir_VERSION_PLATFORM.tar.gz, which contains the binary and the files that
// are common to all platforms.
func writeArchive(out string, id releaseVersion, b binary, shared []file) error {
	program, err := os.ReadFile(b.path)
	if err != nil {
		return err
	}
	name := "choir_" + id.name() + "_" + b.platform()
	return create(filepath.Join(out, name+".tar.gz"), func(w io.Writer) error {
		z := gzip.NewWriter(w)
		t := tar.NewWriter(z)
		err := add(t, tar.Header{Name: name + "/" + b.program(), Mode: 0o755, ModTime: id.time},
			program)
		for _, f := range shared {
			err = errors.Join(err,
				add(t, tar.Header{Name: name + "/" + f.path, Mode: int64(f.mode()), ModTime: id.time}, f.body))
		}
		return errors.Join(err, t.Close(), z.Close())
	})
}

// add writes one entry to a tar archive. body is nil for a directory.
func add(t *tar.Writer, h tar.Header, body []byte) error {
	h.Size = int64(len(body))
	if err := t.WriteHeader(&h); err != nil {
		return err
	}
	_, err := t.Write(body)
	return err
}

// create creates a file and calls write to fill it.
func create(path string, write func(io.Writer) error) error {
	f, err := os.Create(path)
	if err != nil {
		return err
	}
	return errors.Join(write(f), f.Close())
}
