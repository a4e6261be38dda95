// Package schedule decides when a node trains: within its owner's hours, on mains power, and unless
// the program that runs it has paused it.
package schedule

import (
	"context"
	"fmt"
	"log/slog"
	"sync"
	"time"

	"choir.example/internal/platform/power"
	"choir.example/internal/reasons"
	"choir.example/node/internal/refusal"
)

// Mode is what the program that runs the node has last said about training.
type Mode int

const (
	ByConfig Mode = iota // train within the hours, and on mains power if the owner wants that
	Paused               // do not train
	Ready                // train whatever hours and power say
)

// Schedule decides when a node trains. Fill in the exported fields before the first call. It is
// safe for concurrent use.
type Schedule struct {
	Hours       string // such as "22-6" or "22-6 Asia/Tokyo"; empty: all. See CheckHours.
	OnlyOnPower bool
	Now         func() time.Time
	// Fork describes a fork of the audit log, and is empty without one. A fork stops all training,
	// because a task does not show which history approved it.
	Fork func() string
	// Damage returns the damage that stops all training, or nil. It may be nil itself.
	Damage func() *refusal.Error

	mu          sync.Mutex // guards the fields below
	mode        Mode
	untilChange renewableContext // until the mode changes
	untilPause  renewableContext // until the next pause
}

// CheckPower warns if the node is to train only on mains power, but cannot tell.
func (s *Schedule) CheckPower(log *slog.Logger) {
	if !s.OnlyOnPower {
		return
	}
	if _, err := power.OnBattery(); err != nil {
		log.Warn("only_on_power has no effect, so the node also trains on battery; "+
			"limit its hours instead", "error", err)
	}
}

// PauseReason explains why the node takes no tasks now. It returns an empty string if it does.
func (s *Schedule) PauseReason() string {
	if fork := s.Fork(); fork != "" {
		return fork
	}
	if s.Damage != nil {
		if damage := s.Damage(); damage != nil {
			return damage.Text
		}
	}
	switch s.currentMode() {
	case Paused:
		return ErrPaused.Text
	case Ready:
		return ""
	}
	if h, _ := parseHours(s.Hours); !h.contains(s.Now()) {
		return fmt.Sprintf("it is outside this node's hours, %s", s.Hours)
	}
	if s.OnlyOnPower {
		if battery, _ := power.OnBattery(); battery { // CheckPower has told of an error
			return "the machine runs on battery"
		}
	}
	return ""
}

// ErrPaused declines work that a pause has ended.
var ErrPaused = refusal.New("it is paused", reasons.Resting)

func (s *Schedule) currentMode() Mode {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.mode
}

// Set changes the mode. It does not wait.
func (s *Schedule) Set(mode Mode) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if mode == s.mode {
		return
	}
	s.mode = mode
	s.untilChange.end()
	if mode == Paused {
		s.untilPause.end()
	}
}

// Unchanged returns a context that ends when the mode changes.
func (s *Schedule) Unchanged() context.Context {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.untilChange.get()
}

// UntilPause runs work with a context that a pause ends. If work fails after that, the error is
// ErrPaused. Work that begins during a pause runs on: it may only have an update to deliver.
func (s *Schedule) UntilPause(ctx context.Context, work func(context.Context) error) error {
	s.mu.Lock()
	working := s.untilPause.get()
	s.mu.Unlock()
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	defer context.AfterFunc(working, cancel)()
	err := work(ctx)
	if err != nil && working.Err() != nil {
		return ErrPaused
	}
	return err
}

// renewableContext hands out one context until it ends, and then a new one.
type renewableContext struct {
	ctx    context.Context
	cancel context.CancelFunc
}

func (l *renewableContext) get() context.Context {
	if l.ctx == nil {
		l.ctx, l.cancel = context.WithCancel(context.Background())
	}
	return l.ctx
}

func (l *renewableContext) end() {
	if l.ctx != nil {
		l.cancel()
		*l = renewableContext{}
	}
}
