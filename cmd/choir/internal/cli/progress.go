package cli

import (
	"fmt"
	"io"
	"sync"
	"time"

	"github.com/schollz/progressbar/v3"

	"choir.example/internal/present/format"
	"choir.example/internal/present/names"
)

// Meter shows the progress of a task that takes more than two seconds. On a terminal it draws a
// progress bar. Otherwise it prints a line every two seconds.
type Meter struct {
	w           io.Writer
	label       string
	start       time.Time
	lastPrinted time.Time
	bar         *progressbar.ProgressBar
}

const (
	ProgressDelay  = 2 * time.Second
	redrawInterval = 100 * time.Millisecond
)

// NewMeter starts a meter for a task.
func NewMeter(w io.Writer, label string) *Meter {
	now := time.Now()
	return &Meter{w: w, label: label, start: now, lastPrinted: now}
}

// due reports whether it is time to print.
func (m *Meter) due() bool {
	now := time.Now()
	if IsTerminal(m.w) {
		return now.Sub(m.start) > ProgressDelay
	}
	if now.Sub(m.lastPrinted) < ProgressDelay {
		return false
	}
	m.lastPrinted = now
	return true
}

// Bytes updates the meter with the number of bytes processed (done) and their total. A total of 0
// means unknown.
func (m *Meter) Bytes(done, total uint64) {
	switch {
	case !m.due():
	case IsTerminal(m.w):
		m.draw(done, total, progressbar.OptionShowBytes(true))
	case total > 0:
		fmt.Fprintf(m.w, "%s: %s of %s\n", m.label, format.Bytes(done), format.Bytes(total))
	default:
		fmt.Fprintf(m.w, "%s: %s\n", m.label, format.Bytes(done))
	}
}

// Count updates the meter with the number of items processed (done) and their total. A total of 0
// means unknown.
func (m *Meter) Count(done, total int64, unit string) {
	switch {
	case !m.due():
	case IsTerminal(m.w):
		m.draw(uint64(done), uint64(total), progressbar.OptionShowCount())
	case total > 0:
		fmt.Fprintf(m.w, "%s: %d of %d %s\n", m.label, done, total, unit)
	default:
		fmt.Fprintf(m.w, "%s: %d %s\n", m.label, done, unit)
	}
}

// Rounds shows that `done` out of `total` rounds have finished, and estimates the remaining time.
// `detail` describes the latest round. `first` is the number of the first round that ran after the
// meter was started.
func (m *Meter) Rounds(first, done, total int, detail string) {
	if !m.due() {
		return
	}
	now := time.Now()
	each := now.Sub(m.start) / time.Duration(max(done-first+1, 1))
	detail += formatTimeLeft(each * time.Duration(total-done))
	if !IsTerminal(m.w) {
		fmt.Fprintf(m.w, "%s: round %d of %d, %s\n", m.label, done, total, detail)
		return
	}
	if m.bar != nil && now.Sub(m.lastPrinted) < redrawInterval {
		return // Skip this redraw, because rounds may finish faster than the terminal can display them.
	}
	m.lastPrinted = now
	m.draw(uint64(done), uint64(total), progressbar.OptionShowCount(),
		progressbar.OptionSetPredictTime(false), progressbar.OptionSetElapsedTime(false))
	m.bar.Describe(caption(m.label + ": " + detail))
}

// caption prepares the text of a progress bar. A bar moves the cursor, so it bypasses Escape and
// ShowNames.
func caption(text string) string { return format.OneLine(names.Show(text)) }

// formatTimeLeft formats the remaining time. It returns "" if no time remains.
func formatTimeLeft(left time.Duration) string {
	switch {
	case left <= 0:
		return ""
	case left < time.Second:
		return "; under 1s left"
	}
	return fmt.Sprintf("; %v left", left.Round(time.Second))
}

func (m *Meter) draw(done, total uint64, options ...progressbar.Option) {
	if m.bar == nil {
		limit := int64(total)
		if limit == 0 {
			limit = -1
		}
		options = append(options, progressbar.OptionSetWriter(raw(m.w)),
			progressbar.OptionClearOnFinish(), progressbar.OptionSetWidth(24),
			progressbar.OptionSetDescription(caption(m.label)))
		m.bar = progressbar.NewOptions64(limit, options...)
	}
	_ = m.bar.Set64(int64(done)) // a drawing error must not stop the task
}

// Finish removes the progress bar.
func (m *Meter) Finish() {
	if m.bar != nil {
		_ = m.bar.Finish()
	}
}

// Stages shows the progress of work that cannot be counted, by printing the current stage every two
// seconds. On a terminal it overwrites a single line, which End clears. Otherwise it prints a new
// line each time.
type Stages struct {
	w     io.Writer
	label string
	stop  chan struct{}
	wg    sync.WaitGroup

	mu    sync.Mutex // guards the fields below
	stage string
	start time.Time
	ended bool
}

// NewStages returns a Stages and starts its printing goroutine. Call End to stop the goroutine.
func NewStages(w io.Writer, label string) *Stages {
	s := &Stages{w: w, label: label, stop: make(chan struct{})}
	s.wg.Go(s.printLoop)
	return s
}

// Begin starts a stage.
func (s *Stages) Begin(stage string) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.stage, s.start = stage, time.Now()
}

// End stops printing and waits for the goroutine to exit. It is safe to call more than once.
func (s *Stages) End() {
	s.mu.Lock()
	if !s.ended {
		s.ended = true
		close(s.stop)
	}
	s.mu.Unlock()
	s.wg.Wait()
}

func (s *Stages) printLoop() {
	ticker := time.NewTicker(ProgressDelay)
	defer ticker.Stop()
	clear, after := "", "\n"
	if IsTerminal(s.w) {
		clear, after = "\r\x1b[K", ""
	}
	printed := false
	for {
		select {
		case <-s.stop:
			if printed {
				fmt.Fprint(raw(s.w), clear)
			}
			return
		case <-ticker.C:
			s.mu.Lock()
			stage, since := s.stage, time.Since(s.start).Round(time.Second)
			s.mu.Unlock()
			if stage != "" {
				fmt.Fprint(raw(s.w), clear)
				fmt.Fprintf(s.w, "%s: %s, %v%s", s.label, stage, since, after)
				printed = true
			}
		}
	}
}

// StatusLine shows each status change immediately. On a terminal it updates a progress bar.
// Otherwise it prints a new line.
type StatusLine struct {
	w    io.Writer
	bar  *progressbar.ProgressBar // nil if w is not a terminal
	last string
}

// NewStatusLine starts a status line.
func NewStatusLine(w io.Writer) *StatusLine {
	s := &StatusLine{w: w}
	if IsTerminal(w) {
		s.bar = progressbar.NewOptions(1, progressbar.OptionSetWriter(raw(w)),
			progressbar.OptionClearOnFinish(), progressbar.OptionSetWidth(24))
	}
	return s
}

// Show replaces the status text and sets the progress bar to the fraction done/total.
func (s *StatusLine) Show(done, total int64, text string) {
	if s.bar != nil {
		s.bar.ChangeMax64(total)
		s.bar.Describe(caption(text))
		_ = s.bar.Set64(done) // a drawing error must not stop the task
		return
	}
	if text != s.last {
		fmt.Fprintln(s.w, text)
	}
	s.last = text
}

// Finish removes the progress bar.
func (s *StatusLine) Finish() {
	if s.bar != nil {
		_ = s.bar.Finish()
	}
}
