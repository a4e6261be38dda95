package training

import (
	"errors"
	"sync"

	outside "choir.example/internal/job/trainer"
	"choir.example/internal/job/trainercode"
)

// predictors holds a trainer's processes for predictions: one for each version of its code that a
// model needs. It is safe for concurrent use.
type predictors struct {
	cfg    outside.Config
	copies codeCopies

	mu       sync.Mutex // guards the remaining fields
	byCode   map[string]*outside.Program
	models   map[*outside.Program]int // number of models that each program runs
	stopping bool
}

func newPredictors(cfg outside.Config, copies codeCopies) *predictors {
	return &predictors{cfg: cfg, copies: copies, byCode: map[string]*outside.Program{},
		models: map[*outside.Program]int{}}
}

// of returns the program for models with the given code. It prefers the saved copy of that code to
// the installed trainer.
func (ps *predictors) of(code trainercode.Files) *outside.Program {
	ps.mu.Lock()
	defer ps.mu.Unlock()
	p := ps.byCode[code.Digest()]
	if p == nil {
		p = outside.New(ps.cfg)
		p.OnDisk = true
		p.Keep = ps.copies.save
		p.Saved = func() *outside.Code { return ps.copies.load(code) }
		ps.byCode[code.Digest()] = p
	}
	if ps.stopping {
		p.StopStarting()
	}
	return p
}

// hold counts a model as a user of p. Releasing the last one ends p's process.
func (ps *predictors) hold(p *outside.Program) (release func()) {
	ps.mu.Lock()
	defer ps.mu.Unlock()
	ps.models[p]++
	return func() {
		ps.mu.Lock()
		ps.models[p]--
		unused := ps.models[p] == 0
		ps.mu.Unlock()
		if unused {
			p.Stop()
		}
	}
}

// inUse returns the digests of the code that loaded models run.
func (ps *predictors) inUse() (digests []string) {
	ps.mu.Lock()
	defer ps.mu.Unlock()
	for digest, p := range ps.byCode {
		if ps.models[p] > 0 {
			digests = append(digests, digest)
		}
	}
	return digests
}

func (ps *predictors) all() (programs []*outside.Program) {
	ps.mu.Lock()
	defer ps.mu.Unlock()
	for _, p := range ps.byCode {
		programs = append(programs, p)
	}
	return programs
}

func (ps *predictors) stopStarting() {
	ps.mu.Lock()
	defer ps.mu.Unlock()
	ps.stopping = true
	for _, p := range ps.byCode {
		p.StopStarting()
	}
}

func (ps *predictors) close() (err error) {
	ps.stopStarting()
	for _, p := range ps.all() {
		err = errors.Join(err, p.Close())
	}
	return err
}
