package node

import (
	"encoding/binary"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"time"

	"choir.example/privacy/seal"
	choirv1 "choir.example/proto/choir/v1"
)

// keepAfter is the time from which a transfer is worth keeping on disk, and how often a download is
// written. On a fast line the disk sees nothing.
const keepAfter = time.Second

// partials is a directory with the transfers of one task or release, so that they resume after a
// restart. A file is a row of sealed segments, each behind its big-endian 32-bit length. Nothing is
// synced and no failure is reported: what is lost or torn is transferred again. The zero value keeps
// nothing.
type partials struct {
	dir string
	box *seal.Box
}

// partialsOf returns the directory of a task's or a release's transfers.
func (n *Node) partialsOf(owner string) partials {
	if n.box == nil || n.deps.Lab != nil {
		return partials{}
	}
	return partials{filepath.Join(n.cfg.Dir, "transfers", owner), n.box}
}

// Owners of partials.
const (
	ofTask   = "task"   // the task under way
	ofMasked = "masked" // the upload of a masked payload, which may run beside a task
)

// partialsFor returns the directory of a task's transfers.
func (n *Node) partialsFor(t *choirv1.Task) partials {
	if t.Grouped {
		return n.partialsOf(ofMasked)
	}
	return n.partialsOf(ofTask)
}

const segmentBytes = 1 << 20

func segmentPlace(name string, offset int) []byte {
	return fmt.Appendf(nil, "transfer|%s|%d", name, offset)
}

// write adds the bytes at an offset to a file that ends there. At offset 0 it replaces the file.
func (p partials) write(name string, offset int, b []byte) {
	if p.dir == "" || os.MkdirAll(p.dir, 0o700) != nil {
		return
	}
	flags := os.O_WRONLY | os.O_APPEND
	if offset == 0 {
		flags |= os.O_CREATE | os.O_TRUNC
	}
	f, err := os.OpenFile(filepath.Join(p.dir, name), flags, 0o600)
	if err != nil {
		return
	}
	defer f.Close()
	segment := make([]byte, 4, 4+min(len(b), segmentBytes)+seal.Overhead)
	for part := range slices.Chunk(b, segmentBytes) {
		segment = p.box.AppendSeal(segment[:4], segmentPlace(name, offset), part)
		binary.BigEndian.PutUint32(segment, uint32(len(segment)-4))
		if _, err := f.Write(segment); err != nil {
			_, _ = f.Close(), os.Remove(f.Name()) // a full disk has better uses
			return
		}
		offset += len(part)
	}
}

// take makes a file hold body. If another directory has that file already, both share it.
func (p partials) take(name string, body []byte, from partials) {
	p.remove(name)
	if from.dir == "" || os.MkdirAll(p.dir, 0o700) != nil ||
		os.Link(filepath.Join(from.dir, name), filepath.Join(p.dir, name)) != nil {
		p.write(name, 0, body)
	}
}

func (p partials) remove(name string) {
	if p.dir != "" {
		_ = os.Remove(filepath.Join(p.dir, name))
	}
}

// read returns a file's contents up to its first damage, and cuts the file there.
func (p partials) read(name string) []byte {
	body, damage := p.peek(name)
	if damage >= 0 {
		_ = os.Truncate(filepath.Join(p.dir, name), int64(damage))
	}
	return body
}

// peek is read without a change to the file. damage is where that begins, or -1.
func (p partials) peek(name string) (body []byte, damage int) {
	damage = -1
	if p.dir == "" {
		return nil, damage
	}
	file, _ := os.ReadFile(filepath.Join(p.dir, name))
	rest, body := file, file[:0] // the contents move to the front
	for len(rest) >= 4 && uint64(binary.BigEndian.Uint32(rest)) <= uint64(len(rest)-4) {
		end := 4 + int(binary.BigEndian.Uint32(rest))
		part, err := p.box.OpenInPlace(segmentPlace(name, len(body)), rest[4:end])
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

func (p partials) files() []os.DirEntry {
	entries, _ := os.ReadDir(p.dir)
	return entries
}

// keepOnly removes all other files.
func (p partials) keepOnly(names ...string) {
	for _, e := range p.files() {
		if !slices.Contains(names, e.Name()) {
			p.remove(e.Name())
		}
	}
}
