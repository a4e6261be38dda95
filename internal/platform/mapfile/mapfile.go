// Package mapfile maps a file into memory, for reading. The system then loads only the pages that
// are used, shares them between processes, and drops them when it needs room.
package mapfile

import (
	"fmt"
	"math"
	"runtime/debug"

	"choir.example/internal/platform/osfile"
)

// File is a mapped file. Where the system maps none, it is a copy in memory.
type File struct {
	// Bytes must not be written, nor read after Close. They begin at a multiple of eight bytes.
	Bytes []byte
}

// Open maps a whole file.
func Open(path string) (*File, error) {
	f, err := osfile.Open(path)
	if err != nil {
		return nil, err
	}
	defer f.Close()
	info, err := f.Stat()
	switch {
	case err != nil:
		return nil, err
	case info.Size() == 0:
		return &File{}, nil
	case info.Size() > math.MaxInt:
		return nil, fmt.Errorf("map %s: it is too large", path)
	}
	b, err := mapWhole(f, int(info.Size()))
	if err != nil {
		return nil, fmt.Errorf("map %s: %w", path, err)
	}
	return &File{Bytes: b}, nil
}

// Close ends the mapping.
func (f *File) Close() error {
	b := f.Bytes
	f.Bytes = nil
	if b == nil {
		return nil
	}
	return unmap(b)
}

// Guard calls read, and reports whether it came to its end. A page that the disk cannot deliver, or
// that a shortened file has lost, then ends read and not the program.
func Guard(read func()) (ok bool) {
	defer debug.SetPanicOnFault(debug.SetPanicOnFault(true))
	defer func() {
		p := recover()
		if _, fault := p.(interface{ Addr() uintptr }); p != nil && !fault {
			panic(p)
		}
	}()
	read()
	return true
}
