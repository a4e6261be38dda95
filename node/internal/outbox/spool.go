package outbox

import (
	"encoding/hex"
	"errors"
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"

	"choir.example/fedavg"
	"choir.example/internal/sealedfile"
	"choir.example/privacy/seal"
)

// Spool stores each signed payload until the node has a receipt or a signed refusal for it.
// Payloads survive restarts, so the node always resends the same bytes.
type Spool struct {
	dir string
	box *seal.Box

	mu sync.Mutex // guards the contents of `memory`
	// memory holds the payloads by name if they need not survive a restart. If it is nil, payloads
	// are stored in files.
	memory map[string][]byte
}

// openSpool opens or creates the spool. Only one process may have it open.
func openSpool(dir string, box *seal.Box) (*Spool, error) {
	if err := os.MkdirAll(dir, 0o700); err != nil {
		return nil, fmt.Errorf("open spool: %w", err)
	}
	s := &Spool{dir: dir, box: box}
	return s, s.sweep()
}

// sweep removes incomplete files left by a crash.
func (s *Spool) sweep() error {
	entries, err := os.ReadDir(s.dir)
	for _, e := range entries {
		if err == nil && strings.HasPrefix(e.Name(), ".") {
			err = os.Remove(filepath.Join(s.dir, e.Name()))
		}
	}
	if err != nil {
		return fmt.Errorf("open spool: %w", err)
	}
	return nil
}

// spoolName returns the file name for an attempt's payload. Each attempt has at most one.
func spoolName(h fedavg.Header) string {
	return fmt.Sprintf("%s.%d.%d", hex.EncodeToString([]byte(h.Job)), h.Round, h.Attempt)
}

// keepInMemory makes the spool store payloads in memory instead of in files. It is meant for
// simulations, which lose no update even if a node is killed: the node receives the same task again
// and recomputes the same update. A simulated node can therefore save its strategy's local state
// without waiting for a receipt.
func (s *Spool) keepInMemory() { s.memory = map[string][]byte{} }

func (s *Spool) file(name string) sealedfile.File {
	return sealedfile.File{Path: filepath.Join(s.dir, name), Box: s.box, Label: "spool|" + name}
}

// Put saves a payload. The caller must not modify it afterwards.
func (s *Spool) Put(h fedavg.Header, payload []byte) error {
	name := spoolName(h)
	if s.memory == nil {
		return s.file(name).Write(payload)
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	s.memory[name] = payload
	return nil
}

// Get returns the payload of an attempt, or nil if there is none.
func (s *Spool) Get(h fedavg.Header) ([]byte, error) { return s.read(spoolName(h)) }

func (s *Spool) read(name string) ([]byte, error) {
	if s.memory != nil {
		s.mu.Lock()
		defer s.mu.Unlock()
		return s.memory[name], nil
	}
	payload, _, err := s.file(name).Read()
	if err != nil {
		return nil, fmt.Errorf("spooled update %s: %w", name, err)
	}
	return payload, nil
}

// drop removes the payload of an attempt.
func (s *Spool) drop(h fedavg.Header) error { return s.remove(spoolName(h)) }

func (s *Spool) remove(name string) error {
	if s.memory != nil {
		s.mu.Lock()
		defer s.mu.Unlock()
		delete(s.memory, name)
		return nil
	}
	err := os.Remove(filepath.Join(s.dir, name))
	if err != nil && !errors.Is(err, os.ErrNotExist) {
		return fmt.Errorf("drop spooled update: %w", err)
	}
	return nil
}

// Names returns the names of all payloads.
func (s *Spool) Names() ([]string, error) {
	if s.memory != nil {
		s.mu.Lock()
		defer s.mu.Unlock()
		return slices.Sorted(maps.Keys(s.memory)), nil
	}
	entries, err := os.ReadDir(s.dir)
	if err != nil {
		return nil, fmt.Errorf("read spool: %w", err)
	}
	var names []string
	for _, e := range entries {
		// Skip temporary files, whose names start with a dot. A secure aggregation session may be
		// writing one right now.
		if !strings.HasPrefix(e.Name(), ".") {
			names = append(names, e.Name())
		}
	}
	return names, nil
}
