// Package schedule decides when a node may train. A Schedule combines the node owner's training
// hours, an optional requirement for mains power, and pauses requested by the application that
// embeds the node.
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

// Mode is an override of the schedule, set by the application that embeds the node.
type Mode int

const (
	ByConfig Mode = iota // follow the configured hours and power requirement
	Paused               // do not train
	Ready                // train regardless of hours and power
)

// Schedule decides when a node may train. Set the exported fields before calling any method. It is
// safe for concurrent use.
type Schedule struct {
	// Hours is the part of the day in which the node trains, such as "22-6" or "22-6 Asia/Tokyo".
	// An empty string means all day. See CheckHours.
	Hours       string
	OnlyOnPower bool
	Now         func() time.Time
	// Fork returns a description of a fork that the node has detected in the audit log, or "" if
	// there is none. A fork stops all training, because the node cannot tell which of the
	// conflicting logs approved a task.
	Fork func() string
	// Damage returns an error if damaged files prevent all training, and otherwise nil. The field
	// is optional.
	Damage func() *refusal.Error

	mu          sync.Mutex // guards the fields below
	mode        Mode
	untilChange renewableContext // cancelled when the mode changes
	untilPause  renewableContext // cancelled when the mode changes to Paused
}

// CheckPower logs a warning if OnlyOnPower is set but the power source cannot be detected.
func (s *Schedule) CheckPower(log *slog.Logger) {
	if !s.OnlyOnPower {
		return
	}
	if _, err := power.OnBattery(); err != nil {
		log.Warn("only_on_power has no effect, so the node also trains on battery power; set hours to "+
			"limit training instead", "error", err)
	}
}

// PauseReason returns the reason why the node currently accepts no tasks, or "" if it accepts them.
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
		return fmt.Sprintf("the current time is outside this node's training hours (%s)", s.Hours)
	}
	if s.OnlyOnPower {
		// If the power source cannot be detected, the node trains. CheckPower has already logged
		// that error.
		if battery, _ := power.OnBattery(); battery {
			return "the machine is running on battery power"
		}
	}
	return ""
}

// ErrPaused is the error for work that was cancelled by a pause.
var ErrPaused = refusal.New("training is paused", reasons.Resting)

func (s *Schedule) currentMode() Mode {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.mode
}

// Set changes the mode. It does not wait for work in progress to stop.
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

// Unchanged returns a context that is cancelled when the mode changes.
func (s *Schedule) Unchanged() context.Context {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.untilChange.get()
}

// UntilPause calls `work` with a context that is cancelled when the mode changes to Paused. If
// `work` fails after that cancellation, UntilPause returns ErrPaused.
//
// A pause that began before the call does not cancel the context, because `work` may only need to
// upload a finished update.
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

// renewableContext holds a cancellable context. After the end method cancels it, the next call to
// get creates a new one.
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
