// Package partial stores a node's unfinished transfers and downloaded blobs on disk, so that they
// survive a restart. The files are only a cache: they are not synced and errors are not reported,
// because lost or partially written data is simply transferred again.
package partial

import (
	"encoding/binary"
	"fmt"
	"os"
	"path/filepath"
	"slices"

	"choir.example/internal/platform/memory"
	"choir.example/privacy/seal"
)

// Dir is a directory of cached files. Each file is a sequence of encrypted segments, each prefixed
// with its length as a big-endian 32-bit integer. The zero Dir stores nothing.
type Dir struct {
	dir string
	box *seal.Box
}

// In returns the Dir at a path. The directory is created on the first write.
func In(path string, box *seal.Box) Dir { return Dir{path, box} }

// Sub returns a subdirectory of p. If p is the zero Dir, which stores nothing, Sub returns the zero
// Dir.
func (p Dir) Sub(name string) Dir {
	if p.dir != "" {
		p.dir = filepath.Join(p.dir, name)
	}
	return p
}

const segmentBytes = 1 << 20

func segmentLabel(name string, offset int) []byte {
	return fmt.Appendf(nil, "transfer|%s|%d", name, offset)
}

// Write appends b to a file whose content is currently offset bytes long. If offset is 0, it
// replaces the file. It reports whether the bytes were stored.
func (p Dir) Write(name string, offset int, b []byte) bool {
	if p.dir == "" || os.MkdirAll(p.dir, 0o700) != nil {
		return false
	}
	flags := os.O_WRONLY | os.O_APPEND
	if offset == 0 {
		flags |= os.O_CREATE | os.O_TRUNC
	}
	f, err := os.OpenFile(filepath.Join(p.dir, name), flags, 0o600)
	if err != nil {
		return false
	}
	defer f.Close()
	segment := memory.Buffer(4 + min(len(b), segmentBytes) + seal.Overhead)
	defer memory.Reuse(segment)
	for part := range slices.Chunk(b, segmentBytes) {
		segment = p.box.AppendSeal(segment[:4], segmentLabel(name, offset), part)
		binary.BigEndian.PutUint32(segment, uint32(len(segment)-4))
		if _, err := f.Write(segment); err != nil {
			// The write may have failed because the disk is full, so remove the file to free its
			// space.
			_, _ = f.Close(), os.Remove(f.Name())
			return false
		}
		offset += len(part)
	}
	return true
}

// LinkOrWrite stores `body` in the named file. If the directory `from` already has a file of that
// name, LinkOrWrite creates a hard link to that file instead of writing a copy.
func (p Dir) LinkOrWrite(name string, body []byte, from Dir) {
	p.Remove(name)
	if from.dir == "" || os.MkdirAll(p.dir, 0o700) != nil ||
		os.Link(filepath.Join(from.dir, name), filepath.Join(p.dir, name)) != nil {
		p.Write(name, 0, body)
	}
}

// Remove removes a file, if it exists.
func (p Dir) Remove(name string) {
	if p.dir != "" {
		_ = os.Remove(filepath.Join(p.dir, name))
	}
}

// Read returns a file's contents up to the first damaged segment, and truncates the file at that
// point.
func (p Dir) Read(name string) []byte {
	body, damage := p.Peek(name)
	if damage >= 0 {
		_ = os.Truncate(filepath.Join(p.dir, name), int64(damage))
	}
	return body
}

// Peek is like Read but does not modify the file. Its second result is the file offset of the first
// damaged segment, or -1 if there is none.
func (p Dir) Peek(name string) (body []byte, damage int) {
	damage = -1
	if p.dir == "" {
		return nil, damage
	}
	path := filepath.Join(p.dir, name)
	// Free unused memory before reading a large file. The previous task's model may not have been
	// garbage-collected yet.
	if info, err := os.Stat(path); err == nil {
		memory.Release(int(min(info.Size(), memory.LargeBytes)))
	}
	file, _ := os.ReadFile(path)
	// To avoid a second buffer, decrypt each segment in place and move its plaintext to the front
	// of the buffer. `body` is the plaintext so far, and `rest` is the part that is still
	// encrypted.
	rest, body := file, file[:0]
	for len(rest) >= 4 && uint64(binary.BigEndian.Uint32(rest)) <= uint64(len(rest)-4) {
		end := 4 + int(binary.BigEndian.Uint32(rest))
		part, err := p.box.OpenInPlace(segmentLabel(name, len(body)), rest[4:end])
		if err != nil {
			break
		}
		body, rest = append(body, part...), rest[end:]
	}
	if len(rest) > 0 {
		damage = len(file) - len(rest)
	}
	if len(body) == 0 {
		return nil, damage
	}
	return body, damage
}

// Files lists the directory.
func (p Dir) Files() []os.DirEntry {
	entries, _ := os.ReadDir(p.dir)
	return entries
}

// KeepOnly removes all files except the named ones.
func (p Dir) KeepOnly(names ...string) {
	for _, e := range p.Files() {
		if !slices.Contains(names, e.Name()) {
			p.Remove(e.Name())
		}
	}
}
