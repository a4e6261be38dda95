package trainer

import (
	"bytes"
	"context"

	"choir.example/internal/encoding/raw"
	"choir.example/model"
)

// SharedModel is a model from which many sessions start, such as those of an experiment's nodes in
// one round. A trainer receives it once, and restores it from its own copy for each session. It is
// safe for concurrent use.
type SharedModel struct {
	model         model.Model
	parts         [][]byte // the model's file, starting with the header
	personalBytes int
	digests       map[string]string // see tensorDigests
}

// Share prepares an external model for OpenShared. The parameters must not change afterwards.
func Share(m *model.Model) (*SharedModel, error) {
	parts, err := m.ExternalFile()
	if err != nil {
		return nil, err
	}
	shared := &SharedModel{model: *m, parts: parts}
	if shared.personalBytes, err = tensorBytes(parts[0], m.External.Personal); err != nil {
		return nil, err
	}
	// The parameters are the start of the file's body. Only their digests are compared later.
	body := bytes.NewReader(raw.Bytes(m.Params))
	if shared.digests, err = tensorDigests(parts[0], body, m.External.Personal); err != nil {
		return nil, err
	}
	return shared, nil
}

// Has reports whether params is the slice that holds the model's parameters.
func (m *SharedModel) Has(params []float32) bool {
	own := m.model.Params
	return len(params) == len(own) && (len(own) == 0 || &params[0] == &own[0])
}

// OpenShared returns a session that starts from m. After Train, the session may be used further
// only until another session of the Program sends a request.
func (p *Program) OpenShared(m *SharedModel, who Caller) *Session {
	s := &Session{program: p, caller: who, model: m.model, shared: m, header: m.parts[0],
		personalBytes: m.personalBytes}
	s.model.Params = nil
	s.SetSchema(m.model.Schema)
	return s
}

// attach gives a process the session's model, and names it in a request. The Program's busy lock
// must be held.
func (s *Session) attach(ctx context.Context, c *process, q *request) (err error) {
	p := s.program
	if s.shared != nil && !c.resets {
		// This trainer needs a new file for each session.
		if s.file, err = p.share(s.shared.parts); err != nil {
			return err
		}
		s.shared = nil
	}
	if s.shared != nil {
		if c.shared != s.shared {
			if old := c.sharedFile; old != nil && old.inMemory {
				p.spare.put(old) // the trainer has used only its own copy, so share may overwrite this
			} else if old != nil {
				old.remove()
			}
			if c.sharedFile, err = p.share(s.shared.parts); err != nil {
				return err
			}
			c.shared = s.shared
		}
		s.file = c.sharedFile
		q.Reset = !s.trained
	}
	return p.attach(ctx, c, s.file, q)
}
