package node

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"sync"
	"time"

	"choir.example/internal/platform/power"
	"choir.example/node/internal/refusal"
)

// hours is the part of the day in which a node trains, from the first hour up to but excluding the
// second. It may span midnight. The zero value is the whole day.
type hours struct{ from, to int }

// parseHours parses a range such as "22-6". An empty text is the whole day.
func parseHours(text string) (hours, error) {
	if text == "" {
		return hours{}, nil
	}
	var h hours
	var rest string
	n, _ := fmt.Sscanf(text+" ", "%d-%d%s", &h.from, &h.to, &rest)
	if n != 2 || h.from < 0 || h.from > 23 || h.to < 0 || h.to > 24 || h.from == h.to ||
		strings.ContainsAny(text, "+ ") {
		return hours{}, errors.New(`want two different hours of the day such as "22-6"`)
	}
	return h, nil
}

// contains reports whether a time is within the hours.
func (h hours) contains(t time.Time) bool {
	if h == (hours{}) {
		return true
	}
	if h.from < h.to {
		return t.Hour() >= h.from && t.Hour() < h.to
	}
	return t.Hour() >= h.from || t.Hour() < h.to
}

// checkPower warns if the node is to train only on mains power, but cannot tell.
func (n *Node) checkPower() {
	if !n.cfg.OnlyOnPower {
		return
	}
	if _, err := power.OnBattery(); err != nil {
		n.deps.Log.Warn("only_on_power has no effect, so the node also trains on battery; "+
			"limit its hours instead", "error", err)
	}
}

// rests explains why the node takes no tasks now. It returns an empty string if it does.
func (n *Node) rests() string {
	if fork := n.witness.Fork(); fork != "" { // a task does not show which history approved it
		return fork
	}
	switch n.duty.mode() {
	case dutyPaused:
		return errPaused.Text
	case dutyReady:
		return ""
	}
	if h, _ := parseHours(n.cfg.Hours); !h.contains(n.deps.Now().Local()) {
		return fmt.Sprintf("it is outside this node's hours, %s", n.cfg.Hours)
	}
	if n.cfg.OnlyOnPower {
		if battery, _ := power.OnBattery(); battery { // checkPower has told of an error
			return "the machine runs on battery"
		}
	}
	return ""
}

// Pause stops training until TrainNow or Resume. A task under way stops before its next step and is
// declined; an update that is already made is still delivered. Predictions, rows, releases and
// orders go on. Pause does not wait, and may be called before Run.
func (n *Node) Pause() { n.duty.set(dutyPaused) }

// TrainNow makes the node take tasks whatever Config.Hours and OnlyOnPower say, until Pause or
// Resume. It tells the coordinators at once. The policy still holds.
func (n *Node) TrainNow() { n.duty.set(dutyReady) }

// Resume ends Pause and TrainNow: the node trains when its Config says, as a new node does.
func (n *Node) Resume() { n.duty.set(dutyScheduled) }

var errPaused = refusal.New("it is paused", "it rests")

type dutyMode int

const (
	dutyScheduled dutyMode = iota
	dutyPaused
	dutyReady
)

// duty is what the program that runs the node has last said about training.
type duty struct {
	mu      sync.Mutex // guards the fields below
	now     dutyMode
	same    lasting // until the mode changes
	working lasting // until the next pause
}

// lasting hands out one context until it ends, and then a new one.
type lasting struct {
	ctx    context.Context
	cancel context.CancelFunc
}

func (l *lasting) get() context.Context {
	if l.ctx == nil {
		l.ctx, l.cancel = context.WithCancel(context.Background())
	}
	return l.ctx
}

func (l *lasting) end() {
	if l.ctx != nil {
		l.cancel()
		*l = lasting{}
	}
}

func (d *duty) mode() dutyMode {
	d.mu.Lock()
	defer d.mu.Unlock()
	return d.now
}

func (d *duty) set(mode dutyMode) {
	d.mu.Lock()
	defer d.mu.Unlock()
	if mode == d.now {
		return
	}
	d.now = mode
	d.same.end()
	if mode == dutyPaused {
		d.working.end()
	}
}

// unchanged returns a context that ends when the mode changes.
func (d *duty) unchanged() context.Context {
	d.mu.Lock()
	defer d.mu.Unlock()
	return d.same.get()
}

// untilPause runs work with a context that a pause ends. If work fails after that, the error is
// errPaused. Work that begins during a pause runs on: it may only have an update to deliver.
func (d *duty) untilPause(ctx context.Context, work func(context.Context) error) error {
	d.mu.Lock()
	working := d.working.get()
	d.mu.Unlock()
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	defer context.AfterFunc(working, cancel)()
	err := work(ctx)
	if err != nil && working.Err() != nil {
		return errPaused
	}
	return err
}
