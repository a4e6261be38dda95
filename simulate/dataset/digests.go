package dataset

import (
	"bufio"
	"compress/gzip"
	"encoding/binary"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"slices"

	"choir.example/internal/data/filedigest"
	"choir.example/internal/data/schemas"
)

// Data files are hashed before their rows are read. If a file changes between the two steps, the
// results are stored with an outdated digest, and are later correctly treated as stale. In the
// opposite order, results from the old content would be stored with the new digest, and would
// wrongly appear current.

// publishedDigests returns the digests of the files of a published data set, such as MNIST. It
// returns nil for any other kind of data, and if the data is read from a pipe.
func (e datasetInfo) publishedDigests(s DataSettings) (map[string]string, error) {
	var paths []string
	for _, name := range e.files {
		if !exists(filepath.Join(s.Path, name)) {
			name += ".gz"
		}
		paths = append(paths, filepath.Join(s.Path, name))
	}
	if e.files == nil && s.Schema == "" && s.Name != arraysName && filedigest.IsFile(s.Path) {
		paths = []string{s.Path}
	}
	if paths == nil {
		return nil, nil
	}
	digest, err := filedigest.Digest(func(w io.Writer) error {
		for _, path := range paths {
			n, err := copyUnzipped(w, path)
			if err != nil {
				return fmt.Errorf("%s: %w", path, err)
			}
			// Hash each file's length after its content, to mark the boundary between files.
			fmt.Fprint(w, n)
		}
		return nil
	})
	return map[string]string{filedigest.Data: digest}, err
}

// copyUnzipped copies a file to w, decompressing it if it is gzipped.
func copyUnzipped(w io.Writer, path string) (int64, error) {
	f, err := os.Open(path)
	if err != nil {
		return 0, err
	}
	defer f.Close()
	r := bufio.NewReader(f)
	if magic, _ := r.Peek(2); string(magic) != "\x1f\x8b" {
		return io.Copy(w, r)
	}
	plain, err := gzip.NewReader(r)
	if err != nil {
		return 0, err
	}
	return io.Copy(w, plain)
}

// fileDigests returns the digests of a schema, its encoders and the data files. It omits data that
// is spread over several files, such as images; addRowDigests handles that data.
func fileDigests(s DataSettings, schema *schemas.Schema) map[string]string {
	digests, encoders := map[string]string{}, ""
	plain := *schema
	plain.Columns = slices.Clone(schema.Columns)
	for i := range plain.Columns {
		if c := &plain.Columns[i]; c.Encoder != "" {
			encoders += fmt.Sprintln(c.Name, c.Digest)
			c.Encoder, c.Digest, c.Dim = "", "", 0
		}
	}
	digests[filedigest.Schema] = filedigest.Bytes(plain.Encode())
	if encoders != "" {
		digests[filedigest.Encoder] = filedigest.Bytes([]byte(encoders))
	}
	for key, path := range map[string]string{filedigest.Data: s.Path, filedigest.Test: s.Test} {
		if filedigest.IsFile(path) && schema.ImageInput() == "" {
			// The error can be ignored here, because an unreadable file is reported when its rows
			// are read.
			digests[key], _ = filedigest.File(path)
		}
	}
	return digests
}

// addRowDigests adds the digests of the training data and the test data to the map, if they are
// missing. It computes them from the parsed rows and their owners. This works for data that is not
// a single file, such as a directory of images.
func (r *rowsWithOwners) addRowDigests(digests map[string]string) {
	split := min(len(r.all), len(r.owners))
	add := func(key string, rows []schemas.Row, owners []int32) {
		if rows == nil || digests[key] != "" {
			return
		}
		// The error is ignored, because encoding numbers into a hash cannot fail.
		digests[key], _ = filedigest.Digest(func(w io.Writer) error {
			for _, row := range rows {
				_ = binary.Write(w, binary.LittleEndian, []float64(row))
			}
			return binary.Write(w, binary.LittleEndian, owners)
		})
	}
	add(filedigest.Data, r.all, r.owners[:split])
	add(filedigest.Test, r.test, r.owners[split:])
}
