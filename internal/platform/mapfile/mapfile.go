// Package mapfile maps a file into memory read-only. The operating system then loads only the pages
// that are used, shares them between processes, and evicts them when memory is low.
package mapfile

import (
	"fmt"
	"math"
	"runtime/debug"

	"github.com/edsrzf/mmap-go"

	"choir.example/internal/platform/osfile"
)

// File is a memory-mapped file.
type File struct {
	// Bytes is the file's content, aligned to 8 bytes. It must not be modified, and must not be
	// read after Close.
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
		return nil, fmt.Errorf("map %s: the file is too large", path)
	}
	b, err := mmap.MapRegion(f, int(info.Size()), mmap.RDONLY, 0, 0)
	if err != nil {
		return nil, fmt.Errorf("map %s: %w", path, err)
	}
	return &File{Bytes: b}, nil
}

// Close unmaps the file.
func (f *File) Close() error {
	b := mmap.MMap(f.Bytes)
	f.Bytes = nil
	if b == nil {
		return nil
	}
	return b.Unmap()
}

// Guard calls the given function and reports whether it completed. A disk error or a truncated file
// can cause a memory fault while the function reads mapped memory. Guard then returns false instead
// of letting the program crash.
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
