package onnxfile

import (
	"errors"
	"fmt"
	"io"
	"io/fs"
	"strconv"
	"strings"
)

// external reads `size` bytes of tensor data from an external file. The `where` map holds the
// tensor's external_data entries, such as the location of the file.
func (r *reader) external(where map[string]string, size int64) []byte {
	name := strings.TrimPrefix(where["location"], "./")
	raw, err := r.readExternal(name, where, size)
	if err != nil {
		r.fail(fmt.Errorf("external data %.80q: %w", name, err))
	}
	return raw
}

func (r *reader) readExternal(name string, where map[string]string, size int64) ([]byte, error) {
	if r.dir == nil {
		return nil, errors.New("the model has external data files, but only a single file can be read " +
			"here; export the model with external_data=False")
	}
	if !fs.ValidPath(name) || strings.ContainsAny(name, `\:`) {
		return nil, errors.New("the path is outside the model's directory; export the model again, " +
			"with its data in the same directory")
	}
	offset, okOffset := number(where, "offset", 0)
	length, okLength := number(where, "length", size)
	if !okOffset || !okLength || length != size {
		return nil, errMalformed
	}
	if r.externalBudget -= size; r.externalBudget < 0 {
		return nil, errTooLarge
	}
	info, err := fs.Stat(r.dir, name) // call Stat first, because opening a named pipe would block
	if err != nil {
		return nil, fmt.Errorf("%w; copy this file into the model's directory", err)
	}
	// Do not read more bytes in total than the file contains. Otherwise many tensors could refer to
	// the same bytes, and a small file could use unbounded memory.
	r.externalRead[name] += size
	if !info.Mode().IsRegular() || offset > info.Size()-size || r.externalRead[name] > info.Size() {
		return nil, errors.New("the file is too short or is not a regular file; export the model again")
	}
	return readAt(r.dir, name, offset, size)
}

func number(where map[string]string, key string, absent int64) (n int64, ok bool) {
	text, has := where[key]
	if !has {
		return absent, true
	}
	n, err := strconv.ParseInt(text, 10, 64)
	return n, err == nil && n >= 0
}

func readAt(dir fs.FS, name string, offset, size int64) ([]byte, error) {
	file, err := dir.Open(name)
	if err != nil {
		return nil, err
	}
	defer file.Close()
	at, ok := file.(io.ReaderAt)
	if !ok {
		return nil, errors.ErrUnsupported
	}
	raw := make([]byte, size)
	_, err = io.ReadFull(io.NewSectionReader(at, offset, size), raw)
	return raw, err
}
