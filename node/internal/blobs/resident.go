package blobs

import "sync"

// residentModel is a job's base in memory.
type residentModel struct {
	job string
	base
	file    []byte
	release func() // ends the reservation of the file's memory
}

// residentSlot keeps the base of the job that the node last trained for. Only the Fetcher reads or
// modifies the file; other goroutines may empty the slot at any time.
type residentSlot struct {
	mu    sync.Mutex
	model *residentModel // may be nil
}

func (s *residentSlot) get() *residentModel {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.model
}

// of returns a job's model, or nil if it is not in memory.
func (s *residentSlot) of(job string) *residentModel {
	if m := s.get(); m != nil && m.job == job {
		return m
	}
	return nil
}

// keep replaces the slot's model with m, or with nothing if no memory can be reserved.
func (s *residentSlot) keep(m *residentModel, reserve Reserver) {
	s.drop(s.get())
	if reserve == nil {
		return
	}
	// The lock delays an immediate request to yield until the model is in the slot.
	s.mu.Lock()
	defer s.mu.Unlock()
	// Dropping the model calls the reserver, which holds its own lock during the request.
	release, ok := reserve(int64(cap(m.file)), func() { go s.drop(m) })
	if ok {
		m.release = release
		s.model = m
	}
}

// drop empties the slot if it holds m.
func (s *residentSlot) drop(m *residentModel) {
	s.mu.Lock()
	held := m != nil && s.model == m
	if held {
		s.model = nil
	}
	s.mu.Unlock()
	if held {
		m.release()
	}
}

// A Reserver reserves memory without waiting, if there is enough. It calls yield, which does not
// block, when other work needs that memory.
type Reserver func(bytes int64, yield func()) (release func(), ok bool)

// Keeps reports whether a result of Fetch stays in memory for the next round. The caller must not
// modify such a blob, nor use it after its task.
func (f *Fetcher) Keeps(body []byte) bool {
	m := f.Cache.resident.get()
	return m != nil && len(body) > 0 && len(m.file) > 0 && &m.file[0] == &body[0]
}
