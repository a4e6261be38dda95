package trainer

import (
	"context"
	"crypto/rand"
	"fmt"
	"io"
	"os"
	"slices"
	"sync"
	"time"

	"choir.example/internal/platform/memfile"
	"choir.example/internal/platform/memory"
	"choir.example/model"
)

// modelFile is a safetensors file that a trainer maps into its memory. If possible, it exists only
// in memory, and the trainer receives its descriptor. Successive sessions then reuse the file and
// the trainer's mapping, so a round neither writes to a disk nor faults pages in.
//
// This process never maps the file, so a trainer that truncates it cannot crash the process.
type modelFile struct {
	*os.File
	size int64
	// name identifies the content to the trainer, which loads a model only when the name changes.
	// For a file on disk, it is the path.
	name     string
	inMemory bool
	user     *process // the first process that has mapped the file in memory
}

// memoryShare is the reciprocal of the largest share of the machine's memory that the workers'
// files in memory may take. Unlike the cache of a file on disk, the kernel cannot evict them.
const memoryShare = 8

// share writes the parts of a model file to the spare file, to a new file in memory, or to disk.
func (p *Program) share(parts [][]byte) (*modelFile, error) {
	size := sizeOf(parts)
	f := p.spare.take(size)
	total := size * int64(max(p.Workers, 1))
	if f == nil && !p.OnDisk && !p.needsPaths.Load() && total <= p.available()/memoryShare {
		if file, err := memfile.New(); err == nil {
			f = &modelFile{File: file, size: size, inMemory: true}
		}
	}
	if f == nil {
		return p.writeToDisk(parts)
	}
	f.name = rand.Text()
	to := io.NewOffsetWriter(f, 0)
	for _, part := range parts {
		if _, err := to.Write(part); err != nil {
			f.remove()
			return p.writeToDisk(parts)
		}
	}
	return f, nil
}

func sizeOf(parts [][]byte) (size int64) {
	for _, part := range parts {
		size += int64(len(part))
	}
	return size
}

func (p *Program) createOnDisk(size int64) (*modelFile, error) {
	path, err := p.newPath(".safetensors")
	if err != nil {
		return nil, err
	}
	file, err := os.OpenFile(path, os.O_RDWR|os.O_CREATE|os.O_EXCL, 0o600)
	if err != nil {
		return nil, err
	}
	f := &modelFile{File: file, size: size, name: path}
	if err := f.Chmod(0o666); err != nil {
		f.remove()
		return nil, err
	}
	return f, nil
}

// writeModel writes a model to disk, for a request that refers to it by path.
func (p *Program) writeModel(m *model.Model) (*modelFile, error) {
	parts, err := m.ExternalFile()
	if err != nil {
		return nil, err
	}
	return p.writeToDisk(parts)
}

func (p *Program) writeToDisk(parts [][]byte) (*modelFile, error) {
	f, err := p.createOnDisk(sizeOf(parts))
	if err != nil {
		return nil, err
	}
	for _, part := range parts {
		for piece := range slices.Chunk(part, chunkBytes(len(part))) {
			if _, err := f.Write(piece); err != nil {
				f.remove()
				return nil, fmt.Errorf("write the model file for the trainer: %w", err)
			}
		}
	}
	return f, nil
}

// chunkBytes returns the write size for a section of a file on disk, given the section's size.
// Large sections are written at once, and smaller ones in 64 KiB chunks.
//
// The reason is that Linux caches each write in the largest folios (runs of pages) that the write
// size allows. Folios of huge-page size are efficient, because the trainer maps them as a whole.
// Folios of intermediate size are slow: for every page that the trainer modifies, ext4 scans all
// blocks of the folio.
func chunkBytes(part int) int {
	if part >= memory.LargeBytes {
		return part
	}
	return 64 << 10
}

// remove closes and removes the file. If that fails, the file is removed later with the Program's
// directory.
func (f *modelFile) remove() {
	_ = f.Close()
	if !f.inMemory {
		_ = os.Remove(f.name)
	}
}

// isReplaced reports whether the path of a file on disk now leads to another file.
func (f *modelFile) isReplaced() bool {
	if f.inMemory {
		return false
	}
	ours, _ := f.Stat()
	named, _ := os.Stat(f.name)
	return !os.SameFile(ours, named)
}

// attach makes a file accessible to a process, and names it in a request. If the process cannot
// receive descriptors, the file moves to disk. p.busy must be held.
func (p *Program) attach(ctx context.Context, c *process, f *modelFile, q *request) error {
	if f.inMemory && c.mapped != f && c.maps {
		r, err := c.roundTrip(ctx, &request{Do: "map", descriptor: f.File}, nil)
		if err != nil {
			return err
		}
		c.maps = r.Maps // a proxy between the sockets may drop descriptors
		if c.maps {
			c.mapped = f
		}
		if f.user == nil {
			f.user = c
		}
	}
	if f.inMemory && c.mapped != f {
		p.needsPaths.Store(true)
		onDisk, err := p.createOnDisk(f.size)
		if err != nil {
			return err
		}
		if _, err := io.Copy(onDisk, io.NewSectionReader(f, 0, f.size)); err != nil {
			onDisk.remove()
			return fmt.Errorf("write the model file for the trainer: %w", err)
		}
		f.remove()
		*f = *onDisk
	}
	q.Model = f.name
	q.Mapped = f.inMemory
	return nil
}

// unloadTimeout limits the wait for the reply to unload, which takes a trainer no time.
const unloadTimeout = 10 * time.Second

// recycle ends the use of a file, and keeps it as the spare if no trainer can still use it.
func (p *Program) recycle(f *modelFile) {
	if !f.inMemory || !p.unload(f) {
		f.remove()
		return
	}
	// The spare holds only zeros, so that an erasure or a recall has nothing to destroy in it.
	zeros := make([]byte, min(f.size, 256<<10))
	for at := int64(0); at < f.size; at += int64(len(zeros)) {
		if _, err := f.WriteAt(zeros[:min(int64(len(zeros)), f.size-at)], at); err != nil {
			f.remove()
			return
		}
	}
	p.spare.put(f)
}

// unload asks the trainer to drop its views of a file, and reports whether none is left. A training
// loop may have kept one, for example as the previous round's model.
func (p *Program) unload(f *modelFile) bool {
	select {
	case p.busy <- struct{}{}:
		defer func() { <-p.busy }()
	default:
		return false
	}
	// An earlier process on a socket may still be running, and writing to the file.
	c := p.process
	if c == nil || c.mapped != f || f.user != c {
		return false
	}
	ctx, cancel := context.WithTimeout(context.Background(), unloadTimeout)
	defer cancel()
	r, err := c.roundTrip(ctx, &request{Do: "unload"}, nil)
	if err != nil {
		p.process = nil
		c.stop()
		return false
	}
	return r.Unloaded
}

// spareTime is how long an unused spare file keeps its memory. Beside a longer pause between
// rounds, a new file costs little.
const spareTime = 30 * time.Second

// spareFile holds a file in memory between sessions. It is safe for concurrent use.
type spareFile struct {
	mu     sync.Mutex
	file   *modelFile // may be nil
	expiry *time.Timer
}

func (s *spareFile) put(f *modelFile) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.free()
	s.file = f
	s.expiry = time.AfterFunc(spareTime, s.drop)
}

// take returns the spare file if it has the given size, or else frees it and returns nil.
func (s *spareFile) take(size int64) *modelFile {
	s.mu.Lock()
	defer s.mu.Unlock()
	f := s.file
	if f == nil || f.size != size {
		s.free()
		return nil
	}
	s.expiry.Stop()
	s.file = nil
	return f
}

func (s *spareFile) drop() {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.free()
}

// free truncates the file, because the trainer's mapping would keep its pages. s.mu must be held.
func (s *spareFile) free() {
	if s.file != nil {
		s.expiry.Stop()
		_ = s.file.Truncate(0)
		s.file.remove()
		s.file = nil
	}
}
