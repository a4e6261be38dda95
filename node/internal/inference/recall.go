package inference

import (
	"encoding/hex"
	"fmt"
	"maps"

	"choir.example/privacy/audit"
)

// Recall stops serving the release named in a verified recall order, and reports whether that
// release was being served. Until the model has another release, requests for it fail with an error
// that mentions the recall.
func (s *Server) Recall(o *audit.Order) (wasInUse bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.recalled.Store(o.Model, o.Version)
	for _, id := range o.Blobs {
		s.recalledBlobs.Store(hex.EncodeToString(id[:]), true)
	}
	m := s.models()[o.Model]
	if m == nil {
		return false
	}
	id, _ := hex.DecodeString(m.digest) // cannot fail; Server.Swap stored valid hex
	if !o.Recalls(o.Model, m.version, [32]byte(id)) {
		return false
	}
	next := maps.Clone(s.models())
	delete(next, o.Model)
	s.current.Store(&next)
	m.histories.retire()
	return true
}

// Unskip undoes Skip for the named model, so that the version that was marked as unusable can be
// downloaded again.
func (s *Server) Unskip(name string) {
	s.mu.Lock()
	defer s.mu.Unlock()
	delete(s.skipped, name)
}

// missingModelError returns an error that explains why the server has no release of a model.
func (s *Server) missingModelError(name string) error {
	if version, ok := s.recalled.Load(name); ok {
		return fmt.Errorf("there is no model %q: release %d was recalled, and this node has no other; "+
			"ask the federation's operator for a new release", name, version)
	}
	return fmt.Errorf("there is no model %q", name)
}
