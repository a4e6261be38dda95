package samples

import (
	"bytes"
	"compress/gzip"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"

	"choir.example/internal/data/readers/parse"
)

// readMaybeGzip opens the named file in dir, and passes its decompressed content to the `read`
// callback. If the file does not exist, it tries the same name with the suffix ".gz".
func readMaybeGzip(dir, name string, read func(path string, r io.Reader) error) error {
	path := filepath.Join(dir, name)
	f, err := os.Open(path)
	if errors.Is(err, fs.ErrNotExist) {
		if zipped, other := os.Open(path + ".gz"); other == nil {
			f, path, err = zipped, path+".gz", nil
		}
	}
	if err != nil {
		return fmt.Errorf("open data: %w", err)
	}
	defer f.Close()
	plain, err := parse.WithoutGzip(f, true)
	if err == nil {
		err = read(path, plain)
	}
	if err != nil {
		return fmt.Errorf("%s: %w", path, err)
	}
	return nil
}

// unpack decompresses built-in data.
func unpack(packed []byte) ([]byte, error) {
	r, err := gzip.NewReader(bytes.NewReader(packed))
	if err != nil {
		return nil, fmt.Errorf("read built-in data: %w", err)
	}
	text, err := io.ReadAll(r)
	if err != nil {
		return nil, fmt.Errorf("read built-in data: %w", err)
	}
	return text, nil
}
